"""The time and memory of a takeover, beside those of a mirror. scripts/bench.sh takeover runs it.

    bench.py GIGABYTES MIRRORED_GIGABYTES
"""

import os
import re
import struct
import sys
import time
from pathlib import Path

from checksum import crc32c
from launcher import ottla, scratch, spawn, start, write_properties
from nodes import Cluster, Node, Shape, jars
from waiting import until

PARTITIONS = 10
# A batch has one record of zeros, so that only its first block takes room. A segment has a gigabyte.
BATCH_BYTES, BATCHES_PER_SEGMENT = 244 * 4096, 1000
NOW_MS = time.time_ns() // 1_000_000


def varint_of_three_bytes(number: int) -> bytes:
    return bytes([number << 1 & 0x7F | 0x80, number >> 6 & 0x7F | 0x80, number >> 13])


def batch_head() -> bytes:
    """A batch from behind its base offset up to the record's value. The rest is zeros: the value, and the count of headers."""
    record_bytes = BATCH_BYTES - 61 - 3
    record = varint_of_three_bytes(record_bytes) + b"\0\0\0\1" + varint_of_three_bytes(record_bytes - 8)
    checked = struct.pack(">hiqqqhii", 0, 0, NOW_MS, NOW_MS, -1, -1, -1, 1) + record
    return struct.pack(">iibI", BATCH_BYTES - 12, 0, 2, crc32c(checked.ljust(BATCH_BYTES - 21, b"\0"))) + checked


def write_log(folder: Path, segments: int, head: bytes) -> int:
    """Writes sealed segments with the files that Kafka has beside them, and a last one of ten batches. Returns the end offset."""
    no_producers = struct.pack(">hIi", 1, crc32c(bytes(4)), 0)
    base = 0
    for count in [BATCHES_PER_SEGMENT] * segments + [10]:
        with open(folder / f"{base:020}.log", "wb", buffering=0) as log:
            for number in range(count):
                os.pwrite(log.fileno(), struct.pack(">q", base + number) + head, number * BATCH_BYTES)
            log.truncate(count * BATCH_BYTES)
        (folder / f"{base:020}.index").write_bytes(b"".join(struct.pack(">ii", number, number * BATCH_BYTES) for number in range(1, count)))
        (folder / f"{base:020}.timeindex").write_bytes(struct.pack(">qi", NOW_MS, 0))
        base += count
        (folder / f"{base:020}.snapshot").write_bytes(no_producers)
    (folder / "leader-epoch-checkpoint").write_text("0\n1\n0 0\n")
    return base


def fill(cluster: Cluster, gigabytes: int) -> int:
    """Kafka makes the topic, and its logs are written while it is stopped. Returns the number of records."""
    node = cluster.nodes[0]
    cluster.format()
    cluster.start_kafka("4.4")
    ottla("topics", "--bootstrap-server", node.address, "--create", "--topic", "large", "--partitions", str(PARTITIONS))
    disk, head = node.disks()[0], batch_head()
    until("the topic's folders", lambda: len(list(disk.glob("large-*"))) == PARTITIONS)
    cluster.stop()
    ends = [write_log(disk / f"large-{number}", len(range(number, gigabytes, PARTITIONS)), head) for number in range(PARTITIONS)]
    for name in ("recovery-point-offset-checkpoint", "replication-offset-checkpoint"):
        (disk / name).write_text(f"0\n{PARTITIONS}\n" + "".join(f"large {number} {end}\n" for number, end in enumerate(ends)))
    return sum(ends)


def forget_cached(disk: Path) -> None:
    for path in filter(Path.is_file, disk.rglob("*")):
        with open(path, "rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def records(node: Node, topic: str) -> int:
    ends = ottla("get-offsets", "--bootstrap-server", node.address, "--topic", topic, check=False).stdout
    return sum(map(int, re.findall(rf"^{topic}:\d+:(\d+)$", ends, re.MULTILINE)))


def peak_megabytes(*processes) -> float:
    return sum(int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text())[1]) for process in processes) / 1000


def used_megabytes(disk: Path) -> float:
    return sum({stat.st_ino: stat.st_blocks for stat in map(Path.stat, disk.rglob("*"))}.values()) * 512 / 1e6


def take_over(cluster: Cluster, count: int) -> None:
    node = cluster.nodes[0]
    disk = node.disks()[0]
    forget_cached(disk)
    used, started = used_megabytes(disk), time.monotonic()
    node.run_ottla()
    until("Ottla to serve all records", lambda: node.is_ready() and records(node, "large") == count, seconds=3600)
    seconds, memory = time.monotonic() - started, peak_megabytes(node.process)
    cluster.stop()
    print(f"| takeover | {seconds:.1f} s | {memory:.0f} MB | {used_megabytes(disk) - used:.0f} MB |", flush=True)


def mirror(source: Cluster, target: Cluster, count: int, gigabytes: int) -> None:
    """Kafka and the mirror get JVMs that compile fully, and the heap that Kafka's scripts give its broker."""
    kafka, copy = source.nodes[0], target.nodes[0]
    java = ["java", "-Xmx1G", "-XX:+UseG1GC"]
    kafka.use_kafka(jars("4.4"), java)
    start(kafka)
    assert records(kafka, "large") == count, "Kafka does not find the records that were written for it"
    target.start_ottla()
    settings = {"clusters": "old,new", "old.bootstrap.servers": kafka.address, "new.bootstrap.servers": copy.address, "old->new.enabled": "true"}
    settings |= {"old->new.topics": "large", "tasks.max": 2, "emit.heartbeats.enabled": "false", "emit.checkpoints.enabled": "false"}
    topics = ("", "offset-syncs.topic.", "offset.storage.", "status.storage.", "config.storage.")
    settings |= {f"{topic}replication.factor": 1 for topic in topics}
    config = write_properties(target.folder / "mirror.properties", settings)
    with open(target.folder / "mirror.out", "w") as log:
        maker = spawn([*java, "-cp", jars("4.3", "connect-mirror"), "org.apache.kafka.connect.mirror.MirrorMaker", config], stdout=log, stderr=log)

    def time_of(wanted: int) -> tuple[float, int]:
        def copied() -> int:
            assert maker.poll() is None, (target.folder / "mirror.out").read_text()[-3000:]
            return sum(path.stat().st_size for path in copy.disks()[0].glob("old.large-*/*.log"))

        until(f"the mirror to copy {wanted} bytes", lambda: copied() >= wanted, seconds=3600)
        return time.monotonic(), copied()

    # The first tenth warms the JVMs up.
    (began, first), (ended, last) = (time_of(batches * gigabytes * BATCH_BYTES) for batches in (100, BATCHES_PER_SEGMENT))
    rate, all_bytes = (last - first) / (ended - began), count * BATCH_BYTES
    memory = peak_megabytes(kafka.process, maker, copy.process)
    print(f"| MirrorMaker 2 | {all_bytes / rate:.0f} s, at {rate / 1e6:.0f} MB/s | {memory:.0f} MB with both brokers | {all_bytes / 1e6:.0f} MB |")


def main(gigabytes: int, mirrored: int, folder: Path) -> None:
    cluster = Cluster(folder / "old", Shape("4.4"))
    count = fill(cluster, gigabytes)
    print(f"| {count * BATCH_BYTES / 1e9:.0f} GB in {PARTITIONS} partitions | until all is served | peak memory | more disk |\n|---|---|---|---|")
    take_over(cluster, count)
    if mirrored:
        mirror(cluster, Cluster(folder / "new", Shape("4.4")), count, mirrored)


if __name__ == "__main__":
    with scratch() as work:
        main(int(sys.argv[1]), int(sys.argv[2]), work)
