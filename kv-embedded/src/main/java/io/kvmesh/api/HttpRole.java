package io.kvmesh.api;

/** What the holder of a token may do over HTTP. Each role includes those before it. */
public enum HttpRole {
    /** Reads entries of all maps, metrics and the state of the mesh. */
    READ,
    /** Also creates maps, and writes and deletes entries. */
    WRITE,
    /** Also repairs, merges, changes the ring, and writes backups to any directory that the process may write to. */
    ADMIN
}
