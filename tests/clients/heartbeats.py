"""The heartbeats of the consumer protocol and of streams groups, for many members without as many clients."""

import socket
import struct
from collections.abc import Sequence

JOIN, LEAVE = 0, -1
NULL = NO_TAGS = b"\0"
NO_STRUCT = b"\xff"


def compact(text: str) -> bytes:
    return bytes([len(text.encode()) + 1]) + text.encode()


def array(items: Sequence[bytes]) -> bytes:
    return bytes([len(items) + 1]) + b"".join(items)


class Coordinator:
    """A connection for one group. Each heartbeat gives the member's epoch, or raises ConnectionError."""

    def __init__(self, address: str, group: str) -> None:
        host, port = address.rsplit(":", 1)
        self.group, self.socket = group, socket.create_connection((host, int(port)), timeout=60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.stream = self.socket.makefile("rb")

    def consumer(self, member: str, epoch: int, topic: str) -> int:
        """The member gives up at once whatever it is told to."""
        subscription = struct.pack(">i", 60_000) + array([compact(topic)]) if epoch == JOIN else struct.pack(">i", -1) + NULL
        return self._heartbeat(68, member, struct.pack(">i", epoch) + NULL * 2 + subscription + NULL + array([]))

    def join_streams(self, member: str, topic: str) -> int:
        subtopology = compact("0") + array([compact(topic)]) + array([]) * 5 + NO_TAGS
        topology = b"\1" + struct.pack(">i", 0) + array([subtopology]) + NO_TAGS
        rest = array([]) * 3 + compact(member) + NO_STRUCT + NULL * 3 + b"\0"
        return self._heartbeat(88, member, struct.pack(">ii", JOIN, 0) + NULL * 2 + struct.pack(">i", 60_000) + topology + rest)

    def _heartbeat(self, key: int, member: str, rest: bytes) -> int:
        request = struct.pack(">hhih", key, 0, 0, -1) + NO_TAGS + compact(self.group) + compact(member) + rest + NO_TAGS
        self.socket.sendall(struct.pack(">i", len(request)) + request)
        # Behind the correlation id, the header's tags and the throttle time.
        response = self.stream.read(int.from_bytes(self.stream.read(4), "big"))[9:]
        if response[:3] != b"\0\0" + NULL:
            raise ConnectionError(f"{self.group}: error code {int.from_bytes(response[:2], 'big')}: {response[3:100]!r}")
        return int(struct.unpack_from(">i", response, 3 + response[3])[0])
