package io.kvmesh.http;

import io.kvmesh.api.HttpLimits;
import io.kvmesh.api.StoreException;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLException;

/** Finds out in memory what would make every request fail, so that the store does not open with it. Stateless. */
final class StartupChecks {
    /** A sound request, and one with malformed JSON, which takes other calls of the parser. */
    private static final String REQUESTS = """
            PUT / HTTP/1.1
            Transfer-Encoding: chunked

            b
            {"a":[1.5]}
            0

            PUT / HTTP/1.1
            Content-Length: 4
            Connection: close

            1 []""".replace("\n", "\r\n");

    private StartupChecks() {}

    /**
     * Serves requests with the versions of the libraries that the application's build has chosen.
     *
     * @throws StoreException if one of them is missing or too old
     */
    static void requireLibraries() throws IOException {
        try {
            Client client = new Script(
                    new ByteArrayInputStream(REQUESTS.getBytes(StandardCharsets.US_ASCII)),
                    new MemoryBudget(HttpLimits.DEFAULT, 1).newAccount());
            Wire wire = new Wire(client, HttpLimits.DEFAULT, new Json());
            boolean goesOn = true;
            while (goesOn) {
                goesOn = wire.serve(StartupChecks::echo);
            }
        } catch (LinkageError e) {
            throw new StoreException(
                    "cannot serve HTTP: a library on the class path is missing or too old (" + e + "); the port needs"
                            + " org.apache.httpcomponents.core5:httpcore5 5.1 or later, and"
                            + " com.fasterxml.jackson.core:jackson-core 2.15 or later",
                    e);
        }
    }

    private static Answer echo(Request request) {
        try {
            request.requireWellFormed();
            return request.answer(200, request.json().forLog(request.plain()));
        } catch (IllegalArgumentException e) {
            return request.answer(400, e.getMessage());
        }
    }

    /**
     * Answers a handshake up to the point where the server shows its certificate.
     *
     * @throws StoreException if the context has no key
     */
    static void requireKey(SSLContext tls) {
        try {
            SSLEngine client = tls.createSSLEngine();
            client.setUseClientMode(true);
            SSLEngine server = tls.createSSLEngine();
            server.setUseClientMode(false);
            ByteBuffer packet = ByteBuffer.allocate(client.getSession().getPacketBufferSize());
            ByteBuffer nothing = ByteBuffer.allocate(0);
            client.wrap(nothing, packet);
            server.unwrap(packet.flip(), nothing);
            for (Runnable task = server.getDelegatedTask(); task != null; task = server.getDelegatedTask()) {
                task.run();
            }
            server.wrap(nothing, packet.clear());
        } catch (SSLException | RuntimeException e) {
            throw new StoreException(
                    "cannot serve HTTP: the SSLContext of httpTls has no key with which this member could identify"
                            + " itself (" + e.getMessage() + "); init it with the key managers of a key store that"
                            + " has one",
                    e);
        }
    }

    private record Script(InputStream in, MemoryBudget.Account memory) implements Client {
        @Override
        public OutputStream out() {
            return OutputStream.nullOutputStream();
        }

        @Override
        public InetAddress address() {
            return InetAddress.getLoopbackAddress();
        }

        @Override
        public void await() {}

        @Override
        public void stopAwaiting() {}
    }
}
