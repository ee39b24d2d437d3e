import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.connect.mirror.MirrorMaker;

/** MirrorMaker copies a topic, its configuration and a group's offsets to another cluster, where the group goes on. */
public class MirrorTest {
    private static final int READINGS = 500;
    private static final String GROUP = "mirrored-readers";
    private static final TopicPartition HERE = new TopicPartition("mirrored", 0);
    private static final TopicPartition THERE = new TopicPartition("near.mirrored", 0);

    public static void main(String[] args) throws Exception {
        Path work = Path.of(System.getenv("WORK"));
        Nodes cluster = new Nodes("far", """
            offsets.topic.replication.factor=1
            transaction.state.log.replication.factor=1
            transaction.state.log.min.isr=1""", "--count", "1");
        String other = cluster.addresses;
        Path settings = Files.writeString(work.resolve("mirror.properties"), """
            clusters=near, far
            near.bootstrap.servers=%s
            far.bootstrap.servers=%s
            near->far.enabled=true
            near->far.topics=mirrored
            near->far.groups=%s
            sync.group.offsets.enabled=true
            far.exactly.once.source.support=enabled
            # A scan of all classes for plugins takes minutes on a busy machine.
            near.plugin.discovery=service_load
            far.plugin.discovery=service_load
            replication.factor=1
            checkpoints.topic.replication.factor=1
            heartbeats.topic.replication.factor=1
            offset-syncs.topic.replication.factor=1
            offset.storage.replication.factor=1
            status.storage.replication.factor=1
            config.storage.replication.factor=1
            offset.flush.interval.ms=500
            emit.checkpoints.interval.seconds=1
            sync.group.offsets.interval.seconds=1
            sync.topic.configs.interval.seconds=1
            refresh.topics.interval.seconds=1
            refresh.groups.interval.seconds=1
            """.formatted(Brokers.ADDRESS, other, GROUP));
        Process mirror = null;
        try (Admin near = Admin.create(Map.of("bootstrap.servers", Brokers.ADDRESS));
             Admin far = Admin.create(Map.of("bootstrap.servers", other))) {
            Brokers.create("mirrored");
            ConfigResource topic = new ConfigResource(ConfigResource.Type.TOPIC, HERE.topic());
            near.incrementalAlterConfigs(Map.of(topic, List.of(
                new AlterConfigOp(new ConfigEntry("retention.ms", "7200000"), AlterConfigOp.OpType.SET)))).all().get();
            produce(0, READINGS);
            near.alterConsumerGroupOffsets(GROUP, Map.of(HERE, new OffsetAndMetadata(READINGS))).all().get();
            mirror = Jvm.start(MirrorMaker.class, settings.toString());

            ConfigResource copy = new ConfigResource(ConfigResource.Type.TOPIC, THERE.topic());
            Brokers.until(() -> far.listTopics().names().get(), names -> names.contains(THERE.topic()), "the topic has arrived");
            Brokers.until(() -> far.describeConfigs(List.of(copy)).all().get().get(copy).get("retention.ms").value(), "7200000"::equals,
                "the topic's retention has arrived");
            List<String> read = new ArrayList<>();
            long[] last = {0};
            try (KafkaConsumer<String, String> consumer = Brokers.committed(other, THERE.topic())) {
                Brokers.read(consumer, reading -> {
                    read.add(reading.value());
                    last[0] = reading.offset();
                }, () -> read.size() >= READINGS, "the readings have arrived");
            }
            Brokers.same(read, readings(0, READINGS), "the readings in the other cluster");
            Brokers.until(() -> far.listConsumerGroupOffsets(GROUP).partitionsToOffsetAndMetadata().get(),
                offsets -> offsets.containsKey(THERE) && offsets.get(THERE).offset() == last[0] + 1,
                "the group is as far in the other cluster, at " + (last[0] + 1));

            produce(READINGS, 2 * READINGS);
            read.clear();
            try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", other, "group.id", GROUP,
                    "isolation.level", "read_committed"), new StringDeserializer(), new StringDeserializer())) {
                consumer.subscribe(List.of(THERE.topic()));
                Brokers.read(consumer, reading -> read.add(reading.value()), () -> read.size() >= READINGS, "the next readings have arrived");
            }
            Brokers.same(read, readings(READINGS, 2 * READINGS), "what the group reads in the other cluster");
        } finally {
            if (mirror != null)
                mirror.destroyForcibly().waitFor();
            cluster.close();
        }
    }

    private static void produce(int from, int to) {
        try (KafkaProducer<String, String> producer = Brokers.producer(Map.of())) {
            readings(from, to).forEach(reading -> producer.send(new ProducerRecord<>(HERE.topic(), HERE.partition(), null, reading)));
        }
    }

    private static List<String> readings(int from, int to) {
        return IntStream.range(from, to).mapToObj(i -> "reading " + i).toList();
    }
}
