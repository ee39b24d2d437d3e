import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.AdminClient;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Creates a topic, produces, consumes in a group, commits, and does a transaction: only by what every client from 2.1 on has. */
public class AnyVersion {
    public static void run(String version) throws Exception {
        String topic = "with-" + version;
        TopicPartition partition = new TopicPartition(topic, 0);
        try (AdminClient admin = AdminClient.create(settings(version, Map.of()))) {
            admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get(60, TimeUnit.SECONDS);
            try (KafkaProducer<String, String> producer = producer(version, Map.of())) {
                for (String value : List.of("a", "b"))
                    producer.send(new ProducerRecord<>(topic, value)).get(60, TimeUnit.SECONDS);
            }
            try (KafkaConsumer<String, String> member = consumer(version, topic)) {
                read(member, List.of("a", "b"));
                member.commitSync();
                awaitCommitted(admin, topic, partition, 2);
                try (KafkaProducer<String, String> producer = producer(version, Map.of("transactional.id", topic))) {
                    producer.initTransactions();
                    producer.beginTransaction();
                    producer.send(new ProducerRecord<>(topic, "aborted"));
                    producer.abortTransaction();
                    producer.beginTransaction();
                    producer.send(new ProducerRecord<>(topic, "c"));
                    Map<TopicPartition, OffsetAndMetadata> offsets = Map.of(partition, new OffsetAndMetadata(1));
                    // Clients before 2.5 know no other way, and those from 4.0 on have lost this one.
                    if (version.compareTo("2.5") < 0)
                        producer.sendOffsetsToTransaction(offsets, topic);
                    else
                        producer.sendOffsetsToTransaction(offsets, member.groupMetadata());
                    producer.commitTransaction();
                }
                read(member, List.of("c"));
                awaitCommitted(admin, topic, partition, 1);
            }
        }
    }

    /** A transaction's offsets count once its marker is written, which commitTransaction does not wait for. */
    private static void awaitCommitted(AdminClient admin, String group, TopicPartition partition, long expected) throws Exception {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(60);
        while (true) {
            OffsetAndMetadata found = admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get(60, TimeUnit.SECONDS).get(partition);
            if (found != null && found.offset() == expected)
                return;
            if (System.nanoTime() > end)
                throw new AssertionError("after a minute the committed offset is still " + found + ", not " + expected);
            Thread.sleep(50);
        }
    }

    private static Map<String, Object> settings(String version, Map<String, Object> more) {
        Map<String, Object> all = new HashMap<>(more);
        all.put("bootstrap.servers", System.getenv("BOOTSTRAP"));
        all.put("client.id", "java-" + version);
        return all;
    }

    private static KafkaProducer<String, String> producer(String version, Map<String, Object> more) {
        return new KafkaProducer<>(settings(version, more), new StringSerializer(), new StringSerializer());
    }

    private static KafkaConsumer<String, String> consumer(String version, String topic) {
        KafkaConsumer<String, String> consumer = new KafkaConsumer<>(settings(version, Map.of("group.id", topic, "auto.offset.reset", "earliest",
            "enable.auto.commit", false, "isolation.level", "read_committed")), new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(topic));
        return consumer;
    }

    private static void read(KafkaConsumer<String, String> consumer, List<String> expected) {
        List<String> values = new ArrayList<>();
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(60);
        while (values.size() < expected.size()) {
            if (System.nanoTime() > end)
                throw new AssertionError("after a minute only " + values + " of " + expected + " were read");
            for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(100)))
                values.add(record.value());
        }
        if (!values.equals(expected))
            throw new AssertionError("expected " + expected + ", found " + values);
    }
}
