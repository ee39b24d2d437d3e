"""A fourth broker joins and gets its share by itself, while a producer writes.

Three brokers have 3,000 partitions with two replicas, and 10 GB on their disks. Measures how long the balance takes, how much is
copied beside the least possible (what the new broker gets), and how long the producer waits for its acknowledgements before
and meanwhile. Needs 13 GB of disk.

    ./scripts/bench.sh balance [--topics 30] [KEY=VALUE...]

Each topic has 100 partitions. The settings are the brokers', such as ottla.balance.bytes.per.second.
"""

import argparse
import re
import subprocess
import time

from launcher import cluster, ottla, scratch, start
from waiting import until

parser = argparse.ArgumentParser(prog="bench.sh balance")
parser.add_argument("--topics", type=int, default=30)
parser.add_argument("settings", nargs="*", metavar="KEY=VALUE")
options = parser.parse_args()


def tool(line: str) -> str:
    return ottla(*line.split(), "--bootstrap-server", first[0].address, seconds=1800).stdout


def print_p99(when: str) -> None:
    """The producer writes 1,000 records of 1 kB a second for 20 s."""
    said = tool("producer-perf-test --topic clients --num-records 20000 --record-size 1000 --throughput 1000 --producer-props acks=all")
    print(f"p99 {when}:", re.findall(r"(\d+ ms) 99th", said)[-1], flush=True)


with scratch() as work:
    settings = {"ottla.balance": "automatic", "ottla.balance.after.ms": "5000"} | dict(pair.split("=", 1) for pair in options.settings)
    *first, fourth = cluster(work, 4, settings, voters=1)
    start(*first)
    tool("topics --create --topic clients --partitions 6 --replication-factor 2")
    for topic in range(1, options.topics + 1):
        tool(f"topics --create --topic t{topic} --partitions 100 --replication-factor 2")
        tool(f"producer-perf-test --topic t{topic} --num-records 16700 --record-size 10000 --throughput -1 --producer-props acks=all linger.ms=20")
    print("on the disks:", subprocess.check_output(["du", "-shc", *(node.data for node in first)], text=True).split()[-2])
    for _ in range(3):
        print_p99("before")

    start(fourth)
    began = time.monotonic()
    print(*tool("brokers --balance").splitlines()[:6], sep="\n")
    is_even = "cluster: partitions are spread evenly over the brokers"
    until("the balance", lambda: is_even in tool("timeline"), lambda: print_p99("meanwhile"), seconds=1800)
    print(f"balanced within {time.monotonic() - began:.0f} s")
    print(tool("brokers --list"), end="")
