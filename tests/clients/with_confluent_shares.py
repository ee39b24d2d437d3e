"""librdkafka's share consumer, through confluent-kafka: both ways to acknowledge and to commit, locks that
expire, and several workers on the same partitions."""

from confluent_kafka import AcknowledgeType, KafkaError, Producer, ShareConsumer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType

from expected import BOOTSTRAP, CODECS, COUNT, TOPIC_CONFIG, check, new_name, record
from waiting import all_at_once, until

admin = AdminClient({"bootstrap.servers": BOOTSTRAP})


def new_queue(prefix: str, partitions: int = 1, **settings) -> str:
    """A topic, and a share group of the same name that begins at its earliest record."""
    name = new_name(prefix)
    entries = [ConfigEntry("share." + key.replace("_", "."), str(value), incremental_operation=AlterConfigOpType.SET)
               for key, value in {"auto_offset_reset": "earliest", **settings}.items()]
    for future in admin.incremental_alter_configs([ConfigResource(ResourceType.GROUP, name, incremental_configs=entries)]).values():
        future.result(30)
    # After the settings: a broker that knows the topic knows them too.
    admin.create_topics([NewTopic(name, partitions, 3, config=TOPIC_CONFIG)], operation_timeout=30)[name].result(30)
    return name


def send(queue: str, numbers, partitions: int = 1, codec: str = "none") -> None:
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "compression.type": codec, "enable.idempotence": True, "linger.ms": 1000})
    failures = []
    for number in numbers:
        producer.produce(queue, partition=number % partitions, **record(number),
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


all_at_once([(scenario.__name__, scenario) for scenario in [
    records_of_every_codec_come_once, released_record_comes_again_up_to_the_limit, callback_names_what_was_committed,
    expired_lock_passes_the_record_on, more_workers_than_partitions_all_get_records]])
