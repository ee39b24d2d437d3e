import java.util.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

/** Kafka Streams counts words exactly once, through a repartition topic and a store with a changelog. */
class Counting {
    static final List<TopicPartition> COUNTS = List.of(new TopicPartition("counts", 0));
    final Map<String, String> expected = new TreeMap<>();

    void write(Cluster cluster) throws Exception {
        try (var producer = cluster.producer()) {
            for (int i = 0; i < 100; i++) {
                String word = "word-" + i % 7;
                producer.send(new ProducerRecord<>("words", "key-" + i, word)).get();
                expected.merge(word, "1", (count, one) -> String.valueOf(Integer.parseInt(count) + 1));
            }
        }
    }

    /** Runs until the counts are those of all words that were written. */
    void count(Cluster cluster, String stateFolder) throws Exception {
        var builder = new StreamsBuilder();
        builder.<String, String>stream("words").groupBy((key, word) -> word).count(Materialized.as("totals")).toStream().mapValues(count -> count.toString()).to("counts");
        var settings = cluster.settings("application.id", "counter", "processing.guarantee", "exactly_once_v2", "state.dir", stateFolder,
            "transaction.timeout.ms", "100000", "consumer.session.timeout.ms", "10000", "repartition.purge.interval.ms", "100",
            "default.key.serde", Serdes.StringSerde.class.getName(), "default.value.serde", Serdes.StringSerde.class.getName());
        try (var streams = new KafkaStreams(builder.build(), new StreamsConfig(settings))) {
            streams.start();
            Cluster.await("the counts " + expected, () -> counts(cluster).equals(expected));
        }
        // Counts that are too high pass through the right ones.
        Cluster.check(counts(cluster).equals(expected), "the counts went on to " + counts(cluster));
    }

    static Map<String, String> counts(Cluster cluster) throws Exception {
        var counts = new TreeMap<String, String>();
        cluster.read(COUNTS, "read_committed").forEach(record -> counts.put(record.key(), record.value()));
        return counts;
    }
}
