"""Nodes whose files and disks are run by Apache Kafka or by Ottla in turn, and the Java program that uses them."""

import base64
import json
import os
import select
import shutil
import subprocess
import uuid
from dataclasses import asdict, dataclass
from pathlib import Path

import launcher
from free_ports import free_ports
from launcher import SLOW_S, Server, binary, format_kafka, spawn, wait_until_ready, write_properties

HERE = Path(__file__).resolve().parent
CACHE = Path(os.environ.get("CARGO_TARGET_DIR", HERE.parent.parent / "target")).resolve() / "takeover"
RELEASES = {"3.3": "3.3.2", "3.9": "3.9.2", "4.3": "4.3.2", "4.4": "4.4.0", "zookeeper": "3.9.2"}
# These JVMs live for seconds: starting cheaply counts for more than running fast.
JAVA = ["java", "-Xmx400m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Dorg.slf4j.simpleLogger.showDateTime=true"]


def jars(version: str, artifact: str = "kafka_2.13") -> str:
    folder = CACHE / "jars" / f"{artifact}-{RELEASES[version]}"
    if not folder.exists():
        options = [f"-Dkafka.artifact={artifact}", f"-Dkafka.version={RELEASES[version]}", "-DincludeScope=runtime", f"-DoutputDirectory={folder}.part"]
        subprocess.run(["mvn", "--quiet", "--batch-mode", "--file", HERE / "pom.xml", "dependency:copy-dependencies", *options], check=True)
        Path(f"{folder}.part").rename(folder)
    return f"{folder}/*"


def new_id() -> str:
    return "A" + base64.urlsafe_b64encode(uuid.uuid4().bytes).decode()[1:22]


@dataclass
class Shape:
    version: str
    roles: tuple = ("broker,controller",)
    disks: int = 1
    is_dynamic: bool = False


class Node(launcher.Node):
    def __init__(self, folder: Path, number: int, roles: str, ports: list[int]):
        super().__init__(folder / f"node{number}", number, ports[:3])
        self.roles, self.sasl = roles, f"127.0.0.1:{ports[3]}"

    def disks(self) -> list[Path]:
        return sorted(self.folder.glob("disk*"))

    def run_kafka(self, version: str) -> None:
        self.use_kafka(jars(version), JAVA)
        self.start()

    def run_ottla(self, env: dict | None = None) -> None:
        self.kafka = ()
        self.run([binary(), *self.broker_command()], env)

    def broker_command(self) -> list:
        """Kafka's file as it is. Only the console moves, since several nodes share this machine."""
        command = ["broker", "--config", self.config, "--override", f"ottla.http.listeners={self.url}"]
        if "zookeeper.connect" in self.config.read_text():
            # The controller that is filled in would have a fixed port.
            command += ["--kafka-environment", "--override", f"listeners=PLAINTEXT://{self.address},CONTROLLER://127.0.0.1:{free_ports(1)[0]}"]
        return command


class Cluster:
    def __init__(self, folder: Path, shape: Shape, ports: list[int] | None = None):
        self.folder, self.shape = folder, shape
        self.ports = ports or free_ports(4 * len(shape.roles))
        self.nodes = [Node(folder, i + 1, roles, self.ports[4 * i : 4 * i + 4]) for i, roles in enumerate(shape.roles)]
        self.brokers = [node for node in self.nodes if "broker" in node.roles]
        self.voters = [node for node in self.nodes if "controller" in node.roles]
        self.replicas = min(3, len(self.brokers))
        for node in self.nodes:
            node.configure(self.settings(node))
        (folder / "cluster.json").write_text(json.dumps({"shape": asdict(shape), "ports": self.ports}))

    @staticmethod
    def copy(source: Path, folder: Path) -> "Cluster":
        """A stopped cluster in another place. A dynamic quorum keeps its ports, which stand in its metadata."""
        shutil.rmtree(folder, ignore_errors=True)
        subprocess.run(["cp", "-a", source, folder], check=True)
        stored = json.loads((folder / "cluster.json").read_text())
        shape = Shape(**stored["shape"])
        return Cluster(folder, shape, stored["ports"] if shape.is_dynamic else None)

    def settings(self, node: Node) -> dict:
        listeners = [f"PLAINTEXT://{node.address}", f"SASL_PLAINTEXT://{node.sasl}"] if node in self.brokers else []
        settings = {
            "log.dirs": ",".join(str(node.folder / f"disk{i + 1}") for i in range(self.shape.disks if listeners else 1)),
            "offsets.topic.num.partitions": 2,
            "offsets.topic.replication.factor": self.replicas,
            "transaction.state.log.num.partitions": 2,
            "transaction.state.log.replication.factor": self.replicas,
            "transaction.state.log.min.isr": min(2, self.replicas),
            "transaction.max.timeout.ms": 2000000000,
            "min.insync.replicas": min(2, self.replicas),
            "auto.create.topics.enable": "false",
            "group.initial.rebalance.delay.ms": 0,
            "log.cleaner.backoff.ms": 500,
            "log.cleaner.dedupe.buffer.size": 4000000,
            "log.initial.task.delay.ms": 1000,
            "log.flush.offset.checkpoint.interval.ms": 2000,
            "log.flush.start.offset.checkpoint.interval.ms": 2000,
            "log.index.size.max.bytes": 65536,
        }
        if self.shape.version == "zookeeper":
            return settings | {"broker.id": node.id, "listeners": listeners[0], "zookeeper.connect": node.controller}
        settings |= {
            "node.id": node.id,
            "process.roles": node.roles,
            "listeners": ",".join(listeners + [f"CONTROLLER://{node.controller}"] * (node in self.voters)),
            "controller.listener.names": "CONTROLLER",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "metadata.log.max.record.bytes.between.snapshots": 4096,
            "metadata.log.segment.ms": 10000,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS",
            "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
        }
        for mechanism in ("scram-sha-256", "scram-sha-512"):
            settings[f"listener.name.sasl_plaintext.{mechanism}.sasl.jaas.config"] = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
        if self.shape.is_dynamic:
            settings["controller.quorum.bootstrap.servers"] = ",".join(voter.controller for voter in self.voters)
        else:
            settings["controller.quorum.voters"] = ",".join(f"{voter.id}@{voter.controller}" for voter in self.voters)
        if self.shape.version != "3.3":
            settings["delegation.token.secret.key"] = "only for this test"
        return settings | {
            "group.consumer.session.timeout.ms": 600000,
            "group.consumer.max.session.timeout.ms": 600000,
            "group.consumer.heartbeat.interval.ms": 1000,
            "group.consumer.min.heartbeat.interval.ms": 1000,
            "group.share.heartbeat.interval.ms": 1000,
            "group.share.min.heartbeat.interval.ms": 1000,
            "group.streams.session.timeout.ms": 600000,
            "group.streams.max.session.timeout.ms": 600000,
            "group.streams.heartbeat.interval.ms": 1000,
            "group.streams.min.heartbeat.interval.ms": 1000,
            "group.streams.initial.rebalance.delay.ms": 0,
            "share.coordinator.state.topic.num.partitions": 1,
            "share.coordinator.state.topic.replication.factor": self.replicas,
            "share.coordinator.state.topic.min.isr": 1,
        }

    def format(self) -> None:
        options = ["--cluster-id", new_id()]
        if self.shape.is_dynamic:
            options += ["--initial-controllers", ",".join(f"{voter.id}@{voter.controller}:{new_id()}" for voter in self.voters)]
        format_kafka(self.nodes, jars(self.shape.version), *options, java=JAVA)

    def start_zookeeper(self) -> None:
        server = Server(self.folder / "zookeeper")
        settings = {"dataDir": server.folder, "clientPortAddress": "127.0.0.1", "clientPort": self.nodes[0].controller_port, "admin.enableServer": "false"}
        config = write_properties(self.folder / "zookeeper.properties", settings)
        server.run([*JAVA, "-cp", jars("zookeeper"), "org.apache.zookeeper.server.ZooKeeperServerMain", config])

    def start_kafka(self, version: str) -> None:
        for node in self.nodes:
            node.run_kafka(version)
        wait_until_ready(self.nodes, SLOW_S)

    def start_ottla(self, nodes: list[Node] | None = None) -> None:
        for node in nodes or self.nodes:
            node.run_ottla()
        wait_until_ready(nodes or self.nodes, SLOW_S)

    def stop(self) -> None:
        """Brokers first, and all at once: one that is left without a quorum waits minutes for leave to go."""
        for group in ([node for node in self.nodes if node not in self.voters], self.voters):
            for node in group:
                node.process.terminate()
            for node in group:
                try:
                    node.process.wait(60)
                except subprocess.TimeoutExpired:
                    print(f"  node {node.id} did not stop in 60 s, and is killed", flush=True)
                    node.kill()

    def kill(self) -> None:
        for node in self.nodes:
            node.process.kill()
        for node in self.nodes:
            node.process.wait()


class Program:
    """A Java program that takes commands, as src/Commands.java reads them."""

    def __init__(self, folder: Path, main: Path, arguments: list[str]):
        libraries = jars("4.4", "kafka-streams")
        classes = CACHE / "classes" / main.stem
        sources = {*main.parent.glob("*.java"), HERE / "src/Cluster.java", HERE / "src/Commands.java"}
        compiled = classes / f"{main.stem}.class"
        if not compiled.exists() or compiled.stat().st_mtime < max(source.stat().st_mtime for source in sources):
            subprocess.run(["javac", "-J-XX:TieredStopAtLevel=1", "--release", "17", "-proc:none", "-d", classes, "-cp", libraries, *sources], check=True)
        self.folder = folder
        command = [*JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", f"{classes}:{libraries}", main.stem, *arguments]
        with open(folder / "application.out", "a") as log:
            self.process = spawn(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True, cwd=folder)

    def do(self, command: str, seconds: int = 400) -> None:
        print(command, file=self.process.stdin, flush=True)
        assert select.select([self.process.stdout], [], [], seconds)[0], f"waited {seconds} s for the application's '{command}'"
        answer = self.process.stdout.readline().strip()
        assert answer == "ok", f"the application's '{command}' {answer or 'ended it'}; see {self.folder}/application.out"

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


class Application(Program):
    """src/Application.java"""

    def __init__(self, cluster: Cluster):
        addresses = [",".join(node.address for node in cluster.brokers), ",".join(node.sasl for node in cluster.brokers)]
        super().__init__(cluster.folder, HERE / "src/Application.java", [*addresses, str(cluster.replicas), cluster.shape.version])

    def view(self, name: str) -> set[str]:
        file = self.folder / f"{name}.view"
        self.do(f"view {file}")
        return set(file.read_text().splitlines())
