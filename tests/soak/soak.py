"""Churns a cluster at a steady rate, and compares what its nodes hold in the last third with the middle third.

Every expiry is a minute or less, so an hour stands for a long time. Nodes 2 and 3 restart in turn. Node 1 never does, as a
restart would hide a leak.
"""

import argparse
import collections
import contextlib
import os
import re
import statistics
import subprocess
import sys
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from curves import draw
from launcher import addresses, cluster, ottla, running, scratch, start

ROUND_S, RESTARTS, KINDS = 10, 12, 7
SETTINGS = {
    "log.roll.ms": 20_000, "log.retention.ms": 60_000, "log.retention.check.interval.ms": 5_000, "log.segment.delete.delay.ms": 1_000,
    "log.cleaner.delete.retention.ms": 20_000, "log.cleaner.backoff.ms": 2_000, "log.initial.task.delay.ms": 0,
    "offsets.retention.minutes": 1, "offsets.retention.check.interval.ms": 5_000, "producer.id.expiration.ms": 60_000,
    "transactional.id.expiration.ms": 60_000, "transaction.remove.expired.transaction.cleanup.interval.ms": 5_000,
    "share.coordinator.state.topic.prune.interval.ms": 10_000, "share.coordinator.cold.partition.snapshot.interval.ms": 20_000,
    "remote.log.manager.task.interval.ms": 2_000, "ottla.remote.cache.bytes": 4 << 20, "ottla.quorum.snapshot.entries": 200,
    "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3, "share.coordinator.state.topic.num.partitions": 3,
    "rlmm.config.remote.log.metadata.topic.num.partitions": 3, "leader.imbalance.check.interval.seconds": 10, "auto.create.topics.enable": "false",
    # So a busy machine fences nobody.
    "broker.session.timeout.ms": 9_000,
}


def megabytes(folder):
    total = 0
    for parent, _, names in os.walk(folder):
        for name in set(names) - {".ottla_reserve"}:
            with contextlib.suppress(FileNotFoundError):
                total += os.path.getsize(os.path.join(parent, name))
    return total / 1e6


def measure(node):
    process = Path(f"/proc/{node.process.pid}")
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{node.url}/metrics", timeout=60) as page:
        lines = len(page.readlines())
    return {
        "memory (MB)": int(re.search(r"RssAnon:\s+(\d+)", (process / "status").read_text())[1]) / 1e3,
        "open files": len(os.listdir(process / "fd")),
        "files": sum(len(names) for _, _, names in os.walk(node.data)),
        "disk (MB)": megabytes(node.data),
        "catalog (MB)": megabytes(node.data / "catalog"),
        "metric lines": lines,
    }


def churn(brokers, number):
    """Also deletes an old share group, as those never expire."""
    done = subprocess.run([sys.executable, "-B", Path(__file__).with_name("churn.py"), brokers, str(number)], capture_output=True, text=True, timeout=300, check=False)
    for age in (10, 20):
        ottla("share-groups", "--bootstrap-server", brokers, "--delete", "--group", f"share-{number - age}", check=False)
    if done.stderr:
        print(f"round {number}: {done.stderr.splitlines()[-1]}", flush=True)
    return done.stdout.split()


def soak(nodes, store, minutes):
    brokers, samples = addresses(nodes), collections.defaultdict(lambda: collections.defaultdict(list))
    tiered = ["--config", "remote.storage.enable=true", "--config", "local.retention.ms=5000"]
    for topic, *options in [("steady", 12), ("transactional", 3), ("queue", 3), ("tiered", 3, *tiered)]:
        ottla("topics", "--bootstrap-server", brokers, "--create", "--topic", topic, "--replication-factor", 3, "--partitions", *options)
    count, began, rounds = int(minutes * 60 / ROUND_S), time.monotonic(), []
    with ThreadPoolExecutor(8) as pool:
        for number in range(count):
            time.sleep(max(0, began + number * ROUND_S - time.monotonic()))
            minute = number * ROUND_S / 60
            for node in nodes:
                for name, value in measure(node).items():
                    samples[name][node.id].append((minute, value))
            samples["remote storage (MB)"][1].append((minute, megabytes(store)))
            turn, step = divmod(number, count // RESTARTS)
            if turn and not step:
                nodes[1 + turn % 2].stop()
                start(nodes[1 + turn % 2])
            rounds.append(pool.submit(churn, brokers, number))
    return samples, collections.Counter(kind for done in rounds for kind in done.result()), count


def growing(samples, minutes):
    """Prints the mean of both thirds. Gives the measures that have grown by more than a tenth."""
    for name, nodes in samples.items():
        for node, line in nodes.items():
            middle, last = (statistics.mean(value for minute, value in line if int(minute * 3 / minutes) == third) for third in (1, 2))
            print(f"{name:20} node {node}: {middle:9.1f} {last:9.1f} {last / middle - 1:+7.1%}")
            if last > middle * 1.1:
                yield f"{name} of node {node}"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--curves", type=Path, required=True)
    options = parser.parse_args()
    with scratch() as work:
        (store := work / "store").mkdir()
        nodes = cluster(work, 3, SETTINGS | {"ottla.remote.storage.url": store.as_uri()})
        with running(nodes):
            samples, succeeded, count = soak(nodes, store, options.minutes)
        warnings = [line for node in nodes for line in node.log().splitlines() if re.search(r"\b(WARN|ERROR)\b", line)]
    draw(options.curves, samples, options.minutes)
    print(f"Of {count} rounds these succeeded: {dict(succeeded)}. The curves are in {options.curves}.")
    for line, times in collections.Counter(re.sub(r"\d+|=\S+", "", line) for line in warnings).most_common(8):
        print(f"{times:6} times: {line[:200]}")
    grown = list(growing(samples, options.minutes))
    assert len(succeeded) == KINDS and min(succeeded.values()) >= 0.9 * count, "too many rounds have failed"
    assert not grown, f"still growing: {', '.join(grown)}"
    of_deleted = [line for line in warnings if re.search(r"topic-\d", line)]
    assert len(of_deleted) < count / 10, f"{len(of_deleted)} warnings about topics that were deleted in order: {of_deleted[-3:]}"


if __name__ == "__main__":
    main()
