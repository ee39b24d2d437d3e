"""The measurements of scripts/bench.sh tiering."""

import argparse
import contextlib
import os
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from confluent_kafka import Producer

import waiting
from brokers import Brokers
from launcher import running, start
from stores import Folder, S3Server
from waiting import pause, until

RECORD_BYTES, PARTITIONS = 1024, 2
PROBES_PER_SECOND = 500
LONG_S = waiting.PATIENCE_S = 1800


@contextlib.contextmanager
def latency(brokers: Brokers, beside: str):
    """Prints the time from send to acknowledgement of a steady producer on a topic without tiering. It is a process of its own."""
    probe = subprocess.Popen([sys.executable, "-B", __file__, "--probe", brokers.servers], stdout=subprocess.PIPE, text=True)
    try:
        probe.stdout.readline()
        yield
    finally:
        probe.terminate()
    print(f"  a producer beside {beside}: {probe.communicate()[0].strip()}", flush=True)


def run_probe(servers: str) -> None:
    producer, times, stopped = Producer({"bootstrap.servers": servers, "acks": "all", "linger.ms": 0}), [], []
    signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
    producer.produce("probe", b"first")
    producer.flush()
    print(flush=True)
    due = time.monotonic()
    while not stopped or len(times) < 100:
        producer.produce("probe", bytes(100), on_delivery=lambda error, sent: times.append(float("inf") if error else sent.latency() * 1000))
        due += 1 / PROBES_PER_SECOND
        time.sleep(max(0, due - time.monotonic()))
        producer.poll(0)
    producer.flush()
    print(f"p50 {statistics.median(times):.2f} ms, p99 {statistics.quantiles(times, n=100)[98]:.2f} ms, at most {max(times):.1f} ms, of {len(times)} records")


@contextlib.contextmanager
def requests(brokers: Brokers, direction: str, size_bytes: int):
    series = {kind: f'ottla_remote_requests_total{{kind="{kind}"' for kind in ("put", "get", "head", "list", "delete")}
    series["bytes"] = f'ottla_remote_transferred_bytes_total{{direction="{direction}"'
    before = {name: brokers.metric(it) for name, it in series.items()}
    yield
    per_gb = {name: (brokers.metric(it) - before[name]) * 1e9 / size_bytes for name, it in series.items()}
    moved = per_gb.pop("bytes") / 1e9
    print(f"  for a GB of segments {direction}: {', '.join(f'{count:.1f} {kind}' for kind, count in per_gb.items() if count)}; {moved:.3f} GB moved", flush=True)


def forget_cached(folder: Path) -> None:
    os.sync()
    for file in folder.rglob("*"):
        with contextlib.suppress(OSError), file.open("rb") as opened:
            os.posix_fadvise(opened.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def reads(work: Path, options: argparse.Namespace) -> None:
    count = options.megabytes * 10**6 // RECORD_BYTES
    with S3Server(work) as server:
        store = server.bucket("bench", work) if options.store == "s3" else Folder(work / "store")
        brokers = Brokers(work, 1, store.settings)
        with running(brokers.nodes):
            [node] = brokers.nodes
            brokers.create("probe", "1", {})
            brokers.create("old", ",".join("1" * PARTITIONS), {"segment.bytes": options.segment_megabytes << 20})
            brokers.tool("producer-perf-test", "--topic", "old", "--num-records", count, "--record-size", RECORD_BYTES, "--throughput", -1, seconds=LONG_S)
            size_bytes = brokers.local_bytes(node, "old")
            print(f"reads: {size_bytes / 1e6:.0f} MB in {PARTITIONS} partitions of one broker, segments of {options.segment_megabytes} MiB, store: {options.store}")

            def read(source: str) -> None:
                with latency(brokers, f"reads from {source}"):
                    began = time.monotonic()
                    said = brokers.tool("consumer-perf-test", "--topic", "old", "--num-records", count, "--timeout", 60_000, seconds=LONG_S)
                    took = time.monotonic() - began
                    assert f", {count}, " in said, said
                    print(f"  from {source}: {size_bytes / 1e6 / took:.0f} MB/s", flush=True)

            forget_cached(work)
            with latency(brokers, "nothing"):
                time.sleep(3)
            read("local files on the disk")
            read("local files in the page cache")
            with requests(brokers, "up", size_bytes), latency(brokers, "uploads"):
                began = time.monotonic()
                brokers.alter("old", "remote.storage.enable=true,local.retention.ms=1")
                until("the uploads", lambda: brokers.metric("ottla_remote_size_bytes") >= size_bytes, pause)
                print(f"  up: {size_bytes / 1e6 / (time.monotonic() - began):.0f} MB/s", flush=True)
            until("the local segments to go", lambda: brokers.local_bytes(node, "old") == 0, pause)
            forget_cached(work)
            with requests(brokers, "down", size_bytes):
                read("the store")
            print(f"  the broker's memory at its peak: {memory_kib(node, 'VmHWM') / 1024:.0f} MiB", flush=True)


def memory_kib(node, kind: str) -> int:
    return int(re.search(rf"{kind}:\s+(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1])


def memory(work: Path, options: argparse.Namespace) -> None:
    """Real segments of one record each, in waves. The broker leads them all, and is their coordinator too."""
    partitions, wave = 20, 2000
    brokers = Brokers(work, 1, Folder(work / "store").settings | {"remote.log.manager.copier.thread.pool.size": partitions})
    with running(brokers.nodes):
        [node] = brokers.nodes
        brokers.create("many", ",".join("1" * partitions), {"remote.storage.enable": "true", "local.retention.ms": 1, "internal.segment.bytes": 150})
        producer = Producer({"bootstrap.servers": brokers.servers, "batch.num.messages": 1, "linger.ms": 0, "log_level": 0})
        has = lambda count: brokers.metric("ottla_remote_objects") >= count
        written, measured = 0, []
        for goal in (wave, wave + options.segments):
            while written < goal:
                for number in range(written, written := min(goal, written + wave)):
                    producer.produce("many", bytes(20), partition=number % partitions)
                assert producer.flush(LONG_S) == 0
                until("the uploads", lambda: has(written - wave), pause)
            until("the local segments to go", lambda: has(goal) and brokers.local_bytes(node, "many") == 0, pause)
            node.stop()
            began = time.monotonic()
            start(node)
            until("the leader to know its objects", lambda: has(goal))
            took = time.monotonic() - began
            # The allocator gives back what the start has used.
            time.sleep(5)
            measured.append(memory_kib(node, "RssAnon"))
            print(f"memory: {goal} segments: {measured[-1] / 1024:.1f} MiB after a restart, which took {took:.1f} s until all were known", flush=True)
        print(f"  {(measured[1] - measured[0]) * 1024 / options.segments:.0f} bytes for a segment, as its leader and its coordinator")


def restore(work: Path, options: argparse.Namespace) -> None:
    """Real segments of one record each. All disks are deleted, and a new broker gets the objects."""
    partitions, wave = 20, 2000
    with S3Server(work) as server:
        store = server.bucket("bench", work) if options.store == "s3" else Folder(work / "store")
        lost = Brokers(work / "lost", 1, store.settings | {"remote.log.manager.copier.thread.pool.size": partitions})
        with running(lost.nodes):
            lost.create("many", ",".join("1" * partitions), {"remote.storage.enable": "true", "local.retention.ms": 1, "internal.segment.bytes": 150})
            producer = Producer({"bootstrap.servers": lost.servers, "batch.num.messages": 1, "linger.ms": 0, "log_level": 0})
            for first in range(0, options.objects, wave):
                for number in range(first, written := min(options.objects, first + wave)):
                    producer.produce("many", bytes(20), partition=number % partitions)
                assert producer.flush(LONG_S) == 0
                until("the uploads", lambda: lost.metric("ottla_remote_objects") >= written, pause)
        shutil.rmtree(work / "lost")

        heir = Brokers(work / "heir", 1, store.settings | {"cluster.id": "heir"})
        with running(heir.nodes):
            print(f"restore: {options.objects} objects in {partitions} partitions, to one broker, store: {options.store}")
            counts = lambda: {kind: heir.metric(f'ottla_remote_requests_total{{kind="{kind}"') for kind in ("put", "get", "head", "list")}
            for name, more in [("a dry run", ["--dry-run"]), ("the restore", [])]:
                before, began = counts(), time.monotonic()
                heir.tool("restore", "--from", store.settings["ottla.remote.storage.url"], *more, seconds=LONG_S)
                took = time.monotonic() - began
                print(f"  {name}: {took:.1f} s; {', '.join(f'{count - before[kind]} {kind}' for kind, count in counts().items())}", flush=True)
            print(f"  the broker's memory at its peak: {memory_kib(heir.nodes[0], 'VmHWM') / 1024:.0f} MiB", flush=True)
            began = time.monotonic()
            said = heir.tool("consumer-perf-test", "--topic", "many", "--num-records", options.objects, "--timeout", 60_000, seconds=LONG_S)
            assert f", {options.objects}, " in said, said
            print(f"  all records were read back in {time.monotonic() - began:.1f} s", flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="bench.sh tiering")
    parser.add_argument("--parts", default="reads,memory")
    parser.add_argument("--store", choices=["s3", "folder"], default="s3")
    parser.add_argument("--megabytes", type=int, default=2000)
    parser.add_argument("--segment-megabytes", type=int, default=1024)
    parser.add_argument("--segments", type=int, default=100_000)
    parser.add_argument("--objects", type=int, default=10_000)
    parser.add_argument("--probe", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.probe:
        sys.exit(run_probe(options.probe))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    # So many small files are synced that a disk would take very long.
    parts = {"reads": (reads, None), "memory": (memory, "/dev/shm"), "restore": (restore, None)}
    for name in options.parts.split(","):
        if name not in parts:
            parser.error(f"no part is called '{name}'")
        with tempfile.TemporaryDirectory(dir=parts[name][1]) as folder:
            parts[name][0](Path(folder), options)
