import java.util.*;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;

/**
 * A user's programs, which move from Kafka to Ottla by a change of address. Its commands:
 *
 * <pre>
 * use kafka|ottla              the cluster for all that follows
 * create COUNT REPLICAS        makes topics of each Kind in turn
 * widen TOPIC                  gives it one more partition
 * trim                         deletes the beginnings of some partitions
 * start-producers, stop-producers
 * write MEGABYTES              the producers write this much at full speed
 * group ID ISOLATION PROTOCOL  adds a group
 * start-groups, stop-groups    the first returns once each group has read something
 * expect-offsets               both clusters have the groups at the same offsets
 * expect-all-read              the groups read to the end; then they have had every record once
 * expect-all-there             so has a new reader of committed records
 * begin ID TOPIC VALUE         a transaction with one record
 * commit ID
 * expect-committed TOPIC VALUE...
 * write-words, count-words STATE_FOLDER
 * </pre>
 */
public class Mover {
    final Cluster kafka, ottla;
    final Writers writers = new Writers();
    final Readers readers = new Readers();
    final Counting counting = new Counting();
    final Map<String, KafkaProducer<String, String>> transactions = new HashMap<>();
    Cluster cluster;

    Mover(String kafkas, String ottlas) {
        cluster = kafka = new Cluster(kafkas, null, 1, "4.4");
        ottla = new Cluster(ottlas, null, 1, "4.4");
    }

    public static void main(String[] arguments) throws Exception {
        var mover = new Mover(arguments[0], arguments[1]);
        Commands.serve(line -> mover.run(line.split(" ")));
    }

    void run(String[] words) throws Exception {
        switch (words[0]) {
            case "use" -> cluster = Map.of("kafka", kafka, "ottla", ottla).get(words[1]);
            case "create" -> writers.create(cluster, Integer.parseInt(words[1]), Short.parseShort(words[2]));
            case "widen" -> writers.widen(cluster, words[1]);
            case "trim" -> writers.trim(cluster);
            case "start-producers" -> writers.start(cluster);
            case "stop-producers" -> writers.workers.stop();
            case "write" -> writers.hurry(Long.parseLong(words[1]));
            case "group" -> readers.add(words[1], words[2], words[3]);
            case "start-groups" -> {
                readers.start(cluster);
                readers.awaitRecords();
            }
            case "stop-groups" -> readers.workers.stop();
            case "expect-offsets" -> readers.expectOffsetsCopied(kafka, ottla);
            case "expect-all-read" -> expectAllRead(readers);
            case "expect-all-there" -> {
                var fresh = new Readers();
                fresh.add("new-" + UUID.randomUUID(), "read_committed", "classic");
                fresh.start(cluster);
                expectAllRead(fresh);
            }
            case "begin" -> begin(words[1], words[2], words[3]);
            case "commit" -> transactions.remove(words[1]).commitTransaction();
            case "expect-committed" -> expectCommitted(words[1], List.of(words).subList(2, words.length));
            case "write-words" -> counting.write(cluster);
            case "count-words" -> counting.count(cluster, words[1]);
            default -> throw new IllegalArgumentException("no such command: " + words[0]);
        }
    }

    static Map<TopicPartition, Long> ends(Cluster cluster, List<TopicPartition> partitions, IsolationLevel isolation) throws Exception {
        var asked = partitions.stream().collect(Collectors.toMap(it -> it, it -> OffsetSpec.latest()));
        var ends = new HashMap<TopicPartition, Long>();
        cluster.admin.listOffsets(asked, new ListOffsetsOptions(isolation)).all().get().forEach((partition, found) -> ends.put(partition, found.offset()));
        return ends;
    }

    /** Markers are written after the producer has been told that its transaction has ended. */
    Map<TopicPartition, Long> stableEnds(List<TopicPartition> partitions) throws Exception {
        Cluster.await("all transactions to end",
            () -> ends(cluster, partitions, IsolationLevel.READ_COMMITTED).equals(ends(cluster, partitions, IsolationLevel.READ_UNCOMMITTED)));
        return ends(cluster, partitions, IsolationLevel.READ_COMMITTED);
    }

    void expectAllRead(Readers these) throws Exception {
        var ends = stableEnds(writers.partitions);
        these.awaitEnds(ends);
        these.workers.stop();
        for (var group : these.groups) writers.expectAllIn(group.read(), ends, group.isolation().equals("read_uncommitted"));
    }

    void begin(String id, String topic, String value) throws Exception {
        var producer = cluster.producer("transactional.id", id, "transaction.timeout.ms", "900000");
        producer.initTransactions();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(topic, 0, value, value)).get();
        transactions.put(id, producer);
    }

    void expectCommitted(String topic, List<String> expected) throws Exception {
        var partitions = List.of(new TopicPartition(topic, 0));
        stableEnds(partitions);
        var found = cluster.read(partitions, "read_committed").stream().map(ConsumerRecord::value).toList();
        Cluster.check(found.equals(expected), topic + " has the committed records " + found);
    }
}
