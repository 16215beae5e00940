package io.kvmesh.codec;

import io.kvmesh.api.CodecException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.time.DayOfWeek;
import java.time.Month;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** The types that the application registered. Immutable. The order of registration has no influence. */
final class ObjectTypes {
    /** Enums of the Java library that need no registration. */
    private static final List<Class<?>> KNOWN_ENUMS = List.of(DayOfWeek.class, Month.class);

    private final Map<Class<?>, ObjectType> byClass = new HashMap<>();
    private final Map<Integer, ObjectType> byId = new TreeMap<>();
    /** Sealed types stand for all that they permit. */
    private final Set<Class<?>> sealed = new LinkedHashSet<>();

    private final Map<Class<?>, List<String>> formerNames;
    /** Types under the names that they had in earlier versions of the application. */
    private final Map<Integer, ObjectType> byFormerId = new HashMap<>();
    /** What arrays may be declared with, beside types that have objects. */
    private final Map<Class<?>, ObjectType> ofElements = new HashMap<>();

    private final Map<Integer, ObjectType> ofElementsById = new HashMap<>();

    /**
     * Takes what the application registered.
     *
     * @param formerNames of classes that were renamed or moved
     * @throws CodecException naming a type that cannot be registered, and why
     */
    ObjectTypes(List<Class<?>> registered, Map<Class<?>, List<String>> formerNames) {
        this.formerNames = Map.copyOf(formerNames);
        registered.forEach(this::add);
        KNOWN_ENUMS.forEach(this::add);
        byClass.keySet().forEach(this::addAncestors);
        BuiltIns.withoutObjects().forEach(this::addOfElements);
        this.formerNames.forEach(this::addFormer);
    }

    @Nullable
    ObjectType of(Class<?> type) {
        return byClass.get(type);
    }

    /** The type whose name has this number, or had it, or that stands for elements of arrays only. */
    @Nullable
    ObjectType ofId(int id) {
        ObjectType found = byId.get(id);
        found = found == null ? byFormerId.get(id) : found;
        return found == null ? ofElementsById.get(id) : found;
    }

    /** What stands for a class as the type of an array's elements; null if objects of it do that. */
    @Nullable
    ObjectType ofElements(Class<?> type) {
        return ofElements.get(type);
    }

    /** Under which names a type may have been stored: its own first. */
    List<String> namesOf(Class<?> type) {
        Class<?> component = type.getComponentType();
        if (component != null && !component.isPrimitive()) {
            return namesOf(component).stream()
                    .map(name -> component.isArray() ? "[" + name : "[L" + name + ";")
                    .toList();
        }
        List<String> names = new ArrayList<>(List.of(type.getName()));
        names.addAll(formerNames.getOrDefault(type, List.of()));
        return names;
    }

    private void addFormer(Class<?> type, List<String> names) {
        ObjectType present = byClass.getOrDefault(type, ofElements.get(type));
        for (String name : names) {
            int id = ObjectType.idOf(name);
            ObjectType other = byId.get(id);
            other = other == null && present != null ? byFormerId.putIfAbsent(id, present) : other;
            if (other != null) {
                throw new CodecException("cannot register " + type.getName() + " as what was " + name + " before: "
                        + other.type().getName() + " is registered under that name");
            }
        }
    }

    private void addAncestors(Class<?> type) {
        List<Class<?>> ancestors = new ArrayList<>(List.of(type.getInterfaces()));
        if (type.getSuperclass() != null) {
            ancestors.add(type.getSuperclass());
        }
        for (Class<?> ancestor : ancestors) {
            if (!isOfJavaLibrary(ancestor) && !byClass.containsKey(ancestor) && !ofElements.containsKey(ancestor)) {
                addOfElements(ancestor);
                addAncestors(ancestor);
            }
        }
    }

    private void addOfElements(Class<?> type) {
        ObjectType added = ObjectType.ofElements(type);
        ofElements.put(type, added);
        ofElementsById.put(added.id(), added);
    }

    Collection<ObjectType> all() {
        return byId.values();
    }

    /** Whether a field declared with this type can hold one of the registered types. */
    boolean hasSubtypeOf(Class<?> declared) {
        return sealed.contains(declared) || byClass.keySet().stream().anyMatch(declared::isAssignableFrom);
    }

    private void add(Class<?> type) {
        if (byClass.containsKey(type) || sealed.contains(type) || BuiltIns.supports(type)) {
            return;
        }
        // An enum is sealed over its constants with a body, which are not types of their own.
        if (type.isSealed() && !type.isEnum()) {
            sealed.add(type);
            for (Class<?> permitted : type.getPermittedSubclasses()) {
                add(permitted);
            }
            if (Modifier.isAbstract(type.getModifiers())) {
                return;
            }
        }
        if (isAbstract(type) && formerNames.containsKey(type)) {
            // Maps and arrays are declared with such a type, so its former name is needed to read them.
            return;
        }
        refuseUnfit(type);
        ObjectType added = new ObjectType(type);
        ObjectType other = byId.putIfAbsent(added.id(), added);
        if (other != null) {
            throw collision(type, other.type());
        }
        byClass.put(type, added);
    }

    private static void refuseUnfit(Class<?> type) {
        String why = null;
        if (type.isPrimitive() || type.isArray() || type == Object.class) {
            why = "only records, classes and enums can be registered";
        } else if (isAbstract(type)) {
            why = "it has no objects of its own; register the classes that implement it";
        } else if (type.isAnonymousClass() || type.isHidden() || type.isSynthetic()) {
            why = "the name of an anonymous class or lambda changes with every build; give it a name";
        } else if (Collection.class.isAssignableFrom(type) || Map.class.isAssignableFrom(type)) {
            why = "it is a collection; use those of java.util, or a class that has one in a field";
        } else if (type.isMemberClass() && !Modifier.isStatic(type.getModifiers())) {
            why = "every object of an inner class holds its outer object; make the class static";
        } else if (isOfJavaLibrary(type) && !type.isEnum()) {
            why = "it is a class of the Java library without a codec; copy what it holds into a record of yours";
        } else if (ancestorWithState(type) != null) {
            why = "what " + ancestorWithState(type) + " holds cannot be read; copy it into a record of yours";
        }
        if (why != null) {
            throw new CodecException("cannot register " + type.getName() + ": " + why);
        }
    }

    private static boolean isAbstract(Class<?> type) {
        return Modifier.isAbstract(type.getModifiers()) && !type.isEnum() && !type.isArray() && !type.isPrimitive();
    }

    /** The class of the Java library that a type extends, if that has fields: these may be transient. */
    private static @Nullable String ancestorWithState(Class<?> type) {
        if (type.isEnum() || type.isRecord()) {
            return null;
        }
        for (Class<?> ancestor = type.getSuperclass(); ancestor != null; ancestor = ancestor.getSuperclass()) {
            if (isOfJavaLibrary(ancestor)
                    && Arrays.stream(ancestor.getDeclaredFields())
                            .anyMatch(field -> !Modifier.isStatic(field.getModifiers()))) {
                return ancestor.getName();
            }
        }
        return null;
    }

    static boolean isOfJavaLibrary(Class<?> type) {
        return type.getName().startsWith("java.") || type.getName().startsWith("javax.");
    }

    static boolean overridesEquals(Class<?> type) {
        return equalsOf(type).getDeclaringClass() != Object.class;
    }

    static Method equalsOf(Class<?> type) {
        try {
            return type.getMethod("equals", Object.class);
        } catch (NoSuchMethodException e) {
            throw new IllegalArgumentException(type + " has no objects", e);
        }
    }

    private static CodecException collision(Class<?> type, Class<?> other) {
        if (type.getName().equals(other.getName())) {
            return new CodecException("cannot register " + type.getName()
                    + " twice, from two class loaders: values would be read as one or the other by chance");
        }
        return new CodecException("cannot register both " + type.getName() + " and " + other.getName()
                + ": the hashes of their names collide; rename one of them");
    }
}
