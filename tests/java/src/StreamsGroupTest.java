import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletionService;
import java.util.concurrent.ExecutorCompletionService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KeyQueryMetadata;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.errors.MissingSourceTopicException;
import org.apache.kafka.streams.errors.TopologyException;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.state.HostInfo;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.streams.state.Stores;

/** Kafka Streams with `group.protocol=streams`. The cases mostly wait, so they run beside each other; arguments name some. */
public class StreamsGroupTest {
    private static final Map<String, Jvm.Program> CASES = Map.of(
        "shop", StreamsGroupTest::resultsAreExactWhileInstancesComeAndGo,
        "warm-up", StreamsGroupTest::stateIsWarmedUpBeforeItsTaskMoves,
        "empty-store", StreamsGroupTest::aStoreThatStaysEmptyDoesNotHoldItsTaskBack,
        "conversion", StreamsGroupTest::aClassicApplicationConvertsAndBack,
        "topics", StreamsGroupTest::missingAndUnequalTopicsAreNamed,
        "topology", StreamsGroupTest::anotherTopologyIsRefusedUntilTheGroupIsEmpty);

    public static void main(String[] args) {
        List<String> names = args.length > 0 ? List.of(args) : List.copyOf(CASES.keySet());
        // Before the cases: SLF4J complains when several threads are the first to log.
        Application.admin();
        CompletionService<String> cases = new ExecutorCompletionService<>(Executors.newCachedThreadPool());
        for (String name : names)
            cases.submit(() -> {
                CASES.get(name).run();
                return name;
            });
        Jvm.exitAfter(() -> {
            for (int ended = 0; ended < names.size(); ended++)
                cases.take().get();
        });
    }

    private static void resultsAreExactWhileInstancesComeAndGo() throws Exception {
        Application application = Shop.APPLICATION;
        Shop shop = new Shop(3, 50);
        // On a busy machine the usual ten seconds abort the transactions of healthy instances.
        int transactionTimeoutMs = 120_000;
        Process doomed = Jvm.start(Shop.class, "doomed", Integer.toString(transactionTimeoutMs));
        try (var first = Shop.instance("first", transactionTimeoutMs).start(); var added = Shop.instance("added", transactionTimeoutMs)) {
            application.await(group -> group.isSettled(Set.of("first", "doomed"), Shop.THREADS), "two instances share the tasks");
            shop.awaitProgress();
            added.start();
            var three = application.await(group -> group.isSettled(Set.of("first", "doomed", "added"), Shop.THREADS), "three share the tasks");
            Brokers.check(three.isBalanced(), "the tasks are not balanced: " + three);
            Brokers.same(three.standbys().size(), 6, "the tasks with a standby in " + three);
            three.standbys().forEach((task, instances) ->
                Brokers.check(instances.size() == 1 && !instances.contains(three.owners().get(task)), "the standby of " + task + " in " + three));

            doomed.destroyForcibly().waitFor();
            // This aborts what it has left open, in the place of the timeout.
            String producers = application.id() + "-" + three.processId("doomed");
            Application.admin().fenceProducers(List.of(producers + "-1", producers + "-2")).all().get();
            application.await(group -> group.isSettled(Set.of("first", "added"), Shop.THREADS), "the others have taken over");
            shop.awaitProgress();
            for (var total : shop.finish().entrySet()) {
                query(first, added, total.getKey(), total.getValue());
                query(added, first, total.getKey(), total.getValue());
            }
        }
    }

    /** An interactive query: an instance names the key's host, which has the value, and the other one as its standby. */
    private static void query(Application.Instance instance, Application.Instance other, String key, long total) throws Exception {
        Brokers.until(() -> {
            KeyQueryMetadata hosts = instance.streams().queryMetadataForKey(Shop.TOTALS, key, new StringSerializer());
            if (hosts == null || !Set.of(instance.name(), other.name()).contains(hosts.activeHost().host()))
                return "the hosts are " + hosts;
            boolean isHere = hosts.activeHost().host().equals(instance.name());
            if (!hosts.standbyHosts().equals(Set.of(new HostInfo((isHere ? other : instance).name(), 1))))
                return "the hosts are " + hosts;
            try {
                return (isHere ? instance : other).streams().store(
                    StoreQueryParameters.fromNameAndType(Shop.TOTALS, QueryableStoreTypes.<String, Object>keyValueStore())).get(key);
            } catch (InvalidStateStoreException notYet) {
                return notYet;
            }
        }, Long.valueOf(total)::equals, instance.name() + " finds that " + key + " has " + total);
    }

    /** The store is in memory, so whatever closes the warm-up before the task is active loses all of it. */
    private static void stateIsWarmedUpBeforeItsTaskMoves() throws Exception {
        Application application = new Application("warm-up");
        application.set("streams.acceptable.recovery.lag", 10);
        application.create(2, "in", "out");
        AtomicLong restored = new AtomicLong();
        try (var counts = new Counts(application);
             var first = application.instance("first", counting(application, "in"), Map.of()).start();
             var added = application.instance("added", counting(application, "in"), Map.of())) {
            counts.add(5_000);
            added.streams().setGlobalStateRestoreListener(countInto(restored));
            added.start();
            var warming = application.await(group -> !group.warmups().isEmpty() || group.owners().containsValue("added"), "a task begins to move");
            Brokers.same(warming.owners(), Map.of("0_0", "first", "0_1", "first"), "the owners during the warm-up");
            Brokers.same(List.copyOf(warming.warmups().values()), List.of(List.of("added")), "who warms up");
            var moved = application.await(group -> group.isSettled(Set.of("first", "added"), 1), "the task has moved");
            warming.warmups().keySet().forEach(task -> Brokers.same(moved.owners().get(task), "added", "the owner of " + task));
            counts.add(100);
            Brokers.check(restored.get() <= 10, "the task stood still for " + restored + " records of its changelog");
        }
    }

    /** The client reports no end offset for a task until each of its changelogs has delivered a record. */
    private static void aStoreThatStaysEmptyDoesNotHoldItsTaskBack() throws Exception {
        Application application = new Application("empty-store");
        application.create(2, "in", "out");
        try (var first = application.instance("first", counting(application, "in"), Map.of()).start();
             var added = application.instance("added", counting(application, "in"), Map.of())) {
            application.await(group -> group.isSettled(Set.of("first"), 1), "one instance has all tasks");
            added.start();
            var moved = application.await(group -> group.isSettled(Set.of("first", "added"), 1), "a task has moved");
            Brokers.check(moved.isBalanced(), "the tasks are not balanced: " + moved);
        }
    }

    /** Without its offsets the application would count the earlier records again. */
    private static void aClassicApplicationConvertsAndBack() throws Exception {
        Application application = new Application("conversion");
        application.create(2, "in", "out");
        try (var counts = new Counts(application)) {
            for (GroupType type : List.of(GroupType.CLASSIC, GroupType.STREAMS, GroupType.CLASSIC)) {
                var settings = Map.<String, Object>of(StreamsConfig.GROUP_PROTOCOL_CONFIG, type.name().toLowerCase());
                try (var only = application.instance("only", counting(application, "in"), settings).start()) {
                    counts.add(100);
                }
                Brokers.until(() -> Application.admin().listGroups().all().get().stream().filter(group -> group.groupId().equals(application.id()))
                        .map(group -> List.of(group.type().orElseThrow(), group.groupState().orElseThrow())).toList(),
                    List.of(List.of(type, GroupState.EMPTY))::equals, "the group is empty, and of the type " + type);
                var offsets = Application.admin().listConsumerGroupOffsets(application.id()).partitionsToOffsetAndMetadata().get();
                Brokers.same(offsets.values().stream().mapToLong(it -> it.offset()).sum(), counts.sent, "the committed offsets of " + type);
            }
        }
    }

    private static void missingAndUnequalTopicsAreNamed() throws Exception {
        Application missing = new Application("missing");
        fails(missing, counting(missing, "in"), "", MissingSourceTopicException.class, "Source topics missing-in are missing.");

        Application unequal = new Application("unequal");
        unequal.create(2, "left");
        unequal.create(3, "right");
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(unequal.topic("left")).join(builder.table(unequal.topic("right")), (left, right) -> left);
        fails(unequal, builder.build(), "", TopologyException.class,
            "Following topics do not have the same number of partitions: [{unequal-left=2, unequal-right=3}]");

        // To an instance with an endpoint Kafka 4.4.0 says UNKNOWN_SERVER_ERROR instead.
        Application queried = new Application("queried");
        fails(queried, counting(queried, "in"), "failing:1", MissingSourceTopicException.class, "Source topics queried-in are missing.");
    }

    private static void anotherTopologyIsRefusedUntilTheGroupIsEmpty() throws Exception {
        Application application = new Application("topology");
        application.create(2, "in", "more", "out");
        try (var counts = new Counts(application)) {
            try (var first = application.instance("first", counting(application, "in"), Map.of()).start()) {
                counts.add(10);
                fails(application, counting(application, "in", "more"), "", InvalidRequestException.class, "Topology updates are not supported yet.");
                counts.add(10);
            }
            // Kafka refuses this one, too.
            application.await(group -> group.description().groupState() == GroupState.EMPTY, "the group is empty");
            try (var next = application.instance("next", counting(application, "in", "more"), Map.of()).start()) {
                counts.add(10);
            }
        }
    }

    private static void fails(Application application, Topology topology, String endpoint, Class<? extends Exception> kind, String words) throws Exception {
        try (var instance = application.instance("failing", topology, Map.of(StreamsConfig.APPLICATION_SERVER_CONFIG, endpoint))) {
            instance.streams().start();
            Throwable failure = instance.failure().get(120, TimeUnit.SECONDS);
            for (Throwable cause = failure; cause != null; cause = cause.getCause())
                if (kind.isInstance(cause) && cause.getMessage().contains(words))
                    return;
            throw new AssertionError(application.id() + " did not fail with " + kind.getSimpleName() + ": " + words, failure);
        }
    }

    private static Topology counting(Application application, String... sources) {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(List.of(sources).stream().map(application::topic).toList()).groupByKey()
            .count(Materialized.as(Stores.inMemoryKeyValueStore("counts")))
            .toStream().mapValues(count -> count.toString()).to(application.topic("out"));
        return builder.build();
    }

    /** The input of `counting`, and the check of its output: each key's counts rise by one. */
    private static final class Counts implements AutoCloseable {
        private final Application application;
        private final KafkaProducer<String, String> producer = Brokers.producer(Map.of());
        private final KafkaConsumer<String, String> consumer;
        private final Map<String, Long> counts = new TreeMap<>();
        private long sent;
        private long counted;

        Counts(Application application) {
            this.application = application;
            consumer = Brokers.committed(application.topic("out"));
        }

        /** Sends so many records, and waits until they are counted. */
        void add(int records) {
            for (int i = 0; i < records; i++, sent++)
                producer.send(new ProducerRecord<>(application.topic("in"), i % 2, "key " + i % 10, ""));
            Brokers.read(consumer, count -> {
                Brokers.same(Long.parseLong(count.value()), counts.merge(count.key(), 1L, Long::sum), application.id() + ": the next count of " + count.key());
                counted++;
            }, () -> counted >= sent, application.id() + " has counted " + sent + " records");
            Brokers.same(counted, sent, "the records that " + application.id() + " has counted");
        }

        @Override
        public void close() {
            producer.close();
            consumer.close();
        }
    }

    /** Counts what active tasks restore. Standbys and warm-ups have a listener of their own. */
    private static StateRestoreListener countInto(AtomicLong restored) {
        return new StateRestoreListener() {
            @Override
            public void onRestoreStart(TopicPartition changelog, String store, long from, long to) {}

            @Override
            public void onBatchRestored(TopicPartition changelog, String store, long offset, long records) {
                restored.addAndGet(records);
            }

            @Override
            public void onRestoreEnd(TopicPartition changelog, String store, long records) {}
        };
    }
}
