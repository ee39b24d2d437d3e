"""confluent-kafka: only by what every release from 1.8 on has."""

import confluent_kafka
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from any_release import BOOTSTRAP, name_of, read, until

version = confluent_kafka.version()
name = name_of("confluent-kafka", version if isinstance(version, str) else version[0])
servers = {"bootstrap.servers": BOOTSTRAP}
admin = AdminClient(servers)
admin.create_topics([NewTopic(name, 1, 1)], request_timeout=60)[name].result(60)


def produce(producer, *values):
    errors = []
    for value in values:
        producer.produce(name, value, callback=lambda error, _: errors.append(error))
    assert producer.flush(60) == 0
    assert errors == [None] * len(values), [str(error) for error in errors]


def poll():
    message = consumer.poll(0.1)
    if message is None:
        return []
    if message.error():
        # Shown if the test fails: a broker may not have heard of the topic yet.
        print(message.error())
        return []
    return [message.value()]


def committed():
    return consumer.committed([TopicPartition(name, 0)], timeout=60)[0].offset


produce(Producer(servers), b"a", b"b")
consumer = Consumer(dict(servers, **{
    "group.id": name, "auto.offset.reset": "earliest", "enable.auto.commit": False,
    "isolation.level": "read_committed"}))
consumer.subscribe([name])
read(poll, [b"a", b"b"])
consumer.commit(asynchronous=False)
until(committed, 2)
producer = Producer(dict(servers, **{"transactional.id": name}))
producer.init_transactions(60)
producer.begin_transaction()
produce(producer, b"c")
producer.send_offsets_to_transaction([TopicPartition(name, 0, 1)], consumer.consumer_group_metadata(), 60)
producer.commit_transaction(60)
read(poll, [b"c"])
until(committed, 1)
consumer.close()
