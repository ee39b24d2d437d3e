"""Joins the streams group `app` as a thread that counts the topic `words`, describes its topology, takes its tasks, and
stays a member. Kafka Streams itself would need a JVM."""

import os
import socket
import struct
import time

HEARTBEAT, DESCRIPTION = 88, 93
NULL = NO_TAGS = b"\0"
NO_STRUCT = b"\xff"


# Kafka's compact forms. All lengths here fit into one byte.
def text(value: str) -> bytes:
    return bytes([len(value) + 1]) + value.encode()


def array(*items: bytes) -> bytes:
    return bytes([len(items) + 1]) + b"".join(items)


def i32(value: int) -> bytes:
    return struct.pack(">i", value)


def call(key: int, body: bytes) -> bytes:
    """Returns what follows the error of a successful response."""
    host, port = os.environ["OTTLA_BOOTSTRAP_SERVER"].split(":")
    frame = struct.pack(">hhih", key, 0, 1, 3) + b"app" + NO_TAGS + text("app") + text("thread") + body + NO_TAGS
    with socket.create_connection((host, int(port)), timeout=60) as connection, connection.makefile("rb") as stream:
        connection.sendall(i32(len(frame)) + frame)
        response = stream.read(int.from_bytes(stream.read(4), "big"))
    # The header and the throttle time come first.
    assert response[9:12] == b"\0\0" + NULL, response
    return response[12:]


def heartbeat(epoch: int, topology: bytes, active: bytes) -> bytes:
    """Returns the response from the member's epoch on."""
    tasks = active + array() + array()
    tags = array(text("zone") + text("north") + NO_TAGS)
    response = call(HEARTBEAT, i32(epoch) + i32(0) + NULL + text("rack-a") + i32(60_000) + topology + tasks
                    + text("process") + NO_STRUCT + tags + array() + array() + b"\0")
    return response[response[0]:]


changelog = text("app-counts-changelog") + i32(0) + b"\0\0" + array() + NO_TAGS
subtopology = text("0") + array(text("words")) + array() + array(changelog) + array() * 3 + NO_TAGS
both_tasks = array(text("0") + array(i32(0), i32(1)) + NO_TAGS)
response = heartbeat(0, b"\1" + i32(0) + array(subtopology) + NO_TAGS, array())
deadline = time.monotonic() + 60
while both_tasks not in response:
    assert time.monotonic() < deadline, f"waited for both tasks: {response}"
    time.sleep(0.2)
    response = heartbeat(int.from_bytes(response[:4], "big"), NO_STRUCT, array())
heartbeat(int.from_bytes(response[:4], "big"), NO_STRUCT, both_tasks)

source = text("read-words") + b"\1" + array(text("words")) + NULL + array() + array(text("count-words")) + NO_TAGS
count = text("count-words") + b"\2" + array() + NULL + array(text("counts")) + array() + NO_TAGS
call(DESCRIPTION, i32(0) + array(text("0") + array(source, count) + NO_TAGS) + array() + NO_TAGS)
