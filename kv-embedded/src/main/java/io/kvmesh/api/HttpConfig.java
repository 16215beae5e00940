package io.kvmesh.api;

import java.util.List;
import java.util.Optional;
import javax.net.ssl.SSLContext;

/**
 * Where and for whom a store serves HTTP. Immutable.
 *
 * @param port 0 for one that the operating system chooses
 */
public record HttpConfig(String host, int port, Optional<SSLContext> tls, List<Token> tokens, HttpLimits limits) {
    /** Copies the list. */
    public HttpConfig {
        tokens = List.copyOf(tokens);
    }

    /**
     * See {@link KvSettings#httpToken}. Immutable.
     *
     * @param name stands in the log for what is done with the token
     */
    public record Token(String name, HttpRole role, String secret) {
        /** Without the secret. */
        @Override
        public String toString() {
            return "token '" + name + "' (" + role + ")";
        }
    }
}
