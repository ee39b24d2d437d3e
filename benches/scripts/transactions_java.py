"""Transactions of Java producers on Ottla and on Kafka 4.4.

Three brokers each, one after the other on the same machine. A transaction has 100 records of 1 KiB over 10 partitions with three
replicas. There is one producer, then 50. Needs a JDK (25 or later) and Maven, which fetches Kafka.

    ./scripts/bench.sh transactions_java [SECONDS]     for each figure (default 20)
"""

import argparse
import os
import subprocess

from kafka_jars import class_path, compile_program
from launcher import addresses, cluster, format_kafka, running, scratch

parser = argparse.ArgumentParser(prog="bench.sh transactions_java")
parser.add_argument("seconds", type=int, nargs="?", default=20)
seconds = parser.parse_args().seconds

with scratch() as work:
    program = compile_program(work, "TransactionsBench")
    for name in ("Ottla", "Kafka"):
        nodes = cluster(work / name, 3)
        if name == "Kafka":
            format_kafka(nodes, class_path())
        with running(nodes):
            subprocess.check_call([*program, name, str(seconds)], stderr=subprocess.DEVNULL, env=os.environ | {"BOOTSTRAP": addresses(nodes)})
