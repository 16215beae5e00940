package io.kvmesh.protocol.model;

import io.kvmesh.protocol.Reply;
import io.kvmesh.protocol.Request;

/** One request to one replica. It may be served several times, but its driver gets one reply at most. */
final class Message {
    final Driver driver;
    final int exchange;
    final Member to;
    final Request request;
    final int epoch;
    private boolean answered;

    Message(Driver driver, int exchange, Member to, Request request, int epoch) {
        this.driver = driver;
        this.exchange = exchange;
        this.to = to;
        this.request = request;
        this.epoch = epoch;
    }

    Member from() {
        return driver.member;
    }

    /** The request arrives at its replica. */
    Reply serve() {
        Reply reply = reply();
        to.trace(() -> "serves " + Text.of(request) + " from " + from() + ": " + Text.of(reply));
        return reply;
    }

    /** Request and reply take no time, and make one line of the trace. */
    void serveAndAnswer() {
        answer(reply());
    }

    private Reply reply() {
        return to.replica.serve(request, epoch, driver.isFromClock(request));
    }

    /** A reply, or the news of a failure, arrives at the coordinator. */
    void answer(Reply reply) {
        if (!answered) {
            answered = true;
            driver.onReply(exchange, to.id, reply);
        }
    }

    /** Returns whether the request may be sent again. The sender of an accept has to tell its machine first. */
    boolean resend() {
        if (!answered && request instanceof Request.Accept && driver instanceof WriteDriver) {
            driver.onReply(exchange, to.id, Reply.Notice.RESENT);
        }
        return !answered;
    }
}
