package org.apache.kafka.tools;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.test.ClusterInstance;
import org.apache.kafka.common.test.api.ClusterTest;
import org.apache.kafka.test.TestUtils;

import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

import static org.junit.jupiter.api.Assertions.assertEquals;

/**
 * Ottla's own test of `kafka-features.sh --release-version`. Kafka's begin at levels that Ottla does not have. It is in
 * the tool's package, since the tool ends the process if it is called from outside.
 */
public class ReleaseVersionTest {
    private static final Map<String, Integer> NEWEST = Map.of("eligible.leader.replicas.version", 1, "group.version", 1,
        "kraft.version", 1, "metadata.version", 33, "share.version", 2, "streams.version", 1, "transaction.version", 2);

    @ClusterTest
    public void testUpgradeOfNewCluster(ClusterInstance cluster) throws Exception {
        awaitLevels(cluster, NEWEST);
        upgrade(cluster, "--bootstrap-server " + cluster.bootstrapServers());
    }

    @ClusterTest
    public void testUpgradeFromOlderLevels(ClusterInstance cluster) throws Exception {
        String server = "--bootstrap-server " + cluster.bootstrapServers();
        for (String nodes : new String[] {server, "--bootstrap-controller " + cluster.bootstrapControllers()}) {
            run(nodes + " downgrade --unsafe --release-version 4.3");
            run(nodes + " disable --feature eligible.leader.replicas.version --feature group.version --feature streams.version"
                + " --feature transaction.version");
            awaitLevels(cluster, Map.of("kraft.version", 1, "metadata.version", 30, "share.version", 1));
            upgrade(cluster, nodes);
        }
    }

    private static void upgrade(ClusterInstance cluster, String nodes) throws Exception {
        String expected = new TreeMap<>(NEWEST).entrySet().stream()
            .map(feature -> feature.getKey() + " was upgraded to " + feature.getValue() + ".").collect(Collectors.joining("\n"));
        assertEquals(expected, run(nodes + " upgrade --release-version 4.4"));
        awaitLevels(cluster, NEWEST);
    }

    private static String run(String arguments) {
        int[] code = new int[1];
        String output = ToolsTestUtils.captureStandardOut(() -> code[0] = FeatureCommand.mainNoExit(arguments.split(" ")));
        assertEquals(0, code[0], arguments + ": " + output);
        return output;
    }

    private static void awaitLevels(ClusterInstance cluster, Map<String, Integer> expected) throws Exception {
        try (Admin admin = cluster.admin()) {
            TestUtils.retryOnExceptionWithTimeout(() -> {
                Map<String, Integer> levels = new TreeMap<>();
                admin.describeFeatures().featureMetadata().get().finalizedFeatures()
                    .forEach((name, range) -> levels.put(name, (int) range.maxVersionLevel()));
                assertEquals(expected, levels);
            });
        }
    }
}
