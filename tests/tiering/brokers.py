"""Brokers with a store, and the commands of their operator."""

import os
import re
import subprocess
import time
import urllib.request
from pathlib import Path

from secured import Node, combined, free_ports
from waiting import PATIENCE_S, until

# Tiering in seconds.
QUICK = {
    "remote.log.manager.task.interval.ms": 200,
    "remote.log.manager.task.retry.backoff.ms": 100,
    "remote.log.manager.task.retry.backoff.max.ms": 500,
    "log.retention.check.interval.ms": 200,
    "log.initial.task.delay.ms": 0,
    "log.segment.delete.delay.ms": 0,
    "rlmm.config.remote.log.metadata.topic.num.partitions": 3,
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
}


class Brokers:
    def __init__(self, work: Path, count: int, settings: dict) -> None:
        ports = free_ports(3 * count)
        self.addresses, controllers = [f"127.0.0.1:{port}" for port in ports[:count]], ports[count : 2 * count]
        own = lambda index: {
            "listeners": f"PLAINTEXT://{self.addresses[index]},CONTROLLER://localhost:{controllers[index]}",
            # A node that loses its data stays a voter.
            "metadata.log.dir": work / f"node-{index + 1}/metadata",
        }
        self.nodes = [
            Node(work / f"node-{index + 1}", ports[2 * count + index], combined(index, controllers) | own(index) | QUICK | settings)
            for index in range(count)
        ]
        self.servers = ",".join(self.addresses)

    def command(self, name: str, *arguments) -> list:
        living = [address for address, node in zip(self.addresses, self.nodes) if node.process.poll() is None]
        return [os.environ["OTTLA"], name, "--bootstrap-server", ",".join(living), *map(str, arguments)]

    def tool(self, name: str, *arguments, status: int | None = 0, seconds: int = PATIENCE_S) -> str:
        """Gives both outputs of a command, which must end with `status` unless that is None."""
        done = subprocess.run(self.command(name, *arguments), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=seconds)
        assert status in (None, done.returncode), f"{name} {arguments} ended with {done.returncode}:\n{done.stdout}"
        return done.stdout

    def create(self, topic: str, replicas: str, settings: dict) -> None:
        options = [word for key, value in settings.items() for word in ("--config", f"{key}={value}")]
        self.tool("topics", "--create", "--topic", topic, "--replica-assignment", replicas, *options)

    def alter(self, topic: str, settings: str) -> None:
        self.tool("configs", "--alter", "--topic", topic, "--add-config", settings)

    def offset(self, topic: str, point: str | int) -> int:
        """Of partition 0; -1 if there is none."""
        found = re.search(rf"^{topic}:0:(\d+)$", self.tool("get-offsets", "--topic", topic, "--time", point, status=None), re.M)
        return int(found[1]) if found else -1

    def until_said(self, pattern: str, *command) -> str:
        """Repeats a command until its output matches, and gives that."""
        said = []
        try:
            until(f"'{pattern}' from {command}", lambda: said.append(self.tool(*command, status=None)) or re.search(pattern, said[-1]), pause)
        except AssertionError as failure:
            raise AssertionError(f"{failure}; the last output was:\n{said[-1]}") from None
        return said[-1]

    def metric(self, name: str) -> int:
        """The sum over the living nodes of all series that begin with `name`."""
        total = 0
        for node in self.nodes:
            if node.process.poll() is None:
                with urllib.request.urlopen(f"{node.url}/metrics", timeout=PATIENCE_S) as response:
                    total += sum(float(line.split()[-1]) for line in response.read().decode().splitlines() if line.startswith(name))
        return int(total)

    def local_bytes(self, node: Node, topic: str) -> int:
        """The size of a node's segments of the topic."""
        total = 0
        for file in node.settings["log.dirs"].glob(f"{topic}-*/*.log"):
            try:
                total += file.stat().st_size
            except FileNotFoundError:
                pass
        return total


def pause() -> None:
    """Between attempts that each start a process."""
    time.sleep(0.2)


def start(node: Node) -> None:
    node.start()
    until(f"{node.url} to be ready", node.is_ready)
