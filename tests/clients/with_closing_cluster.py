"""An open cluster is closed, step by step as docs/security.md has it, while a producer writes."""

import contextlib
import os
import pathlib
import subprocess
import tempfile
import threading
import time

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from free_ports import free_ports
from launcher import cluster, running, start
from secured import Authority, plain_users, stores
from waiting import PATIENCE_S, until

COUNT = 3
PORTS = free_ports(5 * COUNT)
# The first three are in the launcher's order.
OPEN, CONTROLLERS, HTTP, SECURED, CLOSED = (PORTS[first : first + COUNT] for first in range(0, 5 * COUNT, COUNT))
PASSWORDS = {"node": "node-secret", "ada": "ada-secret"}
SESSION_S = 1.5


PROTOCOLS = "OPEN:PLAINTEXT,SECURED:SASL_SSL,CONTROLLER:PLAINTEXT,CLOSED:SASL_SSL"


def listeners(index: int, **ports) -> str:
    return ",".join(f"{name}://localhost:{those[index]}" for name, those in ports.items())


def voters(ports: list) -> str:
    return ",".join(f"{index + 1}@localhost:{port}" for index, port in enumerate(ports))


def servers(ports: list) -> str:
    return ",".join(f"localhost:{port}" for port in ports)


class Writer:
    """Writes numbered records, one to each partition in turn."""

    def __init__(self) -> None:
        self.written, self.acknowledged, self.failures = 0, 0, []

    @contextlib.contextmanager
    def writing(self, client: dict):
        """Writes until the `with` ends. Then every record has been acknowledged."""
        producer = Producer({**client, "enable.idempotence": True, "acks": "all"})
        is_over = threading.Event()

        def write() -> None:
            while not is_over.is_set():
                partition = self.written % COUNT
                producer.produce("t", b"%d" % self.written, partition=partition, on_delivery=self._delivered)
                self.written += 1
                producer.poll(0.002)

        thread = threading.Thread(target=write)
        thread.start()
        try:
            yield
        finally:
            is_over.set()
            thread.join()
        assert producer.flush(PATIENCE_S) == 0 and not self.failures, self.failures[:3]

    def _delivered(self, error, _) -> None:
        if error:
            self.failures.append(error)
        else:
            self.acknowledged += 1

    def goes_on(self) -> None:
        so_far = self.written
        until("new records to be acknowledged", lambda: self.failures or self.acknowledged > so_far)
        assert not self.failures, self.failures[:3]


def all_in_sync(admin: AdminClient) -> bool:
    partitions = admin.list_topics("t", timeout=PATIENCE_S).topics["t"].partitions
    return len(partitions) == COUNT and all(len(it.isrs) == COUNT for it in partitions.values())


def one_by_one(nodes: list, changes, admin: AdminClient, writer: Writer) -> None:
    """Stops each node in turn, changes its settings, and waits until it is back in sync."""
    for node in nodes:
        node.stop()
        node.configure(changes(node.id - 1))
        start(node)
        until("all replicas to be in sync", lambda: all_in_sync(admin))
        writer.goes_on()


def read_all(client: dict, count: int) -> list:
    """Reads so many records, and gives those of each partition."""
    consumer = Consumer({**client, "group.id": "g", "enable.auto.commit": False})
    consumer.assign([TopicPartition("t", partition, 0) for partition in range(COUNT)])
    messages = consumer.consume(count, PATIENCE_S)
    consumer.close()
    read = [[] for _ in range(COUNT)]
    for message in messages:
        assert not message.error(), message.error()
        read[message.partition()].append(int(message.value()))
    return read


def close(nodes: list, work: pathlib.Path) -> None:
    own = Authority(work, "authority")
    openly = {"bootstrap.servers": servers(OPEN), "log_level": 0}
    signed_in = lambda user: {
        "bootstrap.servers": servers(SECURED),
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": str(own.path),
        "sasl.mechanism": "PLAIN",
        "sasl.username": user,
        "sasl.password": PASSWORDS[user],
        "log_level": 0,
    }
    client = work / "client.properties"
    client.write_text(
        f"security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location={own.path}\nsasl.mechanism=PLAIN\n"
        f"sasl.jaas.config={plain_users('node', PASSWORDS)}\n"
    )

    def ottla(*command: str) -> None:
        command = [os.environ["OTTLA"], *command, "--bootstrap-server", servers(SECURED), "--command-config", client]
        done = subprocess.run(command, timeout=PATIENCE_S, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr

    admin, writer = AdminClient(openly), Writer()
    topic = NewTopic("t", COUNT, COUNT, config={"min.insync.replicas": "2"})
    admin.create_topics([topic], operation_timeout=PATIENCE_S)["t"].result(PATIENCE_S)
    with writer.writing(openly):
        one_by_one(nodes, lambda index: {
            "listeners": listeners(index, OPEN=OPEN, SECURED=SECURED, CONTROLLER=CONTROLLERS, CLOSED=CLOSED),
            "controller.listener.names": "CONTROLLER,CLOSED",
            **stores(own, index),
            "sasl.enabled.mechanisms": "PLAIN",
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "sasl.mechanism.controller.protocol": "PLAIN",
            "plain.sasl.jaas.config": plain_users("node", PASSWORDS),
        }, admin, writer)
        one_by_one(nodes, lambda _: {
            "inter.broker.listener.name": "SECURED",
            "controller.listener.names": "CLOSED,CONTROLLER",
            "controller.quorum.voters": voters(CLOSED),
        }, admin, writer)

    admin = AdminClient(signed_in("node"))
    with writer.writing(signed_in("ada")):
        one_by_one(nodes, lambda index: {
            "listeners": listeners(index, SECURED=SECURED, CLOSED=CLOSED),
            "controller.listener.names": "CLOSED",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:node",
            "allow.everyone.if.no.acl.found": "true",
        }, admin, writer)
        ottla("acls", "--add", "--allow-principal", "User:ada", "--operation", "All", "--topic", "t", "--group", "g")
        one_by_one(nodes, lambda _: {
            "allow.everyone.if.no.acl.found": "false",
            "connections.max.reauth.ms": int(SESSION_S * 1000),
        }, admin, writer)
        ottla("health", "--security")

        # The nodes' sessions with each other end, and nobody notices.
        end = time.monotonic() + 3 * SESSION_S
        while time.monotonic() < end:
            assert all_in_sync(admin), "a replica fell behind when a session ended"
            writer.goes_on()

    read = read_all(signed_in("ada"), writer.acknowledged)
    assert read == [list(range(first, writer.written, COUNT)) for first in range(COUNT)], "records are missing, or come twice"


with tempfile.TemporaryDirectory() as work:
    settings = {"listener.security.protocol.map": PROTOCOLS, "inter.broker.listener.name": "OPEN"}
    nodes = cluster(pathlib.Path(work), COUNT, settings, host="localhost", first_port=PORTS[0])
    for index, node in enumerate(nodes):
        node.configure({"listeners": listeners(index, OPEN=OPEN, CONTROLLER=CONTROLLERS)})
    with running(nodes):
        close(nodes, pathlib.Path(work))
