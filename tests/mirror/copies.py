"""Compares the stored batches of both clusters, without `ottla mirror verify`, which is itself on trial."""

import itertools
from collections import Counter

import wire
from sides import Move, expect_equal
from waiting import eventually

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]


def expect_same(move: Move, name: str) -> Counter:
    """Fails unless Ottla begins where Kafka does, and has each of its batches. Returns what was compared."""
    there, here, seen = move.kafka.partition(name), move.here.partition(name), Counter()
    start, end = there.offset(wire.EARLIEST), there.offset(wire.LATEST)
    expect_equal(f"the start of {name}", here.offset(wire.EARLIEST), start)
    for theirs, ours in itertools.zip_longest(there.batches(start, end), here.batches(start, end)):
        assert theirs and ours and theirs.without_leader_epoch == ours.without_leader_epoch, f"the batches of {name} differ at {(theirs or ours).base}"
        seen["markers" if theirs.is_control else CODECS[theirs.codec]] += 1
        seen["bytes"] += len(theirs.stored)
    seen["deleted beginnings"] += start > 0
    return seen


def expect_all_same(move: Move) -> Counter:
    """Each side compacts by itself, so the records of compacted topics are left to the readers in src/Readers.java."""
    names = [name for name in move.kafka.partitions() if not name.startswith("compacted")]
    return sum((eventually(f"{name} to be the same", lambda: expect_same(move, name), 30) for name in names), Counter())


def expect_same_ends(move: Move) -> None:
    there, here = move.kafka.partitions(), move.here.partitions()
    expect_equal("partitions on one side only", there.keys() ^ here.keys(), set())
    for name in there:
        expect_equal(f"the end of {name}", here[name].offset(wire.LATEST), there[name].offset(wire.LATEST))


def expect_gaps(move: Move) -> None:
    """Fails until Kafka's cleaner has removed batches."""
    compacted = [partition for name, partition in move.kafka.partitions().items() if name.startswith("compacted")]
    pairs = (pair for partition in compacted for pair in itertools.pairwise(partition.fetch(0).batches))
    assert any(first.end < second.base for first, second in pairs), "no compacted topic has a gap"


def stored(partition: wire.Partition) -> list[bytes]:
    return [batch.without_leader_epoch for batch in partition.batches(partition.offset(wire.EARLIEST), partition.offset(wire.LATEST))]
