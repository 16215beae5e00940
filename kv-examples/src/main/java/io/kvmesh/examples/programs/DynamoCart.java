package io.kvmesh.examples.programs;

import io.kvmesh.KvStore;
import io.kvmesh.api.MapSpec;
import io.kvmesh.api.SiblingMap;
import io.kvmesh.api.Siblings;
import io.kvmesh.api.TypeRef;
import java.nio.file.Path;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * The shopping cart of the Dynamo paper: it takes writes on both sides of a network partition, and loses no item that
 * was added. Safe for any thread, on any member.
 *
 * <p>Concurrent versions of a cart are merged by their union, so an item that only one of them removed comes back.
 * {@link KvStore#setMap} keeps such an item removed.
 */
public final class DynamoCart {
    private final SiblingMap<String, Set<String>> carts;

    public DynamoCart(KvStore store) {
        carts = store.siblingMap(MapSpec.of("dynamo-carts", String.class, new TypeRef<Set<String>>() {}));
    }

    public void add(String customer, String item) {
        change(customer, items -> items.add(item));
    }

    public void remove(String customer, String item) {
        change(customer, items -> items.remove(item));
    }

    private void change(String customer, Consumer<Set<String>> change) {
        Siblings<Set<String>> seen = carts.get(customer);
        Set<String> items = union(seen);
        change.accept(items);
        // The context makes this write replace the versions that were read, and no others.
        carts.put(customer, items, seen.context());
    }

    public Set<String> items(String customer) {
        return union(carts.get(customer));
    }

    /** How many concurrent versions a cart has. The next write replaces them with one. */
    public int versions(String customer) {
        return carts.get(customer).values().size();
    }

    /** Empties the cart and returns its items. A version that this call has not seen stays in the cart. */
    public Set<String> buy(String customer) {
        Siblings<Set<String>> seen = carts.get(customer);
        carts.remove(customer, seen.context());
        return union(seen);
    }

    private static Set<String> union(Siblings<Set<String>> seen) {
        Set<String> items = new TreeSet<>();
        seen.values().forEach(items::addAll);
        return items;
    }

    public static void main(String[] args) {
        try (KvStore store = KvStore.open(Path.of("target/programs/dynamo-cart"))) {
            DynamoCart cart = new DynamoCart(store);
            IntStream.range(0, 200).parallel().forEach(i -> cart.add("ada", "item " + i));
            System.out.println("the cart has " + cart.versions("ada") + " versions");
            System.out.println("ada buys " + cart.buy("ada").size() + " of 200 items");
        }
    }
}
