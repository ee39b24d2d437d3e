"""Three nodes that know one another by TLS and passwords. One is killed, and clients go on."""

import pathlib
import tempfile

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import (
    AdminClient, NewTopic, ScramCredentialInfo, ScramMechanism, UserScramCredentialUpsertion,
)

from launcher import Node, addresses, cluster, running
from secured import Authority, plain_users, stores
from waiting import PATIENCE_S, until

COUNT = 3


def secure(node: Node, authority: Authority) -> None:
    node.configure({
        "inter.broker.listener.name": "BROKER",
        "listeners": f"BROKER://{node.address},CONTROLLER://{node.controller}",
        "listener.security.protocol.map": "BROKER:SASL_SSL,CONTROLLER:SASL_SSL",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
        # The quorum keeps the passwords of SCRAM, and is not there yet when its nodes sign in.
        "sasl.mechanism.controller.protocol": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
        "plain.sasl.jaas.config": plain_users("root", {"root": "root-secret"}),
        "scram-sha-512.sasl.jaas.config":
            'org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="node-secret";',
        **stores(authority, node.id - 1),
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:root;User:node",
    })


def clients_go_on(nodes: list, settings: dict) -> None:
    admin = AdminClient(settings)
    password = UserScramCredentialUpsertion("node", ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096), b"node-secret")
    for future in admin.alter_user_scram_credentials([password]).values():
        future.result(PATIENCE_S)
    topic = NewTopic("t", 1, COUNT, config={"min.insync.replicas": "2"})
    admin.create_topics([topic], operation_timeout=PATIENCE_S)["t"].result(PATIENCE_S)
    partition = lambda: admin.list_topics("t", timeout=PATIENCE_S).topics["t"].partitions[0]
    all_in_sync = lambda: len(partition().isrs) == COUNT
    until("all replicas to be in sync", all_in_sync)

    producer = Producer({**settings, "enable.idempotence": True})
    consumer = Consumer({**settings, "group.id": "g", "auto.offset.reset": "earliest"})
    consumer.subscribe(["t"])
    failures, read = [], []

    def exchange(first: int) -> None:
        for number in range(first, first + 500):
            producer.produce("t", b"%d" % number, on_delivery=lambda error, _: error and failures.append(error))
        assert producer.flush(PATIENCE_S) == 0 and not failures, failures
        while len(read) < first + 500:
            messages = consumer.consume(500, PATIENCE_S)
            assert messages, f"nothing more came after {len(read)} records"
            read.extend(int(message.value()) for message in messages if not message.error())
        assert read == list(range(first + 500)), "records are missing, or come twice"

    exchange(0)
    killed = nodes[partition().leader - 1]
    killed.kill()
    exchange(500)
    killed.start()
    until("the killed node to be in sync again", all_in_sync)
    exchange(1000)
    consumer.close()


with tempfile.TemporaryDirectory() as work:
    own = Authority(pathlib.Path(work), "authority")
    nodes = cluster(pathlib.Path(work), COUNT, host="localhost")
    for node in nodes:
        secure(node, own)
    with running(nodes):
        clients_go_on(nodes, {
            "bootstrap.servers": addresses(nodes),
            "security.protocol": "SASL_SSL",
            "ssl.ca.location": str(own.path),
            "sasl.mechanism": "PLAIN",
            "sasl.username": "root",
            "sasl.password": "root-secret",
            "log_level": 0,
        })
