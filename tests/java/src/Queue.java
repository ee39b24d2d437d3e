import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.function.Function;
import java.util.stream.LongStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.SharePartitionOffsetInfo;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A topic of one partition and a share group of the same name, which begins at the earliest record unless it is told otherwise. */
final class Queue implements AutoCloseable {
    static final Admin ADMIN = Admin.create(Map.of("bootstrap.servers", Brokers.ADDRESS));
    static final Map<String, Object> IMPLICIT = Map.of();
    static final Map<String, Object> EXPLICIT = Map.of("share.acknowledgement.mode", "explicit");
    static final Duration POLL = Duration.ofMillis(100);

    final String name;
    final TopicPartition partition;
    final KafkaProducer<String, String> producer = Brokers.producer(Map.of("linger.ms", 60_000));
    private final List<KafkaShareConsumer<String, String>> workers = new ArrayList<>();

    Queue(String name, Map<String, String> groupSettings) throws Exception {
        this(name, groupSettings, Map.of());
    }

    Queue(String name, Map<String, String> groupSettings, Map<String, String> topicSettings) throws Exception {
        this.name = name;
        partition = new TopicPartition(name, 0);
        Map<String, String> all = new HashMap<>(Map.of("share.auto.offset.reset", "earliest"));
        all.putAll(groupSettings);
        ADMIN.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), all.entrySet().stream()
            .map(setting -> new AlterConfigOp(new ConfigEntry(setting.getKey(), setting.getValue()), AlterConfigOp.OpType.SET)).toList())).all().get();
        // After the settings: a broker that knows the topic knows them too.
        create(name, topicSettings);
    }

    static void create(String topic, Map<String, String> settings) throws Exception {
        ADMIN.createTopics(List.of(new NewTopic(topic, 1, (short) 3).configs(settings))).all().get();
    }

    /** One batch of so many records. */
    void send(int count) throws Exception {
        send(LongStream.range(0, count).mapToObj(n -> new ProducerRecord<>(name, "key " + n, "value " + n)).toList());
    }

    void send(List<ProducerRecord<String, String>> batch) throws Exception {
        List<Future<RecordMetadata>> sent = batch.stream().map(producer::send).toList();
        producer.flush();
        for (Future<RecordMetadata> one : sent)
            one.get();
    }

    KafkaShareConsumer<String, String> worker(Map<String, Object> settings) {
        Map<String, Object> all = new HashMap<>(Map.of("bootstrap.servers", Brokers.ADDRESS, "group.id", name));
        all.putAll(settings);
        KafkaShareConsumer<String, String> worker = new KafkaShareConsumer<>(all, new StringDeserializer(), new StringDeserializer());
        workers.add(worker);
        worker.subscribe(List.of(name));
        return worker;
    }

    /** What the first poll gives that gives anything. */
    List<ConsumerRecord<String, String>> next(KafkaShareConsumer<String, String> worker) throws Exception {
        return Brokers.until(() -> worker.poll(POLL).records(partition), records -> !records.isEmpty(), "records of " + name);
    }

    /** Acknowledges at least so many records, each as `verdict` says, and returns them as `offset#delivery count`. */
    List<String> work(KafkaShareConsumer<String, String> worker, int count,
                      Function<ConsumerRecord<String, String>, AcknowledgeType> verdict) throws Exception {
        List<String> seen = new ArrayList<>();
        while (seen.size() < count) {
            List<ConsumerRecord<String, String>> records = next(worker);
            records.forEach(record -> worker.acknowledge(record, verdict.apply(record)));
            commit(worker);
            seen.addAll(deliveries(records));
        }
        return seen;
    }

    List<String> accept(KafkaShareConsumer<String, String> worker, int count) throws Exception {
        return work(worker, count, record -> AcknowledgeType.ACCEPT);
    }

    static List<String> deliveries(List<ConsumerRecord<String, String>> records) {
        return records.stream().map(record -> record.offset() + "#" + record.deliveryCount().orElseThrow()).toList();
    }

    void commit(KafkaShareConsumer<String, String> worker) {
        Brokers.same(worker.commitSync().values().stream().map(error -> error.map(Object::toString).orElse("none")).toList(), List.of("none"),
            "the errors of a commit in " + name);
    }

    /** Null until the group has an offset. */
    SharePartitionOffsetInfo offsets() throws Exception {
        return ADMIN.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec().topicPartitions(Set.of(partition))))
            .partitionsToOffsetInfo(name).get().get(partition);
    }

    /** Waits until so many records are not done with. The start offset would not tell: Kafka stores it one write late. */
    void lags(long lag) throws Exception {
        Brokers.until(this::offsets, now -> now != null && now.lag().orElse(-1L) == lag, name + " has a lag of " + lag);
    }

    @Override
    public void close() {
        workers.forEach(KafkaShareConsumer::close);
        producer.close();
    }
}
