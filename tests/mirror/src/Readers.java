import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/** Groups of one member each, and all that they have read from either cluster. */
class Readers {
    static final Pattern TOPICS = Pattern.compile("(plain|payments|compacted|trimmed|stamped).*");

    record Group(String id, String isolation, String protocol, Ledger read, Map<TopicPartition, Long> positions) {
        Group(String id, String isolation, String protocol) {
            this(id, isolation, protocol, new Ledger("the group " + id), new ConcurrentHashMap<>());
        }
    }

    final List<Group> groups = new ArrayList<>();
    final Workers workers = new Workers();

    void add(String id, String isolation, String protocol) {
        groups.add(new Group(id, isolation, protocol));
    }

    void start(Cluster cluster) {
        for (var group : groups) workers.start(() -> work(cluster, group));
    }

    Void work(Cluster cluster, Group group) {
        var settings = cluster.settings("group.id", group.id, "group.protocol", group.protocol, "isolation.level", group.isolation,
            "enable.auto.commit", "false", "auto.offset.reset", "earliest", "fetch.max.bytes", "8000000", "fetch.min.bytes", "100000",
            "metadata.max.age.ms", "3000", "default.api.timeout.ms", "200000");
        // A member that is thrown out while brokers are killed would read records again, whatever the mirror does.
        if (group.protocol.equals("classic")) settings.put("session.timeout.ms", "600000");
        group.positions.clear();
        try (var member = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            var next = new HashMap<TopicPartition, OffsetAndMetadata>();
            member.subscribe(TOPICS, new ConsumerRebalanceListener() {
                public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
                    member.commitSync(next);
                }

                public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}
            });
            for (long due = 0; !workers.isStopping; ) {
                var records = member.poll(Duration.ofMillis(300));
                for (var it : records) group.read.note(new TopicPartition(it.topic(), it.partition()), it.offset(), Ledger.digest(it.key(), it.value(), it.headers()));
                records.nextOffsets().forEach((partition, it) -> next.put(partition, new OffsetAndMetadata(it.offset(), it.leaderEpoch(), "by " + group.id)));
                if (System.currentTimeMillis() < due) continue;
                due = System.currentTimeMillis() + 1000;
                member.commitAsync(new HashMap<>(next), (offsets, failure) -> {});
                notePositions(member, group);
            }
            member.commitSync(next);
        }
        return null;
    }

    static void notePositions(KafkaConsumer<?, ?> member, Group group) {
        try {
            for (var partition : member.assignment()) group.positions.put(partition, member.position(partition, Duration.ofMillis(100)));
        } catch (org.apache.kafka.common.errors.TimeoutException notKnownYet) {
            // The next round asks again.
        }
    }

    void awaitRecords() throws Exception {
        for (var group : groups) {
            long before = group.read.count();
            workers.await(group.id + " to read", group.read::count, () -> group.read.count() > before);
        }
    }

    void awaitEnds(Map<TopicPartition, Long> ends) throws Exception {
        for (var group : groups) {
            workers.await(group.id + " to read to the end", group.read::count,
                () -> ends.entrySet().stream().allMatch(end -> group.positions.getOrDefault(end.getKey(), -1L) >= end.getValue()));
        }
    }

    /** The offsets must have come with their metadata, and without the leader epochs of the source. */
    void expectOffsetsCopied(Cluster kafka, Cluster ottla) throws Exception {
        for (var group : groups) {
            var there = kafka.admin.listConsumerGroupOffsets(group.id).partitionsToOffsetAndMetadata().get();
            var here = ottla.admin.listConsumerGroupOffsets(group.id).partitionsToOffsetAndMetadata().get();
            Cluster.check(there.values().stream().anyMatch(it -> it.leaderEpoch().isPresent()), group.id + " has committed no leader epoch at the source");
            there.forEach((partition, it) -> Cluster.check(new OffsetAndMetadata(it.offset(), it.metadata()).equals(here.get(partition)),
                group.id + " has " + it + " for " + partition + " at the source, and " + here.get(partition) + " here"));
        }
    }
}
