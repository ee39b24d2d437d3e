"""Creates and reads whole topics with librdkafka, on clusters of the launcher."""

import contextlib

from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient, NewTopic
from launcher import Node, addresses
from waiting import PATIENCE_S, pause, until


def client_settings(brokers: list[Node]) -> dict:
    return {"bootstrap.servers": addresses(brokers), "log_level": 0}


def create(brokers: list[Node], topic: str, factor: int) -> list[list[int]]:
    """Each broker leads one partition, and the next ones follow. Gives the replicas."""
    replicas = [[node.id for node in (brokers * 2)[first : first + factor]] for first in range(len(brokers))]
    admin = AdminClient(client_settings(brokers))
    admin.create_topics([NewTopic(topic, len(brokers), replica_assignment=replicas)])[topic].result(PATIENCE_S)
    until(f"all brokers to know {topic}", lambda: all(topic in metadata([node]).topics for node in brokers))
    return replicas


def metadata(brokers: list[Node]):
    return AdminClient(client_settings(brokers)).list_topics(timeout=PATIENCE_S)


def wait_for_whole_isrs(brokers: list[Node]) -> None:
    def are_whole() -> bool:
        return all(len(it.isrs) == len(it.replicas) for topic in metadata(brokers).topics.values() for it in topic.partitions.values())

    until("all replicas to be in sync", are_whole, pause)


def send(producer: Producer, topic: str, partitions, value: str) -> list:
    """Writes the value to each partition, and gives the acknowledged messages."""
    reports = []
    for partition in partitions:
        producer.produce(topic, value, partition=partition, on_delivery=lambda _, message: reports.append(message))
    assert producer.flush(PATIENCE_S) == 0, "no acknowledgement came"
    assert not any(it.error() for it in reports), [it.error() for it in reports]
    return reports


def read_committed(brokers: list[Node], topic: str) -> list:
    unread, messages = set(metadata(brokers).topics[topic].partitions), []
    settings = client_settings(brokers) | {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True}
    with contextlib.closing(Consumer(settings)) as consumer:
        consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in unread])
        while unread:
            message = consumer.poll(PATIENCE_S)
            assert message is not None, f"partitions {unread} of {topic} cannot be read"
            if message.error():
                assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
                unread.discard(message.partition())
            else:
                messages.append(message)
    return messages
