import static org.apache.kafka.clients.consumer.AcknowledgeType.ACCEPT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.REJECT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RELEASE;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RENEW;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.ShareGroupDescription;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.InvalidRecordException;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.GroupNotEmptyException;
import org.apache.kafka.common.errors.InvalidRecordStateException;
import org.apache.kafka.common.serialization.LongSerializer;

/**
 * KafkaShareConsumer in each of its modes. The cases mostly wait, so they run beside each other, each on a queue of its own.
 * If a poll begins while a response arrives, the client fetches once more, in any mode, and keeps those records for its next poll.
 */
public class ShareConsumerTest {
    private static final Duration SHORT_LOCK = Duration.ofSeconds(4);
    private static final Map<String, String> WITH_SHORT_LOCK = Map.of("share.record.lock.duration.ms", "" + SHORT_LOCK.toMillis());

    private interface Case {
        void run(String name) throws Exception;
    }

    public static void main(String[] args) throws Exception {
        Map<String, Case> cases = new TreeMap<>(Map.ofEntries(
            Map.entry("implicit", ShareConsumerTest::pollAndCommitAcceptWhatWasPolled),
            Map.entry("explicit", ShareConsumerTest::onlyReleasedRecordsComeAgain),
            Map.entry("async", ShareConsumerTest::callbackNamesWhatWasCommitted),
            Map.entry("close", ShareConsumerTest::closingReleasesWhatIsHeld),
            Map.entry("acquire-modes", ShareConsumerTest::onlyRecordLimitSplitsABatch),
            Map.entry("expiry", ShareConsumerTest::expiredLockPassesTheRecordOn),
            Map.entry("renew", ShareConsumerTest::renewedLockOutlastsItsDuration),
            Map.entry("limit", ShareConsumerTest::recordIsGivenUpAtTheDeliveryLimit),
            Map.entry("committed", ShareConsumerTest::readCommittedSkipsAbortedRecords),
            Map.entry("compacted", ShareConsumerTest::gapsOfCompactionArePassed),
            Map.entry("latest", ShareConsumerTest::latestSkipsWhatWasThere),
            Map.entry("by-duration", ShareConsumerTest::byDurationSkipsOlderRecords),
            Map.entry("dead-headers", name -> deadLettersSayWhereAndWhy(name, false)),
            Map.entry("dead-copies", name -> deadLettersSayWhereAndWhy(name, true)),
            Map.entry("delays", ShareConsumerTest::delayedRecordsOfEveryCodecComeWhenDue),
            Map.entry("bad-delays", ShareConsumerTest::producerIsToldWhatIsWrongWithADelay),
            Map.entry("back-off", ShareConsumerTest::releasedRecordComesAfterGrowingPauses),
            Map.entry("key-order", ShareConsumerTest::heldKeyWaitsWhileOthersGoOn),
            Map.entry("admin", ShareConsumerTest::emptyGroupIsResetAndDeleted)));
        ExecutorService threads = Executors.newCachedThreadPool();
        Map<String, Future<?>> running = new TreeMap<>();
        cases.forEach((name, one) -> running.put(name, threads.submit(() -> {
            one.run("queue-" + name);
            return null;
        })));
        int status = 0;
        for (Map.Entry<String, Future<?>> one : running.entrySet()) {
            try {
                one.getValue().get();
            } catch (ExecutionException failure) {
                System.out.print(one.getKey() + " FAILED: ");
                failure.getCause().printStackTrace(System.out);
                status = 1;
            }
        }
        System.exit(status);
    }

    private static void pollAndCommitAcceptWhatWasPolled(String name) throws Exception {
        try (Queue queue = new Queue(name, Map.of())) {
            var worker = queue.worker(Queue.IMPLICIT);
            queue.send(2);
            Brokers.same(queue.next(worker).stream().map(record -> record.key() + ": " + record.value()).toList(),
                List.of("key 0: value 0", "key 1: value 1"), "the first records");
            // The client sends the acknowledgements with its next fetch. If one is under way, that needs a further poll.
            Brokers.until(() -> {
                Brokers.same(worker.poll(Queue.POLL).count(), 0, "the records of further polls");
                return queue.offsets();
            }, now -> now != null && now.lag().orElse(-1L) == 0, "polls accept the first records");
            queue.send(1);
            Brokers.same(Queue.deliveries(queue.next(worker)), List.of("2#1"), "the next poll");
            queue.lags(1);
            queue.commit(worker);
            queue.lags(0);
        }
    }

    private static void onlyReleasedRecordsComeAgain(String name) throws Exception {
        try (Queue queue = new Queue(name, Map.of())) {
            var worker = queue.worker(Queue.EXPLICIT);
            queue.send(4);
            var verdicts = List.of(ACCEPT, RELEASE, REJECT, ACCEPT);
            Brokers.same(queue.work(worker, 4, record -> verdicts.get((int) record.offset())), List.of("0#1", "1#1", "2#1", "3#1"), "at first");
            queue.lags(1);
            Brokers.same(queue.accept(worker, 1), List.of("1#2"), "what comes again");
            queue.lags(0);
        }
    }

    private static void callbackNamesWhatWasCommitted(String name) throws Exception {
        try (Queue queue = new Queue(name, Map.of())) {
            var worker = queue.worker(Queue.EXPLICIT);
            List<String> told = new ArrayList<>();
            worker.setAcknowledgementCommitCallback((offsets, error) -> offsets.values().forEach(some -> told.add(new TreeSet<>(some) + " " + error)));
            queue.send(3);
            queue.next(worker).forEach(worker::acknowledge);
            worker.commitAsync();
            Brokers.until(() -> worker.poll(Queue.POLL), records -> !told.isEmpty(), "the callback is called");
            Brokers.same(told, List.of("[0, 1, 2] null"), "what the callback is told");
            queue.lags(0);
        }
    }

    private static void closingReleasesWhatIsHeld(String name) throws Exception {
        try (Queue queue = new Queue(name, Map.of("share.record.lock.duration.ms", "60000"))) {
            var first = queue.worker(Queue.EXPLICIT);
            queue.send(3);
            first.acknowledge(queue.next(first).get(1));
            long held = System.nanoTime();
            first.close();
            Brokers.same(queue.accept(queue.worker(Queue.EXPLICIT), 2).stream().map(one -> one.split("#")[0]).toList(), List.of("0", "2"),
                "what the next worker gets");
            Brokers.check(since(held).toSeconds() < 50, "the records came only when their lock had expired");
            queue.lags(0);
        }
    }

    private static void onlyRecordLimitSplitsABatch(String name) throws Exception {
        try (Queue queue = new Queue(name, Map.of())) {
            queue.send(5);
            var exact = queue.worker(Map.of("share.acquire.mode", "record_limit", "max.poll.records", 2));
            Brokers.same(Queue.deliveries(queue.next(exact)), List.of("0#1", "1#1"), "with record_limit");
            Brokers.same(Queue.deliveries(queue.next(exact)), List.of("2#1", "3#1"), "the next poll with record_limit");
            Brokers.same(Queue.deliveries(queue.next(exact)), List.of("4#1"), "the rest of the batch");
            queue.commit(exact);
            exact.close();
            queue.send(3);
            var whole = queue.worker(Map.of("share.acquire.mode", "batch_optimized", "max.poll.records", 2));
            Brokers.same(Queue.deliveries(queue.next(whole)), List.of("5#1", "6#1", "7#1"), "with batch_optimized");
        }
    }

    private static void expiredLockPassesTheRecordOn(String name) throws Exception {
        try (Queue queue = new Queue(name, WITH_SHORT_LOCK)) {
            var slow = queue.worker(Map.of("share.acknowledgement.mode", "explicit", "share.acquire.mode", "record_limit"));
            long sent = System.nanoTime();
            queue.send(1);
            ConsumerRecord<String, String> held = queue.next(slow).get(0);
            Brokers.same(slow.acquisitionLockTimeoutMs(), Optional.of((int) SHORT_LOCK.toMillis()), "the lock's duration");
            var other = queue.worker(Queue.IMPLICIT);
            List<String> passedOn = Queue.deliveries(queue.next(other));
            Brokers.check(since(sent).compareTo(SHORT_LOCK) >= 0, "the record came again before its lock had expired");
            slow.acknowledge(held);
            Brokers.same(slow.commitSync().values().stream().map(error -> error.map(Object::getClass)).toList(),
                List.of(Optional.of(InvalidRecordStateException.class)), "the answer to the late worker");
            queue.commit(other);
            queue.lags(0);
            int fetchedAhead = slow.poll(Queue.POLL).count();
            Brokers.same(passedOn, List.of("0#" + (2 + fetchedAhead)), "what the other worker gets");
        }
    }

    private static void renewedLockOutlastsItsDuration(String name) throws Exception {
        try (Queue queue = new Queue(name, WITH_SHORT_LOCK)) {
            var worker = queue.worker(Queue.EXPLICIT);
            queue.send(1);
            List<ConsumerRecord<String, String>> held = queue.next(worker);
            for (long first = System.nanoTime(); since(first).compareTo(SHORT_LOCK.plusSeconds(1)) < 0; held = queue.next(worker)) {
                worker.acknowledge(held.get(0), RENEW);
                queue.commit(worker);
                // The work that takes so long.
                Thread.sleep(250);
            }
            Brokers.same(Queue.deliveries(held), List.of("0#1"), "what is still held");
            worker.acknowledge(held.get(0));
            queue.commit(worker);
            queue.lags(0);
        }
    }

    private static void recordIsGivenUpAtTheDeliveryLimit(String name) throws Exception {
        try (Queue queue = new Queue(name, Map.of("share.delivery.count.limit", "3"))) {
            var worker = queue.worker(Queue.EXPLICIT);
            queue.send(1);
            Brokers.same(queue.work(worker, 3, record -> RELEASE), List.of("0#1", "0#2", "0#3"), "the deliveries");
            queue.lags(0);
            queue.send(1);
            Brokers.same(queue.accept(worker, 1), List.of("1#1"), "what follows");
        }
    }

    private static void readCommittedSkipsAbortedRecords(String name) throws Exception {
        try (Queue queue = new Queue(name, Map.of("share.isolation.level", "read_committed"));
             KafkaProducer<String, String> producer = Brokers.producer(Map.of("transactional.id", name))) {
            var worker = queue.worker(Queue.EXPLICIT);
            producer.initTransactions();
            for (boolean commits : List.of(true, false, true)) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>(name, "in a transaction")).get();
                if (commits)
                    producer.commitTransaction();
                else
                    producer.abortTransaction();
            }
            // Each transaction's marker has an offset too.
            Brokers.same(queue.accept(worker, 2), List.of("0#1", "4#1"), "the committed records");
            Brokers.until(() -> {
                Brokers.same(worker.poll(Queue.POLL).count(), 0, "further records");
                return queue.offsets();
            }, now -> now.lag().equals(Optional.of(0L)), "the group has passed the last marker");
        }
    }

    private static void gapsOfCompactionArePassed(String name) throws Exception {
        Map<String, String> compacted = Map.of("cleanup.policy", "compact", "segment.ms", "100", "min.cleanable.dirty.ratio", "0");
        try (Queue queue = new Queue(name, Map.of(), compacted)) {
            // Gaps at the start of a batch, within it and at its end, and a batch that goes as a whole.
            long now = System.currentTimeMillis();
            List<String> batches = List.of("xaxbx", "xx", "cx", "d");
            for (int i = 0; i < batches.size(); i++) {
                long time = now - 60_000 + i * 1000;
                queue.send(batches.get(i).chars().mapToObj(key -> new ProducerRecord<>(name, 0, time, Character.toString(key), "value")).toList());
            }
            List<Long> left = List.of(1L, 3L, 7L, 8L, 9L);
            Brokers.until(() -> read(name, 9).stream().map(ConsumerRecord::offset).toList(), left::equals, "the log is compacted");
            var worker = queue.worker(Queue.EXPLICIT);
            Brokers.same(queue.accept(worker, 5), left.stream().map(offset -> offset + "#1").toList(), "what is left");
            queue.lags(0);
        }
    }

    private static void latestSkipsWhatWasThere(String name) throws Exception {
        try (Queue queue = new Queue(name, Map.of("share.auto.offset.reset", "latest"))) {
            queue.send(3);
            var worker = queue.worker(Queue.IMPLICIT);
            // Nothing tells when the group has begun.
            var first = Brokers.until(() -> {
                queue.send(1);
                return worker.poll(Queue.POLL).records(queue.partition);
            }, records -> !records.isEmpty(), "a new record comes");
            Brokers.check(first.get(0).offset() >= 3, "an old record came: " + first);
        }
    }

    private static void byDurationSkipsOlderRecords(String name) throws Exception {
        try (Queue queue = new Queue(name, Map.of("share.auto.offset.reset", "by_duration:PT1H"))) {
            for (int minutes : List.of(180, 90, 30, 0))
                queue.send(List.of(new ProducerRecord<>(name, 0, System.currentTimeMillis() - minutes * 60_000L, "key", "value")));
            Brokers.same(queue.accept(queue.worker(Queue.EXPLICIT), 2), List.of("2#1", "3#1"), "the last hour's records");
        }
    }

    private static void deadLettersSayWhereAndWhy(String name, boolean copies) throws Exception {
        String dead = "dlq." + name;
        Queue.create(dead, Map.of("errors.deadletterqueue.group.enable", "true"));
        try (Queue queue = new Queue(name, Map.of("errors.deadletterqueue.topic.name", dead,
            "errors.deadletterqueue.copy.record.enable", "" + copies, "share.delivery.count.limit", "2"))) {
            queue.send(3);
            var verdicts = List.of(ACCEPT, REJECT, RELEASE);
            queue.work(queue.worker(Queue.EXPLICIT), 4, record -> verdicts.get((int) record.offset()));
            queue.lags(0);
            Map<String, List<Object>> letters = new HashMap<>();
            for (ConsumerRecord<String, String> letter : read(dead, 1)) {
                Map<String, String> headers = new HashMap<>();
                letter.headers().forEach(header -> headers.put(header.key(), new String(header.value(), StandardCharsets.UTF_8)));
                letters.put(headers.remove("__dlq.errors.offset"), List.of(letter.key() + ": " + letter.value(), headers));
            }
            Brokers.same(letters, Map.of(
                "1", List.of(copies ? "key 1: value 1" : "null: null", headers(name, 1, "Offset rejected by client.")),
                "2", List.of(copies ? "key 2: value 2" : "null: null", headers(name, 2, "Offset delivery count exceeded the threshold."))),
                "the dead letters");
        }
    }

    private static Map<String, String> headers(String name, int deliveries, String message) {
        return Map.of("__dlq.errors.topic", name, "__dlq.errors.partition", "0", "__dlq.errors.group", name,
            "__dlq.errors.delivery.count", "" + deliveries, "__dlq.errors.message", message);
    }

    private static void emptyGroupIsResetAndDeleted(String name) throws Exception {
        try (Queue queue = new Queue(name, Map.of())) {
            var worker = queue.worker(Map.of("share.acknowledgement.mode", "explicit", "client.id", "the-worker"));
            queue.send(4);
            queue.accept(worker, 4);
            Brokers.same(describe(name).get().members().stream().map(member -> List.of(member.clientId(), member.assignment().topicPartitions())).toList(),
                List.of(List.of("the-worker", Set.of(queue.partition))), "the members");
            Brokers.refused(GroupNotEmptyException.class, Queue.ADMIN.deleteShareGroups(List.of(name)).all(), "the deletion of a group with members");
            leave(name, worker);

            Queue.ADMIN.alterShareGroupOffsets(name, Map.of(queue.partition, 2L)).all().get();
            queue.lags(2);
            Brokers.same(queue.offsets().startOffset(), 2L, "the start offset");
            worker = queue.worker(Queue.EXPLICIT);
            Brokers.same(queue.accept(worker, 2), List.of("2#1", "3#1"), "what comes after the reset");
            leave(name, worker);

            Queue.ADMIN.deleteShareGroups(List.of(name)).all().get();
            Brokers.refused(GroupIdNotFoundException.class, describe(name), "the description of a deleted group");
            Brokers.same(queue.accept(queue.worker(Queue.EXPLICIT), 4), List.of("0#1", "1#1", "2#1", "3#1"), "what a new group of that name gets");
        }
    }

    private static void delayedRecordsOfEveryCodecComeWhenDue(String name) throws Exception {
        try (Queue queue = new Queue(name, Map.of())) {
            var worker = queue.worker(Queue.EXPLICIT);
            List<Long> dues = new ArrayList<>();
            // On a busy machine all may be due before the first fetch.
            Brokers.until(() -> {
                List<String> expected = new ArrayList<>();
                for (String codec : List.of("none", "gzip", "snappy", "lz4", "zstd"))
                    expected.addAll(sendDelayed(name, codec, dues));
                List<String> seen = queue.work(worker, expected.size(), record -> {
                    long early = dues.get((int) record.offset()) - System.currentTimeMillis();
                    Brokers.check(early <= 0, "offset " + record.offset() + " came " + early + " ms early");
                    Brokers.same(record.value(), "value " + record.offset(), "the value");
                    return ACCEPT;
                });
                Brokers.same(seen.stream().sorted().toList(), expected.stream().sorted().toList(), "the records that are due");
                return seen.equals(expected);
            }, ascend -> !ascend, "a record comes below an offset that has come");
            queue.lags(0);
        }
    }

    /**
     * One batch has a record for tomorrow, three that are due soon, the last of them first, and one without a delay.
     * Adds their times to `dues`, and returns the deliveries that are to come today.
     */
    private static List<String> sendDelayed(String topic, String codec, List<Long> dues) throws Exception {
        List<String> today = new ArrayList<>();
        List<Future<?>> sent = new ArrayList<>();
        try (var producer = Brokers.producer(Map.of("compression.type", codec, "linger.ms", 60_000))) {
            producer.partitionsFor(topic);
            long now = System.currentTimeMillis();
            for (long delay : List.of(86_400_000L, 1200L, 800L, 800L, 0L)) {
                int offset = dues.size();
                ProducerRecord<String, String> record = new ProducerRecord<>(topic, 0, now, null, "value " + offset);
                if (delay > 0 && offset % 2 == 0)
                    record.headers().add("ottla.delay.ms", Long.toString(delay).getBytes(StandardCharsets.UTF_8));
                else if (delay > 0)
                    record.headers().add("ottla.deliver.at", new LongSerializer().serialize(topic, now + delay));
                sent.add(producer.send(record));
                dues.add(now + delay);
                if (delay < 60_000)
                    today.add(offset + "#1");
            }
        }
        for (Future<?> one : sent)
            one.get();
        return today;
    }

    private static void producerIsToldWhatIsWrongWithADelay(String name) throws Exception {
        record Fault(String header, String value, String told) {}
        try (Queue queue = new Queue(name, Map.of())) {
            for (Fault fault : List.of(new Fault("ottla.delay.ms", "soon", "soon"), new Fault("ottla.deliver.at", "1800000000", "1970"),
                new Fault("ottla.deliver.at", "1800000000000000", "microseconds"))) {
                ProducerRecord<String, String> record = new ProducerRecord<>(name, "value");
                record.headers().add(fault.header(), fault.value().getBytes(StandardCharsets.UTF_8));
                try {
                    queue.send(List.of(record));
                    throw new AssertionError(fault + " was taken");
                } catch (ExecutionException refusal) {
                    String sentence = refusal.getCause().getMessage();
                    Brokers.check(refusal.getCause() instanceof InvalidRecordException && sentence.contains(fault.header())
                        && sentence.contains(fault.told()), fault + " was refused with " + refusal.getCause());
                }
            }
            queue.send(1);
            Brokers.same(queue.accept(queue.worker(Queue.EXPLICIT), 1), List.of("0#1"), "what follows the refused records");
        }
    }

    private static void releasedRecordComesAfterGrowingPauses(String name) throws Exception {
        try (Queue queue = new Queue(name, Map.of("ottla.share.backoff.ms", "200,900"))) {
            queue.send(1);
            List<Long> times = new ArrayList<>();
            Brokers.same(queue.work(queue.worker(Queue.EXPLICIT), 4, record -> {
                times.add(System.currentTimeMillis());
                return times.size() <= 3 ? RELEASE : ACCEPT;
            }), List.of("0#1", "0#2", "0#3", "0#4"), "the deliveries");
            List<Long> pauses = List.of(200L, 900L, 900L);
            for (int i = 0; i < pauses.size(); i++)
                Brokers.check(times.get(i + 1) - times.get(i) >= pauses.get(i), "the deliveries came at " + times);
            queue.lags(0);
        }
    }

    private static void heldKeyWaitsWhileOthersGoOn(String name) throws Exception {
        try (Queue queue = new Queue(name, Map.of("ottla.share.order", "key", "ottla.share.backoff.ms", "300"))) {
            // The record without a key is all that the first worker can fetch ahead.
            queue.send(Stream.of("a", null, "b", "a", "b", "a").map(key -> new ProducerRecord<>(name, key, "value")).toList());
            var first = queue.worker(Map.of("share.acknowledgement.mode", "explicit", "share.acquire.mode", "record_limit", "max.poll.records", 1));
            List<ConsumerRecord<String, String>> held = queue.next(first);
            Brokers.same(Queue.deliveries(held), List.of("0#1"), "what the first worker holds");
            var second = queue.worker(Queue.EXPLICIT);
            Callable<List<String>> keyed = () -> Brokers.until(() -> queue.accept(second, 1).stream().filter(one -> !one.startsWith("1#")).toList(),
                some -> !some.isEmpty(), "a record with a key comes");
            for (String delivery : List.of("2#1", "4#1"))
                Brokers.same(keyed.call(), List.of(delivery), "the other key");
            first.acknowledge(held.get(0), RELEASE);
            queue.commit(first);
            first.close();
            for (String delivery : List.of("0#2", "3#1", "5#1"))
                Brokers.same(keyed.call(), List.of(delivery), "the key of the released record");
            Brokers.until(() -> {
                second.poll(Queue.POLL).forEach(second::acknowledge);
                second.commitSync();
                return queue.offsets();
            }, now -> now.lag().equals(Optional.of(0L)), "all records are accepted");
        }
    }

    private static Future<ShareGroupDescription> describe(String group) {
        return Queue.ADMIN.describeShareGroups(List.of(group)).describedGroups().get(group);
    }

    private static void leave(String group, AutoCloseable worker) throws Exception {
        worker.close();
        Brokers.until(() -> describe(group).get().groupState(), GroupState.EMPTY::equals, group + " is empty");
    }

    /** A topic's records up to this offset, as an ordinary consumer gets them. */
    private static List<ConsumerRecord<String, String>> read(String topic, long last) {
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        try (KafkaConsumer<String, String> consumer = Brokers.committed(topic)) {
            Brokers.read(consumer, records::add, () -> records.stream().anyMatch(record -> record.offset() >= last), "offset " + last + " of " + topic);
        }
        return records;
    }

    private static Duration since(long nanos) {
        return Duration.ofNanos(System.nanoTime() - nanos);
    }
}
