"""A secured node with something for each tool to list."""

import base64
import contextlib
import json
import re
from collections.abc import Callable, Iterator
from pathlib import Path

import heartbeats
from confluent_kafka import (
    AcknowledgeType,
    Consumer,
    Producer,
    ShareConsumer,
    TopicPartition,
)
from confluent_kafka.admin import (
    AdminClient,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)
from free_ports import free_ports
from launcher import Node, cluster, running, write_properties
from secured import plain_users
from tools import Tools
from waiting import PATIENCE_S, all_at_once, pause, until

TOPIC = "orders"


class Populated(Tools):
    """`name` gives the name that clients choose for each kind of thing."""

    def __init__(self, folder: Path, name: Callable[[str], str]) -> None:
        self.folder, self.name = folder, name
        [self.node], [self.source] = cluster(folder / "own", 1), cluster(folder / "source", 1)
        super().__init__(self.node.address, self.node.url)
        self.headers["Authorization"] = "Basic " + base64.b64encode(b"root:secret").decode()
        self.secured = f"127.0.0.1:{free_ports(1)[0]}"
        self._configure(self.node)
        self.as_user = self.settings | {
            "bootstrap.servers": self.secured,
            "client.id": name("client"),
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "SCRAM-SHA-256",
            "sasl.username": name("user"),
            "sasl.password": "secret",
        }
        # Only an authenticated user may see delegation tokens.
        self.root_config = write_properties(folder / "root.properties", {
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "PLAIN",
            "sasl.jaas.config": plain_users("root", {"root": "secret"}),
        })
        self.as_root = ["--bootstrap-server", self.secured, "--command-config", self.root_config]
        self.clients = contextlib.ExitStack()

    def _configure(self, node: Node) -> None:
        node.configure({
            "listeners": f"{node.settings['listeners']},SASL_PLAINTEXT://{self.secured}",
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
            "listener.name.sasl_plaintext.plain.sasl.jaas.config": plain_users("root", {"root": "secret"}),
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS;User:root",
            "delegation.token.secret.key": "a-long-random-text",
            "remote.log.storage.system.enable": "true",
            "offsets.topic.num.partitions": 1,
            "transaction.state.log.num.partitions": 1,
            "share.coordinator.state.topic.num.partitions": 1,
            "group.streams.initial.rebalance.delay.ms": 0,
            # The member of the streams group sends only one heartbeat.
            "group.streams.session.timeout.ms": 600_000,
            "group.streams.max.session.timeout.ms": 600_000,
        })

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with running([self.node, self.source]), self.clients:
            self.create(TOPIC, "remote.storage.enable=true")
            record = {"key": self.name("key"), "value": self.name("value"), "headers": [(self.name("header"), self.name("header-value"))]}
            self.send(TOPIC, record, record | {"headers": [*record["headers"], ("ottla.delay.ms", "3600000")]})
            self._user()
            parts = [self._classic, self._consumer, self._share, self._streams, self._settings, self._schemas, self._mirror]
            all_at_once([(part.__name__, part) for part in parts])
            self._transaction()
            yield

    def _user(self) -> None:
        admin, principal = AdminClient(self.settings), f"User:{self.name('user')}"
        password = UserScramCredentialUpsertion(self.name("user"), ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096), b"secret")
        admin.alter_user_scram_credentials([password])[self.name("user")].result(PATIENCE_S)
        everything = ["--topic", "*", "--group", "*", "--transactional-id", "*"]
        self.run("acls", "--add", "--allow-principal", principal, *everything, "--group", self.name("classic"))
        self.run("delegation-tokens", *self.as_root, "--create", "--max-life-time-period", -1, "--owner-principal", principal, "--renewer-principal", principal)

    def _member(self, kind: str, settings: dict) -> None:
        own = {"group.id": self.name(kind), "group.instance.id": self.name("instance"), "client.rack": self.name("rack")}
        consumer = Consumer(self.as_user | own | settings | {"group.protocol": kind, "auto.offset.reset": "earliest", "enable.auto.commit": False})
        self.clients.callback(consumer.close)
        consumer.subscribe([TOPIC])
        message = until(f"a record for the {kind} group", lambda: consumer.poll(0.1))
        assert not message.error(), message.error()
        consumer.commit(message, asynchronous=False)

    def _classic(self) -> None:
        self._member("classic", {})

    def _consumer(self) -> None:
        self._member("consumer", {})

    def _share(self) -> None:
        """A dead letter, a delayed record and a member."""
        group, letters = self.name("share"), self.create("dlq.orders", "errors.deadletterqueue.group.enable=true")
        self.run("configs", "--alter", "--group", group, "--add-config", f"share.auto.offset.reset=earliest,errors.deadletterqueue.topic.name={letters}")
        worker = ShareConsumer(self.as_user | {"group.id": group, "share.acknowledgement.mode": "explicit"})
        self.clients.callback(worker.close)
        worker.subscribe([TOPIC])
        [message] = until("a record for the share group", lambda: list(worker.poll(0.1)))
        worker.acknowledge(message, AcknowledgeType.REJECT)
        assert not any(worker.commit_sync(PATIENCE_S).values())
        self.read(letters, 1)

    def _streams(self) -> None:
        # A heartbeat does not create the coordinators' topic.
        with contextlib.closing(Consumer(self.settings | {"group.id": self.name("streams")})) as consumer:
            consumer.commit(offsets=[TopicPartition(TOPIC, 0, 1)], asynchronous=False)
        coordinator = heartbeats.Coordinator(self.bootstrap, self.name("streams"))
        self.clients.callback(coordinator.socket.close)
        coordinator.join_streams(self.name("member"), TOPIC)

    def _settings(self) -> None:
        self.run("configs", "--alter", "--user", self.name("user"), "--client", self.name("client"), "--add-config", "producer_byte_rate=1000000")
        file = self.folder / "added.properties"
        file.write_text("metrics=" + json.dumps(self.name("config-value"))[1:-1])
        self.run("configs", "--alter", "--client-metrics", self.name("metrics"), "--add-config-file", file)

    def _schemas(self) -> None:
        for version, kind in enumerate(["int", "long"], 1):
            file = self.folder / f"{version}.avsc"
            file.write_text(json.dumps({"type": "record", "name": "Order", "doc": self.name("doc"), "fields": [{"name": "id", "type": kind}]}))
            self.run("schemas", "register", "--subject", self.name("subject"), file)

    def _mirror(self) -> None:
        source = Tools(self.source.address, self.source.url)
        source.run("console-producer", "--topic", source.create("mirrored"), stdin="tea\n")
        source.run("console-consumer", "--topic", "mirrored", "--group", self.name("mirrored"), "--from-beginning", "--max-messages", 1)
        self.run("mirror", "start", "--from", self.source.address, "--topic", "mirrored")
        until("the mirrored group", lambda: self.name("mirrored") in [it["group"] for it in self.json("groups", "--list")], pause)

    def _transaction(self) -> None:
        """A second producer fences the first. Its own transaction stays open."""
        for _ in range(2):
            producer = Producer(self.as_user | {"transactional.id": self.name("transaction"), "transaction.timeout.ms": 600_000})
            producer.init_transactions(PATIENCE_S)
            producer.begin_transaction()
            producer.produce(TOPIC, "open")
            assert producer.flush(PATIENCE_S) == 0

    def words(self, command: str) -> list[object]:
        """A kind in braces stands for its name. {root} and {config} are the options for the super user and for the node's file."""
        options = {"{root}": self.as_root, "{config}": ["--config", self.node.config]}
        return [it for word in command.split() for it in options.get(word) or [self.named(word)]]

    def named(self, text: str) -> str:
        return re.sub(r"\{([a-z-]+)\}", lambda kind: self.name(kind[1]), text)
