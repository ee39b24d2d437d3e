"""Three nodes in three racks: consumers read from the replica beside them, and get the partitions beside them."""

import pathlib
import re
import tempfile
import urllib.request

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from launcher import Node, addresses, cluster, running, start
from waiting import PATIENCE_S, until

RACKS = ["a", "b", "c"]
COUNT = len(RACKS)
RECORDS = 600
# Larger than a batch may grow, so that there are many.
VALUE = b"v" * 10_000


def consumed_bytes(node: Node, topic: str) -> int:
    with urllib.request.urlopen(f"{node.url}/metrics", timeout=PATIENCE_S) as response:
        found = re.search(rf'^ottla_topic_consumed_bytes_total{{topic="{topic}"}} (\d+)', response.read().decode(), re.M)
    return int(found[1]) if found else 0


def consumer_fetches_from_the_replica_in_its_rack(nodes: list, admin: AdminClient) -> None:
    """A consumer in rack c reads all partitions there, and elsewhere once that node is gone."""
    admin.create_topics([NewTopic("everywhere", COUNT, COUNT)], operation_timeout=PATIENCE_S)["everywhere"].result()
    producer = Producer({"bootstrap.servers": SERVERS, "acks": "all", "log_level": 0})
    write = lambda: [producer.produce("everywhere", VALUE, partition=number % COUNT) for number in range(RECORDS)]
    write()
    assert producer.flush(PATIENCE_S) == 0
    settings = {"client.rack": "c", "group.id": "reader", "enable.auto.commit": False, "log_level": 0}
    consumer = Consumer({"bootstrap.servers": SERVERS, **settings})
    consumer.assign([TopicPartition("everywhere", partition, 0) for partition in range(COUNT)])
    assert len(consumer.consume(RECORDS, PATIENCE_S)) == RECORDS
    here, elsewhere = consumed_bytes(nodes[2], "everywhere"), sum(consumed_bytes(it, "everywhere") for it in nodes[:2])
    assert here > 5 * elsewhere, f"{here} bytes were read in the consumer's rack, {elsewhere} in others"

    nodes[2].stop()
    write()
    assert producer.flush(PATIENCE_S) == 0
    assert len(consumer.consume(RECORDS, PATIENCE_S)) == RECORDS, "the other replicas have the rest"
    consumer.close()
    start(nodes[2])


def members_are_assigned_partitions_in_their_rack(admin: AdminClient) -> None:
    """Of three partitions, each in one rack only, each member of a group gets the one in its own."""
    topic = NewTopic("apart", COUNT, replica_assignment=[[index + 1] for index in range(COUNT)])
    admin.create_topics([topic], operation_timeout=PATIENCE_S)["apart"].result()
    members = {}
    for rack in RACKS:
        settings = {"client.rack": rack, "group.id": "near", "group.protocol": "consumer", "log_level": 0}
        members[rack] = Consumer({"bootstrap.servers": SERVERS, **settings})
        members[rack].subscribe(["apart"])
    near = {rack: [partition] for partition, rack in enumerate(RACKS)}
    held = lambda: {rack: [it.partition for it in member.assignment()] for rack, member in members.items()}
    until("each member to have its own partition", lambda: held() == near, lambda: [it.poll(0.05) for it in members.values()])
    for member in members.values():
        member.close()


with tempfile.TemporaryDirectory() as work:
    selector = {"replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"}
    nodes = cluster(pathlib.Path(work), COUNT, selector, host="localhost")
    for node, rack in zip(nodes, RACKS):
        node.configure({"broker.rack": rack})
    SERVERS = addresses(nodes)
    with running(nodes):
        admin = AdminClient({"bootstrap.servers": SERVERS, "log_level": 0})
        consumer_fetches_from_the_replica_in_its_rack(nodes, admin)
        members_are_assigned_partitions_in_their_rack(admin)
