import java.time.Duration;
import java.util.BitSet;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.TimeWindows;

/**
 * An application with exactly-once whose every result is known, and its load. Payments are repartitioned by order (a subtopology
 * without state), meet their orders in a join (a second), and are counted by customer, in all and in windows (a third).
 */
final class Shop {
    static final Application APPLICATION = new Application("shop");
    static final int THREADS = 2;
    static final String TOTALS = "totals";
    private static final int CUSTOMERS = 40;
    private static final long ORDERS_APART_MS = 10;
    private static final long WINDOW_MS = 5_000;

    private final long firstTimestamp = System.currentTimeMillis() / WINDOW_MS * WINDOW_MS;
    private final KafkaConsumer<String, String> results;
    private final CompletableFuture<Void> load;
    private volatile boolean closes;
    private volatile int placed;
    private final BitSet paid = new BitSet();
    private final Map<String, Long> counts = new TreeMap<>();

    /** Runs one instance. The arguments are those of `instance`. */
    public static void main(String[] args) {
        instance(args[0], Integer.parseInt(args[1])).run();
    }

    static Application.Instance instance(String name, int transactionTimeoutMs) {
        Duration grace = Duration.ofHours(6);
        String results = APPLICATION.topic("results");
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> payments = builder.stream(APPLICATION.topic("payments"));
        KStream<String, String> paid = payments.selectKey((payment, order) -> order)
            .join(builder.<String, String>stream(APPLICATION.topic("orders")), (order, customer) -> customer,
                JoinWindows.ofTimeDifferenceAndGrace(Duration.ofMillis(5), grace));
        paid.map((order, customer) -> KeyValue.pair("paid", order)).to(results);
        KGroupedStream<String, String> byCustomer = paid.groupBy((order, customer) -> customer, Grouped.as("by-customer"));
        byCustomer.count(Materialized.as(TOTALS)).toStream().mapValues(count -> count.toString()).to(results);
        byCustomer.windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMillis(WINDOW_MS), grace)).count().toStream()
            .map((window, count) -> KeyValue.pair(window.key() + " from " + window.window().start(), count.toString())).to(results);
        return APPLICATION.instance(name, builder.build(), Map.of(
            StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2,
            StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, 1_000,
            StreamsConfig.producerPrefix("transaction.timeout.ms"), transactionTimeoutMs,
            StreamsConfig.NUM_STREAM_THREADS_CONFIG, THREADS));
    }

    /** Creates the topics, and places orders until `finish`. Each task with state has a standby. */
    Shop(int partitions, int ordersPerSecond) throws Exception {
        APPLICATION.set("streams.num.standby.replicas", 1);
        // Tasks with less state than this move without a warm-up.
        APPLICATION.set("streams.acceptable.recovery.lag", 2 * ordersPerSecond);
        APPLICATION.create(partitions, "orders", "payments", "results");
        results = Brokers.committed(APPLICATION.topic("results"));
        load = CompletableFuture.runAsync(() -> placeOrders(ordersPerSecond), work -> new Thread(work).start());
    }

    private void placeOrders(int perSecond) {
        // A payment comes two seconds after its order, so a task that moves has orders that wait in its state.
        int paidAfter = 2 * perSecond;
        CompletableFuture<Void> written = new CompletableFuture<>();
        try (KafkaProducer<String, String> producer = Brokers.producer(Map.of("linger.ms", 100))) {
            Sender sender = (topic, timestamp, key, value) -> producer.send(new ProducerRecord<>(APPLICATION.topic(topic), null, timestamp, key, value),
                (at, error) -> {
                    if (error != null)
                        written.completeExceptionally(error);
                });
            for (long start = System.nanoTime(); !closes; placed++) {
                LockSupport.parkNanos(start + placed * 1_000_000_000L / perSecond - System.nanoTime());
                sender.send("orders", timestamp(placed), Integer.toString(placed), customer(placed));
                if (placed >= paidAfter)
                    pay(sender, placed - paidAfter);
            }
            for (int order = Math.max(0, placed - paidAfter); order < placed; order++)
                pay(sender, order);
        }
        written.getNow(null);
    }

    private interface Sender {
        void send(String topic, long timestamp, String key, String value);
    }

    /** Every tenth order has a second payment, which is a millisecond too late for the join. */
    private void pay(Sender sender, int order) {
        sender.send("payments", timestamp(order) + 5, "card " + order, Integer.toString(order));
        if (order % 10 == 0)
            sender.send("payments", timestamp(order) + 6, "late " + order, Integer.toString(order));
    }

    private long timestamp(int order) {
        return firstTimestamp + order * ORDERS_APART_MS;
    }

    private static String customer(int order) {
        return "customer " + order % CUSTOMERS;
    }

    /** Waits until all orders that are placed by now are paid, so every task of the join has worked since the call. */
    void awaitProgress() {
        int orders = placed;
        Brokers.read(results, this::take, () -> paid.nextClearBit(0) >= orders, orders + " orders are paid");
    }

    /** Ends the load, and compares all results with what they must be. Returns each customer's total. */
    Map<String, Long> finish() {
        closes = true;
        load.join();
        Map<String, Long> totals = new HashMap<>();
        Map<String, Long> expected = new TreeMap<>();
        for (int order = 0; order < placed; order++) {
            totals.merge(customer(order), 1L, Long::sum);
            expected.merge(customer(order) + " from " + timestamp(order) / WINDOW_MS * WINDOW_MS, 1L, Long::sum);
        }
        expected.putAll(totals);
        awaitProgress();
        Brokers.read(results, this::take, () -> counts.values().stream().mapToLong(Long::longValue).sum() >= 2L * placed, "all orders are counted");
        // What is there once too often would come last.
        var ends = results.endOffsets(results.assignment());
        Brokers.read(results, this::take, () -> ends.keySet().stream().allMatch(it -> results.position(it) >= ends.get(it)), "all results are read");
        Brokers.same(paid.cardinality(), placed, "the orders that are paid");
        Brokers.same(counts, expected, "the counts");
        results.close();
        return totals;
    }

    private void take(ConsumerRecord<String, String> result) {
        if (result.key().equals("paid")) {
            int order = Integer.parseInt(result.value());
            Brokers.check(!paid.get(order), "order " + order + " is paid twice");
            paid.set(order);
        } else {
            Brokers.same(Long.parseLong(result.value()), counts.merge(result.key(), 1L, Long::sum), "the next count of " + result.key());
        }
    }
}
