"""What the audit log adds to produce and fetch.

Two brokers with an authorizer, one without the audit log, take turns. Their client is no super user. It sends one record of
100 bytes in each Produce and gets one in each Fetch, so that the cost of a request is nearly all there is. The figure
is the median of the rounds' ratios of the brokers' CPU time, with its 95 % confidence interval. Needs Linux.

    ./scripts/bench.sh audit [ROUNDS]     (default 400)
"""

import argparse
import statistics
from pathlib import Path

from free_ports import free_ports
from launcher import Node, cluster, ottla, running, scratch, write_properties

# Many short rounds, since the machine's speed drifts by more than is looked for.
PRODUCED, FETCHED = 10_000, 2_000
LOGIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
PRODUCE = f"producer-perf-test --num-records {PRODUCED} --record-size 100 --throughput -1 --producer-props acks=1 batch.size=1 --producer.config"
FETCH = f"consumer-perf-test --messages {FETCHED} --fetch-size 1 --timeout 60000 --consumer.config"


def broker(folder: Path, port: int, is_audited: bool) -> Node:
    [node] = cluster(folder, 1, {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        "ottla.audit.enable": str(is_audited).lower(),
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "plain.sasl.jaas.config": f'{LOGIN} user_ada="secret";',
    })
    node.configure({"listeners": f"{node.settings['listeners']},SASL://127.0.0.1:{port}"})
    return node


def cpu_nanoseconds(node: Node) -> int:
    """Finer than the ticks of /proc/PID/stat, which are several percent of a round."""
    assert node.process
    return sum(int(file.read_text().split()[0]) for file in Path(f"/proc/{node.process.pid}/task").glob("*/schedstat"))


def microseconds(node: Node, port: int, command: str, client: Path) -> float:
    before = cpu_nanoseconds(node)
    ottla(*command.split(), client, "--topic", "load", "--bootstrap-server", f"127.0.0.1:{port}", seconds=600)
    return (cpu_nanoseconds(node) - before) / 1000


def measure(work: Path, rounds: int) -> None:
    ports = free_ports(2)
    nodes = [broker(work / "off", ports[0], False), broker(work / "on", ports[1], True)]
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": f'{LOGIN} username="ada" password="secret";'}
    client = write_properties(work / "client.properties", login)
    with running(nodes):
        for node in nodes:
            for line in ("topics --create --topic load", "acls --add --allow-principal User:ada --operation All --topic load --group *"):
                ottla(*line.split(), "--bootstrap-server", node.address)
        for what, command, requests in (("Produce", PRODUCE, PRODUCED), ("Fetch", FETCH, FETCHED)):
            costs: list[list[float]] = [[], []]
            for number in range(rounds):
                for side in (number % 2, 1 - number % 2):
                    costs[side].append(microseconds(nodes[side], ports[side], command, client) / requests)
            ratios = sorted(on / off for off, on in zip(*costs, strict=True))
            # The median's 95 % confidence interval, by ranks.
            rank = max(0, int(rounds / 2 - 0.98 * rounds**0.5) - 1)
            without, ratio = statistics.median(costs[0]), statistics.median(ratios)
            print(f"{what:8} {without:5.1f} µs without the audit log, {ratio:.3f} times that with it ({ratios[rank]:.3f} to {ratios[-1 - rank]:.3f})", flush=True)


parser = argparse.ArgumentParser(prog="bench.sh audit")
parser.add_argument("rounds", type=int, nargs="?", default=400)
with scratch() as folder:
    measure(folder, parser.parse_args().rounds)
