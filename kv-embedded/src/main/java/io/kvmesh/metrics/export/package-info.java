/** Shows the metrics of a member in registries of the JVM: JMX, and Micrometer if the application has it. */
@NullMarked
package io.kvmesh.metrics.export;

import org.jspecify.annotations.NullMarked;
