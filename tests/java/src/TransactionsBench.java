import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** NAME SECONDS: prints what transactions cost, for scripts/bench.sh transactions_java. */
public class TransactionsBench {
    private static final int PARTITIONS = 10;
    private static final int RECORDS = 100;
    private static final byte[] VALUE = new byte[1024];
    private static final int TURNS = 3;

    public static void main(String[] args) throws Exception {
        String name = args[0];
        long seconds = Long.parseLong(args[1]);
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", Brokers.ADDRESS))) {
            admin.createTopics(List.of(new NewTopic("bench", PARTITIONS, (short) 3))).all().get();
        }
        commits(1, 3);
        for (int producers : new int[] {1, 50}) {
            List<Long> took = commits(producers, seconds);
            System.out.printf("%-6s %2d producers: %7.0f transactions/s, commit p50 %6.1f ms, p99 %6.1f ms%n", name, producers,
                (double) took.size() / seconds, millis(took, 0.5), millis(took, 0.99));
        }
        // In turn, so that both meet the same machine; the first pair only warms up.
        double plain = 0;
        double inTransactions = 0;
        for (int turn = 0; turn <= TURNS; turn++) {
            double first = stream(false, seconds);
            double second = stream(true, seconds);
            if (turn > 0) {
                plain += first / TURNS;
                inTransactions += second / TURNS;
            }
        }
        System.out.printf("%-6s one producer: %.0f MB/s, in transactions of 100 ms %.0f MB/s: %.2f of it%n", name,
            plain, inTransactions, inTransactions / plain);
        System.exit(0);
    }

    private static double millis(List<Long> sorted, double quantile) {
        return sorted.get((int) Math.min(sorted.size() - 1, sorted.size() * quantile)) / 1e6;
    }

    private static KafkaProducer<byte[], byte[]> producer(String id) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", Brokers.ADDRESS, "batch.size", 65_536));
        if (id != null)
            settings.put("transactional.id", id);
        return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    }

    /** How long each commit took, in nanoseconds, sorted. */
    private static List<Long> commits(int producers, long seconds) throws Exception {
        ExecutorService threads = Executors.newFixedThreadPool(producers);
        List<KafkaProducer<byte[], byte[]>> all = new ArrayList<>();
        for (int i = 0; i < producers; i++) {
            all.add(producer("bench-" + i));
            all.get(i).initTransactions();
        }
        long end = System.nanoTime() + Duration.ofSeconds(seconds).toNanos();
        List<Future<List<Long>>> working = new ArrayList<>();
        for (KafkaProducer<byte[], byte[]> producer : all)
            working.add(threads.submit(() -> {
                List<Long> took = new ArrayList<>();
                while (System.nanoTime() < end) {
                    producer.beginTransaction();
                    for (int i = 0; i < RECORDS; i++)
                        producer.send(new ProducerRecord<>("bench", i % PARTITIONS, null, VALUE));
                    producer.flush();
                    long start = System.nanoTime();
                    producer.commitTransaction();
                    took.add(System.nanoTime() - start);
                }
                return took;
            }));
        List<Long> took = new ArrayList<>();
        for (Future<List<Long>> one : working)
            took.addAll(one.get());
        all.forEach(KafkaProducer::close);
        threads.shutdown();
        Collections.sort(took);
        return took;
    }

    /** MB/s of one producer that never waits; in transactions, it commits every 100 ms. */
    private static double stream(boolean inTransactions, long seconds) {
        long sent = 0;
        long start = System.nanoTime();
        try (KafkaProducer<byte[], byte[]> producer = producer(inTransactions ? "stream" : null)) {
            if (inTransactions) {
                producer.initTransactions();
                producer.beginTransaction();
            }
            start = System.nanoTime();
            long begun = start;
            long end = start + Duration.ofSeconds(seconds).toNanos();
            for (long now = start; now < end; now = System.nanoTime()) {
                for (int i = 0; i < RECORDS; i++)
                    producer.send(new ProducerRecord<>("bench", i % PARTITIONS, null, VALUE));
                sent += RECORDS;
                if (inTransactions && now - begun > 100_000_000) {
                    producer.commitTransaction();
                    producer.beginTransaction();
                    begun = System.nanoTime();
                }
            }
            if (inTransactions)
                producer.commitTransaction();
            producer.flush();
        }
        return sent * VALUE.length / ((System.nanoTime() - start) / 1e9) / 1e6;
    }
}
