// The console of one member. It asks that member every two seconds.
// All that comes from the member goes into the page as text nodes, never as markup.
'use strict';

const LOOK_MILLIS = 2000;
const ANSWER_MILLIS = 8000;
const SPAN_SECONDS_MIN = 30;
const NONE = '–';

const byId = id => document.getElementById(id);

function fill(node, attributes, children) {
  Object.entries(attributes).forEach(([name, value]) => node.setAttribute(name, value));
  node.append(...children);
  return node;
}
const html = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);
const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
const cell = (label, kind, ...children) => html('td', {'data-label': label, class: kind}, ...children);

// ---- Figures in words

function scaled(value, step, units) {
  if (value == null) return NONE;
  let unit = 0;
  for (; value >= step && unit < units.length - 1; unit++) value /= step;
  return (value >= 100 ? Math.round(value) : Number(value.toPrecision(3))) + units[unit];
}
const count = value => scaled(value, 1000, ['', 'k', 'M', 'G']);
const bytes = value => scaled(value, 1024, [' B', ' KiB', ' MiB', ' GiB', ' TiB']);
const seconds = value => scaled(value == null ? null : value * 1e6, 1000, [' µs', ' ms', ' s']);
const percent = value => value == null ? NONE : Math.round(100 * value) + ' %';
const sentence = text => text.charAt(0).toUpperCase() + text.slice(1) + (text.endsWith('.') ? '' : '.');
const plural = (number, one, many) => `${number.toLocaleString('en')} ${number === 1 ? one : many}`;
const keyText = key => typeof key === 'string' ? key : JSON.stringify(key);

// Keys may be whole numbers that a double would round to another key.
function exactly(name, value, context) {
  const isRounded = Number.isInteger(value) && !Number.isSafeInteger(value) && context;
  return isRounded ? context.source : value;
}

async function ask(path) {
  // Without the password that the address may have, which fetch refuses.
  const address = new URL('api/v1/' + path, location.origin + location.pathname);
  const answer = await fetch(address, {signal: AbortSignal.timeout(ANSWER_MILLIS)});
  const body = JSON.parse(await answer.text(), exactly);
  if (!answer.ok) throw new Error(body.message);
  return body;
}

// ---- Health

const STATUSES = {ok: ['good', '✓ Healthy'], degraded: ['warn', '▲ Degraded'], read_only: ['bad', '✕ Read-only'], closed: ['bad', '✕ Closed']};
const UNAVAILABLE = ['bad', '✕ Unavailable'];
let shownHealth = '';

// Only when it has changed: a screen reader says each change aloud.
function showHealth([kind, label], problems, alerts) {
  const now = JSON.stringify([label, problems]);
  if (now === shownHealth) return;
  shownHealth = now;
  byId('status').className = 'badge ' + kind;
  byId('status').textContent = label;
  document.title = `${label} · KvMesh`;
  byId('trouble').hidden = problems.length === 0;
  byId('problems').replaceChildren(...problems.map(problem => {
    const alert = alerts.find(each => each.text === problem);
    const since = alert ? [html('b', {}, `Alert since ${new Date(alert.since).toLocaleTimeString()}: `)] : [];
    return html('li', {}, ...since, sentence(problem));
  }));
}

// ---- Ring

function stateOf(member) {
  if (member.state === 'dead') return ['bad', '✕ dead'];
  if (member.state === 'suspect') return ['bad', '? suspect'];
  if (member.standing === 'none') return ['dim', '○ no place'];
  if (member.standing !== 'member') return ['warn', '▲ ' + member.standing];
  const alerts = member.figures?.alerts;
  return alerts ? ['warn', '▲ ' + plural(alerts, 'alert', 'alerts')] : ['good', '✓ alive'];
}

const rackOf = member => member.data_center ? `${member.data_center}/${member.rack}` : NONE;

function pointAt(radius, turn) {
  return [radius * Math.sin(2 * Math.PI * turn), -radius * Math.cos(2 * Math.PI * turn)];
}

// In two halves, since one arc cannot be a whole circle.
function arc(radius, from, to, kind) {
  const gap = to - from > 0.999 ? 0 : Math.min(0.004, (to - from) / 4);
  const [start, middle, end] = [from + gap, (from + to) / 2, to - gap].map(turn => pointAt(radius, turn));
  const bend = `A${radius},${radius} 0 0 1`;
  return svg('path', {class: 'arc ' + kind, d: `M${start} ${bend} ${middle} ${bend} ${end}`});
}

function rackLabel(name, from, to) {
  const turn = (from + to) / 2;
  const [x, y] = pointAt(118, turn);
  const degrees = 360 * turn + (turn > 0.25 && turn < 0.75 ? 180 : 0);
  return svg('text', {transform: `translate(${x} ${y}) rotate(${degrees})`}, name);
}

// A member's tokens lie all over the ring. Its arc is their sum, and the members of a rack stand together.
function drawRing(members) {
  const parts = [];
  const racks = new Map();
  let turn = 0;
  members.forEach((member, index) => {
    const end = turn + member.ownership;
    if (end > turn) {
      parts.push(arc(84, turn, end, stateOf(member)[0]));
      racks.set(rackOf(member), [racks.get(rackOf(member))?.[0] ?? turn, end]);
    }
    if (member.ownership > 0.04) {
      const [x, y] = pointAt(84, (turn + end) / 2);
      parts.push(svg('circle', {class: 'disc', cx: x, cy: y, r: 9}), svg('text', {x, y}, index + 1));
    }
    turn = end;
  });
  racks.forEach(([from, to], name) => {
    parts.push(arc(107, from, to, 'rack'));
    if (to - from > name.length / 100) parts.push(rackLabel(name, from, to));
  });
  const seated = members.filter(member => member.standing !== 'none');
  const alive = seated.filter(member => member.state === 'alive');
  parts.push(svg('text', {class: 'big', y: -6}, `${alive.length} of ${seated.length}`), svg('text', {y: 18}, 'alive'));
  byId('arcs').replaceChildren(...parts);
}

function memberRow(member, index) {
  const [kind, state] = stateOf(member);
  const name = member.address.endsWith(':0') ? 'this process' : member.address + (member.local ? ' (this one)' : '');
  return html('tr', {},
    cell('Member', '', html('b', {}, index + 1), ' ' + name, html('code', {}, member.id)),
    cell('State', kind, state),
    cell('Rack', '', rackOf(member)),
    cell('Owns', 'n', percent(member.ownership)),
    cell('Holds', 'n', percent(member.held_ratio)),
    cell('Stored', 'n', bytes(member.figures?.stored_bytes)),
    cell('Calls/s', 'n', count(member.figures?.calls_per_second)),
    cell('p99', 'n', seconds(member.figures?.p99_seconds)),
    cell('Hints', 'n', count(member.figures?.hints)));
}

function showRing({ring, members, streams}) {
  members.sort((a, b) => (rackOf(a) + a.address).localeCompare(rackOf(b) + b.address, 'en', {numeric: true}));
  drawRing(members);
  byId('members').replaceChildren(...members.map(memberRow));
  const partitions = plural(ring.partitions, 'partition', 'partitions');
  const facts = !ring.id && ring.phase === 'steady'
    ? [`This store is alone, and has the only copy of all ${partitions}.`]
    : [`${partitions} of ${plural(ring.copies, 'copy', 'copies')}.`,
      ring.under_replicated ? `${plural(ring.under_replicated, 'lacks', 'lack')} a copy at present.` : 'All copies are alive.'];
  streams.forEach(stream => facts.push(`Member ${stream.member} fetches ${stream.partitions}.`));
  byId('ring-summary').textContent = facts.join(' ');
}

// ---- Charts

// A line is a label and a field of a point. An axis reaches at least to `least`.
const CHARTS = [
  {title: 'Calls a second', format: count, lines: [['reads', 'reads_per_second'], ['writes', 'writes_per_second'], ['failed', 'failures_per_second']]},
  {title: 'Latency of reads', format: seconds, least: 1e-5, lines: [['p50', 'read_p50_seconds'], ['p99', 'read_p99_seconds']]},
  {title: 'Latency of writes, p99', format: seconds, least: 1e-5, lines: [['plain', 'write_p99_seconds'], ['conditional', 'change_p99_seconds']]},
  {title: 'Hit ratio', format: percent, lines: [['hot keys', 'key_cache_hit_ratio'], ['blocks', 'block_cache_hit_ratio']]},
  {title: 'Compaction', format: bytes, least: 1000, lines: [['pending', 'compaction_pending_bytes'], ['merged a second', 'compacted_bytes_per_second']]},
  {title: 'Hints waiting', format: count, least: 4, lines: [['for other members', 'hints']]},
  {title: 'Repairs a second', format: count, lines: [['by reads', 'read_repairs_per_second'], ['by comparison', 'repaired_cells_per_second']]},
  {title: 'Hottest key', format: count, least: 4, lines: [['recent calls', 'hottest_key_calls']]},
];
const COLOURS = ['--first', '--second', '--third'];
const DASHES = [[], [7, 4], [2, 3]];

const colour = name => () => getComputedStyle(document.body).getPropertyValue(name);
const clock = time => new Date(1000 * time).toLocaleTimeString([], {hourCycle: 'h23'});

// A value between two gaps is part of no line.
const alone = ({data}, line) =>
  data[line].flatMap((value, i, all) => value != null && all[i - 1] == null && all[i + 1] == null ? [i] : []);

function makeChart({title, format, lines, least = 1}) {
  const values = lines.map(() => html('b', {}, NONE));
  const legend = html('ul', {class: 'legend'}, ...lines.map(([label], i) => html('li', {}, label + ' ', values[i])));
  const area = html('div', {'aria-hidden': true});
  byId('charts').append(html('figure', {}, html('figcaption', {}, html('h3', {}, title), legend), area));

  // The values under the pointer, or the last ones.
  const tell = plot => values.forEach((value, i) => {
    value.textContent = format(plot.data[i + 1]?.at(plot.cursor.idx ?? -1));
  });
  const axis = {stroke: colour('--dim'), grid: {stroke: colour('--line'), width: 1}, ticks: {show: false}, font: '11px system-ui'};
  const size = () => ({width: area.clientWidth, height: 130});
  const plot = new uPlot({
    ...size(),
    legend: {show: false},
    cursor: {y: false, drag: {x: false}},
    hooks: {setCursor: [tell], setData: [tell]},
    scales: {
      x: {range: (_, first, last) => [Math.min(first, last - SPAN_SECONDS_MIN), last]},
      y: {range: (_, low, high) => [0, format === percent ? 1 : Math.max(least, 1.1 * high)]},
    },
    axes: [
      {...axis, size: 22, space: 64, incrs: [10, 15, 30, 60, 120, 180], values: (_, times) => times.map(clock)},
      {...axis, size: 58, space: 26, values: (_, ticks) => ticks.map(format)},
    ],
    series: [{}, ...lines.map((_, i) => ({stroke: colour(COLOURS[i]), dash: DASHES[i], width: 2, points: {show: false, size: 5, filter: alone}}))],
  }, [[], ...lines.map(() => [])], area);
  new ResizeObserver(() => plot.setSize(size())).observe(area);
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => plot.redraw());
  return points => plot.setData([points.map(point => point.time), ...lines.map(([, field]) => points.map(point => point[field]))]);
}

// ---- Maps

let mapsBefore = {millis: 0, byName: new Map()};

// The member tells how many calls it has counted, so a rate needs two looks. A restart begins the counts again.
function showMaps({maps, total}) {
  const millis = performance.now();
  const rate = (map, calls) => {
    const before = mapsBefore.byName.get(map.name)?.[calls];
    const isKnown = before != null && map[calls] != null && map[calls] >= before;
    return count(isKnown ? 1000 * (map[calls] - before) / (millis - mapsBefore.millis) : null);
  };
  byId('map-rows').replaceChildren(...maps.map(map => html('tr', {},
    cell('Map', 'text', map.name),
    cell('Kind', '', map.kind ?? NONE),
    cell('Indexes', 'text', map.indexes.join(' · ') || NONE),
    cell('Stored', 'n', bytes(map.stored_bytes)),
    cell('Reads/s', 'n', rate(map, 'reads')),
    cell('Writes/s', 'n', rate(map, 'writes')))));
  mapsBefore = {millis, byName: new Map(maps.map(map => [map.name, map]))};
  byId('maps-table').hidden = total === 0;
  byId('maps-summary').textContent = total === 0 ? 'There is no map yet.'
    : `${total > maps.length ? `The first ${maps.length} of ` : ''}${plural(total, 'map', 'maps')}. Sizes and calls are those of this member.`;
}

// Apart from the rest of the page, since the list asks other members and may be slow when they are ill.
let isAskingForMaps = false;

async function lookAtMaps() {
  if (isAskingForMaps) return;
  isAskingForMaps = true;
  try {
    showMaps(await ask('admin/maps'));
  } catch (failure) {
    byId('maps-summary').textContent = sentence(`the list is old (${failure.message})`);
  } finally {
    isAskingForMaps = false;
  }
}

// ---- Keys

function showHotKeys(keys) {
  // New rows would take the focus from somebody who is choosing one.
  if (byId('hot').contains(document.activeElement)) return;
  byId('no-hot').hidden = keys.length > 0;
  byId('hot-table').hidden = keys.length === 0;
  byId('hot').replaceChildren(...keys.slice(0, 8).map(hot => {
    const key = keyText(hot.key);
    const button = html('button', {class: 'link', type: 'button'}, key.length > 80 ? key.slice(0, 80) + '…' : key || '(empty)');
    button.addEventListener('click', () => {
      byId('map').value = hot.map;
      byId('key').value = key;
      byId('key').focus();
      explain(hot.map, key);
    });
    return html('tr', {}, html('td', {}, button), html('td', {}, hot.map), html('td', {class: 'n'}, count(hot.calls)));
  }));
}

function copyRow(copy) {
  const [kind, has] = copy.content === 'unknown' ? ['bad', '✕ no answer']
    : copy.newest ? ['good', '✓ ' + copy.content] : ['warn', `▲ ${copy.content}, behind`];
  return html('tr', {},
    cell('Replica', '', copy.address.endsWith(':0') ? 'this process' : copy.address, html('code', {}, copy.member)),
    cell('Has', kind, has),
    cell('Size', 'n', copy.content === 'value' ? bytes(copy.bytes) : NONE),
    cell('Hints', 'n', count(copy.hints)),
    cell('Version', 'wide', copy.written ? new Date(copy.written).toLocaleString() : NONE, html('code', {}, copy.version ?? '')));
}

const clockOf = counts => Object.entries(counts).map(([member, writes]) => html('code', {}, `${member}: ${writes}`));

// The word for one item, the word for many, and the columns.
const ITEMS = {
  siblings: ['sibling', 'siblings', [['Value', 'value']]],
  counter: ['subtotal', 'subtotals', [['Subtotal', 'value']]],
  set: ['element', 'elements', [['Element', 'name']]],
  fields: ['field', 'fields', [['Field', 'name'], ['Value', 'value']]],
};

function siblingsPart(siblings) {
  if (!siblings) return [];
  const [one, many, columns] = ITEMS[siblings.kind];
  const hasClocks = siblings.kind === 'siblings';
  const title = plural(siblings.count, one, many) + (siblings.count > siblings.items.length ? `, the first ${siblings.items.length}` : '');
  const head = [...columns.map(([label]) => label), 'Written', ...(hasClocks ? ['Clock'] : [])];
  const row = item => html('tr', {},
    ...columns.map(([label, field]) => cell(label, 'wide text', item[field])),
    cell('Written', 'wide', new Date(item.written).toLocaleString(), html('code', {}, item.member)),
    ...(hasClocks ? [cell('Clock', 'wide', ...clockOf(item.clock))] : []));
  if (siblings.count === 0) return [html('h3', {}, title)];
  return [
    html('h3', {}, title),
    html('table', {class: 'cards', id: 'siblings'},
      html('thead', {}, html('tr', {}, ...head.map(label => html('th', {}, label)))),
      html('tbody', {}, ...siblings.items.map(row)))];
}

async function explain(map, key) {
  try {
    const info = await ask('admin/explain?' + new URLSearchParams({map, key}));
    const repair = info.last_repair
      ? `Its replicas were last compared ${new Date(info.last_repair).toLocaleString()}.`
      : 'This member knows of no comparison of its replicas.';
    const head = [['Replica', ''], ['Has', ''], ['Size', 'n'], ['Hints', 'n'], ['Version', '']];
    byId('explained').replaceChildren(
      html('p', {}, `The key lies in partition ${info.partition}. ${repair}`),
      html('table', {class: 'cards'},
        html('thead', {}, html('tr', {}, ...head.map(([label, kind]) => html('th', {class: kind}, label)))),
        html('tbody', {}, ...info.replicas.map(copyRow))),
      html('ul', {}, ...info.reasons.map(reason => html('li', {}, reason))),
      ...siblingsPart(info.siblings));
  } catch (failure) {
    byId('explained').replaceChildren(html('p', {class: 'bad'}, sentence(failure.message)));
  }
}

// ---- The loop

const charts = CHARTS.map(makeChart);
let paused = false;

async function look() {
  try {
    const [status, history] = await Promise.all([ask('admin/status'), ask('admin/history')]);
    byId('cluster').textContent = status.cluster;
    byId('self').textContent = 'seen by member ' + status.member;
    const badge = status.health.available === false ? UNAVAILABLE : STATUSES[status.health.status];
    showHealth(badge, status.health.problems, status.health.alerts);
    showRing(status);
    showHotKeys(status.hot_keys);
    charts.forEach(show => show(history.points));
    document.querySelector('main').classList.remove('stale');
  } catch (failure) {
    showHealth(['bad', '✕ No answer'], [`this member does not answer (${failure.message}), so all below is old`], []);
    document.querySelector('main').classList.add('stale');
  }
}

async function lookAgainAndAgain() {
  if (!paused && !document.hidden) {
    lookAtMaps();
    await look();
  }
  setTimeout(lookAgainAndAgain, LOOK_MILLIS);
}

byId('pause').addEventListener('click', () => {
  paused = !paused;
  byId('pause').setAttribute('aria-pressed', paused);
  byId('pause').textContent = paused ? 'Paused' : 'Pause';
});
byId('explain').addEventListener('submit', event => {
  event.preventDefault();
  explain(byId('map').value, byId('key').value);
});
// Without the list a name can still be typed, and the inspector then tells what is wrong.
byId('map').addEventListener('focus', () => ask('maps').then(
  ({maps}) => byId('maps').replaceChildren(...maps.map(name => html('option', {value: name}))),
  () => byId('maps').replaceChildren()));
lookAgainAndAgain();
