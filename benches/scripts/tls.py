"""One broker of Ottla and one of Kafka 4.4, with TLS and without.

Measures how much goes through, and how much CPU time that costs the broker. Then it measures how long a producer waits for its
acknowledgements while others fail to authenticate at Ottla, 1,000 times a second.
Needs Linux, openssl, a JDK (25 or later) and Maven, which fetches Kafka.

    ./scripts/bench.sh tls [MEGABYTES]     for each figure (default 1000)
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from free_ports import free_ports
from kafka_jars import class_path
from launcher import (
    SLOW_S,
    Node,
    cluster,
    format_kafka,
    ottla,
    running,
    scratch,
    spawn,
    write_properties,
)

parser = argparse.ArgumentParser(prog="bench.sh tls")
parser.add_argument("megabytes", type=int, nargs="?", default=1000)
MEGABYTES = parser.parse_args().megabytes
TLS, SASL = free_ports(2)


def make_certificate() -> None:
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=node"
    files = "-addext subjectAltName=DNS:localhost -keyout node.key -out node.crt"
    subprocess.run(f"{request} {files}".split(), cwd=work, check=True, capture_output=True)
    (work / "node.pem").write_text((work / "node.key").read_text() + (work / "node.crt").read_text())


def broker(name: str, more_listeners: str = "") -> Node:
    [node] = cluster(work / name, 1, host="localhost")
    node.configure({
        "listeners": f"{node.settings['listeners']},SSL://localhost:{TLS}{more_listeners}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "offsets.topic.replication.factor": 1,
        "group.initial.rebalance.delay.ms": None,
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": work / "node.pem",
    })
    return node


def tool(port: int, line: str, *more: object) -> str:
    """The last line that it prints."""
    return ottla(*line.split(), *more, "--topic", "load", "--bootstrap-server", f"localhost:{port}", seconds=1800).stdout.splitlines()[-1]


def cpu_seconds(node: Node) -> float:
    fields = Path(f"/proc/{node.process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def measure(node: Node, has_tls: bool, megabytes: int) -> list[str]:
    trust = {"security.protocol": "SSL", "ssl.truststore.type": "PEM", "ssl.truststore.location": work / "node.crt"}
    client, port = write_properties(work / "client.properties", trust if has_tls else {}), TLS if has_tls else node.port
    produce = f"--num-records {megabytes * 1000} --record-size 1000 --throughput -1 --producer-props acks=1 batch.size=65536 linger.ms=5"
    lines = []
    for what, command, pattern in [
        ("produce", f"producer-perf-test {produce} --producer.config", r"\(([\d.]+) MB"),
        ("consume", f"consumer-perf-test --messages {megabytes * 1000} --hide-header --timeout 60000 --consumer.config", r"^(?:[^,]*, *){3}([\d.]+)"),
    ]:
        before = cpu_seconds(node)
        speed = float(re.findall(pattern, tool(port, command, client))[0])
        lines.append(f"{what:8} {speed:6.0f} MB/s {(cpu_seconds(node) - before) * 1000 / megabytes:6.2f} broker CPU s/GB")
    return lines


def measure_both(name: str, node: Node) -> None:
    tool(node.port, "topics --create --partitions 1 --replication-factor 1")
    # The first records go through cold code.
    for has_tls in (False, True):
        measure(node, has_tls, 200)
    for has_tls, kind in ((False, "plain"), (True, "TLS")):
        for line in measure(node, has_tls, MEGABYTES):
            print(f"{name + ', ' + kind:14} {line}", flush=True)


def print_waits(when: str, node: Node) -> None:
    said = tool(node.port, "producer-perf-test --num-records 20000 --record-size 1000 --throughput 1000 --producer-props acks=all")
    print(f"{when}:", re.findall(r"(\d+ ms 50th.*)\.", said)[0], flush=True)


with scratch() as work:
    make_certificate()
    ours, kafka = broker("ottla", f",SASL://localhost:{SASL}"), broker("kafka")
    users = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_ada="secret";'
    ours.configure({"sasl.enabled.mechanisms": "PLAIN", "plain.sasl.jaas.config": users})
    with running([ours]):
        measure_both("Ottla", ours)
        print_waits("a producer waits", ours)
        logins = spawn([sys.executable, "-m", "failing_logins", SASL, 1000, 22])
        print_waits("while logins fail", ours)
        assert logins.wait(SLOW_S) == 0
    shutil.rmtree(ours.data)
    format_kafka([kafka], class_path())
    with running([kafka]):
        measure_both("Kafka", kafka)
