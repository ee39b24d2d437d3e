import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;

/**
 * For scripts/bench.sh streams: how long tasks stand still. The application keeps its input in a table on disk. Each partition gets a
 * tick every 50 ms, for which the instance writes down its name and its clock.
 */
public class StreamsBench {
    private static final int PARTITIONS = 4;
    private static final String TICK = "tick";
    private static final int ROUNDS = Integer.getInteger("rounds", 5);

    /** A tick as it was processed. */
    private record Tick(long sentMs, String instance, long processedMs) {}

    private final Application application;
    private final KafkaProducer<String, String> producer = Brokers.producer(Map.of("batch.size", 256 * 1024));
    private final ScheduledExecutorService clock = Executors.newSingleThreadScheduledExecutor();
    private final KafkaConsumer<String, String> consumer;
    private final Map<String, Process> instances = new TreeMap<>();
    private final Tick[] last = new Tick[PARTITIONS];
    /** For each partition, the first tick that its present instance processed. */
    private final Tick[] first = new Tick[PARTITIONS];
    private long longestPauseMs;
    private int named;

    public static void main(String[] args) {
        if (args.length > 1) {
            runInstance(new Application(args[0]), args[1]);
            return;
        }
        Jvm.exitAfter(() -> {
            String kind = args[0];
            int sessionMs = Integer.getInteger("session-ms", 6_000);
            int heartbeatMs = Integer.getInteger("heartbeat-ms", 1_000);
            Nodes nodes = Nodes.forStreams(kind, sessionMs, heartbeatMs);
            System.out.printf("%s, sessions of %d ms, heartbeats every %d ms; median (least to most) of %d rounds%n", kind, sessionMs, heartbeatMs, ROUNDS);
            new StreamsBench("killed").killInstances(heartbeatMs);
            // Kafka accepts the key, and assigns no warm-ups whatever it says.
            new StreamsBench("added").addInstances(Integer.getInteger("records", 1_000_000), kind.equals("ottla") ? List.of(2, 0) : List.of(2));
            nodes.checkAlive();
        });
    }

    private static void runInstance(Application application, String name) {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(application.topic("in")).toTable(Materialized.as("table")).toStream()
            .filter((key, value) -> key.startsWith(TICK))
            .mapValues(sentMs -> sentMs + " " + name + " " + System.currentTimeMillis())
            .to(application.topic("out"));
        application.instance(name, builder.build(), Map.of("commit.interval.ms", 1_000, "producer.batch.size", 512 * 1024)).run();
    }

    private StreamsBench(String id) throws Exception {
        application = new Application(id);
        application.create(PARTITIONS, "in", "out");
        consumer = Brokers.committed(application.topic("out"));
    }

    /** One of two instances is killed. The other has standbys of its tasks. */
    private void killInstances(int heartbeatMs) throws Exception {
        application.set("streams.num.standby.replicas", 1);
        startTicks();
        add();
        List<Long> untilFirst = new ArrayList<>();
        List<Long> untilAll = new ArrayList<>();
        // The first round warms the JVMs up, and does not count.
        for (int round = 0; round <= ROUNDS; round++) {
            String doomed = add();
            settle();
            // The kill falls anywhere between two heartbeats.
            Thread.sleep(new Random().nextInt(heartbeatMs));
            List<Integer> orphans = new ArrayList<>();
            for (int partition = 0; partition < PARTITIONS; partition++)
                if (last[partition].instance.equals(doomed))
                    orphans.add(partition);
            long killedMs = System.currentTimeMillis();
            instances.remove(doomed).destroyForcibly().waitFor();
            read(() -> Arrays.stream(last).noneMatch(tick -> tick.instance.equals(doomed)), "the other instance has taken over");
            var resumed = orphans.stream().mapToLong(partition -> first[partition].processedMs - killedMs).summaryStatistics();
            if (round > 0) {
                untilFirst.add(resumed.getMin());
                untilAll.add(resumed.getMax());
            }
        }
        System.out.printf("  killed: another instance processes a record after %s, of every task after %s%n", summary(untilFirst), summary(untilAll));
        close();
    }

    /** A second instance with an empty disk takes half of the tasks, and leaves again. */
    private void addInstances(int records, List<Integer> warmupReplicas) throws Exception {
        startTicks();
        add();
        Random random = new Random(1);
        for (int record = 0; record < records; record++) {
            String value = random.ints(100, 'a', 'z' + 1).collect(StringBuilder::new, StringBuilder::appendCodePoint, StringBuilder::append).toString();
            producer.send(new ProducerRecord<>(application.topic("in"), record % PARTITIONS, Long.toHexString(random.nextLong()), value));
            // In parts, since no wait lasts longer than two minutes.
            if (record % 250_000 == 0)
                settle();
        }
        settle();
        for (int warmups : warmupReplicas) {
            application.set("streams.num.warmup.replicas", warmups);
            List<Long> pauses = new ArrayList<>();
            List<Long> untilMoved = new ArrayList<>();
            for (int round = 0; round < ROUNDS; round++) {
                longestPauseMs = 0;
                long startedMs = System.currentTimeMillis();
                String added = add();
                settle();
                pauses.add(longestPauseMs);
                untilMoved.add(Arrays.stream(first).filter(tick -> tick.instance.equals(added)).mapToLong(Tick::processedMs).max().orElseThrow() - startedMs);
                Process leaving = instances.remove(added);
                leaving.destroy();
                leaving.waitFor();
                settle();
            }
            System.out.printf("  added, %d records a task, streams.num.warmup.replicas=%d: the longest pause is %s; the tasks have moved after %s%n",
                records / PARTITIONS, warmups, summary(pauses), summary(untilMoved));
        }
        close();
    }

    private void startTicks() {
        // The output is partitioned by key, so each input partition's number rides in its ticks' key.
        clock.scheduleAtFixedRate(() -> {
            for (int partition = 0; partition < PARTITIONS; partition++)
                producer.send(new ProducerRecord<>(application.topic("in"), partition, TICK + partition, Long.toString(System.currentTimeMillis())));
        }, 0, 50, TimeUnit.MILLISECONDS);
    }

    private String add() throws Exception {
        String name = "instance-" + ++named;
        instances.put(name, Jvm.start(StreamsBench.class, application.id(), name));
        return name;
    }

    /** Waits until nothing is left to move, and each task's owner has worked off what waited for it. */
    private void settle() throws Exception {
        Map<String, String> owners = application.await(group -> group.isSettled(instances.keySet(), 1), instances.keySet() + " share the tasks").owners();
        long settledMs = System.currentTimeMillis();
        for (int i = 0; i < PARTITIONS; i++) {
            int partition = i;
            read(() -> last[partition] != null && last[partition].sentMs > settledMs && last[partition].instance.equals(owners.get("0_" + partition)),
                "partition " + partition + " is processed by its owner in " + owners);
        }
    }

    private void read(BooleanSupplier done, String what) {
        Brokers.read(consumer, record -> {
            int partition = Integer.parseInt(record.key().substring(TICK.length()));
            String[] words = record.value().split(" ");
            Tick tick = new Tick(Long.parseLong(words[0]), words[1], Long.parseLong(words[2]));
            Tick before = last[partition];
            if (before != null)
                longestPauseMs = Math.max(longestPauseMs, tick.processedMs - before.processedMs);
            if (before == null || !before.instance.equals(tick.instance))
                first[partition] = tick;
            last[partition] = tick;
        }, done, what);
    }

    private void close() throws Exception {
        clock.shutdown();
        for (Process instance : instances.values())
            instance.destroyForcibly().waitFor();
        producer.close();
        consumer.close();
    }

    private static String summary(List<Long> milliseconds) {
        double[] seconds = milliseconds.stream().mapToDouble(it -> it / 1e3).sorted().toArray();
        double median = (seconds[(seconds.length - 1) / 2] + seconds[seconds.length / 2]) / 2;
        return "%.2f s (%.2f to %.2f)".formatted(median, seconds[0], seconds[seconds.length - 1]);
    }
}
