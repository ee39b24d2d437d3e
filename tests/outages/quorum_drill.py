"""For scripts/bench.sh drill_outage, whose --help describes it.

A load program takes the number of partitions, two plain topics and one for transactions. It prints `MILLISECONDS CLIENT` and one of:

    acknowledged|read TOPIC PARTITION OFFSET VALUE
    committed TOPIC PARTITION OFFSET                   the group has committed or fetched this offset
    error TEXT

A transaction writes one value to all partitions: "aborted", or a new one.
"""

import argparse
import itertools
import os
import re
import sys
import time
from collections import Counter, defaultdict
from pathlib import Path
from typing import NamedTuple

from kafka_jars import compile_program
from launcher import (
    SLOW_S,
    Server,
    addresses,
    running,
    scratch,
    start,
    wait_until_ready,
)
from machines import Machines, filter_input
from waiting import eventually, until
from whole_topics import create, metadata, read_committed, wait_for_whole_isrs

# The load runs this long before the outage and after each step of the recovery.
WATCH_S = 5
SETTINGS = {"offsets.topic.num.partitions": 4, "transaction.state.log.num.partitions": 4}


class Event(NamedTuple):
    time_s: float
    client: str
    kind: str
    words: list[str]


def start_load(library: str, command: list) -> None:
    own = [f"{library}-{name}" for name in ("rf2", "rf3", "transactions")]
    for topic, factor in zip(own, (2, 3), strict=False):
        needs.update({f"{topic}-{partition}": replicas for partition, replicas in enumerate(create(brokers, topic, factor))})
    create(brokers, own[2], 3)
    needs[own[2]] = needs[f"{library}-group"] = [node.id for node in brokers]
    topics.extend(own)
    loads.append(Server(work / library))
    loads[-1].run([*command, len(brokers), *own], os.environ | {"BOOTSTRAP": addresses(brokers)})


def read_events() -> list[Event]:
    lines = re.findall(r"^(\d+) (\S+) (\w+) (.*)\n", "".join(load.log() for load in loads), re.MULTILINE)
    return [Event(int(time_ms) / 1000, client, kind, rest.split()) for time_ms, client, kind, rest in lines]


def wait_for_progress(clients) -> None:
    since_s = time.time()

    def all_go_on() -> bool:
        for server in loads + controllers + brokers:
            server.expect_running()
        return {it.client for it in read_events() if it.time_s > since_s and it.kind in ("acknowledged", "read")} >= set(clients)

    until("all clients to go on", all_go_on, lambda: time.sleep(WATCH_S), SLOW_S)


def outage() -> None:
    for node in controllers:
        node.kill()
    time.sleep(options.seconds / 3)
    for node in killed:
        node.kill()
    for node in controllers + brokers:
        filter_input(node, [other for other in controllers + brokers if (other in cut) != (node in cut)], "drop")
    time.sleep(options.seconds * 2 / 3)
    start(*controllers)
    until(f"brokers {away} to be fenced", lambda: away.isdisjoint(metadata(brokers[:1]).brokers))
    if len(away) == 1:
        # Also those whose only connection is to the broker that is cut off.
        wait_for_progress([client for client in needs if "-rf3-" in client])
    time.sleep(WATCH_S)
    for node in controllers + brokers:
        filter_input(node, [], "")
    start(*killed)
    wait_until_ready(brokers)
    wait_for_whole_isrs(brokers)


def report_client(client: str) -> bool:
    """True if it was served as it should be."""
    own = [it for it in events if it.client == client and began_s < it.time_s < ended_s]
    progress = defaultdict(list)
    for it in own:
        if it.kind != "error":
            progress[it.kind, it.words[0], it.words[1]].append(it.time_s)
    pause_s, from_s = max((end - begin, begin) for times in progress.values() for begin, end in itertools.pairwise([began_s, *times, ended_s]))
    errors = Counter(" ".join(it.words) for it in own if it.kind == "error")
    verdict = "ok"
    if errors or pause_s > options.max_pause_seconds:
        verdict = "FAILED" if away.isdisjoint(needs[client]) else "needs a broker that was away"
    print(f"{client:24} {errors.total():3} errors, longest pause {pause_s:5.1f} s from second {from_s - began_s:3.0f}: {verdict}")
    for text, count in errors.most_common(3):
        print(f"    {count} times: {text[:200]}")
    return verdict != "FAILED"


def check_topic(topic: str) -> int:
    """Gives the number of its records."""

    def reported(kind: str) -> list[tuple]:
        return [(int(it.words[1]), int(it.words[2]), *it.words[3:]) for it in events if it.kind == kind and it.words[0] == topic]

    log = {(it.partition(), it.offset(), it.value().decode()) for it in read_committed(brokers, topic)}
    read, commits = set(reported("read")), sorted(reported("committed"), key=lambda it: it[0])
    positions, values = dict(commits), Counter(value for *_, value in log)
    faults = {
        "lost": set(reported("acknowledged")) - log,
        "read and taken back": read - log,
        "duplicated": [it for it, count in Counter((partition, value) for partition, _, value in log).items() if count > 1],
        "aborted but visible": values.keys() & {"aborted"},
        "partly committed": [value for value, count in values.items() if topic.endswith("transactions") and count != len(brokers)],
        "skipped by the group": [(partition, offset) for partition, offset, _ in log - read if offset < positions[partition]],
        "commits taken back": [(earlier, later) for earlier, later in itertools.pairwise(commits) if later < earlier],
    }
    assert not any(faults.values()), {name: sorted(found)[:10] for name, found in faults.items() if found}
    return len(log)


parser = argparse.ArgumentParser(prog="bench.sh drill_outage")
parser.add_argument("--seconds", type=int, default=300)
parser.add_argument("--max-pause-seconds", type=float, default=3)
parser.add_argument("--kill", action="store_true")
parser.add_argument("--cut", action="store_true")
options = parser.parse_args()

with scratch() as work:
    java = compile_program(work, "OutageLoad")
    controllers, brokers = Machines(7 if options.kill and options.cut else 6).cluster(work, SETTINGS)
    killed, cut = [brokers[2]] if options.kill else [], [brokers[-1]] if options.cut else []
    away = {node.id for node in killed + cut}
    # `needs` has the ids of the brokers without which a client stops.
    loads, topics, needs = [], [], {}
    with running(controllers + brokers):
        start_load("java", java)
        start_load("librdkafka", [sys.executable, "-B", Path(__file__).with_name("librdkafka_load.py")])
        wait_for_progress(needs)
        time.sleep(WATCH_S)
        began_s = time.time()
        outage()
        wait_for_progress(needs)
        ended_s = time.time()
        for load in loads:
            load.kill()
        events = read_events()
        failed = [client for client in needs if not report_client(client)]
        # The last transaction's markers may be on their way.
        count = sum(eventually(f"{topic} to be whole", lambda topic=topic: check_topic(topic), WATCH_S) for topic in topics)
        print(f"{count} records: none lost, duplicated or taken back")
        assert not failed, f"errors or long pauses: {failed}"
