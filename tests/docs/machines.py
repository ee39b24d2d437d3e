"""The machines of the pages, on this one: each node has a folder, and free ports instead of the pages' own."""

import os
import pathlib
import re
import ssl
import subprocess
import sys
import tempfile
import time
import traceback
import urllib.error
import urllib.request

from free_ports import free_ports
from launcher import Server
from page import lines_of
from waiting import PATIENCE_S, until

PORTS = (9092, 9093, 9094, 9095, 8080)
MOST_NODES = 5
TRIO = (1, 2, 3)

# An open cluster, as it is before the pages begin.
OPEN_NODE = """\
process.roles=broker,controller
controller.quorum.voters=1@node-1:9093,2@node-2:9093,3@node-3:9093
listeners=PLAINTEXT://node-1:9092,CONTROLLER://node-1:9093
controller.listener.names=CONTROLLER
log.dirs=/disks/1,/disks/2
offsets.topic.num.partitions=1
transaction.state.log.num.partitions=1
group.initial.rebalance.delay.ms=0"""

# `ssh` enters a node's folder, and `systemctl` signals the process whose id stands there.
STAND_INS = {
    "ssh": 'cd "$1" && exec sh -c "$2"',
    "systemctl": '[ "$1 $2 $4" = "kill --signal ottla" ] && kill -s "$3" "$(cat pid)"',
}


class Machines:
    def __init__(self, work: pathlib.Path) -> None:
        self.work, self.running, self.settings = work, {}, {}
        self.first_port = free_ports(MOST_NODES * len(PORTS))[0]
        # The port at which tools find the nodes, and what each of their commands gets besides.
        self.client_port, self.tool_options = 9092, ""
        (work / "bin").mkdir()
        (work / "bin/ottla").symlink_to(pathlib.Path(os.environ["OTTLA"]).resolve())
        for name, body in STAND_INS.items():
            (work / "bin" / name).write_text(f"#!/bin/sh\n{body}\n")
            (work / "bin" / name).chmod(0o755)

    def port(self, node: int, port: int) -> int:
        return self.first_port + (node - 1) * len(PORTS) + PORTS.index(port)

    def folder(self, node: int) -> pathlib.Path:
        return self.work / f"node-{node}"

    def servers(self) -> str:
        brokers = [node for node in sorted(self.running) if "broker" in self.settings[node]["process.roles"]]
        return ",".join(f"localhost:{self.port(node, self.client_port)}" for node in brokers or [1])

    def local(self, text: str, node: int = 1) -> str:
        """Puts this machine's addresses and paths in the place of the pages'."""
        address = lambda found: f"localhost:{self.port(int(found[1] or node), int(found[2]))}"
        text = re.sub(r"(?:node-(\d)|localhost|(?<=//)):(\d{4})\b", address, text)
        text = text.replace("/backup/monday/node-1", f"/backup/monday/node-{node}")
        return text.replace("/disks/", f"{self.folder(node)}/disks/").replace("/backup/", f"{self.work}/backup/")

    def configure(self, node: int, block: str) -> None:
        """Writes lines that are meant for node 1 into a node's file. A key without a value is removed."""
        settings = self.settings.setdefault(node, {"ottla.http.listeners": "http://localhost:8080"})
        for line in lines_of(block.replace("://node-1:", f"://node-{node}:")):
            key, has_value, value = line.partition("=")
            if has_value:
                settings[key] = value
            else:
                del settings[key]
        settings["node.id"] = node
        self.folder(node).mkdir(exist_ok=True)
        for store in self.work.glob("*.pem"):
            (self.folder(node) / store.name).write_bytes(store.read_bytes())
        text = "".join(f"{key}={value}\n" for key, value in settings.items())
        (self.folder(node) / "server.properties").write_text(self.local(text, node))

    def start(self, node: int, *options: str) -> None:
        server = self.running[node] = Server(self.folder(node), "log")
        server.run([self.work / "bin/ottla", "broker", "--config", "server.properties", *options])
        (self.folder(node) / "pid").write_text(str(server.process.pid))

    def start_trio(self, more: str = "") -> None:
        for node in TRIO:
            self.configure(node, f"{OPEN_NODE}\n{more}".strip())
            self.start(node)
        self.await_health(*TRIO)

    def stop(self, node: int) -> None:
        self.running[node].stop()
        del self.running[node]

    def kill(self, *nodes: int) -> None:
        for node in nodes:
            self.running[node].process.kill()
        for node in nodes:
            self.running.pop(node).process.wait()

    def restart_one_by_one(self, block: str = "") -> None:
        for node in sorted(self.running):
            self.stop(node)
            if block:
                self.configure(node, block)
            self.start(node)
            self.await_health(node)

    def url(self, node: int) -> str:
        return self.local(self.settings[node]["ottla.http.listeners"], node)

    def await_health(self, *nodes: int) -> None:
        for node in nodes:
            self.run_until(f"ottla health --url {self.url(node)}")

    def get(self, node: int, path: str, headers: dict | None = None) -> tuple[int, str]:
        url = self.url(node) + path
        trust = ssl.create_default_context(cafile=self.work / "authority.pem") if url.startswith("https") else None
        if trust:
            # As Prometheus and curl do.
            trust.verify_flags &= ~ssl.VERIFY_X509_STRICT
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trust))
        try:
            response = opener.open(urllib.request.Request(url, headers=headers or {}), timeout=PATIENCE_S)
        except urllib.error.HTTPError as refusal:
            response = refusal
        return response.status, response.read().decode()

    def attempt(self, command: str, on: int | None = None) -> tuple[int, str]:
        """Runs a command in the operator's shell, or in that of a node's machine."""
        if "ottla " in command and not re.search(r"--command-config|--config ", command):
            command += self.tool_options
        environment = {**os.environ, "PATH": f"{self.work}/bin:{os.environ['PATH']}", "OTTLA_BOOTSTRAP_SERVER": self.servers()}
        done = subprocess.run(
            ["timeout", str(PATIENCE_S), "bash", "-ec", self.local(command, on or 1)],
            cwd=self.folder(on) if on else self.work, env=environment,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        )
        return done.returncode, done.stdout

    def run(self, command: str, says: str = "", code: int = 0, on: int | None = None) -> str:
        ended, output = self.attempt(command, on)
        assert ended == code and says in output, f"$ {command}\nended with {ended}; expected were {code} and '{says}':\n{output}"
        return output

    def run_until(self, command: str, says: str = "", code: int = 0, without: str | None = None) -> str:
        """For what another node learns a moment later."""
        last = [None, ""]

        def has_come() -> bool:
            last[:] = self.attempt(command)
            return last[0] == code and says in last[1] and (without is None or without not in last[1])

        try:
            until(f"`{command}` to end with {code} and say '{says}'", has_come)
        except AssertionError as failure:
            raise AssertionError(f"{failure}; it ended with {last[0]}:\n{last[1]}") from None
        return last[1]


def follow(*stories: list) -> None:
    """Takes the steps of each story on new machines. Arguments of the program choose stories by one of their steps."""
    has_failed = False
    for steps in stories:
        if sys.argv[1:] and not {step.__name__ for step in steps} & set(sys.argv[1:]):
            continue
        with tempfile.TemporaryDirectory() as work:
            here = Machines(pathlib.Path(work).resolve())
            try:
                for step in steps:
                    began = time.monotonic()
                    step(here)
                    print(f"  {step.__name__}: {time.monotonic() - began:.1f} s", flush=True)
            except Exception:
                has_failed = True
                for log in sorted(here.work.glob("node-*/log")):
                    print(f"--- {log.parent.name}", *log.read_text().splitlines()[-5:], sep="\n")
                print(traceback.format_exc(), flush=True)
            finally:
                here.kill(*here.running)
    if has_failed or sys.argv[1:]:
        sys.exit(has_failed)
