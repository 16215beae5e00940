package io.kvmesh.examples.places;

import io.kvmesh.api.Field;
import io.kvmesh.api.KeyRange;
import io.kvmesh.api.KvIndex;
import io.kvmesh.api.KvMap;
import io.kvmesh.api.KvScan;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.LongConsumer;
import java.util.stream.Collectors;

/** Finds places by country and by population, and compares the answers with the file. Confined to one thread. */
final class PlaceQueries {
    private static final Duration BUILD_MAX = Duration.ofSeconds(50);
    private static final int LARGEST = 100;
    private static final long TOWN = 50_000;
    private static final long CITY = 100_000;
    /** The order of the index of populations. */
    private static final Comparator<Place> BY_POPULATION =
            Comparator.comparingLong(Place::population).thenComparingLong(Place::id);

    private final KvIndex<Long, Place, String> byCountry;
    private final KvIndex<Long, Place, Long> byPopulation;

    /** Creates both indexes unless they exist, and waits until all members have built them. */
    PlaceQueries(KvMap<Long, Place> map) {
        byCountry = map.index(Field.of(Place::country));
        byPopulation = map.index(Field.of(Place::population));
        if (!byCountry.awaitReady(BUILD_MAX) || !byPopulation.awaitReady(BUILD_MAX)) {
            throw new IllegalStateException("an index was not built within " + BUILD_MAX.toSeconds() + " s");
        }
    }

    /** The places with the most people, the largest first. */
    List<Place> largest(int count) {
        return placesOf(byPopulation.in(KeyRange.all()).reversed().limit(count));
    }

    /** Queries each country, which must find each place once, and then some ranges of populations. */
    WorkResult check(List<Place> expected, LongConsumer progress) throws InterruptedException {
        WorkResult result = new WorkResult();
        Retries retries = new Retries(result.latencies());
        Map<String, List<Place>> countries =
                expected.stream().collect(Collectors.groupingBy(Place::country, TreeMap::new, Collectors.toList()));
        for (Map.Entry<String, List<Place>> country : countries.entrySet()) {
            List<Place> found = retries.call(() -> placesOf(byCountry.equalTo(country.getKey())));
            compare(country.getKey(), country.getValue(), found, result);
            progress.accept(result.records());
        }
        checkPopulations(expected, retries, result);
        result.addRetries(retries.countByError());
        return result;
    }

    private static void compare(String country, List<Place> expected, List<Place> found, WorkResult result) {
        Map<Long, Place> missing = new HashMap<>();
        expected.forEach(place -> missing.put(place.id(), place));
        for (Place place : found) {
            Place wanted = missing.remove(place.id());
            if (place.equals(wanted)) {
                result.addDone();
            } else {
                result.addWrong("wrong: the query of " + country + " found " + place + " instead of " + wanted);
            }
        }
        missing.values().forEach(place -> result.addLost("lost: the query of " + country + " did not find " + place));
    }

    private void checkPopulations(List<Place> expected, Retries retries, WorkResult result)
            throws InterruptedException {
        List<Place> largest = expected.stream()
                .sorted(BY_POPULATION.reversed())
                .limit(LARGEST)
                .toList();
        if (!retries.call(() -> largest(LARGEST)).equals(largest)) {
            result.addWrong("wrong: the " + LARGEST + " largest places are not those of the file");
        }
        List<Place> towns = expected.stream()
                .filter(place -> place.population() >= TOWN && place.population() < CITY)
                .sorted(BY_POPULATION)
                .toList();
        if (!retries.call(() -> placesOf(byPopulation.in(KeyRange.between(TOWN, CITY))))
                .equals(towns)) {
            result.addWrong("wrong: the places with " + TOWN + " to " + CITY + " people are not those of the file");
        }
        long cities =
                expected.stream().filter(place -> place.population() >= CITY).count();
        long counted = retries.call(() -> byPopulation.in(KeyRange.from(CITY)).count());
        if (counted != cities) {
            result.addWrong("wrong: " + counted + " places have " + CITY + " people or more, instead of " + cities);
        }
    }

    private static List<Place> placesOf(KvScan<Long, Place> query) {
        return query.stream().map(Map.Entry::getValue).toList();
    }
}
