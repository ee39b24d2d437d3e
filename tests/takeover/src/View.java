import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.ClientQuotaFilter;

/** All that clients can see and that no restart may change, one fact a line. The first word says what kind of fact it is. */
class View {
    final Cluster cluster;
    final Admin admin;
    final TreeSet<String> lines = new TreeSet<>();
    final List<TopicPartition> partitions = new ArrayList<>();

    View(Cluster cluster) {
        this.cluster = cluster;
        admin = cluster.admin;
    }

    Collection<String> lines() throws Exception {
        Cluster.await("a view of the cluster", () -> {
            lines.clear();
            partitions.clear();
            add("cluster", admin.describeCluster().clusterId().get());
            if (!topics()) return false;
            records();
            groups();
            transactions();
            if (cluster.isKRaft) rules();
            if (cluster.hasUsers) users();
            return true;
        });
        return lines;
    }

    void add(Object... words) {
        lines.add(String.join(" ", Arrays.stream(words).map(String::valueOf).toList()));
    }

    /** False while a replica on a running broker is out of sync. */
    boolean topics() throws Exception {
        var names = admin.listTopics(new ListTopicsOptions().listInternal(true)).names().get();
        var running = admin.describeCluster().nodes().get().stream().map(Node::id).toList();
        var resources = new ArrayList<>(List.of(new ConfigResource(ConfigResource.Type.BROKER, ""), new ConfigResource(ConfigResource.Type.BROKER, "1")));
        if (cluster.hasNewGroups) resources.add(new ConfigResource(ConfigResource.Type.GROUP, "consumer-readers"));
        for (var topic : admin.describeTopics(names).allTopicNames().get().values()) {
            add("topic", topic.name(), topic.topicId());
            resources.add(new ConfigResource(ConfigResource.Type.TOPIC, topic.name()));
            for (var partition : topic.partitions()) {
                var replicas = partition.replicas().stream().map(Node::id).toList();
                var inSync = partition.isr().stream().map(Node::id).toList();
                if (partition.leader() == null || !inSync.containsAll(replicas.stream().filter(running::contains).toList())) return false;
                add("replicas", topic.name(), partition.partition(), replicas);
                if (!topic.name().startsWith("__")) partitions.add(new TopicPartition(topic.name(), partition.partition()));
            }
        }
        admin.describeConfigs(resources).all().get().forEach((resource, config) -> {
            String source = resource.isDefault() ? "DYNAMIC_DEFAULT_BROKER_CONFIG" : "DYNAMIC_" + resource.type() + "_CONFIG";
            for (var entry : config.entries()) if (entry.source().name().equals(source)) add("config", resource.type(), resource.name(), entry.name(), entry.value());
        });
        return true;
    }

    void records() throws Exception {
        offsets("start", OffsetSpec.earliest(), IsolationLevel.READ_UNCOMMITTED);
        offsets("end", OffsetSpec.latest(), IsolationLevel.READ_UNCOMMITTED);
        offsets("stable", OffsetSpec.latest(), IsolationLevel.READ_COMMITTED);
        var times = new HashMap<TopicPartition, List<Long>>();
        for (var record : cluster.read(partitions, "read_uncommitted")) {
            var partition = new TopicPartition(record.topic(), record.partition());
            var headers = Arrays.stream(record.headers().toArray()).map(header -> header.key() + "=" + new String(header.value())).toList();
            add("record", partition, "%05d".formatted(record.offset()), "epoch", record.leaderEpoch().orElse(-1), record.timestampType(),
                record.timestamp(), record.key(), record.value(), headers);
            times.computeIfAbsent(partition, it -> new ArrayList<>()).add(record.timestamp());
        }
        for (var record : cluster.read(partitions, "read_committed")) {
            if (List.of("payments", "prices").contains(record.topic())) add("committed", record.topic() + "-" + record.partition(), "%05d".formatted(record.offset()));
        }
        for (int fifth = 1; fifth < 5; fifth++) {
            var asked = new HashMap<TopicPartition, OffsetSpec>();
            for (var entry : times.entrySet()) asked.put(entry.getKey(), OffsetSpec.forTimestamp(entry.getValue().get(entry.getValue().size() * fifth / 5)));
            admin.listOffsets(asked).all().get().forEach((partition, found) -> add("time", partition, found.timestamp(), found.offset()));
        }
    }

    void offsets(String name, OffsetSpec which, IsolationLevel isolation) throws Exception {
        var asked = new HashMap<TopicPartition, OffsetSpec>();
        partitions.forEach(partition -> asked.put(partition, which));
        admin.listOffsets(asked, new ListOffsetsOptions(isolation)).all().get().forEach((partition, found) -> add(name, partition, found.offset()));
    }

    void groups() throws Exception {
        for (var group : admin.listGroups().all().get()) {
            var type = group.type().orElse(GroupType.CLASSIC);
            String id = group.groupId();
            add("group", id, type);
            if (type == GroupType.SHARE) continue;
            admin.listConsumerGroupOffsets(id).partitionsToOffsetAndMetadata().get().forEach((partition, offset) -> {
                if (offset != null) add("offset", id, partition, offset.offset(), offset.leaderEpoch().orElse(-1), offset.metadata());
            });
            if (type == GroupType.STREAMS) {
                streamsGroup(admin.describeStreamsGroups(List.of(id)).all().get().get(id));
                continue;
            }
            for (var member : admin.describeConsumerGroups(List.of(id)).all().get().get(id).members()) {
                add("member", id, member.consumerId(), member.assignment().topicPartitions().stream().map(String::valueOf).sorted().toList());
            }
        }
    }

    void streamsGroup(StreamsGroupDescription group) {
        group.subtopologies().forEach(it -> add("subtopology", group.groupId(), it.subtopologyId(), it.sourceTopics()));
        for (var member : group.members()) {
            add("member", group.groupId(), member.memberId(), member.processId(), member.clientTags());
            member.assignment().activeTasks().forEach(it -> add("tasks", member.memberId(), it.subtopologyId(), new TreeSet<>(it.partitions())));
        }
    }

    void transactions() throws Exception {
        var ids = admin.listTransactions().all().get().stream().map(TransactionListing::transactionalId).toList();
        admin.describeTransactions(ids).all().get().forEach((id, it) -> add("transaction", id, it.state(), it.producerId(), it.producerEpoch(),
            it.transactionTimeoutMs(), it.topicPartitions().stream().map(String::valueOf).sorted().toList()));
        // What a broker remembers of producers whose records are deleted or compacted away depends on how it stopped.
        var whole = partitions.stream().filter(partition -> !List.of("trimmed", "prices").contains(partition.topic())).toList();
        admin.describeProducers(whole).all().get().forEach((partition, state) -> state.activeProducers().forEach(
            it -> add("producer", partition, it.producerId(), it.producerEpoch(), it.lastSequence(), it.currentTransactionStartOffset().orElse(-1))));
    }

    void rules() throws Exception {
        admin.describeAcls(AclBindingFilter.ANY).values().get().forEach(rule -> add("rule", rule));
        admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get().forEach((entity, values) -> add("quota", new TreeMap<>(entity.entries()), new TreeMap<>(values)));
    }

    /** Each user and each token logs in, and sees the topics that the rules allow. */
    void users() throws Exception {
        for (var user : admin.describeUserScramCredentials().all().get().values()) {
            var credential = user.credentialInfos().get(0);
            try (var session = cluster.logIn(credential.mechanism().mechanismName(), user.name(), user.name() + "-secret", false)) {
                add("user", user.name(), credential, "sees", new TreeSet<>(session.listTopics().names().get()));
                if (!user.name().equals("alice")) continue;
                for (var token : session.describeDelegationToken().delegationTokens().get()) {
                    var about = token.tokenInfo();
                    try (var bearer = cluster.logIn("SCRAM-SHA-256", about.tokenId(), token.hmacAsBase64String(), true)) {
                        add("token", about.tokenId(), about.owner(), about.expiryTimestamp(), "sees", new TreeSet<>(bearer.listTopics().names().get()));
                    }
                }
            }
        }
    }
}
