package io.kvmesh.watch;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** The bytes of docs/formats/watches.md. */
class WatchFormatsTest {
    private static final String TOKEN = "AQAAAAAAAAABkRRonhcAl3EioqtzAAAAAAAAAALsix-s";

    @Test
    void messagesComeBackWhole() {
        assertThat(ChangeRequest.readFrom(
                        ChangesTarget.behindTag(ChangesTarget.request().toBytes())))
                .isEqualTo(ChangesTarget.request());
        assertThat(ChangeReply.readFrom(
                        ChangesTarget.behindTag(ChangesTarget.reply().toBytes())))
                .isEqualTo(ChangesTarget.reply());
    }

    /** Applications store tokens across upgrades. */
    @Test
    void aStoredTokenIsStillRead() {
        assertThat(WatchToken.of(ChangesTarget.SPEC, 1, 2)).isEqualTo(TOKEN);
        assertThat(WatchToken.read(TOKEN, ChangesTarget.SPEC, 1, 3, 10)).isEqualTo(2);
    }
}
