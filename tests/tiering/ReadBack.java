import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.zip.CRC32;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** ReadBack SERVERS TOPIC LAST_OFFSET: prints offset and CRC-32 of the committed records of partition 0, from its beginning. */
public class ReadBack {
    public static void main(String[] args) {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "isolation.level", "read_committed", "auto.offset.reset", "none");
        List<TopicPartition> partitions = List.of(new TopicPartition(args[1], 0));
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            while (consumer.position(partitions.get(0)) <= Long.parseLong(args[2])) {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    CRC32 crc = new CRC32();
                    crc.update(record.value());
                    System.out.println(record.offset() + " " + crc.getValue());
                }
            }
        }
    }
}
