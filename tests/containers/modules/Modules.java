import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Each of Testcontainers' classes for Kafka starts the image, and a group reads a record from it. */
public class Modules {
    @SuppressWarnings("deprecation")
    public static void main(String[] arguments) throws Exception {
        var apache = DockerImageName.parse("ottla:8.0.0").asCompatibleSubstituteFor("apache/kafka");
        var confluent = DockerImageName.parse("ottla:8.0.0").asCompatibleSubstituteFor("confluentinc/cp-kafka");
        check("KafkaContainer", new KafkaContainer(apache), KafkaContainer::getBootstrapServers);
        check("ConfluentKafkaContainer", new ConfluentKafkaContainer(confluent), ConfluentKafkaContainer::getBootstrapServers);
        check("the older KafkaContainer", new org.testcontainers.containers.KafkaContainer(confluent), it -> it.getBootstrapServers());
        check("the older, with KRaft", new org.testcontainers.containers.KafkaContainer(confluent).withKraft(), it -> it.getBootstrapServers());
    }

    static <C extends GenericContainer<?>> void check(String name, C container, Function<C, String> address) throws Exception {
        try (container) {
            container.start();
            Map<String, Object> server = Map.of("bootstrap.servers", address.apply(container));
            try (var producer = new KafkaProducer<>(server, new StringSerializer(), new StringSerializer())) {
                producer.send(new ProducerRecord<>("orders", "one")).get();
            }
            Map<String, Object> group = Map.of("bootstrap.servers", address.apply(container), "group.id", "readers", "auto.offset.reset", "earliest");
            try (var consumer = new KafkaConsumer<>(group, new StringDeserializer(), new StringDeserializer())) {
                consumer.subscribe(List.of("orders"));
                var read = consumer.poll(Duration.ofSeconds(30));
                if (read.count() != 1 || !read.iterator().next().value().equals("one")) {
                    throw new AssertionError(name + ": the record was not read");
                }
            }
        }
        System.out.println("Java, " + name + ": ok");
    }
}
