"""librdkafka's share consumer, through confluent-kafka: both ways to acknowledge and to commit, locks that
expire, several workers on the same partitions, delays, back-off and the order of keys."""

import time

from confluent_kafka import AcknowledgeType, KafkaError, Producer, ShareConsumer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType
from kafka import KafkaProducer
from kafka.errors import InvalidRecordError

from expected import BOOTSTRAP, CODECS, COUNT, TOPIC_CONFIG, check, new_name, record
from waiting import all_at_once, until

OWN_SETTINGS = ["backoff_ms", "order"]

admin = AdminClient({"bootstrap.servers": BOOTSTRAP})


def new_queue(prefix: str, partitions: int = 1, **settings) -> str:
    """A topic, and a share group of the same name that begins at its earliest record."""
    name = new_name(prefix)
    entries = [ConfigEntry(("ottla.share." if key in OWN_SETTINGS else "share.") + key.replace("_", "."), str(value),
                           incremental_operation=AlterConfigOpType.SET)
               for key, value in {"auto_offset_reset": "earliest", **settings}.items()]
    for future in admin.incremental_alter_configs([ConfigResource(ResourceType.GROUP, name, incremental_configs=entries)]).values():
        future.result(30)
    # After the settings: a broker that knows the topic knows them too.
    admin.create_topics([NewTopic(name, partitions, 3, config=TOPIC_CONFIG)], operation_timeout=30)[name].result(30)
    return name


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def send(queue: str, numbers, partitions: int = 1, codec: str = "none", make=record, idempotent: bool = True) -> None:
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "compression.type": codec, "enable.idempotence": idempotent, "linger.ms": 1000})
    failures = []
    for number in numbers:
        producer.produce(queue, partition=number % partitions, **make(number),
                         on_delivery=lambda error, _: failures.append(error) if error else None)
    assert producer.flush(60) == 0 and not failures, failures


def worker(queue: str, mode: str) -> ShareConsumer:
    # Only errors are logged: each consumer would warn that it is a preview.
    consumer = ShareConsumer({"bootstrap.servers": BOOTSTRAP, "group.id": queue, "share.acknowledgement.mode": mode, "log_level": 3})
    consumer.subscribe([queue])
    return consumer


def poll(consumer: ShareConsumer) -> list:
    messages = list(consumer.poll(0.05))
    assert not any(message.error() for message in messages), [message.error() for message in messages]
    return messages


def commit(consumer: ShareConsumer) -> None:
    errors = consumer.commit_sync(30.0)
    assert errors and not any(errors.values()), errors


def work(consumer: ShareConsumer, count: int, verdict=lambda _: AcknowledgeType.ACCEPT) -> list:
    """Acknowledges at least so many records, and gives their offsets and delivery counts."""
    seen = []
    while len(seen) < count:
        for message in until("records", lambda: poll(consumer)):
            consumer.acknowledge(message, verdict(message))
            seen.append((message.offset(), message.delivery_count()))
        commit(consumer)
    return seen


def records_of_every_codec_come_once() -> None:
    queue, messages = new_queue("implicit"), []
    each = COUNT // len(CODECS)
    for index, codec in enumerate(CODECS):
        send(queue, range(index * each, (index + 1) * each), codec=codec)
    with worker(queue, "implicit") as consumer:
        until("all records", lambda: len(messages) >= COUNT, lambda: messages.extend(poll(consumer)))
        commit(consumer)
    for number, message in enumerate(messages):
        check(number, message.key(), message.value(), message.headers(), message.timestamp()[1], message.offset())
    send(queue, [COUNT])
    with worker(queue, "explicit") as consumer:
        assert work(consumer, 1) == [(COUNT, 1)]


def released_record_comes_again_up_to_the_limit() -> None:
    queue = new_queue("explicit", delivery_count_limit=3)
    send(queue, range(3))
    verdicts = [AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT]
    with worker(queue, "explicit") as consumer:
        seen = work(consumer, 5, lambda message: verdicts[message.offset()])
        assert sorted(seen) == [(0, 1), (1, 1), (1, 2), (1, 3), (2, 1)], seen
        send(queue, [3])
        assert work(consumer, 1) == [(3, 1)]


def callback_names_what_was_committed() -> None:
    queue, told = new_queue("async"), []
    send(queue, [0])
    with worker(queue, "explicit") as consumer:
        consumer.set_acknowledgement_commit_callback(lambda offsets, error: told.append((list(offsets.values()), error)))
        consumer.acknowledge(until("the record", lambda: poll(consumer))[0])
        consumer.commit_async()
        until("the callback", lambda: told, lambda: poll(consumer))
        assert told == [([{0}], None)], told


def expired_lock_passes_the_record_on() -> None:
    queue = new_queue("expiry", record_lock_duration_ms=4000)
    send(queue, [0])
    with worker(queue, "explicit") as slow:
        held = until("the record", lambda: poll(slow))[0]
        with worker(queue, "implicit") as other:
            again = until("the record to come again", lambda: poll(other))
            assert [(message.offset(), message.delivery_count()) for message in again] == [(0, 2)]
            slow.acknowledge(held)
            errors = [error and error.args[0].code() for error in slow.commit_sync(30.0).values()]
            assert errors == [KafkaError.INVALID_RECORD_STATE], errors
            commit(other)


def more_workers_than_partitions_all_get_records() -> None:
    queue, sent = new_queue("workers", 2), []
    taken = {worker(queue, "implicit"): [] for _ in range(3)}

    def take() -> None:
        for consumer, numbers in taken.items():
            numbers.extend(int(dict(message.headers())["n"]) for message in poll(consumer))

    def send_and_take() -> None:
        numbers = range(len(sent), len(sent) + 4)
        send(queue, numbers, partitions=2)
        sent.extend(numbers)
        take()

    until("each worker to have a record", lambda: all(taken.values()), send_and_take)
    until("all records", lambda: sum(map(len, taken.values())) >= len(sent), take)
    assert sorted(sum(taken.values(), [])) == sent, taken.values()
    for consumer in taken:
        consumer.close()


def delayed_records_of_every_codec_come_when_due() -> None:
    queue, sent, dues = new_queue("delays"), [], {}

    def delayed(number: int) -> dict:
        """Of five records, one is for tomorrow, three are due soon, the last of them first, and one has no delay."""
        now, delay = now_ms(), [86_400_000, 1200, 800, 800, 0][number % 5]
        header = ("ottla.deliver.at", b"%d" % (now + delay)) if number % 2 else ("ottla.delay.ms", b"%d" % delay)
        sent.append({"key": b"%d" % number, "value": b"packs well " * 20, "headers": [header] if delay else None, "timestamp": now})
        dues[number] = now + delay
        return sent[-1]

    def accept_if_due(message) -> AcknowledgeType:
        came = {"key": message.key(), "value": message.value(), "headers": message.headers(), "timestamp": message.timestamp()[1]}
        assert came == sent[message.offset()], f"{came} at offset {message.offset()}"
        assert now_ms() >= dues[message.offset()], f"offset {message.offset()} came {dues[message.offset()] - now_ms()} ms early"
        return AcknowledgeType.ACCEPT

    def come_below_earlier_ones() -> bool:
        first = len(sent)
        for codec in CODECS:
            # An idempotent producer waits half a second for its id, and the delays would pass meanwhile.
            send(queue, range(len(sent), len(sent) + 5), codec=codec, make=delayed, idempotent=False)
        expected = [(number, 1) for number in range(first, len(sent)) if number % 5]
        seen = work(consumer, len(expected), accept_if_due)
        assert sorted(seen) == expected, seen
        return seen != expected

    with worker(queue, "explicit") as consumer:
        # On a busy machine all may be due before the first fetch.
        until("a record below an offset that has come", come_below_earlier_ones)


def bad_delay_is_refused() -> None:
    queue, errors = new_queue("bad-delay"), []
    producer = Producer({"bootstrap.servers": BOOTSTRAP})
    producer.produce(queue, b"value", headers={"ottla.delay.ms": "soon"}, on_delivery=lambda error, _: errors.append(error and error.code()))
    assert producer.flush(60) == 0 and errors == [KafkaError.INVALID_RECORD], errors
    # confluent-kafka hands on the code alone, kafka-python the broker's sentence.
    telling = KafkaProducer(bootstrap_servers=BOOTSTRAP, enable_idempotence=False)
    try:
        telling.send(queue, b"value", headers=[("ottla.deliver.at", b"%d" % (now_ms() // 1000))]).get(30)
        raise AssertionError("a time in seconds was taken")
    except InvalidRecordError as refusal:
        assert "ottla.deliver.at" in str(refusal) and "1970" in str(refusal), refusal
    finally:
        telling.close()


def released_record_comes_after_growing_pauses() -> None:
    queue, times = new_queue("back-off", backoff_ms="200,900"), []
    send(queue, [0])

    def release_thrice(_) -> AcknowledgeType:
        times.append(now_ms())
        return AcknowledgeType.RELEASE if len(times) <= 3 else AcknowledgeType.ACCEPT

    with worker(queue, "explicit") as consumer:
        assert work(consumer, 4, release_thrice) == [(0, 1), (0, 2), (0, 3), (0, 4)]
    pauses = [later - earlier for earlier, later in zip(times, times[1:])]
    assert all(pause >= least for pause, least in zip(pauses, [200, 900, 900])), pauses


def held_key_waits_while_others_go_on() -> None:
    queue = new_queue("order", order="key", backoff_ms=300)

    def keyed(number: int) -> dict:
        return {"key": [b"even", b"odd"][number % 2], "value": b"value"}

    send(queue, [0], make=keyed)
    with worker(queue, "explicit") as first:
        held = until("the record", lambda: poll(first))[0]
        send(queue, range(1, 5), make=keyed)
        with worker(queue, "explicit") as second:
            seen = [work(second, 1) for _ in range(2)]
            first.acknowledge(held, AcknowledgeType.RELEASE)
            commit(first)
            seen += [work(second, 1) for _ in range(3)]
    assert seen == [[(1, 1)], [(3, 1)], [(0, 2)], [(2, 1)], [(4, 1)]], seen


all_at_once([(scenario.__name__, scenario) for scenario in [
    records_of_every_codec_come_once, released_record_comes_again_up_to_the_limit, callback_names_what_was_committed,
    expired_lock_passes_the_record_on, more_workers_than_partitions_all_get_records, delayed_records_of_every_codec_come_when_due,
    bad_delay_is_refused, released_record_comes_after_growing_pauses, held_key_waits_while_others_go_on]])
