// Checks every link and anchor within the built site. With Chromium on the PATH it also opens each page at the width of
// a phone and of a desktop, tries search and dark mode, and leaves screenshots in target/screenshots.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { chromium } from 'playwright-core'

// No server listens here: the browser's requests are answered from the files.
const site = `http://localhost${process.env.SITE_BASE ?? '/'}`
const fileOf = (url) => `target/html/${url.slice(site.length).split(/[#?]/)[0] || 'index.html'}`
const pages = readdirSync('target/html', { recursive: true }).filter((name) => name.endsWith('.html'))
const faults = []

for (const name of pages) {
  for (const [, link] of readFileSync(fileOf(site + name), 'utf8').matchAll(/ (?:href|src)="([^"]*)"/g)) {
    const url = new URL(link, site + name)
    if (url.hostname !== 'localhost') continue
    // The javadoc of JDK 17 links to a heading of its own that it does not write.
    if (name === 'api/constant-values.html' && link.startsWith('#')) continue
    const anchor = decodeURIComponent(url.hash.slice(1)).replace('<', '&lt;').replace('>', '&gt;')
    const file = fileOf(url.href)
    if (!existsSync(file) || (anchor && !readFileSync(file, 'utf8').includes(`id="${anchor}"`))) {
      faults.push(`${name}: the link ${link} leads nowhere`)
    }
  }
}

async function look(browser, width, colorScheme) {
  const page = await browser.newPage({ viewport: { width, height: 1000 }, colorScheme })
  page.on('pageerror', (error) => faults.push(`${page.url()}: ${error.message}`))
  await page.route('**', (route) => {
    const url = route.request().url()
    if (url.startsWith(site) && existsSync(fileOf(url))) return route.fulfill({ path: fileOf(url) })
    faults.push(`${page.url()} asks for ${url}`)
    return route.abort()
  })
  for (const name of pages.filter((each) => !each.startsWith('api/'))) {
    await page.goto(site + name)
    const wide = await page.$$eval('html, pre', (all) => all.some((each) => each.scrollWidth > each.clientWidth))
    if (wide) faults.push(`${name} scrolls sideways at ${width} px`)
    if (!name.includes('/')) await page.screenshot({ path: `target/screenshots/${name.slice(0, -5)}-${width}.png` })
  }
  await page.goto(site, { waitUntil: 'networkidle' })
  await page.waitForSelector(colorScheme === 'dark' ? 'html.dark' : 'html:not(.dark)')
  await page.click('.DocSearch-Button')
  await page.fill('#localsearch-input', 'witness')
  await page.waitForSelector('a.result[href*="operating"]')
}

const executablePath = process.env.PATH.split(delimiter).map((path) => join(path, 'chromium')).find(existsSync)
if (executablePath) {
  const browser = await chromium.launch({ executablePath, args: ['--host-resolver-rules=MAP * ~NOTFOUND'] })
  try {
    await look(browser, 1440, 'light')
    await look(browser, 390, 'dark')
  } finally {
    await browser.close()
  }
}
faults.forEach((fault) => console.error(fault))
console.log(`${pages.length} pages, ${faults.length} faults${executablePath ? '' : '; no chromium, so only links were checked'}`)
process.exitCode = faults.length === 0 ? 0 : 1
