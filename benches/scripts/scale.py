"""What ten times the size costs: of partitions, of a group's members, and a failover among 30 brokers.

    ./scripts/bench.sh scale [partitions] [members] [brokers] [--partitions 10000] [KEY=VALUE...]

- partitions: a controller and two brokers get topics of 100 partitions with two replicas, and a second cluster ten times as many.
  Each step counts the CPU time of all nodes until they are calm again, less what they use when idle. The small
  size counts with the median of three runs. Needs 4 GB of memory.
- members: half of a group of the consumer protocol leaves, and another member's heartbeat follows each.
- brokers: three controllers and 30 brokers, with default timeouts and 3,000 partitions. One broker is killed.

The settings are the nodes'.
"""

import argparse
import collections
import functools
import re
import resource
import statistics
import time
import urllib.request
from collections.abc import Callable, Sequence

from heartbeats import JOIN, LEAVE, Coordinator
from launcher import Node, cluster, ottla, running, scratch, start
from waiting import eventually, until

LONG_S = 1800
REPEATS = 10

parser = argparse.ArgumentParser(prog="bench.sh scale")
parser.add_argument("--partitions", type=int, default=10_000)
parser.add_argument("words", nargs="*", metavar="SECTION or KEY=VALUE")
options = parser.parse_intermixed_args()
settings = dict(word.split("=", 1) for word in options.words if "=" in word)
sections = [word for word in options.words if "=" not in word] or ["partitions", "members", "brokers"]


def tool(node: Node, line: str) -> str:
    return ottla(*line.split(), "--bootstrap-server", node.address, seconds=LONG_S).stdout


def leaders(node: Node, topic: str) -> list[str]:
    return re.findall(r"Leader: (\S+)", tool(node, f"topics --describe --topic {topic}"))


def scrape(node: Node) -> bytes:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{node.url}/metrics", timeout=LONG_S) as page:
        return bytes(page.read())


def megabytes(node: Node) -> float:
    with open(f"/proc/{node.process.pid}/status") as status:
        return int(re.findall(r"RssAnon:\s+(\d+)", status.read())[0]) / 1e3


class Meter:
    """The CPU time of nodes, over their restarts."""

    def __init__(self, nodes: Sequence[Node]) -> None:
        self.nodes, self.ended_s = nodes, 0.0

    def seconds(self) -> float:
        # The clock of another process, as clock_getcpuclockid names it.
        return self.ended_s + sum(time.clock_gettime(~node.process.pid << 3 | 2) for node in self.nodes if node.is_running())

    def end(self, how: Callable[[], object]) -> None:
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        how()
        self.ended_s += sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before

    def rate(self, seconds: float) -> float:
        before = self.seconds()
        time.sleep(seconds)
        return (self.seconds() - before) / seconds

    def cost(self, step: Callable[[], object]) -> tuple[float, float]:
        """The CPU seconds of the step and what follows from it, and the seconds of the step."""
        before, began = self.seconds(), time.monotonic()
        step()
        took = time.monotonic() - began
        until("calm", lambda: self.rate(1) < 0.25, seconds=LONG_S)
        used, passed = self.seconds() - before, time.monotonic() - began
        # The median leaves out the rounds of housekeeping, which would count for the whole step.
        return used - statistics.median(self.rate(1) for _ in range(5)) * passed, took


def with_partitions(count: int) -> dict[str, tuple[float, float]]:
    patient = {"auto.leader.rebalance.enable": "false", "ottla.scrub.enable": "false", "broker.session.timeout.ms": 9_000}
    with scratch() as work:
        controller, first, second = nodes = cluster(work, 3, patient | settings, voters=1)
        controller.configure({"process.roles": "controller", "listeners": f"CONTROLLER://{controller.controller}"})
        meter, topics = Meter(nodes), [f"t{number:05}" for number in range(count // 100)]

        def create(names: Sequence[str], partitions: int) -> None:
            for name in names:
                tool(first, f"topics --create --topic {name} --partitions {partitions} --replication-factor 2")

        def create_all() -> None:
            create(topics, 100)
            until("the logs", lambda: all((node.data / f"{topics[-1]}-99").exists() for node in (first, second)), seconds=LONG_S)

        def fail_over() -> None:
            meter.end(second.kill)
            until("new leaders", lambda: set(leaders(first, topics[-1])) == {str(first.id)}, lambda: time.sleep(0.5), seconds=LONG_S)

        def bring_back(node: Node) -> None:
            node.start()
            until("the broker", node.is_ready, lambda: time.sleep(1), seconds=LONG_S)

        with running(nodes):
            costs = {"creation": meter.cost(create_all)}
            print(f"{count} partitions: {megabytes(first):.0f} MB on a broker; idle, the nodes use {meter.rate(10):.1%} of a core", flush=True)
            costs[f"{REPEATS} scrapes"] = meter.cost(lambda: [scrape(first) for _ in range(REPEATS)])
            costs["100 more topics"] = meter.cost(lambda: create([f"more{number}" for number in range(100)], 1))
            costs["failover"] = meter.cost(fail_over)
            costs["return"] = meter.cost(lambda: bring_back(second))
            costs["shutdown"] = meter.cost(lambda: meter.end(lambda: first.stop(LONG_S)))
            costs["restart"] = meter.cost(lambda: bring_back(first))
            assert not tool(first, "topics --describe --under-replicated-partitions").strip()
            logged = sum(node.log().count(" WARN ") for node in nodes)
            costs["deletion"] = meter.cost(lambda: [tool(first, f"topics --delete --topic {name}") for name in topics])
            print(f"the deletion has caused {sum(node.log().count(' WARN ') for node in nodes) - logged} warnings", flush=True)
    return costs


def with_members(count: int) -> dict[str, tuple[float, float]]:
    with scratch() as work:
        (node,) = cluster(work, 1, settings)
        with running([node]):
            tool(node, f"topics --create --topic orders --partitions {count}")
            # Its FindCoordinator creates the topic of offsets.
            ottla("consumer-groups", "--bootstrap-server", node.address, "--describe", "--group", "any", check=False)
            groups = [Coordinator(node.address, f"group-{number}") for number in range(REPEATS)]
            epochs = {}
            for group in groups:
                eventually("a coordinator", functools.partial(group.consumer, "m0", JOIN, "orders"))
                epochs[group] = {f"m{number}": group.consumer(f"m{number}", JOIN, "orders") for number in range(count)}

            def beat(group: Coordinator, member: str) -> None:
                epochs[group][member] = group.consumer(member, epochs[group][member], "orders")

            def leave() -> None:
                for group in groups:
                    for number in range(0, count, 2):
                        group.consumer(f"m{number}", LEAVE, "orders")
                        beat(group, f"m{number + 1}")

            time.sleep(1)
            for group in groups * 3:
                for member in epochs[group]:
                    beat(group, member)
            return {f"half of {REPEATS} groups leaves": Meter([node]).cost(leave)}


def compare(unit: str, measure: Callable[[int], dict[str, tuple[float, float]]], count: int) -> None:
    # The small steps take less than a second, so one run says little.
    before, large, *after = (measure(size) for size in (count, 10 * count, count, count))
    small = {step: sorted(run[step] for run in (before, *after))[1] for step in large}
    print(f"\n| CPU seconds (and seconds) | {count:,} {unit} | {10 * count:,} | ratio |\n|---|---|---|---|")
    for step, (used, took) in small.items():
        print(f"| {step} | {used:.2f} ({took:.1f}) | {large[step][0]:.2f} ({large[step][1]:.1f}) | {large[step][0] / used:.1f} |", flush=True)


def among_brokers() -> None:
    with scratch() as work:
        nodes = cluster(work, 33, settings, voters=3)
        for node in nodes[:3]:
            node.configure({"process.roles": "controller", "listeners": f"CONTROLLER://{node.controller}"})
        first, victim = nodes[3], nodes[-1]
        with running(nodes[:3]):
            start(*nodes[3:])
            tool(first, "topics --create --topic clicks --partitions 3000 --replication-factor 3")
            time.sleep(10)
            print(f"\n33 idle nodes use {Meter(nodes).rate(5):.0%} of a core")
            before, began = leaders(first, "clicks"), time.monotonic()
            victim.kill()
            until("new leaders", lambda: not {str(victim.id), "none"} & set(leaders(first, "clicks")))
            took = time.monotonic() - began
            moved = [(old, new) for old, new in zip(before, leaders(first, "clicks"), strict=True) if old != new]
            heirs = collections.Counter(new for old, new in moved if old == str(victim.id))
            print(f"30 brokers: new leaders after {took:.2f} s. {len(heirs)} brokers share {heirs.total()} partitions, none more than")
            print(f"{max(heirs.values())}; {len(moved) - heirs.total()} other leaders have moved")


if "partitions" in sections:
    compare("partitions", with_partitions, options.partitions)
if "members" in sections:
    compare("members", with_members, 200)
if "brokers" in sections:
    among_brokers()
