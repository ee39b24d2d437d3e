"""Enough of Kafka's protocol to see batches as they are stored. No client library shows them, and Ottla's own is not to judge itself."""

import io
import socket
import struct
import time
from collections import Counter
from dataclasses import dataclass

from checksum import crc32c

POLICY_VIOLATION, INVALID_PRODUCER_EPOCH = 44, 47
EARLIEST, LATEST = -2, -1
FETCH_BYTES = 8 << 20
TRANSACTIONAL = 16


class Refused(OSError):
    """An error code in a response. Like a broken connection, it may be gone at the next try."""

    def __init__(self, what: str, code: int):
        super().__init__(f"{what}: error code {code}")
        self.code = code


def string(text: str) -> bytes:
    return struct.pack(">h", len(text.encode())) + text.encode()


class Response(io.BytesIO):
    def take(self, layout: str) -> tuple:
        return struct.unpack(">" + layout, self.read(struct.calcsize(">" + layout)))

    def string(self) -> str:
        return self.read(max(0, self.take("h")[0])).decode()

    def array(self, element) -> list:
        return [element() for _ in range(self.take("i")[0])]

    def numbers(self) -> list[int]:
        return self.array(lambda: self.take("i")[0])

    def skip_to_partition(self) -> None:
        """In a response about one partition of one topic: goes behind the partition's number."""
        self.take("i"), self.string(), self.take("ii")


def call(address: str, key: int, version: int, body: bytes) -> Response:
    host, port = address.rsplit(":", 1)
    request = struct.pack(">hhi", key, version, 0) + string("wire") + body
    with socket.create_connection((host, int(port)), timeout=60) as connection, connection.makefile("rb") as stream:
        connection.sendall(struct.pack(">i", len(request)) + request)
        size = int.from_bytes(stream.read(4), "big")
        frame = stream.read(size)
    if size == 0 or len(frame) < size:
        raise ConnectionResetError(f"{address} closed the connection")
    return Response(frame[4:])


@dataclass(frozen=True)
class Batch:
    stored: bytes

    def field(self, layout: str, position: int) -> int:
        return struct.unpack_from(">" + layout, self.stored, position)[0]

    base = property(lambda self: self.field("q", 0))
    magic = property(lambda self: self.field("b", 16))
    codec = property(lambda self: self.field("h", 21) & 7)
    is_control = property(lambda self: bool(self.field("h", 21) & 32))
    end = property(lambda self: self.base + 1 + (self.field("i", 23) if self.magic == 2 else 0))
    without_leader_epoch = property(lambda self: self.stored[:12] + self.stored[16:])


def varint(number: int) -> bytes:
    rest, encoded = number << 1 ^ number >> 63, b""
    while rest > 0x7F:
        rest, encoded = rest >> 7, encoded + bytes([rest & 0x7F | 0x80])
    return encoded + bytes([rest])


def batch_of(value: bytes, key: bytes = b"key", producer_id: int = -1) -> bytes:
    """A batch of one record. With a producer's id it is that producer's first one."""
    first = -1 if producer_id < 0 else 0
    return stored_batch(value, key, 0, (producer_id, first, first))


def stored_batch(value: bytes, key: bytes, attributes: int, id_epoch_and_sequence: tuple[int, int, int]) -> bytes:
    record = bytes(3) + varint(len(key)) + key + varint(len(value)) + value + bytes(1)
    now = time.time_ns() // 1_000_000
    checked = struct.pack(">hiqqqhii", attributes, 0, now, now, *id_epoch_and_sequence, 1) + varint(len(record)) + record
    return struct.pack(">qiibI", 0, 9 + len(checked), -1, 2, crc32c(checked)) + checked


def split(records: bytes) -> list[Batch]:
    """Kafka ends a response in the middle of a batch."""
    batches, position = [], 0
    while position + 12 <= len(records):
        end = position + 12 + struct.unpack_from(">i", records, position + 8)[0]
        if end > len(records):
            break
        batches.append(Batch(records[position:end]))
        position = end
    return batches


@dataclass
class Fetched:
    error: int
    high_watermark: int
    last_stable: int
    start: int
    batches: list[Batch]


@dataclass
class Partition:
    topic: str
    number: int
    leader: int
    address: str | None
    replicas: list[int]
    in_sync: list[int]

    def __str__(self) -> str:
        return f"{self.topic}-{self.number}"

    def ask(self, key: int, version: int, before: bytes, about: bytes, after: bytes = b"") -> Response:
        if self.address is None:
            raise ConnectionRefusedError(f"{self} has no leader")
        return call(self.address, key, version, before + struct.pack(">i", 1) + string(self.topic) + struct.pack(">ii", 1, self.number) + about + after)

    def offset(self, which: int, is_committed: bool = False) -> int:
        response = self.ask(2, 4, struct.pack(">ib", -1, is_committed), struct.pack(">iq", -1, which))
        response.take("i"), response.skip_to_partition()
        error, _, offset = response.take("hqq")
        if error:
            raise Refused(f"ListOffsets of {self}", error)
        return offset

    def fetch(self, offset: int) -> Fetched:
        """Version 10 is the first with zstd."""
        before = struct.pack(">iiiibii", -1, 0, 0, FETCH_BYTES, 0, 0, -1)
        response = self.ask(1, 10, before, struct.pack(">iqqi", -1, offset, -1, FETCH_BYTES), struct.pack(">i", 0))
        response.take("ihi"), response.skip_to_partition()
        error_and_offsets = response.take("hqqq")
        response.array(lambda: response.take("qq"))
        return Fetched(*error_and_offsets, split(response.read(max(0, response.take("i")[0]))))

    def batches(self, start: int, end: int):
        while start < end:
            fetched = self.fetch(start)
            if fetched.error:
                raise Refused(f"Fetch of {self} at {start}", fetched.error)
            assert fetched.batches, f"{self} at {self.address} has no batch from {start} on, and should reach {end}"
            yield from (batch for batch in fetched.batches if batch.base < end)
            start = fetched.batches[-1].end

    def produce(self, stored: bytes, transactional_id: str | None = None) -> int:
        """Returns the offset that the batch is said to have."""
        owner = string(transactional_id) if transactional_id else struct.pack(">h", -1)
        response = self.ask(0, 7, owner + struct.pack(">hi", -1, 30000), struct.pack(">i", len(stored)) + stored)
        response.skip_to_partition()
        error, offset = response.take("hq")
        if error:
            raise Refused(f"Produce to {self}", error)
        return offset


def partitions(address: str) -> dict[str, Partition]:
    """All but those of internal topics, by names like `orders-0`."""
    response = call(address, 3, 7, struct.pack(">ib", -1, 0))
    response.take("i")
    brokers = response.array(lambda: (response.take("i")[0], response.string(), response.take("i")[0], response.string()))
    addresses = {number: f"{host}:{port}" for number, host, port, _ in brokers}
    response.string(), response.take("i")
    found = []
    for _ in range(response.take("i")[0]):
        _, topic, _ = response.take("h"), response.string(), response.take("b")
        for _ in range(response.take("i")[0]):
            _, number, leader, _ = response.take("hiii")
            found.append(Partition(topic, number, leader, addresses.get(leader), response.numbers(), response.numbers()))
            response.numbers()
    return {str(partition): partition for partition in found if not partition.topic.startswith("__")}


class Transaction:
    """One that has begun. Nothing is repeated: for a cluster of one broker, which is every coordinator."""

    def __init__(self, address: str, name: str):
        self.address, self.name, self.sequences = address, name, Counter()
        # Makes the coordinator's topic.
        call(address, 10, 1, string(name) + b"\1")
        response = call(address, 22, 1, string(name) + struct.pack(">i", 900_000))
        _, error, self.producer_id, self.epoch = response.take("ihqh")
        if error:
            raise Refused(f"InitProducerId of {name}", error)
        self.identity = string(name) + struct.pack(">qh", self.producer_id, self.epoch)

    def write(self, partition: Partition, value: bytes) -> None:
        response = call(self.address, 24, 1, self.identity + struct.pack(">i", 1) + string(partition.topic) + struct.pack(">ii", 1, partition.number))
        response.take("i"), response.skip_to_partition()
        if error := response.take("h")[0]:
            raise Refused(f"AddPartitionsToTxn of {self.name}", error)
        partition.produce(stored_batch(value, b"key", TRANSACTIONAL, (self.producer_id, self.epoch, self.sequences[str(partition)])), self.name)
        self.sequences[str(partition)] += 1

    def end(self, commits: bool) -> None:
        if error := call(self.address, 26, 1, self.identity + bytes([commits])).take("ih")[1]:
            raise Refused(f"EndTxn of {self.name}", error)
