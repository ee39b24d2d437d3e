"""Starts nodes of Ottla or of Kafka for the tests, benchmarks and drills that are not in Rust. OTTLA names the binary.

Python imports this. Other languages run it as a child process:

    python3 -m launcher nodes FOLDER [--count 3] [--port FIRST] [--kafka CLASS_PATH] [--set KEY=VALUE]...
    python3 -m launcher dev FOLDER [--count 3]

It prints the brokers' addresses once they are ready, and `dev` adds the consoles' to that line. `nodes` then takes commands on
standard input: `start ID`, `kill ID`, `pid ID` or `url ID`. It answers with the node's process id or its URL, and fails if a node
has ended by itself. The nodes end with the input, so they do not outlive their caller.
"""

import argparse
import atexit
import contextlib
import http.client
import os
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from free_ports import free_ports
from waiting import PATIENCE_S, until

Settings = Mapping[str, object]
# Kafka's JVMs need that long on a busy machine.
SLOW_S = 180
# The heap and the collector of Kafka's own start script. Compiler threads that end would take their count of CPU time along.
KAFKA_JAVA = (
    "java", "-Xmx1g", "-Xms1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:-UseDynamicNumberOfCompilerThreads", f"-Dlog4j2.configurationFile={Path(__file__).resolve().with_name('kafka-log4j2.properties')}",
)
KAFKA_IS_READY = re.compile(r"Kafka Server started|\[KafkaServer id=\d+\] started")
_children: list[subprocess.Popen[Any]] = []


def spawn(command: Sequence[object], **options: Any) -> subprocess.Popen[Any]:
    """Starts a process that ends with this program at the latest."""
    child = subprocess.Popen([str(word) for word in command], **options)
    _children.append(child)
    return child


@atexit.register
def kill_children() -> None:
    while _children:
        child = _children.pop()
        child.kill()
        child.wait()


def clean_up_at_sigterm() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))


@contextlib.contextmanager
def scratch() -> Iterator[Path]:
    """A folder for a whole program. All children are killed before it is removed."""
    clean_up_at_sigterm()
    with tempfile.TemporaryDirectory() as folder:
        try:
            yield Path(folder)
        finally:
            kill_children()


def binary() -> str:
    """Its whole path, since nodes run in their own folders."""
    name = os.environ["OTTLA"]
    return os.path.abspath(name) if os.sep in name else name


def ottla(
    *arguments: object, check: bool = True, env: Mapping[str, str] | None = None, seconds: int = SLOW_S
) -> subprocess.CompletedProcess[str]:
    """Runs one of Ottla's commands to its end. Both of its outputs are in `stdout`."""
    words = [str(word) for word in arguments]
    done = subprocess.run([binary(), *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=seconds, env=env, check=False)
    assert not check or done.returncode == 0, f"ottla {' '.join(words)} ended with {done.returncode}:\n{done.stdout}"
    return done


def write_properties(file: Path, settings: Settings) -> Path:
    """Leaves out the keys whose value is None."""
    file.write_text("".join(f"{key}={value}\n" for key, value in settings.items() if value is not None))
    return file


class Server:
    """A process that runs in a folder, time and again, and logs there."""

    process: subprocess.Popen[Any]

    def __init__(self, folder: Path, log_name: str = "node.log") -> None:
        self.folder, self.log_path, self._logged_bytes = folder, folder / log_name, 0
        folder.mkdir(parents=True, exist_ok=True)
        self.log_path.touch()

    def run(self, command: Sequence[object], env: Mapping[str, str] | None = None) -> None:
        with self.log_path.open("ab") as log:
            self._logged_bytes = log.tell()
            self.process = spawn(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.folder, env=env)

    def log(self) -> str:
        """Of all runs."""
        return self.log_path.read_text(errors="replace")

    def output(self) -> str:
        """Of the last run."""
        return self.log_path.read_bytes()[self._logged_bytes :].decode(errors="replace")

    def is_running(self) -> bool:
        return hasattr(self, "process") and self.process.poll() is None

    def expect_running(self) -> None:
        assert self.is_running(), f"{self.folder} ended with {self.process.returncode}:\n{self.output()[-3000:]}"

    def stop(self, seconds: int = PATIENCE_S, status: int | None = 0) -> None:
        """SIGTERM. The process must end with `status`, unless that is None."""
        self.process.terminate()
        assert self.process.wait(seconds) == status or status is None, f"{self.folder} ended with {self.process.returncode}:\n{self.output()[-3000:]}"

    def kill(self) -> None:
        if self.is_running():
            self.process.kill()
            self.process.wait()


class Node(Server):
    """Its ports are those for clients, for the quorum and for HTTP. `use_kafka` lets Kafka run it in Ottla's place."""

    def __init__(self, folder: Path, number: int, ports: Sequence[int] = (), host: str = "127.0.0.1") -> None:
        super().__init__(folder)
        self.id, self.host = number, host
        self.port, self.controller_port, self.http_port = ports or free_ports(3)
        self.address, self.controller = f"{host}:{self.port}", f"{host}:{self.controller_port}"
        self.url = f"http://127.0.0.1:{self.http_port}"
        self.config, self.data = folder / "server.properties", folder / "data"
        self.settings: dict[str, object] = {}
        self.kafka: Sequence[str] = ()
        # A command that runs the node, such as nsenter.
        self.wrapper: Sequence[str] = ()
        # Another release than the one in OTTLA.
        self.binary: Path | None = None

    def configure(self, changed: Settings) -> None:
        """The changes count from the node's next start."""
        self.settings |= changed
        write_properties(self.config, self.settings)

    def use_kafka(self, class_path: str, java: Sequence[str] = KAFKA_JAVA) -> None:
        self.kafka = [*java, "-cp", class_path]

    def start(self) -> None:
        command = [*self.kafka, "kafka.Kafka"] if self.kafka else [self.binary or binary(), "broker", "--config"]
        self.run([*self.wrapper, *command, self.config])

    def readiness(self) -> str:
        """What /readyz says. Empty unless the node is ready."""
        with contextlib.closing(http.client.HTTPConnection(self.url.removeprefix("http://"), timeout=30)) as connection:
            try:
                connection.request("GET", "/readyz")
                response = connection.getresponse()
                return response.read().decode() if response.status == 200 else ""
            except (OSError, http.client.HTTPException):
                return ""

    def serves(self) -> bool:
        return bool(KAFKA_IS_READY.search(self.output()) if self.kafka else self.readiness())

    def is_ready(self) -> bool:
        self.expect_running()
        return self.serves()


def cluster(
    folder: Path, count: int, settings: Settings | None = None, *, voters: int | None = None, host: str = "127.0.0.1", first_port: int | None = None
) -> list[Node]:
    """Configures brokers, without starting them. The first `voters` are controllers too; by default all are."""
    ports = range(first_port, first_port + 3 * count) if first_port else free_ports(3 * count)
    nodes = [Node(folder / f"node-{index + 1}", index + 1, ports[index::count], host) for index in range(count)]
    quorum = nodes[:voters]
    for node in nodes:
        node.configure({
            "process.roles": "broker,controller" if node in quorum else "broker",
            "listeners": f"PLAINTEXT://{node.address}" + (f",CONTROLLER://{node.controller}" if node in quorum else ""),
            **_member_settings(node, quorum),
            **(settings or {}),
        })
    return nodes


def separate_cluster(folder: Path, hosts: Sequence[str], settings: Settings | None = None) -> tuple[list[Node], list[Node]]:
    """Configures three controllers, and brokers on the other hosts. Brokers use the listener INTERNAL, on their quorum port."""
    nodes = [Node(folder / f"node-{number}", number, host=host) for number, host in enumerate(hosts, 1)]
    controllers, brokers = nodes[:3], nodes[3:]
    for node in nodes:
        node.url = f"http://{node.host}:{node.http_port}"
        node.configure(_member_settings(node, controllers) | dict(settings or {}))
    for node in controllers:
        node.configure({"process.roles": "controller", "listeners": f"CONTROLLER://{node.controller}"})
    for node in brokers:
        node.configure({
            "process.roles": "broker",
            "listeners": f"PLAINTEXT://{node.address},INTERNAL://{node.controller}",
            "inter.broker.listener.name": "INTERNAL",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT",
        })
    return controllers, brokers


def _member_settings(node: Node, quorum: Sequence[Node]) -> dict[str, object]:
    return {
        "node.id": node.id,
        "controller.quorum.voters": ",".join(f"{voter.id}@{voter.controller}" for voter in quorum),
        "controller.listener.names": "CONTROLLER",
        "log.dirs": node.data,
        "ottla.http.listeners": node.url,
        "group.initial.rebalance.delay.ms": 0,
    }


def addresses(nodes: Sequence[Node]) -> str:
    return ",".join(node.address for node in nodes)


def format_kafka(nodes: Sequence[Node], class_path: str, *options: str, java: Sequence[str] = KAFKA_JAVA) -> None:
    """Formats the nodes' disks with Kafka's tool, and lets Kafka run them from now on."""
    for node in nodes:
        node.use_kafka(class_path, java)
        tool = [*node.kafka, "-XX:TieredStopAtLevel=1", "kafka.tools.StorageTool", "format", "--config", node.config]
        node.run([*tool, *(options or ["--cluster-id", "MkU3OEVBNTcwNTJENDM2Qg"])])
    for node in nodes:
        assert node.process.wait(SLOW_S) == 0, node.output()


def start(*nodes: Node) -> None:
    for node in nodes:
        node.start()
    wait_until_ready(nodes, SLOW_S if any(node.kafka for node in nodes) else None)


def wait_until_ready(nodes: Sequence[Node], seconds: int | None = None) -> None:
    names = ", ".join(str(node.folder) for node in nodes)
    # Each is asked in each round: one that has ended may be why the first is not ready.
    until(f"{names} to be ready", lambda: sum(node.is_ready() for node in nodes) == len(nodes), seconds=seconds)


@contextlib.contextmanager
def running(nodes: Sequence[Node]) -> Iterator[None]:
    """Runs nodes until the `with` ends. If it fails, their logs tell more."""
    try:
        start(*nodes)
        yield
    except BaseException:
        for node in nodes:
            print(f"--- {node.log_path}", *node.log().splitlines()[-40:], sep="\n", file=sys.stderr)
        raise
    finally:
        for node in nodes:
            node.kill()


@contextlib.contextmanager
def dev(folder: Path, count: int) -> Iterator[tuple[str, list[str]]]:
    """Runs `ottla dev`, with dev.log and data/ in the folder. Gives its brokers' addresses and its consoles' URLs."""
    server, ports = Server(folder, "dev.log"), free_ports(count)
    server.run([binary(), "dev", "--brokers", count, "--port", ports[0], "--data-dir", folder / "data"])

    def is_ready() -> bool:
        server.expect_running()
        return {"ready", "console"} <= set(re.findall(r"^(\w+): .*\n", server.output(), re.MULTILINE))

    try:
        until("ottla dev to be ready", is_ready, seconds=60)
        yield ",".join(f"127.0.0.1:{port}" for port in ports), re.findall(r"^broker .* (http://\S+)$", server.output(), re.MULTILINE)
    finally:
        server.stop(SLOW_S, status=None)


def obey(nodes: Sequence[Node]) -> None:
    alive = set(nodes)
    for line in sys.stdin:
        command, number = line.split()
        node = nodes[int(number) - 1]
        for other in alive:
            other.expect_running()
        if command == "start":
            node.start()
            alive.add(node)
        elif command == "kill":
            node.kill()
            alive.remove(node)
        elif command not in ("pid", "url"):
            sys.exit(f"Error: '{command}' is none of start, kill, pid and url")
        print(node.url if command == "url" else node.process.pid, flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("kind", choices=["nodes", "dev"])
    parser.add_argument("folder", type=lambda name: Path(name).absolute())
    parser.add_argument("--count", type=int, default=3)
    parser.add_argument("--port", type=int, help="the first of 3 * COUNT: for clients, then for the quorum, then for HTTP")
    parser.add_argument("--kafka", metavar="CLASS_PATH", help="runs Kafka instead of Ottla")
    parser.add_argument("--set", metavar="KEY=VALUE", action="append", default=[])
    options = parser.parse_args()
    clean_up_at_sigterm()
    if options.kind == "dev":
        with dev(options.folder, options.count) as (brokers, consoles):
            print(brokers, ",".join(consoles), flush=True)
            sys.stdin.read()
        return
    nodes = cluster(options.folder, options.count, dict(pair.split("=", 1) for pair in options.set), first_port=options.port)
    if options.kafka:
        format_kafka(nodes, options.kafka)
    with running(nodes):
        print(addresses(nodes), flush=True)
        obey(nodes)


if __name__ == "__main__":
    main()
