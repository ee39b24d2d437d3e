"""Times a new node from its start to the line that tests wait for, and to the first record that a new group reads.
scripts/bench.sh container_start runs it.

    start_times.py RUNS [FOLDER_OF_KAFKAS_JARS]
"""

import os
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

from confluent_kafka import Consumer, Producer
from folder_engine import FolderContainer, FolderNetwork, open_image

READY = "Kafka Server started"
CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"
# What kafka-server-start.sh gives the JVM.
JVM = "-Xmx1G -Xms1G -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 -Djava.awt.headless=true".split()


def settings(host: str) -> dict:
    """As Testcontainers sets them."""
    return {
        "node.id": "1",
        "process.roles": "broker,controller",
        "listeners": "PLAINTEXT://:9092,CONTROLLER://:9093",
        "advertised.listeners": f"PLAINTEXT://{host}:9092",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": "1@localhost:9093",
        "offsets.topic.replication.factor": "1",
        "offsets.topic.num.partitions": "1",
        "group.initial.rebalance.delay.ms": "0",
    }


class TimedContainer(FolderContainer):
    def before_command(self) -> None:
        self.started = time.monotonic()


@contextmanager
def ottla():
    network = FolderNetwork(IMAGE)
    network.container_class = TimedContainer
    host = f"{network.subnet}.2"
    try:
        node = network.run(env={"KAFKA_" + key.upper().replace(".", "_"): value for key, value in settings(host).items()})
        yield node.started, host, lambda: node.logs()[0]
    finally:
        network.remove()


@contextmanager
def kafka():
    """Formats and starts, as Kafka's images do at a container's first start."""
    with tempfile.TemporaryDirectory() as folder, open(f"{folder}/log", "w") as log:
        file = Path(folder, "server.properties")
        file.write_text("".join(f"{key}={value}\n" for key, value in {**settings("127.0.0.1"), "log.dirs": f"{folder}/data"}.items()))
        java = ["java", *JVM, "-Dlog4j2.level=INFO", "-cp", f"{JARS}/*"]
        storage, server = [*java, "kafka.tools.StorageTool"], [*java, "kafka.Kafka"]
        if home := os.environ.get("KAFKA_HOME"):
            storage, server = [f"{home}/bin/kafka-storage.sh"], [f"{home}/bin/kafka-server-start.sh"]
        started = time.monotonic()
        subprocess.run([*storage, "format", "-t", CLUSTER_ID, "-c", file], check=True, stdout=log)
        with subprocess.Popen([*server, file], stdout=log, stderr=log) as broker:
            try:
                yield started, "127.0.0.1", Path(log.name).read_text
            finally:
                broker.kill()


def measure(start) -> tuple[float, float]:
    with start() as (started, host, output):
        while READY not in output():
            assert time.monotonic() < started + 120, f"waited 120 s for '{READY}':\n{output()[-2000:]}"
            time.sleep(0.005)
        ready = time.monotonic() - started
        server = {"bootstrap.servers": f"{host}:9092"}
        producer = Producer(server)
        producer.produce("orders", b"one")
        assert producer.flush(60) == 0, "the record was not written in 60 s"
        consumer = Consumer({**server, "group.id": "readers", "auto.offset.reset": "earliest"})
        consumer.subscribe(["orders"])
        record = consumer.poll(60)
        read = time.monotonic() - started
        assert record is not None and record.value() == b"one", "the record was not read in 60 s"
        consumer.close()
        del producer
        return ready, read


def report(name: str, start) -> None:
    times = zip(*(measure(start) for _ in range(RUNS)))
    print(f"| {name} |", *(f"{statistics.median(some):.2f} s ({min(some):.2f} to {max(some):.2f}) |" for some in times), flush=True)


RUNS, JARS = int(sys.argv[1]), sys.argv[2] if len(sys.argv) > 2 else None
IMAGE = open_image()
size = sum(path.lstat().st_size for path in IMAGE.root.rglob("*"))
print(f"The image has {size / 1e6:.1f} MB, of which the binary has {(IMAGE.root / 'usr/local/bin/ottla').stat().st_size / 1e6:.1f} MB.\n")
print(f"| median of {RUNS} | start to ready | start to the first record that a new group reads |\n|---|---|---|")
report("Ottla", ottla)
if JARS or os.environ.get("KAFKA_HOME"):
    report("Kafka", kafka)
