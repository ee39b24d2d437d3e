import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLongArray;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * For scripts/bench.sh restart_java: a producer with Kafka's defaults writes 2,000 records a second. For each line on standard input it
 * prints the longest time between two acknowledgements of one partition since the line before; at the end, whether all is there.
 */
public class RestartBench {
    private static final int PARTITIONS = 3;

    /** The time of the last acknowledgement of each partition, and its longest gap in this period, in nanoseconds. */
    private final AtomicLongArray last = new AtomicLongArray(PARTITIONS);
    private final AtomicLongArray longest = new AtomicLongArray(PARTITIONS);
    private final AtomicInteger acknowledged = new AtomicInteger();
    private final AtomicInteger failed = new AtomicInteger();
    private volatile boolean ends;

    public static void main(String[] args) throws Exception {
        new RestartBench().run();
    }

    private void run() throws Exception {
        Thread writing = new Thread(this::write);
        writing.start();
        BufferedReader periods = new BufferedReader(new InputStreamReader(System.in));
        for (String period = periods.readLine(); period != null; period = periods.readLine()) {
            long gap = 0;
            for (int partition = 0; partition < PARTITIONS; partition++)
                gap = Math.max(gap, longest.getAndSet(partition, 0));
            System.out.printf("%s: %d ms%n", period, gap / 1_000_000);
        }
        ends = true;
        writing.join();
        System.out.printf("%d acknowledged, %d failed, %d in the log%n", acknowledged.get(), failed.get(), written());
        System.exit(0);
    }

    private void write() {
        Map<String, Object> settings = Map.of("bootstrap.servers", Brokers.ADDRESS);
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int number = 0; !ends; number++) {
                int partition = number % PARTITIONS;
                producer.send(new ProducerRecord<>("restart", partition, null, "record " + number), (at, error) -> note(partition, error));
                Thread.sleep(0, 500_000);
            }
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }

    private void note(int partition, Exception error) {
        long now = System.nanoTime();
        if (error != null) {
            failed.incrementAndGet();
            return;
        }
        acknowledged.incrementAndGet();
        long before = last.getAndSet(partition, now);
        if (before != 0)
            longest.accumulateAndGet(partition, now - before, Math::max);
    }

    private static long written() {
        Map<String, Object> settings = Map.of("bootstrap.servers", Brokers.ADDRESS);
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            var partitions = consumer.partitionsFor("restart").stream().map(it -> new TopicPartition(it.topic(), it.partition())).toList();
            return consumer.endOffsets(partitions).values().stream().mapToLong(Long::longValue).sum();
        }
    }
}
