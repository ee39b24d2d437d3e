"""A streams group in the console: its problems, its tasks by instance, a warm-up with its lag, its topology and its
rebalances. The members are heartbeats written by hand, so a warm-up lasts for as long as the test wants.
PICTURES names a folder for pictures."""

import os
import pathlib
import socket
import struct
import subprocess
import tempfile
import urllib.error

from launcher import cluster, running
from waiting import until

[NODE] = cluster(pathlib.Path(tempfile.mkdtemp(dir=os.environ["WORK"])), 1)
os.environ["CONSOLE"] = NODE.url
from browser import ask, browser  # noqa: E402  It reads the address.
from playwright.sync_api import expect  # noqa: E402

MARKUP = "<img src=x onerror=alert(1)>"
GROUP, SOURCE, CHANGELOG = "app", "words", "app-counts-changelog"
COMMIT, HEARTBEAT, DESCRIPTION = 8, 88, 93
NULL, NO_TAGS = b"\0", b"\0"


def ottla(line: str) -> str:
    command = [os.environ["OTTLA"], *line.split(), "--bootstrap-server", NODE.address]
    return subprocess.run(command, text=True, check=True, timeout=60, stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout


# Kafka's compact forms. All lengths here fit into one byte.
def text(value: str) -> bytes:
    return bytes([len(value) + 1]) + value.encode()


def array(*items: bytes) -> bytes:
    return bytes([len(items) + 1]) + b"".join(items)


def i32(value: int) -> bytes:
    return struct.pack(">i", value)


class Response:
    """Reads the fields of a response, one after another."""

    def __init__(self, data: bytes):
        self.data = data

    def take(self, size: int) -> bytes:
        taken, self.data = self.data[:size], self.data[size:]
        return taken

    def number(self, size: int) -> int:
        return int.from_bytes(self.take(size), "big", signed=True)

    def length(self) -> int:
        """-1 stands for null."""
        low = self.take(1)[0]
        return (low if low < 128 else low - 128 + 128 * self.take(1)[0]) - 1

    def text(self) -> str:
        return self.take(max(self.length(), 0)).decode()

    def tasks(self) -> list[int] | None:
        """The partitions of the only subtopology."""
        if (count := self.length()) <= 0:
            return None if count else []
        self.text()
        partitions = [self.number(4) for _ in range(self.length())]
        self.take(1)
        return partitions


class Member:
    """A thread of an application that counts SOURCE. It runs whatever it is given."""

    def __init__(self, name: str, process: str):
        self.name, self.process, self.epoch = name, process, 0
        self.active, self.standby, self.warmup = [], [], []
        self.restored = 0

    def send(self, key: int, version: int, body: bytes) -> Response:
        client = f"{self.name} {MARKUP}".encode()
        frame = struct.pack(">hhih", key, version, 1, len(client)) + client + NO_TAGS + body + NO_TAGS
        with socket.create_connection(("127.0.0.1", NODE.port), timeout=45) as connection:
            connection.sendall(i32(len(frame)) + frame)
            stream = connection.makefile("rb")
            response = Response(stream.read(int.from_bytes(stream.read(4), "big")))
        # The header, and the throttle time.
        response.take(9)
        return response

    def call(self, key: int, body: bytes) -> Response:
        response = self.send(key, 0, text(GROUP) + text(self.name) + body)
        code, message = response.number(2), response.text()
        assert code == 0, f"{self.name}: error {code}: {message}"
        return response

    def beat(self) -> None:
        changelog = text(CHANGELOG) + i32(0) + b"\0\0" + array() + NO_TAGS
        subtopology = text("0") + array(text(SOURCE)) + array() + array(changelog) + array() * 3 + NO_TAGS
        topology = b"\xff" if self.epoch else b"\1" + i32(0) + array(subtopology) + NO_TAGS
        roles = (self.active, self.standby, self.warmup)
        owned = b"".join(array(text("0") + array(*map(i32, it)) + NO_TAGS) if it else array() for it in roles)
        offsets = b"".join(array(*(text("0") + struct.pack(">iq", task, at) + NO_TAGS for task in self.warmup))
                           for at in (self.restored, CHANGES))
        tags = array(text("zone") + text(MARKUP) + NO_TAGS)
        response = self.call(HEARTBEAT, i32(self.epoch) + i32(0) + NULL + text("rack-a") + i32(60_000) + topology + owned
                             + text(self.process) + b"\xff" + tags + offsets + b"\0")
        response.text()
        self.epoch = response.number(4)
        response.take(12)
        for _ in range(response.length()):
            response.take(1), response.text(), response.take(1)
        self.active, self.standby, self.warmup = (old if (new := response.tasks()) is None else new for old in roles)

    def commit(self, offset: int) -> None:
        """Commits this offset in every partition of SOURCE."""
        partitions = array(*(struct.pack(">iqi", partition, offset, -1) + NULL + NO_TAGS for partition in range(3)))
        self.send(COMMIT, 9, text(GROUP) + i32(self.epoch) + text(self.name) + NULL + array(text(SOURCE) + partitions + NO_TAGS))

    def describe_topology(self) -> None:
        source = text("source") + b"\1" + array(text(SOURCE)) + NULL + array() + array(text(MARKUP)) + NO_TAGS
        count = text(MARKUP) + b"\2" + array() + NULL + array(text("counts")) + array() + NO_TAGS
        self.call(DESCRIPTION, i32(0) + array(text("0") + array(source, count) + NO_TAGS) + array() + NO_TAGS)

    def leave(self) -> None:
        self.call(HEARTBEAT, i32(-1) + i32(0) + NULL * 2 + i32(-1) + b"\xff" + NULL * 4 + b"\xff" + NULL * 3 + b"\0")


# The records in each partition of the changelog. A lag of 10 is acceptable.
CHANGES = 20
FIRST, SIBLING, NEW = Member("first", "old-process"), Member("sibling", "old-process"), Member("new", "new-process")


def beat_until(what: str, members: list[Member], check) -> None:
    until(what, lambda: [member.beat() for member in members] and check())


def picture(one, name: str) -> None:
    for width in [400, 1280]:
        one.page.set_viewport_size({"width": width, "height": 800})
        assert one.page.evaluate("document.documentElement.scrollWidth - innerWidth") <= 0, f"{name} is too wide"
        if folder := os.environ.get("PICTURES"):
            one.page.screenshot(path=f"{folder}/streams-{name}-{width}.png", full_page=True)


def missing_source_topic_is_named_until_it_is_there(one) -> None:
    FIRST.beat()
    one.open(f"groups/{GROUP}")
    one.sees(".facts", "not ready")
    one.sees(".notice.warn", SOURCE)
    one.sees("[aria-label='Internal topics'] td", "missing")
    picture(one, "problem")
    ask("topics", {"name": SOURCE, "partitions": 3, "replication_factor": 1, "configs": {}})
    beat_until("tasks for both threads", [FIRST, SIBLING], lambda: len(FIRST.active + SIBLING.active) == 3 and SIBLING.active)
    expect(one.page.locator(".notice.warn")).to_have_count(0)
    one.sees("[aria-label='Internal topics'] tr", f"{CHANGELOG}changelog3")


def warm_up_is_shown_with_its_lag_and_explained_afterwards(one) -> None:
    for number in range(3 * CHANGES):
        ask(f"topics/{CHANGELOG}/messages", {"partition": number % 3, "key": {"text": str(number)}, "value": {"text": "1"}})
    NEW.restored = 1
    everybody = [FIRST, SIBLING, NEW]
    beat_until("a warm-up", everybody, lambda: NEW.warmup)
    task = f"0_{NEW.warmup[0]}"
    beat_until("its lag", everybody, lambda: one.page.locator(".warm-up").filter(has_text=f"{task} · 19 behind").count())
    assert f"Task {task} warms up on member new; its lag is 19." in ottla(f"streams-groups --describe --members --group {GROUP}")
    one.sees(".facts", "3 members in 2 instances")
    old = one.page.locator(".instance").filter(has_text="old-process")
    expect(old.locator(".thread")).to_have_count(2)
    expect(old.locator(".active .task")).to_have_count(3)
    picture(one, "warm-up")
    NEW.restored = CHANGES
    beat_until("the move", everybody, lambda: NEW.active)
    expect(one.page.locator(".instance").filter(has_text="new-process").locator(".active")).to_have_text(task)
    one.sees(".story", "member new at /127.0.0.1 has warmed up")


def names_from_the_application_stay_text(one) -> None:
    FIRST.describe_topology()
    one.page.get_by_text("Sources, processors and sinks", exact=True).click()
    one.sees("pre", f"Processor: {MARKUP} (stores: [counts])")
    one.sees(".thread", f"first {MARKUP}")
    one.sees(".instance h3", f"rack rack-a · zone={MARKUP}")
    expect(one.page.locator("main img")).to_have_count(0)


def group_is_listed_with_its_lag_and_reset_only_without_members(one) -> None:
    ask(f"topics/{SOURCE}/messages", {"partition": 0, "value": {"text": "tea"}})
    NEW.commit(0)
    for place, row in [("groups", f"{GROUP}stablestreams31"), (f"topics/{SOURCE}/groups", f"{GROUP}stable31")]:
        one.open(place)
        beat_until(f"{row} in {place}", [FIRST, SIBLING, NEW], one.page.locator(".list tr").filter(has_text=row).count)
    try:
        raise AssertionError(ask(f"groups/{GROUP}/offsets", {"to": "latest"}))
    except urllib.error.HTTPError as refusal:
        assert b"has 3 members" in refusal.read()
    for member in (FIRST, SIBLING, NEW):
        member.leave()
    assert len(ask(f"groups/{GROUP}/offsets", {"to": "latest"})["offsets"]) == 3
    one.open(f"groups/{GROUP}")
    one.sees(".empty", "No instance is running")
    one.sees(".facts", "0 behind")
    one.page.get_by_role("button", name="Delete").click()
    one.sees("dialog", "--delete-all-internal-topics --group app")


NODE.configure({
    "offsets.topic.num.partitions": 1,
    "group.streams.initial.rebalance.delay.ms": 0,
    "group.streams.assignment.interval.ms": 0,
    "group.streams.acceptable.recovery.lag": 10,
})
with running([NODE]), browser() as window:
    # Has the coordinator's topic created.
    ottla("topics --create --topic other")
    ask("groups/plain/offsets", {"topic": "other", "to": "earliest"})
    one = window()
    for step in (
        missing_source_topic_is_named_until_it_is_there,
        warm_up_is_shown_with_its_lag_and_explained_afterwards,
        names_from_the_application_stay_text,
        group_is_listed_with_its_lag_and_reset_only_without_members,
    ):
        step(one)
        one.expect_no_trouble(step.__name__)
        print(f"  {step.__name__}: yes")
