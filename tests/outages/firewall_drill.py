"""For scripts/bench.sh drill_firewall, whose --help describes it."""

import argparse
import itertools
import re
import sys
import time
from pathlib import Path

from confluent_kafka import KafkaException, Producer
from launcher import Node, running, scratch, start, wait_until_ready
from machines import Machines, filter_input
from secured import Authority, secure_listeners
from waiting import until
from whole_topics import (
    client_settings,
    create,
    read_committed,
    send,
    wait_for_whole_isrs,
)

PROTOCOLS = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]
VERDICTS = {"drop": "drop", "reject": "reject with tcp reset"}
PARTITIONS = range(3)
# Two sessions, in which a new controller would fence a broker that it does not hear.
WATCH_S = 4


class Drill:
    def __init__(self, folder: Path, to_controllers: str, to_brokers: str) -> None:
        self.controllers, self.brokers = machines.cluster(folder)
        self.nodes, self.written = self.controllers + self.brokers, []
        authority = Authority(folder, "authority")
        for node in self.nodes:
            protocols = {"CONTROLLER": to_controllers}
            if node in self.brokers or options.upgrade_from:
                protocols["INTERNAL"] = to_brokers
                node.configure({"inter.broker.listener.name": "INTERNAL"})
            secure_listeners(node, authority, protocols)
            node.binary = options.upgrade_from

    def run(self, firewall: str) -> str:
        if not options.upgrade_from:
            self.raise_firewall(firewall)
        with running(self.nodes):
            create(self.brokers, "replicated", 3)
            self.write("formed")
            if options.upgrade_from:
                self.upgrade()
                self.raise_firewall(firewall)
            create(self.brokers, "single", 1)
            broker_s = self.kill_broker(self.brokers[0])
            epochs = self.leader_epochs()
            assert epochs[0] > 0 and epochs[1] == epochs[2] == 0, f"not just the killed broker was fenced: leader epochs {epochs}"
            controller_s = self.kill_controller()
            assert self.leader_epochs() == epochs, "the new controller fenced a live broker"
            found = sorted(it.value() for it in read_committed(self.brokers, "replicated"))
            assert found == sorted(it.value() for it in self.written), found
        return f"broker {broker_s:.1f} s, controller {controller_s:.1f} s"

    def raise_firewall(self, firewall: str) -> None:
        for node in self.brokers:
            filter_input(node, self.controllers, f"tcp dport {{ {node.port}, {node.controller_port}, {node.http_port} }} {VERDICTS[firewall]}")

    def producer(self) -> Producer:
        return Producer(client_settings([node for node in self.brokers if node.is_running()]) | {"enable.idempotence": True})

    def write(self, value: str) -> None:
        self.written += send(self.producer(), "replicated", PARTITIONS, value)

    def leader_epochs(self) -> dict[int, int]:
        """A partition with one replica gets a new epoch whenever its broker is fenced, however briefly."""
        send(self.producer(), "single", PARTITIONS, "probe")
        return {it.partition(): it.leader_epoch() for it in read_committed(self.brokers, "single")}

    def upgrade(self) -> None:
        for node in reversed(self.nodes) if options.brokers_first else self.nodes:
            node.stop()
            self.write(f"node {node.id} stopped")
            node.binary = None
            node.start()
            wait_until_ready(self.nodes)
            wait_for_whole_isrs(self.brokers)

    def kill_broker(self, node: Node) -> float:
        node.kill()
        killed = time.monotonic()
        self.write("broker killed")
        took_s = time.monotonic() - killed
        start(node)
        wait_for_whole_isrs(self.brokers)
        return took_s

    def kill_controller(self) -> float:
        active = until("an active controller", lambda: re.search(r"active controller is node (\d)", self.controllers[0].readiness()))
        self.controllers[int(active[1]) - 1].kill()
        killed = time.monotonic()
        create(self.brokers, "later", 3)
        took_s = time.monotonic() - killed
        self.write("controller killed")
        time.sleep(WATCH_S)
        return took_s


parser = argparse.ArgumentParser(prog="bench.sh drill_firewall")
parser.add_argument("--controllers", nargs="+", choices=PROTOCOLS, default=PROTOCOLS)
parser.add_argument("--brokers", nargs="+", choices=PROTOCOLS, default=PROTOCOLS)
parser.add_argument("--firewall", nargs="+", choices=VERDICTS, default=VERDICTS)
parser.add_argument("--upgrade-from", type=lambda name: Path(name).absolute())
parser.add_argument("--brokers-first", action="store_true")
options = parser.parse_args()

with scratch() as work:
    machines, status = Machines(6), 0
    for case in itertools.product(options.controllers, options.brokers, options.firewall):
        to_controllers, to_brokers, firewall = case
        try:
            result = Drill(work / "-".join(case), to_controllers, to_brokers).run(firewall)
        except (AssertionError, KafkaException, TimeoutError) as failure:
            result, status = f"FAILED: {failure!r}", 1
        print(f"controllers {to_controllers:14} brokers {to_brokers:14} {firewall:6} {result}")
sys.exit(status)
