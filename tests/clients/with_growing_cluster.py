"""A cluster that balances and heals itself: a broker that joins gets its share, and what a lost one had is made anew."""

import pathlib
import tempfile

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from launcher import addresses, cluster, running
from waiting import PATIENCE_S, until

VOTERS, NEW = 3, 4
COUNT = VOTERS + 1
PARTITIONS, REPLICAS, RECORDS = 24, 2, 1_200


def partitions(admin: AdminClient) -> list:
    return list(admin.list_topics("t", timeout=PATIENCE_S).topics["t"].partitions.values())


def held(admin: AdminClient, broker: int) -> int:
    return sum(broker in partition.replicas for partition in partitions(admin))


def is_whole(admin: AdminClient) -> bool:
    """True if each partition has all its replicas in sync, and none too many."""
    return all(len(it.replicas) == REPLICAS and sorted(it.isrs) == sorted(it.replicas) for it in partitions(admin))


def read_all(servers: str) -> None:
    consumer = Consumer({"bootstrap.servers": servers, "group.id": "none", "enable.auto.commit": False, "log_level": 0})
    consumer.assign([TopicPartition("t", partition, 0) for partition in range(PARTITIONS)])
    found = sorted(int(message.value()) for message in consumer.consume(RECORDS, PATIENCE_S))
    assert found == list(range(RECORDS)), f"{len(found)} records"
    consumer.close()


with tempfile.TemporaryDirectory() as work:
    settings = {"ottla.balance.after.ms": 500, "ottla.balance.heal.after.ms": 2000}
    *nodes, new = cluster(pathlib.Path(work), COUNT, settings, voters=VOTERS, host="localhost")
    servers = addresses(nodes)
    with running(nodes):
        admin = AdminClient({"bootstrap.servers": servers, "log_level": 0})
        admin.create_topics([NewTopic("t", PARTITIONS, REPLICAS)], operation_timeout=PATIENCE_S)["t"].result()
        producer = Producer({"bootstrap.servers": servers, "acks": "all", "log_level": 0})
        for number in range(RECORDS):
            producer.produce("t", str(number), partition=number % PARTITIONS)
        assert producer.flush(PATIENCE_S) == 0

        share = PARTITIONS * REPLICAS // COUNT
        with running([new]):
            until("the new broker's share", lambda: held(admin, NEW) >= share - 1 and is_whole(admin))
            assert held(admin, NEW) <= share + 1, "no more than its share"
            read_all(servers)
            new.kill()
            until("its replicas to be made anew", lambda: held(admin, NEW) == 0 and is_whole(admin))
        read_all(servers)
