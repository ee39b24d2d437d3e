"""Brokers with a store, and the commands of their operator."""

import re
import urllib.request
from pathlib import Path

from launcher import Node, addresses, binary, cluster, ottla
from waiting import PATIENCE_S, pause, until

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
        self.nodes = cluster(work, count, QUICK | settings)
        for node in self.nodes:
            # A node that loses its data stays a voter.
            node.configure({"metadata.log.dir": node.folder / "metadata"})
        self.servers = addresses(self.nodes)

    def command(self, name: str, *arguments) -> list:
        return [binary(), name, "--bootstrap-server", addresses([node for node in self.nodes if node.is_running()]), *map(str, arguments)]

    def tool(self, name: str, *arguments, status: int | None = 0, seconds: int = PATIENCE_S) -> str:
        """Gives both outputs of a command, which must end with `status` unless that is None."""
        done = ottla(*self.command(name, *arguments)[1:], check=False, seconds=seconds)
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
            if node.is_running():
                with urllib.request.urlopen(f"{node.url}/metrics", timeout=PATIENCE_S) as response:
                    total += sum(float(line.split()[-1]) for line in response.read().decode().splitlines() if line.startswith(name))
        return int(total)

    def local_bytes(self, node: Node, topic: str) -> int:
        """The size of a node's segments of the topic."""
        total = 0
        for file in node.data.glob(f"{topic}-*/*.log"):
            try:
                total += file.stat().st_size
            except FileNotFoundError:
                pass
        return total
