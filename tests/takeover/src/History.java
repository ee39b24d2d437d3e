import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.Consumed;

/** Writes to the cluster. Its producers and consumers stay open from one command to the next. */
class History {
    static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4", "zstd");
    static final List<TopicPartition> ORDERS = List.of(new TopicPartition("orders", 0), new TopicPartition("orders", 1), new TopicPartition("orders", 2));
    static final List<TopicPartition> PAYMENTS = List.of(new TopicPartition("payments", 0), new TopicPartition("payments", 1));
    static final TopicPartition PRICES = new TopicPartition("prices", 0);

    final Cluster cluster;
    final Admin admin;
    final Map<String, KafkaProducer<String, String>> producers = new HashMap<>();
    final Map<String, KafkaConsumer<String, String>> members = new TreeMap<>();
    /** The values in `orders` that the members have not read yet. */
    final List<String> unread = new ArrayList<>();
    /** The values in `reborn` that the share group has not accepted yet. */
    final List<String> queued = new ArrayList<>();
    /** The values in `payments`, by the outcome of their transaction. */
    final List<String> committed = new ArrayList<>(), aborted = new ArrayList<>(), open = new ArrayList<>();
    KafkaProducer<String, String> payer, slowPayer;
    /** The values in `streamed` that `streamer` has processed since the last command. */
    final List<String> processed = new CopyOnWriteArrayList<>();
    KafkaStreams streamer;
    int written;

    History(Cluster cluster) {
        this.cluster = cluster;
        admin = cluster.admin;
    }

    void fill() throws Exception {
        create("orders", 2);
        admin.createPartitions(Map.of("orders", NewPartitions.increaseTo(3))).all().get();
        create("payments", 2);
        create("trimmed", 2);
        create("empty", 1, "max.message.bytes", "2000000");
        create("stamped.at_append", 1, "message.timestamp.type", "LogAppendTime", "compression.type", "gzip");
        create("prices", 1, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.0", "min.compaction.lag.ms", "999999999999");
        for (String name : List.of("deleted", "reborn")) {
            create(name, 1);
            write(producer("none"), name, 0, 5);
            admin.deleteTopics(List.of(name)).all().get();
        }
        create("reborn", 2);
        queued.addAll(write(producer("none"), "reborn", 1, 3));
        write(producer("lz4"), "stamped.at_append", 0, 20);
        for (int batch = 0; batch < 12; batch++) for (int partition : List.of(0, 1)) write(producer("none"), "trimmed", partition, 5);
        // One log begins inside a batch, and one has lost all its records.
        admin.deleteRecords(Map.of(new TopicPartition("trimmed", 0), RecordsToDelete.beforeOffset(37),
            new TopicPartition("trimmed", 1), RecordsToDelete.beforeOffset(60))).all().get();
        compact();
        join("classic-readers", "group.protocol", "classic", "session.timeout.ms", "600000");
        if (cluster.hasNewGroups) join("consumer-readers", "group.protocol", "consumer");
        writeOrders();
        readOrders();
        admin.alterConsumerGroupOffsets("idle", Map.of(ORDERS.get(0), new OffsetAndMetadata(7, "a note"))).all().get();
        admin.alterConsumerGroupOffsets("deleted", Map.of(ORDERS.get(0), new OffsetAndMetadata(1))).all().get();
        admin.deleteConsumerGroups(List.of("deleted")).all().get();
        if (cluster.hasNewGroups) useShareAndStreamsGroups();
        set(ConfigResource.Type.BROKER, "", "log.retention.ms", "999999999999");
        set(ConfigResource.Type.BROKER, "1", "message.max.bytes", "3000000");
        if (cluster.hasNewGroups) set(ConfigResource.Type.GROUP, "consumer-readers", "consumer.heartbeat.interval.ms", "1500");
        if (cluster.isKRaft) restrict();
        pay();
        // Members have records left to read when the broker changes.
        writeOrders();
    }

    void more(String name) throws Exception {
        var given = new HashSet<Long>();
        for (var state : admin.describeProducers(ORDERS).all().get().values()) state.activeProducers().forEach(it -> given.add(it.producerId()));
        admin.listTransactions().all().get().forEach(it -> given.add(it.producerId()));
        create(name, 1);
        try (var fresh = cluster.producer()) {
            write(fresh, name, 0, 30);
        }
        var partition = new TopicPartition(name, 0);
        long id = admin.describeProducers(List.of(partition)).partitionResult(partition).get().activeProducers().get(0).producerId();
        Cluster.check(id > Collections.max(given), "a new producer got the id " + id + ", which is not above " + given);
        writeOrders();
        readOrders();
        pay();
        write(producer("zstd"), "prices", 0, 10);
        write(producer("none"), "trimmed", 0, 15);
        var trimmed = new TopicPartition("trimmed", 0);
        long start = admin.listOffsets(Map.of(trimmed, OffsetSpec.earliest())).partitionResult(trimmed).get().offset();
        admin.deleteRecords(Map.of(trimmed, RecordsToDelete.beforeOffset(start + 13))).all().get();
        admin.alterConsumerGroupOffsets(name, Map.of(partition, new OffsetAndMetadata(11, name))).all().get();
        if (cluster.isKRaft) admit(name, ScramMechanism.SCRAM_SHA_512);
        writeOrders();
    }

    void reuse(String group) throws Exception {
        try (var member = cluster.consumer("group.id", group, "group.protocol", "classic")) {
            member.subscribe(List.of("orders"));
            Cluster.await("a record for " + group, () -> !member.poll(Cluster.POLL).isEmpty());
            member.commitSync();
        }
    }

    /** Segments roll by the records' timestamps: Kafka 4 allows none below a megabyte by size. */
    void create(String name, int partitions, String... pairs) throws Exception {
        var configs = new HashMap<>(Map.of("segment.ms", "12000", "index.interval.bytes", "200", "retention.ms", "-1"));
        for (int i = 0; i < pairs.length; i += 2) configs.put(pairs[i], pairs[i + 1]);
        var topic = new NewTopic(name, partitions, cluster.replicas).configs(configs);
        // With ZooKeeper, the name of a deleted topic is free only a moment later.
        Cluster.await("the topic " + name, () -> admin.createTopics(List.of(topic)).all().get() == null);
        var first = new TopicPartition(name, 0);
        Cluster.await("a leader of " + name, () -> admin.listOffsets(Map.of(first, OffsetSpec.latest())).all().get() != null);
    }

    void set(ConfigResource.Type type, String name, String key, String value) throws Exception {
        var change = new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(type, name), List.of(change))).all().get();
    }

    KafkaProducer<String, String> producer(String codec) {
        return producers.computeIfAbsent(codec, it -> cluster.producer("compression.type", codec, "linger.ms", "1000"));
    }

    final Map<TopicPartition, Long> clocks = new HashMap<>();

    /** Writes one batch, and returns its values. Each record is a second later than the one before it. */
    List<String> write(KafkaProducer<String, String> producer, String topic, int partition, int count) throws Exception {
        var values = new ArrayList<String>();
        var answers = new ArrayList<Future<RecordMetadata>>();
        for (int i = 0; i < count; i++) {
            // Markers bear the broker's time, so the records between them cannot lie in the past.
            long first = System.currentTimeMillis() - (List.of("payments", "prices").contains(topic) ? 0 : 3_600_000);
            long time = clocks.merge(new TopicPartition(topic, partition), first, (before, unused) -> before + 1000);
            String value = "value-" + ProcessHandle.current().pid() + "-" + written++;
            var record = new ProducerRecord<>(topic, partition, time, "key-" + written % 7, value);
            if (i == 1) record.headers().add("trace", value.getBytes());
            values.add(value);
            answers.add(producer.send(record));
        }
        producer.flush();
        for (var answer : answers) answer.get();
        return values;
    }

    void writeOrders() throws Exception {
        for (String codec : CODECS) for (var partition : ORDERS) unread.addAll(write(producer(codec), "orders", partition.partition(), 5));
    }

    void join(String group, String... pairs) {
        var all = new ArrayList<>(List.of("group.id", group));
        all.addAll(List.of(pairs));
        var member = cluster.consumer(all.toArray(String[]::new));
        member.subscribe(List.of("orders"));
        members.put(group, member);
    }

    void readOrders() throws Exception {
        Collections.sort(unread);
        for (var entry : members.entrySet()) {
            var member = entry.getValue();
            String before = member.groupMetadata().memberId();
            boolean hadJoined = !member.assignment().isEmpty();
            var values = new ArrayList<String>();
            Cluster.await(entry.getKey() + " to read " + unread.size() + " records", () -> {
                member.poll(Cluster.POLL).forEach(record -> values.add(record.value()));
                return values.size() >= unread.size();
            });
            Collections.sort(values);
            Cluster.check(values.equals(unread), entry.getKey() + " read " + values + " instead of " + unread);
            member.commitSync();
            Cluster.check(!hadJoined || before.equals(member.groupMetadata().memberId()), entry.getKey() + " had to join as a new member");
        }
        unread.clear();
    }

    /** Leaves a log with gaps, a tombstone, and what the cleaner keeps of transactions. Then the cleaner is held off, so that views compare. */
    void compact() throws Exception {
        try (var pricer = cluster.producer("transactional.id", "pricer", "linger.ms", "1000")) {
            pricer.initTransactions();
            write(producer("gzip"), "prices", 0, 5);
            for (boolean commits : List.of(true, false)) {
                pricer.beginTransaction();
                write(pricer, "prices", 0, 5);
                if (commits) pricer.commitTransaction();
                else pricer.abortTransaction();
            }
        }
        producer("none").send(new ProducerRecord<>("prices", 0, clocks.get(PRICES), "kept", "for ever"));
        producer("none").send(new ProducerRecord<>("prices", 0, clocks.get(PRICES), "removed", (String) null));
        for (int batch = 0; batch < 12; batch++) write(producer("snappy"), "prices", 0, 5);
        set(ConfigResource.Type.TOPIC, "prices", "min.compaction.lag.ms", "0");
        Cluster.await("the cleaner", () -> cluster.read(List.of(PRICES), "read_uncommitted").size() < 40);
        set(ConfigResource.Type.TOPIC, "prices", "min.compaction.lag.ms", "999999999999");
    }

    /** Commits the transaction that was left open, commits and aborts others, and leaves one open with records and offsets. */
    void pay() throws Exception {
        if (payer == null) {
            payer = cluster.producer("transactional.id", "payer", "linger.ms", "1000");
            slowPayer = cluster.producer("transactional.id", "slow-payer", "linger.ms", "1000", "transaction.timeout.ms", "2000000000");
            payer.initTransactions();
            slowPayer.initTransactions();
        } else {
            open.addAll(write(slowPayer, "payments", 0, 2));
            slowPayer.commitTransaction();
            committed.addAll(open);
            open.clear();
        }
        for (int turn = 0; turn < 6; turn++) {
            payer.beginTransaction();
            for (int partition : List.of(0, 1)) (turn % 3 == 1 ? aborted : committed).addAll(write(payer, "payments", partition, 5));
            payer.sendOffsetsToTransaction(Map.of(ORDERS.get(0), new OffsetAndMetadata(written)), groupWithoutMembers("payers"));
            if (turn % 3 == 1) payer.abortTransaction();
            else payer.commitTransaction();
        }
        Cluster.await("the committed payments", () -> payments().containsAll(committed));
        Cluster.check(Collections.disjoint(payments(), aborted), "a reader of committed records saw aborted ones");
        slowPayer.beginTransaction();
        for (int batch = 0; batch < 4; batch++) open.addAll(write(slowPayer, "payments", 0, 5));
        slowPayer.sendOffsetsToTransaction(Map.of(ORDERS.get(1), new OffsetAndMetadata(written)), groupWithoutMembers("payers"));
    }

    @SuppressWarnings("removal")
    static ConsumerGroupMetadata groupWithoutMembers(String group) {
        return new ConsumerGroupMetadata(group);
    }

    List<String> payments() throws Exception {
        return cluster.read(PAYMENTS, "read_committed").stream().map(ConsumerRecord::value).toList();
    }

    /** The share group gets what was left for it, and nothing that it has accepted before. Then it is left some more. */
    void share() throws Exception {
        try (var sharer = new KafkaShareConsumer<>(cluster.settings("group.id", "sharers"), new StringDeserializer(), new StringDeserializer())) {
            sharer.subscribe(List.of("reborn"));
            Cluster.await("the records for the share group", () -> {
                for (var record : sharer.poll(Cluster.POLL)) Cluster.check(queued.remove(record.value()), "delivered again: " + record);
                return queued.isEmpty();
            });
            sharer.commitSync().forEach((partition, error) -> Cluster.check(error.isEmpty(), partition + ": " + error));
        }
        queued.addAll(write(producer("none"), "reborn", 1, 3));
    }

    /** Their records lie in __consumer_offsets among those of the other groups. */
    void useShareAndStreamsGroups() throws Exception {
        set(ConfigResource.Type.GROUP, "sharers", "share.auto.offset.reset", "earliest");
        share();
        var seen = new CountDownLatch(3);
        try (var streams = startStreams("streamers", "reborn", value -> seen.countDown())) {
            Cluster.await("the records for the streams group", () -> seen.getCount() == 0);
        }
    }

    KafkaStreams startStreams(String group, String topic, java.util.function.Consumer<String> process) {
        var builder = new StreamsBuilder();
        builder.stream(topic, Consumed.with(Serdes.String(), Serdes.String())).foreach((key, value) -> process.accept(value));
        var settings = cluster.settings("application.id", group, "group.protocol", "streams", "state.dir", "streams",
            "commit.interval.ms", "100", "client.tag.zone", "east");
        var streams = new KafkaStreams(builder.build(), new StreamsConfig(settings));
        streams.start();
        return streams;
    }

    /** The member processes each new record once, and commits. */
    void stream() throws Exception {
        if (streamer == null) {
            create("streamed", 2);
            streamer = startStreams("live-streamers", "streamed", processed::add);
        }
        var partition = new TopicPartition("streamed", 1);
        var values = write(producer("none"), "streamed", 1, 3);
        long end = admin.listOffsets(Map.of(partition, OffsetSpec.latest())).partitionResult(partition).get().offset();
        Cluster.await("the commit of the streams group", () -> {
            var committed = admin.listConsumerGroupOffsets("live-streamers").partitionsToOffsetAndMetadata().get().get(partition);
            return committed != null && committed.offset() == end;
        });
        Cluster.check(processed.equals(values), "processed " + processed + " instead of " + values);
        processed.clear();
    }

    void restrict() throws Exception {
        admit("alice", ScramMechanism.SCRAM_SHA_256);
        admit("bob", ScramMechanism.SCRAM_SHA_512);
        var revoked = rule(ResourceType.CLUSTER, "kafka-cluster", PatternType.LITERAL, "bob", AclOperation.ALTER, AclPermissionType.ALLOW);
        admin.createAcls(List.of(revoked, rule(ResourceType.TOPIC, "pay", PatternType.PREFIXED, "alice", AclOperation.ALL, AclPermissionType.DENY),
            rule(ResourceType.GROUP, "*", PatternType.LITERAL, "alice", AclOperation.READ, AclPermissionType.ALLOW))).all().get();
        admin.deleteAcls(List.of(revoked.toFilter())).all().get();
        limit(Collections.singletonMap("client-id", null), "consumer_byte_rate", 5e8);
        limit(Map.of("user", "bob", "client-id", "batch"), "request_percentage", 150);
        limit(Map.of("ip", "192.0.2.7"), "connection_creation_rate", 20);
        if (!cluster.hasUsers) return;
        Cluster.await("a token for alice", () -> {
            try (var alice = cluster.logIn("SCRAM-SHA-256", "alice", "alice-secret", false)) {
                return alice.createDelegationToken().delegationToken().get() != null;
            }
        });
    }

    void admit(String user, ScramMechanism mechanism) throws Exception {
        admin.createAcls(List.of(rule(ResourceType.TOPIC, "orders", PatternType.LITERAL, user, AclOperation.READ, AclPermissionType.ALLOW))).all().get();
        if (cluster.hasUsers) {
            var credential = new UserScramCredentialUpsertion(user, new ScramCredentialInfo(mechanism, 4096), user + "-secret");
            admin.alterUserScramCredentials(List.of(credential)).all().get();
        }
        limit(Map.of("user", user), "producer_byte_rate", 1e6);
    }

    static AclBinding rule(ResourceType type, String name, PatternType pattern, String user, AclOperation operation, AclPermissionType permission) {
        return new AclBinding(new ResourcePattern(type, name, pattern), new AccessControlEntry("User:" + user, "*", operation, permission));
    }

    void limit(Map<String, String> entity, String key, double value) throws Exception {
        var change = new ClientQuotaAlteration(new ClientQuotaEntity(entity), List.of(new ClientQuotaAlteration.Op(key, value)));
        admin.alterClientQuotas(List.of(change)).all().get();
    }
}
