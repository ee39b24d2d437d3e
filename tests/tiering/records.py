"""A topic of one partition, with a model of what its consumers must get."""

import os
import shutil
import subprocess
import time
import zlib
from dataclasses import dataclass
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

from brokers import Brokers
from nodes import JAVA, jars
from waiting import PATIENCE_S, pause, until

SEGMENT_BYTES = 64 << 10
TIERED = {"remote.storage.enable": "true", "internal.segment.bytes": SEGMENT_BYTES, "local.retention.bytes": SEGMENT_BYTES}


@dataclass
class Record:
    timestamp: int
    crc: int
    is_aborted: bool = False


class Topic:
    def __init__(self, brokers: Brokers, name: str, replicas: str = "1:2:3", settings: dict = TIERED) -> None:
        self.brokers, self.name, self.records = brokers, name, {}
        self.clock = int(time.time() * 1000) - 600_000
        brokers.create(name, replicas, settings)
        self.plain = self.producer({})

    def move_to(self, brokers: Brokers, end: int) -> None:
        """Another cluster has the records below `end` from now on."""
        self.brokers, self.records = brokers, {offset: record for offset, record in self.records.items() if offset < end}
        self.plain = self.producer({})

    def producer(self, settings: dict) -> Producer:
        quick = {"enable.idempotence": True, "batch.size": SEGMENT_BYTES // 4, "retry.backoff.max.ms": 200, "log_level": 0}
        return Producer({"bootstrap.servers": self.brokers.servers, **quick, **settings})

    def transactional(self, name: str) -> Producer:
        producer = self.producer({"transactional.id": name, "transaction.timeout.ms": 300_000})
        producer.init_transactions(PATIENCE_S)
        return producer

    def write(self, count: int, producer: Producer | None = None, is_aborted: bool = False, size: int = 1000) -> int:
        """Gives the first offset. `is_aborted` says how the producer's transaction will end."""
        producer, written = self.plain if producer is None else producer, {}
        for _ in range(count):
            self.clock += 1
            value = os.urandom(size)
            note = lambda error, sent, record=Record(self.clock, zlib.crc32(value), is_aborted): error or written.update({sent.offset(): record})
            producer.produce(self.name, value, partition=0, timestamp=self.clock, on_delivery=note)
        producer.flush(PATIENCE_S)
        assert len(written) == count, f"{len(written)} of {count} records were acknowledged"
        self.records |= written
        return min(written)

    def until_only_remote(self, offset: int) -> None:
        until(f"offset {offset} of {self.name} to leave its leader", lambda: self.brokers.offset(self.name, "earliest-local") > offset, pause)

    def expected(self, isolation: str, first: int) -> list[tuple[int, int]]:
        shown = lambda offset, record: offset >= first and (isolation == "read_uncommitted" or not record.is_aborted)
        return [(offset, record.crc) for offset, record in sorted(self.records.items()) if shown(offset, record)]

    def consumer(self, isolation: str, first: int) -> Consumer:
        settings = {"group.id": "unused", "enable.auto.commit": False, "auto.offset.reset": "error", "enable.partition.eof": True, "check.crcs": True}
        quick = {"fetch.wait.max.ms": 50, "fetch.error.backoff.ms": 100, "log_level": 0}
        consumer = Consumer({"bootstrap.servers": self.brokers.servers, "isolation.level": isolation, **settings, **quick})
        consumer.assign([TopicPartition(self.name, 0, first)])
        return consumer

    def check(self, isolation: str = "read_committed", first: int = 0, consumer: Consumer | None = None) -> None:
        """librdkafka reads from `first` to the end, and gets exactly the model's records."""
        consumer, found = consumer or self.consumer(isolation, first), []
        expected = self.expected(isolation, first)

        def take() -> None:
            for it in consumer.consume(10_000, 0.05):
                assert not it.error() or it.error().code() in (KafkaError._PARTITION_EOF, KafkaError.KAFKA_STORAGE_ERROR), it.error()
                if not it.error():
                    found.append((it.offset(), zlib.crc32(it.value())))

        try:
            until(f"offset {expected[-1][0]} of {self.name}", lambda: found and found[-1][0] >= expected[-1][0], take)
        finally:
            consumer.close()
        same(f"librdkafka, {isolation}", found, expected)

    def check_with_java(self) -> None:
        if not all(map(shutil.which, ("java", "javac", "mvn"))):
            print("skipped: Java's consumer: no JDK or no Maven on this machine")
            return
        expected = self.expected("read_committed", 0)
        program = [*JAVA, "-cp", jars("4.4", "kafka-clients"), Path(__file__).with_name("ReadBack.java")]
        done = subprocess.run([*program, self.brokers.servers, self.name, str(expected[-1][0])], capture_output=True, text=True, timeout=2 * PATIENCE_S)
        assert done.returncode == 0, done.stderr
        same("Java, read_committed", [tuple(map(int, line.split())) for line in done.stdout.splitlines()], expected)


def same(reader: str, found: list, expected: list) -> None:
    differing = next((pair for pair in zip(found + [None], expected + [None]) if pair[0] != pair[1]), None)
    assert not differing, f"{reader}: got (offset, checksum) {differing[0]} in the place of {differing[1]}"
