"""What clients meet before and after a promotion."""

import http.client
import json
import re
from pathlib import Path

import wire
from sides import THREE, Move, Side, expect_equal, expect_words, two_clusters
from waiting import eventually


def equal_producer_ids(folder: Path) -> None:
    """A producer here has the id, epoch and sequence of one at the source. Its batch is no duplicate, whichever replica leads."""
    with two_clusters(folder, "4.4", here=THREE) as move:
        move.kafka.create("orders", "--partitions", 9)
        names = [f"orders-{number}" for number in range(9)]
        for name in names:
            eventually(f"a leader of {name}", lambda: move.kafka.partition(name).produce(wire.batch_of(b"there", producer_id=0)))
        move.start("--replication-factor", 3)
        for name in names:
            move.wait_for_ends(name, 0, 1)
        try:
            move.here.partition(names[0]).produce(wire.batch_of(b"too early"))
            raise AssertionError("a mirrored topic took a producer's record")
        except wire.Refused as refusal:
            expect_equal("the error code", refusal.code, wire.POLICY_VIOLATION)
        move.mirror("promote")

        def expect_written_once(these: list[str]) -> None:
            for name in these * 2:
                offset = eventually(f"a leader of {name}", lambda: move.here.partition(name).produce(wire.batch_of(b"here", producer_id=0)))
                expect_equal(f"the offset in {name}", offset, 1)
                expect_equal(f"start and end of {name}", move.here.ends(name), (0, 2))

        by_leader = sorted(names, key=lambda name: move.here.partition(name).leader)
        expect_written_once(by_leader[0::3])
        node = move.here.nodes[0]
        node.kill()
        move.here.wait_until_replaced(node)
        expect_written_once(by_leader[1::3])
        move.here.start_node(node)
        move.here.wait_until_in_sync()
        move.here.crash()
        expect_written_once(names)


def open_transaction(version: str, folder: Path) -> None:
    """It holds a promotion up. `--now` aborts it, also when the source cannot be reached."""
    with two_clusters(folder, version) as move:
        program = move.program()
        for topic in ("patient", "forced"):
            move.kafka.create(topic)
            for command in (f"begin first {topic} committed", "commit first", f"begin {topic} {topic} open"):
                program.do(command)
        move.start()
        for name in ("patient-0", "forced-0"):
            move.wait_for_ends(name, 0, 3)
            expect_equal(f"the last stable offset of {name}", move.here.partition(name).offset(wire.LATEST, is_committed=True), 2)
        expect_words(move.mirror("promote", "--dry-run", code=3), "patient.*transaction|transaction.*patient")
        move.mirror("promote", "--timeout", 3, code=3)
        program.do("commit patient")
        move.mirror("promote", "--topic", "patient")

        move.link.cut()
        expect_words(move.mirror("promote", "--now"), "forced.*transaction|transaction.*forced")
        program.do("use ottla")
        for topic, before in {"patient": "committed open", "forced": "committed"}.items():
            for command in (f"begin {topic} {topic} next", f"commit {topic}", f"expect-committed {topic} {before} next"):
                program.do(command)
        move.status()


def compacted_marker(folder: Path) -> None:
    """While the link is cut, Kafka aborts a transaction that is open here, and its cleaner removes the marker."""
    with two_clusters(folder, "4.4") as move:
        program = move.program()
        settings = ("cleanup.policy=compact", "segment.ms=100", "delete.retention.ms=100", "min.cleanable.dirty.ratio=0")
        move.kafka.create("payments", *(word for setting in settings for word in ("--config", setting)))
        program.do("begin payer payments aborted")
        move.start()
        move.wait_for_ends("payments-0", 0, 1)
        move.link.cut()
        # The producer's next run aborts what the last one has left open.
        program.do("begin payer payments committed")
        program.do("commit payer")

        def expect_marker_gone() -> None:
            there = move.kafka.partition("payments-0")
            there.produce(wire.batch_of(b"filler", b"other"))
            expect_equal("the first offset that Kafka has", there.fetch(0).batches[0].base, 2)

        eventually("Kafka's cleaner", expect_marker_gone)
        move.link.mend()
        move.mirror("promote")
        move.mirror("verify")
        read = move.here.tool("console-consumer", "--topic", "payments", "--from-beginning", "--isolation-level", "read_committed", "--max-messages", 1)
        expect_equal("the first committed record", read.split()[0], "committed")


def commit(side: Side, group: str, offset: int) -> None:
    eventually(f"a commit of {group}", lambda: side.tool("consumer-groups", "--group", group, "--topic", "orders", "--reset-offsets", "--to-offset", offset, "--execute"))


def expect_offset(move: Move, group: str, offset: int) -> None:
    expect_words(move.here.tool("consumer-groups", "--describe", "--group", group), rf"{group}\s+orders\s+0\s+{offset}\s")


def groups_in_use(folder: Path) -> None:
    """Consumers may move before the producers, or after them."""
    with two_clusters(folder, "4.4") as move:
        move.kafka.create("orders")
        move.kafka.write("orders-0", 10)
        for group in ("early", "late"):
            commit(move.kafka, group, 2)
        move.start()
        eventually("the offsets", lambda: expect_offset(move, "early", 2))
        read = move.here.tool("console-consumer", "--topic", "orders", "--group", "early", "--max-messages", 3)
        expect_equal("what the group read here", re.findall(r"(\d+) value", read), ["2", "3", "4"])
        commit(move.kafka, "early", 9)
        commit(move.kafka, "late", 4)
        move.mirror("promote")
        expect_offset(move, "late", 4)
        # Beyond the mirrored end the two clusters have different records.
        move.kafka.write("orders-0", 5)
        move.here.write("orders-0", 5)
        commit(move.kafka, "late", 13)
        eventually("the offsets after the promotion", lambda: expect_offset(move, "late", 10))
        expect_offset(move, "early", 5)


def streams(version: str, folder: Path) -> None:
    """It goes on with the state on its disk, whose checkpoints are offsets, and then restores that state from the changelog."""
    with two_clusters(folder, version) as move:
        program = move.program()
        for topic in ("words", "counts"):
            move.kafka.create(topic)
        move.start()
        for command in ("write-words", "count-words kept", "write-words"):
            program.do(command)
        move.mirror("promote")
        for command in ("use ottla", "write-words", "count-words kept", "write-words", "count-words restored"):
            program.do(command)


def registry(move: Move, path: str, schema: str | None = None) -> tuple[int, object]:
    connection = http.client.HTTPConnection("127.0.0.1", move.here.nodes[0].http_port, timeout=60)
    body = schema and json.dumps({"schema": schema})
    connection.request("POST" if schema else "GET", path, body, {"Content-Type": "application/vnd.schemaregistry.v1+json"})
    with connection.getresponse() as response:
        return response.status, json.load(response)


def schemas(folder: Path) -> None:
    """The topic has records in the form that Confluent's registry writes."""

    def register(subject: str, number: int, schema: str) -> None:
        key = {"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1}
        value = {"subject": subject, "version": 1, "id": number, "schema": schema, "deleted": False}
        move.kafka.partition("_schemas-0").produce(wire.batch_of(json.dumps(value).encode(), json.dumps(key).encode()))

    with two_clusters(folder, "4.4") as move:
        move.kafka.create("_schemas", "--config", "cleanup.policy=compact")
        register("orders-value", 41, '"string"')
        expect_equal("the subjects before the mirror", registry(move, "/subjects"), (200, []))
        move.start()
        register("prices-value", 42, '"long"')
        eventually("the subjects", lambda: expect_equal("the subjects", registry(move, "/subjects"), (200, ["orders-value", "prices-value"])))
        expect_words(str(registry(move, "/subjects/new-value/versions", '"int"')), r"^\([45]", "ottla mirror promote")
        move.mirror("promote")
        expect_equal("a schema by its id", registry(move, "/schemas/ids/41")[1]["schema"], '"string"')
        expect_equal("the next id", registry(move, "/subjects/new-value/versions", '"int"')[1].get("id"), 43)
