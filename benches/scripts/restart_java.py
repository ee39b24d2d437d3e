"""Restarts each of three nodes in turn, while a Java producer with Kafka's defaults writes.

The nodes are brokers and controllers. Prints the longest time between two acknowledgements of one partition around each
restart, and whether every record is there once. `restart` does the same with librdkafka.
Needs a JDK (25 or later) and Maven, which fetches Kafka's client.

    ./scripts/bench.sh restart_java [ROUNDS]     how often each node is restarted (default 5)
"""

import argparse
import os
import subprocess
import sys
import time

from kafka_jars import compile_program
from launcher import SLOW_S, addresses, cluster, ottla, scratch, spawn, start
from waiting import pause, until

parser = argparse.ArgumentParser(prog="bench.sh restart_java")
parser.add_argument("rounds", type=int, nargs="?", default=5)
rounds = parser.parse_args().rounds


def end_period(name: str, after_s: float) -> None:
    """The sleep is a part of what is measured."""
    time.sleep(after_s)
    print(name, file=producer.stdin, flush=True)


with scratch() as work:
    program, nodes = compile_program(work, "RestartBench"), cluster(work, 3)
    topics = ["topics", "--bootstrap-server", addresses(nodes)]
    start(*nodes)
    ottla(*topics, "--create", "--topic", "restart", "--partitions", 3, "--replication-factor", 3, "--config", "min.insync.replicas=2")
    producer = spawn(program, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, env=os.environ | {"BOOTSTRAP": addresses(nodes)})
    end_period("the start", 3)
    end_period("undisturbed", 3)
    for node in nodes * rounds:
        node.stop()
        start(node)
        until("all replicas to be in sync", lambda: not ottla(*topics, "--describe", "--under-replicated-partitions", check=False).stdout, pause)
        end_period(f"node {node.id} restarted", 0.5)
    producer.communicate(timeout=SLOW_S)
    sys.exit(producer.returncode)
