package io.kvmesh.map;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Test;

class MapOptionsTest {
    private static final String INDEX = "01" + "00000004" + "01" + "050000";
    private static final String OF_A_LATER_RELEASE = "09" + "00000001" + "77";

    @Test
    void itemsOfALaterReleaseSurviveAChange() {
        MapOptions options = MapOptions.of(HexFormat.of().parseHex(OF_A_LATER_RELEASE + INDEX));
        assertThat(options.indexes()).map(Object::toString).containsExactly("@value");
        assertThat(options.bytes()).isEqualTo(HexFormat.of().parseHex(INDEX + OF_A_LATER_RELEASE));
        assertThat(options.withIndexes(List.of()).bytes())
                .isEqualTo(HexFormat.of().parseHex(OF_A_LATER_RELEASE));
        assertThat(MapOptions.of(null).bytes()).isNull();
    }

    @Test
    void earlierReleasesTakeTheMapForOneThatTheyHide() {
        assertThat(MapOptions.MAP.name()).isEqualTo("kv.maps#2");
        assertThat(MapOptions.MAP.givenName()).isEqualTo(MapAgreements.NAME);
    }
}
