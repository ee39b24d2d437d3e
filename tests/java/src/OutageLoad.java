import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The Java clients of tests/outages/quorum_drill.py, which says what they take and print. */
public class OutageLoad {
    private static final long PAUSE_NS = 200_000_000;

    private interface Step {
        void run() throws Exception;
    }

    public static void main(String[] args) {
        int partitions = Integer.parseInt(args[0]);
        for (String topic : List.of(args[1], args[2]))
            for (int partition = 0; partition < partitions; partition++)
                write(topic, partition);
        repeat(args[3], () -> transact(args[3], partitions));
        Map<String, Object> settings = Map.of("bootstrap.servers", Brokers.ADDRESS, "group.id", "java", "group.protocol", "consumer",
            "auto.offset.reset", "earliest", "enable.auto.commit", false, "isolation.level", "read_committed");
        var member = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        member.subscribe(List.of(args[1], args[2], args[3]));
        repeat("java-group", () -> consume(member));
    }

    private static void repeat(String client, Step step) {
        new Thread(() -> {
            while (true) {
                try {
                    step.run();
                } catch (Exception error) {
                    report("error " + error);
                }
                LockSupport.parkNanos(PAUSE_NS);
            }
        }, client).start();
    }

    private static void write(String topic, int partition) {
        var producer = Brokers.producer(Map.of());
        repeat(topic + "-" + partition, () -> send(producer, topic, IntStream.of(partition), "" + System.nanoTime()).forEach(OutageLoad::report));
    }

    /** Runs until an error. The next producer ends the open transaction. */
    private static void transact(String topic, int partitions) throws Exception {
        try (var producer = Brokers.producer(Map.of("transactional.id", topic))) {
            producer.initTransactions();
            while (true) {
                producer.beginTransaction();
                send(producer, topic, IntStream.range(0, partitions), "aborted");
                producer.abortTransaction();
                producer.beginTransaction();
                List<String> events = send(producer, topic, IntStream.range(0, partitions), "" + System.nanoTime());
                producer.commitTransaction();
                events.forEach(OutageLoad::report);
                LockSupport.parkNanos(PAUSE_NS);
            }
        }
    }

    /** Writes the value to each partition, and gives the events to report. */
    private static List<String> send(KafkaProducer<String, String> producer, String topic, IntStream partitions, String value) throws Exception {
        List<String> events = new ArrayList<>();
        for (var sent : partitions.mapToObj(it -> producer.send(new ProducerRecord<>(topic, it, null, value))).toList())
            events.add("acknowledged %s %s %s %s".formatted(topic, sent.get().partition(), sent.get().offset(), value));
        return events;
    }

    private static void consume(KafkaConsumer<String, String> member) {
        var records = member.poll(Duration.ofMillis(100));
        records.forEach(it -> report("read %s %s %s %s".formatted(it.topic(), it.partition(), it.offset(), it.value())));
        member.committed(member.assignment()).forEach(OutageLoad::reportOffset);
        member.commitSync(records.nextOffsets());
        records.nextOffsets().forEach(OutageLoad::reportOffset);
    }

    private static void reportOffset(TopicPartition place, OffsetAndMetadata committed) {
        report("committed %s %s %s".formatted(place.topic(), place.partition(), committed == null ? -1 : committed.offset()));
    }

    private static void report(String event) {
        System.out.println(System.currentTimeMillis() + " " + Thread.currentThread().getName() + " " + event);
    }
}
