import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.StreamsGroupDescription;
import org.apache.kafka.clients.admin.StreamsGroupMemberAssignment;
import org.apache.kafka.clients.admin.StreamsGroupMemberAssignment.TaskIds;
import org.apache.kafka.clients.admin.StreamsGroupMemberDescription;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/** An application of Kafka Streams with `group.protocol=streams`: its instances, and its group as the coordinator describes it. */
record Application(String id) {
    /** In a class of its own, so that a process which is only an instance does not start it. */
    private static final class Shared {
        static final Admin ADMIN = Admin.create(Map.of("bootstrap.servers", Brokers.ADDRESS));
    }

    static Admin admin() {
        return Shared.ADMIN;
    }

    String topic(String name) {
        return id + "-" + name;
    }

    void create(int partitions, String... names) throws Exception {
        List<String> topics = List.of(names).stream().map(this::topic).toList();
        admin().createTopics(topics.stream().map(topic -> new NewTopic(topic, partitions, (short) 3)).toList()).all().get();
        Brokers.until(() -> admin().describeTopics(topics).allTopicNames().get(), found -> true, "the topics are there");
    }

    void set(String key, Object value) throws Exception {
        AlterConfigOp change = new AlterConfigOp(new ConfigEntry(key, value.toString()), AlterConfigOp.OpType.SET);
        admin().incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, id), List.of(change))).all().get();
    }

    /** An instance that is not started yet. Its name is the host of its endpoint, to which nobody connects, and names its state's folder. */
    Instance instance(String name, Topology topology, Map<String, Object> settings) {
        Map<String, Object> all = new HashMap<>(Map.of(
            StreamsConfig.APPLICATION_ID_CONFIG, id,
            StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, Brokers.ADDRESS,
            StreamsConfig.GROUP_PROTOCOL_CONFIG, "streams",
            StreamsConfig.APPLICATION_SERVER_CONFIG, name + ":1",
            StreamsConfig.STATE_DIR_CONFIG, System.getenv("WORK") + "/state-" + name,
            StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class,
            StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class,
            StreamsConfig.REPLICATION_FACTOR_CONFIG, 3,
            // Without a cache every change of a store is a record, which can be checked.
            StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0));
        all.putAll(settings);
        Instance instance = new Instance(name, new KafkaStreams(topology, new StreamsConfig(all)), new CompletableFuture<>());
        instance.streams.setUncaughtExceptionHandler(error -> {
            instance.failure.complete(error);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        return instance;
    }

    record Instance(String name, KafkaStreams streams, CompletableFuture<Throwable> failure) implements AutoCloseable {
        /** Starts an instance that must not fail: if it does, the process says why and ends. */
        Instance start() {
            failure.thenAcceptAsync(error -> {
                new AssertionError("instance " + name + " has failed", error).printStackTrace();
                System.exit(1);
            });
            streams.start();
            return this;
        }

        /** Starts an instance that has a process to itself. It leaves its group at SIGTERM. */
        void run() {
            Runtime.getRuntime().addShutdownHook(new Thread(this::close));
            start();
        }

        @Override
        public void close() {
            streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP).withTimeout(Duration.ofSeconds(60)));
        }
    }

    /** Describes the group until the description fits, and returns that. */
    Group await(Predicate<Group> fits, String what) throws Exception {
        return Brokers.until(this::describe, group -> group != null && fits.test(group), id + ": " + what);
    }

    private Group describe() throws Exception {
        try {
            return new Group(admin().describeStreamsGroups(List.of(id)).all().get().get(id));
        } catch (ExecutionException error) {
            if (error.getCause() instanceof GroupIdNotFoundException)
                return null;
            throw error;
        }
    }

    /** Tasks are named as Kafka Streams names them: `1_0` is partition 0 of subtopology 1. */
    record Group(StreamsGroupDescription description) {
        /** Whether just these instances are there, with so many threads each, and nothing is left to move. */
        boolean isSettled(Set<String> instances, int threads) {
            return description.groupState() == GroupState.STABLE
                && description.members().size() == instances.size() * threads
                && description.members().stream().map(Group::instance).collect(Collectors.toSet()).equals(instances)
                && description.members().stream().allMatch(member -> names(member.targetAssignment().warmupTasks()).isEmpty()
                    && names(member.assignment().activeTasks()).equals(names(member.targetAssignment().activeTasks()))
                    && names(member.assignment().standbyTasks()).equals(names(member.targetAssignment().standbyTasks())))
                && !owners().isEmpty();
        }

        boolean isBalanced() {
            var counts = description.members().stream().mapToInt(member -> names(member.assignment().activeTasks()).size()).summaryStatistics();
            return counts.getMax() - counts.getMin() <= 1;
        }

        /** The instance of each active task. Fails if a task has two. */
        Map<String, String> owners() {
            Map<String, String> owners = new TreeMap<>();
            holders(StreamsGroupMemberAssignment::activeTasks).forEach((task, instances) -> {
                if (instances.size() > 1)
                    throw new AssertionError("task " + task + " is active twice: " + this);
                owners.put(task, instances.get(0));
            });
            return owners;
        }

        Map<String, List<String>> standbys() {
            return holders(StreamsGroupMemberAssignment::standbyTasks);
        }

        Map<String, List<String>> warmups() {
            return holders(StreamsGroupMemberAssignment::warmupTasks);
        }

        /** The ids of the members of these instances. A thread that has lost its tasks joins again under a new one. */
        Set<String> memberIds(Set<String> instances) {
            return description.members().stream().filter(member -> instances.contains(instance(member)))
                .map(StreamsGroupMemberDescription::memberId).collect(Collectors.toSet());
        }

        String processId(String instance) {
            return description.members().stream().filter(member -> instance(member).equals(instance)).findAny().orElseThrow().processId();
        }

        private Map<String, List<String>> holders(Function<StreamsGroupMemberAssignment, List<TaskIds>> role) {
            Map<String, List<String>> holders = new TreeMap<>();
            for (StreamsGroupMemberDescription member : description.members())
                for (String task : names(role.apply(member.assignment())))
                    holders.computeIfAbsent(task, none -> new ArrayList<>()).add(instance(member));
            return holders;
        }

        private static String instance(StreamsGroupMemberDescription member) {
            return member.userEndpoint().orElseThrow().host();
        }

        private static Set<String> names(List<TaskIds> tasks) {
            Set<String> names = new TreeSet<>();
            tasks.forEach(ids -> ids.partitions().forEach(partition -> names.add(ids.subtopologyId() + "_" + partition)));
            return names;
        }

        @Override
        public String toString() {
            return description.groupState() + " in epoch " + description.groupEpoch() + description.members().stream()
                .map(member -> "\n  " + instance(member) + " in epoch " + member.memberEpoch() + " has " + roles(member.assignment())
                    + "; is to have " + roles(member.targetAssignment()) + "; offsets " + offsets(member.taskOffsets())
                    + " of " + offsets(member.taskEndOffsets()))
                .sorted().collect(Collectors.joining());
        }

        private static String roles(StreamsGroupMemberAssignment tasks) {
            return names(tasks.activeTasks()) + ", standby " + names(tasks.standbyTasks()) + ", warm-up " + names(tasks.warmupTasks());
        }

        private static List<String> offsets(List<StreamsGroupMemberDescription.TaskOffset> offsets) {
            return offsets.stream().map(it -> it.subtopologyId() + "_" + it.partition() + "=" + it.offset()).sorted().toList();
        }
    }
}
