import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ConfigEntry.ConfigSource;
import org.apache.kafka.clients.admin.CreateTopicsResult;
import org.apache.kafka.clients.admin.DeletedRecords;
import org.apache.kafka.clients.admin.FeatureMetadata;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.FeatureUpdate.UpgradeType;
import org.apache.kafka.clients.admin.FinalizedVersionRange;
import org.apache.kafka.clients.admin.ListConfigResourcesOptions;
import org.apache.kafka.clients.admin.ListOffsetsResult.ListOffsetsResultInfo;
import org.apache.kafka.clients.admin.LogDirDescription;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.QuorumInfo;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicCollection;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionReplica;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.config.ConfigResource.Type;
import org.apache.kafka.common.errors.ElectionNotNeededException;
import org.apache.kafka.common.errors.InvalidConfigurationException;
import org.apache.kafka.common.errors.InvalidPartitionsException;
import org.apache.kafka.common.errors.InvalidUpdateVersionException;
import org.apache.kafka.common.errors.LogDirNotFoundException;
import org.apache.kafka.common.errors.OffsetOutOfRangeException;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;

/** Administers the cluster, its topics, their records and settings, and reads back what each change did. */
public class AdminTest {
    public static void main(String[] args) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", Brokers.ADDRESS))) {
            cluster(admin);
            topics(admin);
            records(admin);
            elections(admin);
            configs(admin);
            features(admin);
        }
    }

    private static void cluster(Admin admin) throws Exception {
        Collection<Node> nodes = admin.describeCluster().nodes().get();
        Set<String> addresses = nodes.stream().map(node -> node.host() + ":" + node.port()).collect(Collectors.toSet());
        Brokers.same(addresses, Set.of(Brokers.ADDRESS.split(",")), "the brokers' addresses");
        Brokers.check(nodes.contains(admin.describeCluster().controller().get()), "the controller is one of the brokers, to clients");
        Brokers.check(!admin.describeCluster().clusterId().get().isEmpty(), "the cluster has an id");

        QuorumInfo quorum = admin.describeMetadataQuorum().quorumInfo().get();
        Brokers.same(quorum.voters().size(), 3, "voters");
        Brokers.check(quorum.voters().stream().anyMatch(voter -> voter.replicaId() == quorum.leaderId()), "the leader votes");
        Brokers.check(quorum.highWatermark() > 0 && quorum.leaderEpoch() > 0, "metadata is committed, in some epoch");
        // `ottla dev` has its controllers 1000 ports above the brokers.
        String controllers = Arrays.stream(Brokers.ADDRESS.split(",")).map(address -> address.split(":"))
            .map(address -> address[0] + ":" + (Integer.parseInt(address[1]) + 1000)).collect(Collectors.joining(","));
        try (Admin direct = Admin.create(Map.of("bootstrap.controllers", controllers))) {
            Brokers.same(direct.describeCluster().clusterId().get(), admin.describeCluster().clusterId().get(), "the controllers' cluster");
            Brokers.same(direct.describeCluster().controller().get().id(), quorum.leaderId(), "the active controller");
        }
    }

    private static void topics(Admin admin) throws Exception {
        CreateTopicsResult created = admin.createTopics(List.of(
            new NewTopic("stock", 2, (short) 3).configs(Map.of("retention.ms", "86400000")),
            new NewTopic("placed", Map.of(0, List.of(2, 1), 1, List.of(3, 2)))));
        created.all().get();
        Brokers.same(created.numPartitions("stock").get(), 2, "partitions of the new topic");
        Brokers.same(created.replicationFactor("stock").get(), 3, "its replicas");
        Brokers.same(created.config("stock").get().get("retention.ms").value(), "86400000", "its retention");
        Brokers.refused(TopicExistsException.class, admin.createTopics(List.of(new NewTopic("stock", 2, (short) 3))).all(),
            "a second topic of one name");

        Uuid id = created.topicId("stock").get();
        Brokers.same(describe(admin, "stock", 2).topicId(), id, "the id by name");
        Brokers.until(() -> admin.describeTopics(TopicCollection.ofTopicIds(List.of(id))).allTopicIds().get().get(id).name(), "stock"::equals,
            "the name by id");
        List<List<Integer>> placed = describe(admin, "placed", 2).partitions().stream()
            .map(partition -> partition.replicas().stream().map(Node::id).toList()).toList();
        Brokers.same(placed, List.of(List.of(2, 1), List.of(3, 2)), "replicas that were asked for");

        admin.createPartitions(Map.of("stock", NewPartitions.increaseTo(3))).all().get();
        describe(admin, "stock", 3);
        Brokers.refused(InvalidPartitionsException.class, admin.createPartitions(Map.of("stock", NewPartitions.increaseTo(1))).all(),
            "fewer partitions");

        Brokers.until(() -> admin.listTopics().names().get(), names -> names.containsAll(Set.of("stock", "placed")), "both topics are listed");
        admin.deleteTopics(TopicCollection.ofTopicIds(List.of(id))).all().get();
        admin.deleteTopics(List.of("placed")).all().get();
        Brokers.until(() -> admin.listTopics().names().get(), left -> !left.contains("stock") && !left.contains("placed"),
            "deleted topics are gone");
        Brokers.refused(UnknownTopicOrPartitionException.class, admin.deleteTopics(List.of("stock")).all(), "the deletion of a deleted topic");
    }

    private static TopicDescription describe(Admin admin, String topic, int partitions) throws Exception {
        return Brokers.until(() -> admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic),
            found -> found.partitions().size() == partitions, topic + " has " + partitions + " partitions");
    }

    private static void records(Admin admin) throws Exception {
        Brokers.create("readings");
        TopicPartition partition = new TopicPartition("readings", 0);
        long start = System.currentTimeMillis() - 60_000;
        try (KafkaProducer<String, String> producer = Brokers.producer(Map.of())) {
            for (int i = 0; i < 10; i++)
                producer.send(new ProducerRecord<>("readings", 0, start + (i == 7 ? 100 : i), null, "reading " + i)).get();
        }
        Brokers.same(offset(admin, partition, OffsetSpec.earliest()).offset(), 0L, "the earliest offset");
        Brokers.same(offset(admin, partition, OffsetSpec.latest()).offset(), 10L, "the latest offset");
        ListOffsetsResultInfo third = offset(admin, partition, OffsetSpec.forTimestamp(start + 3));
        Brokers.same(List.of(third.offset(), third.timestamp()), List.of(3L, start + 3), "the first record of a time");
        ListOffsetsResultInfo newest = offset(admin, partition, OffsetSpec.maxTimestamp());
        Brokers.same(List.of(newest.offset(), newest.timestamp()), List.of(7L, start + 100), "the record with the latest time");

        DeletedRecords deleted = admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(4))).lowWatermarks().get(partition).get();
        Brokers.same(deleted.lowWatermark(), 4L, "where the partition begins after a deletion");
        Brokers.same(offset(admin, partition, OffsetSpec.earliest()).offset(), 4L, "the earliest offset after it");
        Brokers.same(offset(admin, partition, OffsetSpec.earliestLocal()).offset(), 4L, "the earliest local offset");
        Brokers.same(offset(admin, partition, OffsetSpec.latestTiered()).offset(), -1L, "the latest tiered offset, as nothing is tiered");
        Brokers.same(offset(admin, partition, OffsetSpec.earliestPendingUpload()).offset(), -1L, "the earliest offset to upload");
        Brokers.refused(OffsetOutOfRangeException.class, admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(11))).all(),
            "a deletion past the end");
        logDirs(admin, partition);
    }

    private static ListOffsetsResultInfo offset(Admin admin, TopicPartition partition, OffsetSpec which) throws Exception {
        return admin.listOffsets(Map.of(partition, which)).partitionResult(partition).get();
    }

    private static void logDirs(Admin admin, TopicPartition partition) throws Exception {
        Map<Integer, Map<String, LogDirDescription>> brokers = admin.describeLogDirs(List.of(1, 2, 3)).allDescriptions().get();
        for (int broker : List.of(1, 2, 3)) {
            TopicPartitionReplica replica = new TopicPartitionReplica(partition.topic(), partition.partition(), broker);
            String directory = admin.describeReplicaLogDirs(List.of(replica)).all().get().get(replica).getCurrentReplicaLogDir();
            LogDirDescription described = brokers.get(broker).get(directory);
            Brokers.check(described != null && described.replicaInfos().get(partition).size() > 0, replica + " has bytes in " + directory);
            Brokers.check(described.totalBytes().getAsLong() >= described.usableBytes().getAsLong(),
                "no more is free than there is in " + directory);
            admin.alterReplicaLogDirs(Map.of(replica, directory)).all().get();
            Brokers.refused(LogDirNotFoundException.class, admin.alterReplicaLogDirs(Map.of(replica, directory + "-other")).all(),
                "a directory that no broker has");
        }
    }

    private static void elections(Admin admin) throws Exception {
        TopicPartition known = new TopicPartition("readings", 0);
        TopicPartition unknown = new TopicPartition("readings", 99);
        for (ElectionType type : ElectionType.values()) {
            Map<TopicPartition, Optional<Throwable>> elected = admin.electLeaders(type, Set.of(known, unknown)).partitions().get();
            Brokers.check(elected.get(known).get() instanceof ElectionNotNeededException, type + " election of one who leads: " + elected);
            Brokers.check(elected.get(unknown).get() instanceof UnknownTopicOrPartitionException,
                type + " election without a partition: " + elected);
        }
        Brokers.same(admin.listPartitionReassignments().reassignments().get(), Map.of(), "reassignments");
    }

    private static void configs(Admin admin) throws Exception {
        ConfigResource topic = new ConfigResource(Type.TOPIC, "readings");
        alter(admin, topic, OpType.SET, "retention.ms", "3600000").get();
        expect(admin, topic, "retention.ms", "3600000", ConfigSource.DYNAMIC_TOPIC_CONFIG);
        alter(admin, topic, OpType.APPEND, "cleanup.policy", "compact").get();
        expect(admin, topic, "cleanup.policy", "delete,compact", ConfigSource.DYNAMIC_TOPIC_CONFIG);
        alter(admin, topic, OpType.SUBTRACT, "cleanup.policy", "compact").get();
        expect(admin, topic, "cleanup.policy", "delete", ConfigSource.DYNAMIC_TOPIC_CONFIG);
        alter(admin, topic, OpType.DELETE, "retention.ms", null).get();
        expect(admin, topic, "retention.ms", "604800000", ConfigSource.DEFAULT_CONFIG);
        Brokers.refused(InvalidConfigurationException.class, alter(admin, topic, OpType.SET, "retention.ms", "long"),
            "a retention that is no number");

        ConfigResource all = new ConfigResource(Type.BROKER, "");
        ConfigResource one = new ConfigResource(Type.BROKER, "2");
        alter(admin, all, OpType.SET, "max.connections", "9000").get();
        alter(admin, one, OpType.SET, "max.connections", "8000").get();
        expect(admin, new ConfigResource(Type.BROKER, "1"), "max.connections", "9000", ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG);
        expect(admin, one, "max.connections", "8000", ConfigSource.DYNAMIC_BROKER_CONFIG);
        alter(admin, all, OpType.DELETE, "max.connections", null).get();
        alter(admin, one, OpType.DELETE, "max.connections", null).get();
        expect(admin, one, "max.connections", "2147483647", ConfigSource.DEFAULT_CONFIG);

        ConfigResource loggers = new ConfigResource(Type.BROKER_LOGGER, "3");
        alter(admin, loggers, OpType.SET, "ottla.net", "WARN").get();
        expect(admin, loggers, "ottla.net", "WARN", ConfigSource.DYNAMIC_BROKER_LOGGER_CONFIG);

        ConfigResource group = new ConfigResource(Type.GROUP, "patient");
        alter(admin, group, OpType.SET, "consumer.session.timeout.ms", "50000").get();
        expect(admin, group, "consumer.session.timeout.ms", "50000", ConfigSource.DYNAMIC_GROUP_CONFIG);
        ConfigResource metrics = new ConfigResource(Type.CLIENT_METRICS, "slow");
        alter(admin, metrics, OpType.SET, "interval.ms", "100000").get();
        expect(admin, metrics, "interval.ms", "100000", ConfigSource.DYNAMIC_CLIENT_METRICS_CONFIG);
        Brokers.until(() -> admin.listConfigResources(Set.of(Type.GROUP, Type.CLIENT_METRICS), new ListConfigResourcesOptions()).all().get(),
            listed -> listed.containsAll(Set.of(group, metrics)), "a group and client metrics with settings are listed");
    }

    private static Future<Void> alter(Admin admin, ConfigResource resource, OpType how, String key, String value) {
        return admin.incrementalAlterConfigs(Map.of(resource, List.of(new AlterConfigOp(new ConfigEntry(key, value), how)))).all();
    }

    private static void expect(Admin admin, ConfigResource resource, String key, String value, ConfigSource source) throws Exception {
        Brokers.until(() -> {
            Config config = admin.describeConfigs(List.of(resource)).all().get().get(resource);
            return List.of(config.get(key).value(), config.get(key).source());
        }, List.of(value, source)::equals, resource + " has " + key + "=" + value + " from " + source);
    }

    private static void features(Admin admin) throws Exception {
        String feature = "eligible.leader.replicas.version";
        FeatureMetadata before = admin.describeFeatures().featureMetadata().get();
        Set<String> all = Set.of("metadata.version", "group.version", "kraft.version", "share.version", "streams.version",
            "transaction.version", feature);
        Brokers.same(before.finalizedFeatures().keySet(), all, "features that are on");
        Brokers.check(before.supportedFeatures().keySet().containsAll(all), "they are supported: " + before);
        int level = before.finalizedFeatures().get(feature).maxVersionLevel();
        update(admin, feature, 0, UpgradeType.SAFE_DOWNGRADE).get();
        Brokers.until(() -> finalized(admin), now -> !now.containsKey(feature), feature + " is off");
        update(admin, feature, level, UpgradeType.UPGRADE).get();
        Brokers.until(() -> finalized(admin), before.finalizedFeatures()::equals, feature + " is on again");
        Brokers.refused(InvalidUpdateVersionException.class, update(admin, feature, 99, UpgradeType.UPGRADE), "a level that there is not");
    }

    private static Future<Void> update(Admin admin, String feature, int level, UpgradeType how) {
        return admin.updateFeatures(Map.of(feature, new FeatureUpdate((short) level, how)), new UpdateFeaturesOptions()).all();
    }

    private static Map<String, FinalizedVersionRange> finalized(Admin admin) throws Exception {
        return admin.describeFeatures().featureMetadata().get().finalizedFeatures();
    }
}
