"""The two clusters of a move, the mirror between them, and the commands that an operator gives."""

import contextlib
import json
import re
import subprocess
from pathlib import Path

import wire
from launcher import ottla, start, write_properties
from link import Link
from nodes import Cluster, Node, Program, Shape
from waiting import eventually

ONE, THREE = ("broker,controller",), ("broker,controller",) * 3
PASSWORD, STORE_PASSWORD = "a-secret-of-the-mover", "a-secret-of-the-store"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
# What docs/moving-in.md asks for, without Describe on transactional ids: a mirror works without that.
RIGHTS = [("topic", "Read"), ("topic", "DescribeConfigs"), ("group", "Describe"), ("cluster", "Describe"), ("cluster", "DescribeConfigs")]


def expect_equal(what: str, found, expected) -> None:
    assert found == expected, f"{what}: found {found}, expected {expected}"


def expect_words(text: str, *patterns: str) -> None:
    for pattern in patterns:
        assert re.search(pattern, text, re.IGNORECASE), f"'{pattern}' is not in:\n{text[-4000:]}"


class Side(Cluster):
    def __init__(self, folder: Path, shape: Shape, more_settings: dict):
        self.more_settings = more_settings
        super().__init__(folder, shape)
        self.addresses = ",".join(node.address for node in self.brokers)

    def settings(self, node: Node) -> dict:
        return super().settings(node) | self.more_settings

    def running(self) -> list[Node]:
        return [node for node in self.brokers if node.is_running()]

    def tool(self, name: str, *arguments) -> str:
        return ottla(name, "--bootstrap-server", ",".join(node.address for node in self.running()), *map(str, arguments)).stdout

    def partitions(self) -> dict[str, wire.Partition]:
        return wire.partitions(self.running()[0].address)

    def partition(self, name: str) -> wire.Partition:
        found = self.partitions().get(name)
        assert found, f"{self.folder.name} has no partition {name}"
        return found

    def ends(self, name: str) -> tuple[int, int]:
        partition = self.partition(name)
        return partition.offset(wire.EARLIEST), partition.offset(wire.LATEST)

    def create(self, topic: str, *options) -> None:
        self.tool("topics", "--create", "--topic", topic, *options)
        eventually(f"a leader of {topic}", lambda: self.ends(f"{topic}-0"))

    def delete(self, topic: str) -> None:
        self.tool("topics", "--delete", "--topic", topic)

    def write(self, name: str, count: int, value: bytes = b"value") -> None:
        eventually(f"a leader of {name}", lambda: self.ends(name))
        partition = self.partition(name)
        for number in range(count):
            partition.produce(wire.batch_of(b"%d " % number + value))

    def delete_records(self, name: str, before: int) -> None:
        topic, number = name.rsplit("-", 1)
        file = self.folder / "delete-records.json"
        file.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": int(number), "offset": before}]}))
        expect_words(self.tool("delete-records", "--offset-json-file", file), f"low_watermark: {before}")

    def setting(self, topic: str, key: str) -> str:
        return re.search(rf"^\s*{re.escape(key)}=(\S*)", self.tool("configs", "--describe", "--all", "--topic", topic), re.MULTILINE)[1]

    def wait_until_in_sync(self, seconds: int = 300) -> None:
        def check() -> None:
            for node in self.running():
                expect_equal("out of sync", [name for name, it in wire.partitions(node.address).items() if len(it.in_sync) < len(it.replicas)], [])

        eventually(f"the replicas of {self.folder.name} to be in sync", check, seconds)

    def wait_until_replaced(self, node: Node) -> None:
        def check() -> None:
            expect_equal("without a new leader", [name for name, it in self.partitions().items() if it.leader in (node.id, -1)], [])

        eventually(f"others to lead for node {node.id} of {self.folder.name}", check)

    def logs(self) -> str:
        return "".join(node.log() for node in self.nodes)


class Kafka(Side):
    """Clients use its plain listener. The mirror comes over the link, signs in as `mover`, and has only that user's rights."""

    def __init__(self, folder: Path, shape: Shape, more_settings: dict, has_tls: bool):
        self.link, self.for_mirror = Link(), {}
        self.store = folder / "store.jks" if has_tls else None
        self.protocol = "SASL_SSL" if has_tls else "SASL_PLAINTEXT"
        # Ottla keeps records for 7 days unless it is told otherwise.
        super().__init__(folder, shape, {"log.retention.hours": 720} | more_settings)

    def settings(self, node: Node) -> dict:
        settings = super().settings(node)
        if node not in self.brokers or self.shape.version == "zookeeper":
            return settings
        self.for_mirror[node.id] = self.link.lead_to(node.sasl)
        if self.store:
            settings |= {"ssl.keystore.location": self.store, "ssl.keystore.password": STORE_PASSWORD}
        return settings | {
            "listeners": settings["listeners"].replace("SASL_PLAINTEXT:", "MIRROR:"),
            "advertised.listeners": f"PLAINTEXT://{node.address},MIRROR://{self.for_mirror[node.id]}",
            "listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,MIRROR:{self.protocol}",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "listener.name.mirror.scram-sha-512.sasl.jaas.config": f"{SCRAM};",
        }

    def start(self) -> None:
        if self.store:
            key = ["-keyalg", "EC", "-dname", "CN=kafka", "-ext", "san=ip:127.0.0.1", "-keypass", STORE_PASSWORD]
            subprocess.run(["keytool", "-genkeypair", "-storetype", "JKS", "-keystore", self.store, "-storepass", STORE_PASSWORD, *key], check=True, capture_output=True)
        if self.shape.version == "zookeeper":
            self.start_zookeeper()
        else:
            self.format()
        self.start_kafka(self.shape.version)
        if self.for_mirror:
            self.set_password(PASSWORD)
            for right in RIGHTS:
                self.change_right("--add", *right)
            for node in self.brokers:
                # The last right to be given, so this broker knows the user and the others too.
                eventually("Kafka to know the rights", lambda: expect_words(ottla("acls", "--bootstrap-server", node.address, "--list", "--cluster").stdout, "DESCRIBE_CONFIGS"))

    def start_node(self, node: Node) -> None:
        start(node)

    def set_password(self, password: str) -> None:
        self.tool("configs", "--alter", "--entity-type", "users", "--entity-name", "mover", "--add-config", f"SCRAM-SHA-512=[password={password}]")

    def change_right(self, change: str, resource: str, operation: str) -> None:
        subject = ["--cluster"] if resource == "cluster" else [f"--{resource}", "*"]
        self.tool("acls", change, "--force", "--allow-principal", "User:mover", "--operation", operation, *subject)

    def options_for_mirror(self, password: str) -> list:
        if not self.for_mirror:
            return ["--from", self.addresses]
        settings = {"security.protocol": self.protocol, "sasl.mechanism": "SCRAM-SHA-512", "sasl.jaas.config": f'{SCRAM} username="mover" password="{password}";'}
        if self.store:
            settings |= {"ssl.truststore.location": self.store, "ssl.truststore.password": STORE_PASSWORD}
        file = write_properties(self.folder / "mover.properties", settings)
        return ["--from", ",".join(self.for_mirror.values()), "--command-config", file]


class Ottla(Side):
    def settings(self, node: Node) -> dict:
        """Nobody signs in here."""
        settings = {key: value for key, value in super().settings(node).items() if not re.search("sasl|authorizer|super|delegation", key)}
        return settings | {"listeners": f"PLAINTEXT://{node.address},CONTROLLER://{node.controller}"}

    def start_node(self, node: Node) -> None:
        self.start_ottla([node])

    def crash(self) -> None:
        self.kill()
        self.start_ottla()


class Move:
    def __init__(self, folder: Path, kafka: Kafka, here: Ottla):
        self.folder, self.kafka, self.here, self.link = folder, kafka, here, kafka.link

    def mirror(self, command: str, *arguments, code: int = 0) -> str:
        """Runs `ottla mirror`, and notes what it said in mirror.out."""
        words = ["mirror", command, "--bootstrap-server", self.here.addresses, *map(str, arguments)]
        done = ottla(*words, check=False, seconds=3600)
        with open(self.folder / "mirror.out", "a") as log:
            print("$ ottla", *words, f"\n{done.stdout}[{done.returncode}]\n", file=log)
        assert done.returncode == code, f"ottla {' '.join(words)} ended with {done.returncode}, not {code}:\n{done.stdout[-4000:]}"
        return done.stdout

    def start(self, *options, password: str = PASSWORD, code: int = 0) -> str:
        return self.mirror("start", *self.kafka.options_for_mirror(password), "--topic", "*", *options, code=code)

    def status(self, *patterns: str, code: int = 0) -> str:
        """Waits for a status with this exit code and these words."""

        def check() -> str:
            text = self.mirror("status", "--partitions", code=code)
            expect_words(text, *patterns)
            return text

        return eventually("the mirror's status", check)

    def halted(self) -> dict[str, str]:
        """The reason of each partition that is halted."""
        text = self.mirror("status", "--json", code=2)
        topics = json.JSONDecoder().raw_decode(text, text.index("{"))[0]["topics"]
        return {f"{topic['name']}-{it['partition']}": it["problem"] for topic in topics for it in topic["partitions"] if it["halted"]}

    def wait_until_halted(self, reasons: dict[str, str]) -> None:
        """Exactly these partitions, each with these words."""

        def check() -> None:
            halted = self.halted()
            expect_equal("the halted partitions", sorted(halted), sorted(reasons))
            for name, words in reasons.items():
                expect_words(halted[name], words)

        eventually("partitions to be halted", check)

    def wait_for_ends(self, name: str, start: int, end: int, seconds: int = 120) -> None:
        eventually(f"{name} to be mirrored", lambda: expect_equal("start and end", self.here.ends(name), (start, end)), seconds)

    def program(self) -> Program:
        return Program(self.folder, Path(__file__).resolve().parent / "src/Mover.java", [self.kafka.addresses, self.here.addresses])

    def expect_nothing_leaked(self) -> None:
        said = self.here.logs() + (self.folder / "mirror.out").read_text() + self.here.tool("timeline")
        for word in (PASSWORD, STORE_PASSWORD, "panicked at"):
            assert word not in said, f"'{word}' is in Ottla's logs, its timeline or the output of a command"


@contextlib.contextmanager
def two_clusters(folder: Path, version: str, there: tuple = ONE, here: tuple = ONE, has_tls: bool = False, settings: dict | None = None):
    kafka = Kafka(folder / "kafka", Shape(version, there), settings or {}, has_tls)
    with contextlib.closing(kafka.link):
        kafka.start()
        move = Move(folder, kafka, Ottla(folder / "ottla", Shape("4.4", here), {}))
        move.here.start_ottla()
        yield move
        move.expect_nothing_leaked()
