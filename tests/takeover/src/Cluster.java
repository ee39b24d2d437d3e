import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/** Where the cluster is, what the Kafka that filled it could do, and clients for it. */
class Cluster {
    static final Duration POLL = Duration.ofMillis(100);
    final String plain, sasl;
    final short replicas;
    final boolean isKRaft, hasUsers, hasNewGroups;
    final Admin admin;

    Cluster(String plain, String sasl, int replicas, String origin) {
        this.plain = plain;
        this.sasl = sasl;
        this.replicas = (short) replicas;
        isKRaft = !origin.equals("zookeeper");
        hasUsers = isKRaft && !origin.equals("3.3");
        hasNewGroups = origin.equals("4.4");
        admin = Admin.create(settings("default.api.timeout.ms", "120000"));
    }

    Map<String, Object> settings(String... pairs) {
        var all = new HashMap<String, Object>(Map.of("bootstrap.servers", plain, "enable.metrics.push", "false"));
        for (int i = 0; i < pairs.length; i += 2) all.put(pairs[i], pairs[i + 1]);
        return all;
    }

    Admin logIn(String mechanism, String name, String password, boolean isToken) {
        String login = "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\" tokenauth=\"%s\";";
        return Admin.create(settings("bootstrap.servers", sasl, "security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", mechanism,
            "sasl.jaas.config", login.formatted(name, password, isToken)));
    }

    KafkaProducer<String, String> producer(String... pairs) {
        return new KafkaProducer<>(settings(pairs), new StringSerializer(), new StringSerializer());
    }

    KafkaConsumer<String, String> consumer(String... pairs) {
        var all = settings(pairs);
        all.putAll(Map.of("enable.auto.commit", "false", "fetch.max.wait.ms", "100", "max.poll.interval.ms", "500000"));
        all.putIfAbsent("auto.offset.reset", "earliest");
        return new KafkaConsumer<>(all, new StringDeserializer(), new StringDeserializer());
    }

    /** The records that the partitions have now. */
    List<ConsumerRecord<String, String>> read(Collection<TopicPartition> partitions, String isolation) throws Exception {
        var records = new ArrayList<ConsumerRecord<String, String>>();
        try (var consumer = consumer("isolation.level", isolation)) {
            consumer.assign(partitions);
            var ends = consumer.endOffsets(partitions);
            await("the records up to " + ends, () -> {
                consumer.poll(POLL).forEach(records::add);
                return partitions.stream().allMatch(partition -> consumer.position(partition) >= ends.get(partition));
            });
        }
        return records;
    }

    /** A request that fails counts as "not yet": brokers learn of a change one after the other. */
    static void await(String what, Callable<Boolean> isDone) throws Exception {
        long limit = System.nanoTime() + TimeUnit.SECONDS.toNanos(120);
        ExecutionException last = null;
        while (System.nanoTime() < limit) {
            try {
                if (isDone.call()) return;
            } catch (ExecutionException refusal) {
                last = refusal;
            }
            Thread.sleep(50);
        }
        throw new AssertionError("waited 120 s for " + what + (last == null ? "" : ": " + last), last);
    }

    static void check(boolean holds, String otherwise) {
        if (!holds) throw new AssertionError(otherwise);
    }
}
