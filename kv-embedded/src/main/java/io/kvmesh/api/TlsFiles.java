package io.kvmesh.api;

import java.nio.file.Path;
import java.util.Optional;

/**
 * The files from which a port takes its key and certificates. A store reads them again every 10 s. Immutable.
 *
 * @param certificate a PEM file with the certificate and its chain, or a PKCS #12 or JKS key store
 * @param key a PEM file with the private key; empty if {@code certificate} has it
 * @param authorities a PEM file or key store with the certificates that sign for members; empty for HTTP
 * @param password of the key stores; empty for none
 */
public record TlsFiles(Path certificate, Optional<Path> key, Optional<Path> authorities, String password) {
    /** Without the password. */
    @Override
    public String toString() {
        return "TLS by " + certificate;
    }
}
