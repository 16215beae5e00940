package io.kvmesh.http;

import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;

/** The other end of one connection, as the one thread sees it that serves it. */
interface Client {
    InputStream in();

    OutputStream out();

    InetAddress address();

    /** From now on the client is waited for: it is cut off if this is not called again in time. */
    void await();

    /** From now on the client waits for the store. */
    void stopAwaiting();

    /** The memory of the present request. */
    MemoryBudget.Account memory();
}
