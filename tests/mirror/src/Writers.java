import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/** An idempotent producer for each codec and two transactional ones, and all that was acknowledged to them by either cluster. */
class Writers {
    static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4", "zstd");
    record Sent(Future<RecordMetadata> answer, String key, int digest, int size) {}
    record Latest(long offset, boolean isTombstone) {}

    final List<TopicPartition> partitions = new CopyOnWriteArrayList<>();
    final Ledger committed = new Ledger("the producers"), aborted = new Ledger("aborted transactions");
    /** The committed record of each key that compaction must keep. */
    final Map<TopicPartition, Map<String, Latest>> latest = new ConcurrentHashMap<>();
    final Map<TopicPartition, Long> deletedBefore = new HashMap<>();
    final Workers workers = new Workers();
    /** Counts only what is neither compacted nor deleted later. */
    final AtomicLong bytes = new AtomicLong();
    volatile long wantedBytes;
    int topics;

    void create(Cluster cluster, int count, short replicas) throws Exception {
        var wanted = new ArrayList<NewTopic>();
        for (; wanted.size() < count; topics++) {
            var kind = Kind.values()[topics % Kind.values().length];
            var configs = new HashMap<>(kind.configs);
            configs.put("min.insync.replicas", String.valueOf(Math.max(1, replicas - 1)));
            wanted.add(new NewTopic(kind.topic(topics), 1 + topics % 3, replicas).configs(configs));
        }
        cluster.admin.createTopics(wanted).all().get();
        for (var topic : wanted) for (int i = 0; i < topic.numPartitions(); i++) use(cluster, new TopicPartition(topic.name(), i));
    }

    /** Waits for the leader first: Kafka lets a producer's second batch pass its first one while a new partition is not ready. */
    void use(Cluster cluster, TopicPartition partition) throws Exception {
        Cluster.await("a leader of " + partition, () -> cluster.admin.listOffsets(Map.of(partition, OffsetSpec.latest())).all().get() != null);
        partitions.add(partition);
    }

    void widen(Cluster cluster, String topic) throws Exception {
        int count = (int) partitions.stream().filter(it -> it.topic().equals(topic)).count();
        cluster.admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(count + 1))).all().get();
        use(cluster, new TopicPartition(topic, count));
    }

    void start(Cluster cluster) {
        for (String codec : CODECS) workers.start(() -> work(cluster, codec, null));
        for (String codec : List.of("none", "lz4")) workers.start(() -> work(cluster, codec, "payer-" + codec));
    }

    /** Between two calls the producers go on at a slow pace. */
    void hurry(long megabytes) throws Exception {
        wantedBytes = bytes.get() + megabytes * 1_000_000;
        workers.await("the producers to write", bytes::get, () -> bytes.get() >= wantedBytes);
    }

    /** Deletes the first third of some partitions, wherever in a batch or a transaction that is. */
    void trim(Cluster cluster) throws Exception {
        var trimmed = partitions.stream().filter(it -> Kind.of(it.topic()).isTrimmed()).toList();
        var starts = new HashMap<TopicPartition, RecordsToDelete>();
        Mover.ends(cluster, trimmed, IsolationLevel.READ_COMMITTED).forEach((partition, end) -> {
            deletedBefore.put(partition, end / 3);
            starts.put(partition, RecordsToDelete.beforeOffset(end / 3));
        });
        cluster.admin.deleteRecords(starts).all().get();
    }

    Void work(Cluster cluster, String codec, String transactionalId) throws Exception {
        var settings = cluster.settings("compression.type", codec, "linger.ms", "50", "batch.size", "200000", "buffer.memory", "8000000",
            "max.block.ms", "280000", "delivery.timeout.ms", "280000", "metadata.max.age.ms", "5000");
        boolean isTransactional = transactionalId != null;
        if (isTransactional) settings.putAll(Map.of("transactional.id", transactionalId, "transaction.timeout.ms", "600000"));
        var random = new Random(codec.hashCode() + bytes.get());
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            if (isTransactional) producer.initTransactions();
            while (!workers.isStopping) {
                boolean isHurried = bytes.get() < wantedBytes, commits = !isTransactional || random.nextInt(4) > 0;
                var mine = partitions.stream().filter(it -> Kind.of(it.topic()).isTransactional == isTransactional).toList();
                var sent = new ArrayList<Sent>();
                if (isTransactional) producer.beginTransaction();
                for (int i = 0; i < 3; i++) send(producer, mine.get(random.nextInt(mine.size())), isHurried, random, sent);
                producer.flush();
                if (isTransactional && commits) producer.commitTransaction();
                if (!commits) producer.abortTransaction();
                for (var record : sent) note(record, commits);
                if (!isHurried) Thread.sleep(300);
            }
        }
        return null;
    }

    void send(KafkaProducer<byte[], byte[]> producer, TopicPartition partition, boolean isHurried, Random random, List<Sent> sent) {
        var kind = Kind.of(partition.topic());
        int largest = isHurried && !kind.isCompacted() ? 8000 : 100;
        for (int count = 1 + random.nextInt(isHurried ? 60 : 8); count > 0; count--) {
            String key = "key-" + random.nextInt(30);
            byte[] value = random.nextInt(12) == 0 ? null : new byte[random.nextInt(largest)];
            if (value != null) random.nextBytes(value);
            long time = System.currentTimeMillis() - (kind == Kind.PLAIN ? random.nextLong(TimeUnit.DAYS.toMillis(20)) : 0);
            var record = new ProducerRecord<>(partition.topic(), partition.partition(), time, key.getBytes(), value);
            record.headers().add("serial", Long.toString(random.nextLong()).getBytes());
            if (count % 3 == 0) record.headers().add("empty", null);
            int digest = Ledger.digest(record.key(), value, record.headers());
            sent.add(new Sent(producer.send(record), key, digest, value == null ? -1 : value.length));
        }
    }

    void note(Sent record, boolean isCommitted) throws Exception {
        var answer = record.answer.get();
        var partition = new TopicPartition(answer.topic(), answer.partition());
        var kind = Kind.of(answer.topic());
        Cluster.check(answer.hasOffset(), "a record for " + partition + " was acknowledged without an offset");
        (isCommitted ? committed : aborted).note(partition, answer.offset(), record.digest);
        if (!kind.isCompacted() && !kind.isTrimmed()) bytes.addAndGet(Math.max(0, record.size));
        if (isCommitted && kind.isCompacted()) {
            latest.computeIfAbsent(partition, it -> new ConcurrentHashMap<>())
                .merge(record.key, new Latest(answer.offset(), record.size < 0), (one, other) -> one.offset > other.offset ? one : other);
        }
    }

    /** Fails unless `read` has each record that was acknowledged and is still to be had, once, at its offset, and nothing else. */
    void expectAllIn(Ledger read, Map<TopicPartition, Long> ends, boolean seesAborted) {
        for (var ledger : List.of(committed, aborted, read)) ledger.expectNothingTwice();
        for (var partition : partitions) {
            var kept = new HashSet<Long>();
            latest.getOrDefault(partition, Map.of()).values().stream().filter(it -> !it.isTombstone).forEach(it -> kept.add(it.offset));
            boolean isCompacted = Kind.of(partition.topic()).isCompacted();
            long end = Math.max(ends.get(partition), committed.digests.getOrDefault(partition, new int[0]).length);
            for (long offset = 0; offset < end; offset++) {
                int expected = committed.at(partition, offset), found = read.at(partition, offset);
                if (expected == Ledger.NONE && seesAborted) expected = aborted.at(partition, offset);
                boolean mayBeGone = offset < deletedBefore.getOrDefault(partition, 0L) || isCompacted && !kept.contains(offset);
                if (found == expected || found == Ledger.NONE && mayBeGone) continue;
                String fault = found == Ledger.NONE ? " missed the record" : expected == Ledger.NONE ? " read an aborted or unknown record" : " read another record";
                throw new AssertionError(read.owner + fault + " of " + partition + " at " + offset);
            }
        }
    }
}
