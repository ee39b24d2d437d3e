package ottla.suite;

import kafka.cluster.Partition;
import kafka.server.ReplicaManager;

import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.common.requests.ListOffsetsResponse;
import org.apache.kafka.common.requests.MetadataResponse.PartitionMetadata;
import org.apache.kafka.server.IntegrationTestUtils;
import org.apache.kafka.storage.internals.log.LogCleaner;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.LogManager;
import org.apache.kafka.storage.internals.log.UnifiedLog;

import scala.Option;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** A broker's replicas: whether it leads, in which epoch, where its logs begin, end and lie, and how far they are compacted. */
class ReplicaView {
    private static final String MAX_LAG = "max.compaction.lag.ms";

    private final OttlaCluster cluster;
    private final int brokerId;
    private final int port;
    private final Node node;

    ReplicaView(OttlaCluster cluster, int brokerId, int port, Node node) {
        this.cluster = cluster;
        this.brokerId = brokerId;
        this.port = port;
        this.node = node;
    }

    ReplicaManager replicas() {
        return OutsideView.view(ReplicaManager.class, Map.of(
            "onlinePartition", of -> partition((TopicPartition) of[0]),
            "getPartitionOrException", of -> partition((TopicPartition) of[0]).get(),
            "localLogOrException", of -> log((TopicPartition) of[0]),
            "localLog", of -> Option.apply(log((TopicPartition) of[0])),
            "logManager", of -> logs()));
    }

    LogManager logs() {
        return OutsideView.view(LogManager.class, Map.of(
            "getLog", of -> folder((TopicPartition) of[0]).map(folder -> log((TopicPartition) of[0])),
            "cleaner", of -> cleaner()));
    }

    /** No request seals a segment. But the cleaner seals one whose records are overdue, and compacts it. */
    private Object roll(TopicPartition place) {
        if (!cluster.configOf(place.topic()).get("cleanup.policy").contains("compact"))
            throw new NeedsKafkaProcess("UnifiedLog.roll");
        cluster.configure(place.topic(), MAX_LAG, "1");
        return null;
    }

    private LogCleaner cleaner() {
        return OutsideView.view(LogCleaner.class, Map.of("awaitCleaned", of -> awaitCleaned((TopicPartition) of[0], (long) of[1])));
    }

    /** Only the broker's own log says how far a partition is compacted. */
    private boolean awaitCleaned(TopicPartition place, long offset) {
        Pattern pass = Pattern.compile("compacted log=" + Pattern.quote(place.toString()) + " through=(\\d+)");
        cluster.await(place + " is compacted up to offset " + offset, admin ->
            node.logLines().stream().map(pass::matcher).anyMatch(line -> line.find() && Long.parseLong(line.group(1)) >= offset));
        cluster.configure(place.topic(), MAX_LAG, null);
        return true;
    }

    private Optional<File> folder(TopicPartition place) {
        String directories = node.properties.getOrDefault("log.dirs", node.properties.get("log.dir"));
        return Stream.of(directories.split(",")).map(directory -> new File(directory, place.toString()).getAbsoluteFile())
            .filter(File::isDirectory).findAny();
    }

    private Option<Partition> partition(TopicPartition place) {
        if (!node.runs())
            return Option.empty();
        PartitionMetadata known = cluster.partitionsOn(brokerId, place.topic())
            .filter(all -> all.size() > place.partition()).map(all -> all.get(place.partition())).orElse(null);
        if (known == null || !known.replicaIds.contains(brokerId))
            return Option.empty();
        boolean leads = known.leaderId.filter(leader -> leader == brokerId).isPresent();
        UnifiedLog log = log(place);
        return Option.apply(OutsideView.view(Partition.class, Map.of(
            "isLeader", of -> leads,
            "leaderLogIfLocal", of -> leads ? Option.apply(log) : Option.empty(),
            "leaderReplicaIdOpt", of -> Option.apply(known.leaderId.orElse(null)),
            "getLeaderEpoch", of -> known.leaderEpoch.orElse(-1),
            "localLogOrException", of -> log,
            "log", of -> Option.apply(log))));
    }

    private UnifiedLog log(TopicPartition place) {
        return OutsideView.view(UnifiedLog.class, Map.of(
            "logStartOffset", of -> offset(place, ListOffsetsRequest.EARLIEST_TIMESTAMP),
            "logEndOffset", of -> offset(place, ListOffsetsRequest.LATEST_TIMESTAMP),
            "config", of -> config(place),
            "roll", of -> roll(place),
            "dir", of -> folder(place).orElseThrow(),
            "numberOfSegments", of -> folder(place).orElseThrow().list((folder, file) -> file.endsWith(".log")).length,
            "highWatermark", of -> offset(place, ListOffsetsRequest.LATEST_TIMESTAMP)));
    }

    /** As DescribeConfigs has it. That is enough for the tests of tiered storage; others wait for the log itself to change. */
    private LogConfig config(TopicPartition place) {
        if (!node.properties.containsKey(OttlaCluster.STORE))
            throw new NeedsKafkaProcess("UnifiedLog.config");
        return new LogConfig(cluster.configOf(place.topic()));
    }

    /** As one who looks for faults, whom followers answer too. */
    private long offset(TopicPartition place, long timestamp) {
        ListOffsetsTopic topic = new ListOffsetsTopic().setName(place.topic())
            .setPartitions(List.of(new ListOffsetsPartition().setPartitionIndex(place.partition()).setTimestamp(timestamp)));
        try {
            ListOffsetsResponse answer = IntegrationTestUtils.connectAndReceive(ListOffsetsRequest.Builder
                .forReplica(ApiKeys.LIST_OFFSETS.latestVersion(), ListOffsetsRequest.DEBUGGING_REPLICA_ID)
                .setTargetTimes(List.of(topic)).build(), port);
            return answer.topics().get(0).partitions().get(0).offset();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
