/** Keys that are read often. {@link io.kvmesh.cache.HotKeyCache} holds their values, and {@code HotKeys} finds them. */
@NullMarked
package io.kvmesh.cache;

import org.jspecify.annotations.NullMarked;
