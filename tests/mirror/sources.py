"""What may be wrong with a source, or happen to it."""

import re
from pathlib import Path

import wire
from copies import expect_same, stored
from launcher import SLOW_S, ottla
from sides import PASSWORD, RIGHTS, Move, expect_equal, expect_words, two_clusters
from waiting import eventually


def expect_nothing_taken(move: Move, but: tuple = ()) -> None:
    expect_equal("the partitions here", tuple(move.here.partitions()), but)
    expect_words(move.mirror("status"), "Nothing is mirrored")


def rights(version: str, folder: Path) -> None:
    """Over TLS with a JKS store. Each refusal names what is wrong, and leaves nothing behind."""
    with two_clusters(folder, version, has_tls=True) as move:
        kafka = move.kafka
        for topic in ("orders", "taken"):
            kafka.create(topic)
            kafka.write(f"{topic}-0", 5)
        expect_words(move.start("--dry-run"), "no group.*(right|DESCRIBE)")
        kafka.tool("consumer-groups", "--group", "readers", "--topic", "orders", "--reset-offsets", "--to-offset", 3, "--execute")

        move.link.cut()
        expect_words(move.start(code=1), re.escape(kafka.for_mirror[1]))
        move.link.mend()
        expect_words(move.start(password="wrong", code=1), "password|credentials")
        expect_words(move.mirror("start", "--from", kafka.for_mirror[1], "--topic", "*", code=1), "TLS|security.protocol")
        # READ brings DESCRIBE with it. Without both, Kafka hides the topics.
        kafka.change_right("--remove", "topic", "Read")
        eventually("a word on hidden topics", lambda: expect_words(move.start("--dry-run", code=1), "no topic.*may describe"), 30)
        kafka.change_right("--add", "topic", "Describe")
        for resource, operation in RIGHTS:
            kafka.change_right("--remove", resource, operation)
            name = operation.replace("Configs", "_?Configs")
            eventually(f"a word on {operation} on the {resource}", lambda: expect_words(move.start("--dry-run", code=1), rf"\b{name}\b.*{resource}"), 30)
            move.start(code=1)
            kafka.change_right("--add", resource, operation)
        eventually("the rights to be back", lambda: move.start("--dry-run"))
        expect_nothing_taken(move)
        move.here.create("taken")
        expect_words(move.start(code=1), "taken", "--exclude-topic")
        expect_nothing_taken(move, but=("taken-0",))

        move.start("--exclude-topic", "taken")
        move.wait_for_ends("orders-0", 0, 5)
        kafka.change_right("--remove", "topic", "Read")
        move.status("READ", code=2)
        kafka.write("orders-0", 1)
        kafka.change_right("--add", "topic", "Read")
        move.wait_for_ends("orders-0", 0, 6)

        kafka.set_password(PASSWORD + "-2")
        move.link.cut()
        move.link.mend()
        eventually("Kafka to refuse the old password", lambda: move.start("--dry-run", "--exclude-topic", "taken", code=1))
        move.here.crash()
        move.status("password|credentials", code=2)
        kafka.write("orders-0", 1)
        move.start("--exclude-topic", "taken", password=PASSWORD + "-2")
        move.wait_for_ends("orders-0", 0, 7)
        move.mirror("promote")
        expect_equal("the topic that was here before", move.here.ends("taken-0"), (0, 0))


def slow_link(folder: Path) -> None:
    """The batches together take longer than any request may, and a small topic must not wait for all of them."""
    with two_clusters(folder, "4.4") as move:
        for topic in ("large", "small"):
            move.kafka.create(topic)
        move.kafka.write("large-0", 8, bytes(900_000))
        move.link.latency_seconds, move.link.bytes_per_second = 0.15, 100_000
        move.start()
        move.kafka.write("small-0", 1)
        move.wait_for_ends("small-0", 0, 1)
        assert move.here.ends("large-0")[1] < 8, "the small topic came only after the whole of the large one"
        move.mirror("promote", "--dry-run", code=3)
        move.wait_for_ends("large-0", 0, 8, 300)
        assert move.link.bytes_from_source < 2 * 8 * 900_000, f"{move.link.bytes_from_source} bytes crossed the link"
        move.mirror("promote", "--timeout", 120)
        move.mirror("verify")
        expect_same(move, "large-0")


def unclean_election(version: str, folder: Path) -> None:
    """A replica that lacks five records becomes the leader. One topic stays shorter, and one gets other records at those offsets."""
    with two_clusters(folder, version, there=("controller", "broker", "broker"), settings={"min.insync.replicas": 1}) as move:
        kafka, (leader, follower) = move.kafka, move.kafka.brokers
        names = ("shorter-0", "other-0", "whole-0")
        for name in names:
            kafka.create(name[:-2], "--replica-assignment", f"{leader.id}:{follower.id}")
            kafka.write(name, 5)
        move.start()
        follower.stop(SLOW_S, status=None)
        for name in names[:2]:
            kafka.write(name, 5, b"lost")
            move.wait_for_ends(name, 0, 10)
        ours = {name: stored(move.here.partition(name)) for name in names[:2]}

        move.link.cut()
        leader.kill()
        kafka.start_node(follower)

        def elect() -> None:
            ottla("leader-election", "--bootstrap-server", follower.address, "--election-type", "unclean", "--all-topic-partitions", check=False)
            expect_equal("the leaders", {kafka.partition(name).leader for name in names}, {follower.id})

        eventually("an unclean election", elect)
        kafka.write("other-0", 8, b"other")
        kafka.write("whole-0", 1)
        move.link.mend()
        move.wait_for_ends("whole-0", 0, 6)
        move.wait_until_halted(dict.fromkeys(ours, "unclean"))
        expect_words(move.here.logs(), "(ERROR|WARN).*shorter-0", "(ERROR|WARN).*other-0")
        eventually("the timeline", lambda: expect_words(move.here.tool("timeline"), "shorter-0", "other-0"))

        # The halt outlasts a restart, also now that the source is long enough.
        kafka.write("shorter-0", 8, b"other")
        move.here.crash()
        move.wait_until_halted(dict.fromkeys(ours, "unclean"))
        expect_words(move.mirror("verify", code=2), "shorter", "other")
        move.mirror("promote", "--timeout", 10, code=3)
        for name, batches in ours.items():
            expect_equal(f"the batches of {name}", stored(move.here.partition(name)), batches)

        move.here.delete("other")
        move.wait_for_ends("other-0", 0, 13)
        expect_same(move, "other-0")
        expect_words(move.mirror("promote", "--now"), "shorter")
        expect_equal("the batches that were kept", stored(move.here.partition("shorter-0")), ours["shorter-0"])


def expect_made_again(move: Move, topic: str) -> None:
    kafka, name = move.kafka, f"{topic}-0"
    ours = stored(move.here.partition(name))
    kafka.delete(topic)
    move.status(topic, code=2)
    eventually(f"the name {topic} to be free", lambda: kafka.create(topic))
    kafka.write(name, len(ours) + 3, b"new")
    move.wait_until_halted({name: "again"})
    expect_equal(f"the batches of {name}", stored(move.here.partition(name)), ours)
    move.here.delete(topic)
    move.wait_for_ends(name, 0, len(ours) + 3)
    expect_same(move, name)


def made_again(version: str, folder: Path) -> None:
    with two_clusters(folder, version) as move:
        move.kafka.create("reborn")
        move.kafka.write("reborn-0", 5)
        move.start()
        move.wait_for_ends("reborn-0", 0, 5)
        expect_made_again(move, "reborn")
        move.status()


def emptied(version: str, folder: Path) -> None:
    """Logs that Kafka empties before the mirror starts, while it follows, and while it cannot."""
    with two_clusters(folder, version, settings={"log.retention.check.interval.ms": 500}) as move:
        kafka, program = move.kafka, move.program()
        kafka.create("expired", "--config", "retention.ms=1")
        kafka.write("expired-0", 5)
        eventually("Kafka's retention", lambda: expect_equal("start and end", kafka.ends("expired-0"), (5, 5)))
        kafka.tool("configs", "--alter", "--topic", "expired", "--delete-config", "retention.ms")
        for topic in ("followed", "overtaken", "payments"):
            kafka.create(topic)
            kafka.write(f"{topic}-0", 5)
        program.do("begin payer payments open")
        move.start()
        move.wait_for_ends("expired-0", 5, 5)
        move.wait_for_ends("overtaken-0", 0, 5)
        move.wait_for_ends("payments-0", 0, 6)
        move.wait_for_ends("followed-0", 0, 5)
        kafka.delete_records("followed-0", 5)
        move.wait_for_ends("followed-0", 5, 5)

        move.link.cut()
        kafka.write("overtaken-0", 5)
        kafka.delete_records("overtaken-0", 8)
        # The marker of a transaction that is open here is deleted before it is mirrored.
        program.do("commit payer")
        eventually("the marker", lambda: expect_equal("start and end", kafka.ends("payments-0"), (0, 7)))
        kafka.delete_records("payments-0", 7)
        move.link.mend()
        move.wait_for_ends("overtaken-0", 8, 10)
        move.wait_for_ends("payments-0", 7, 7)
        expect_words(move.here.logs(), "(ERROR|WARN).*overtaken-0")
        # Nothing shows that Kafka still had these records when it deleted their offsets.
        kept = {file.parent.name: file for file in move.here.folder.rglob("*.uncompared-*.damaged")}
        expect_equal("the partitions with records set aside", sorted(kept), ["overtaken-0", "payments-0"])
        expect_words(ottla("dump-log", "--print-data-log", "--files", kept["overtaken-0"]).stdout, "0 value", "4 value")

        move.here.crash()
        move.mirror("promote")
        move.mirror("verify")
        for name, end in {"expired-0": 5, "followed-0": 5, "overtaken-0": 10}.items():
            expect_equal(f"the next offset of {name}", move.here.partition(name).produce(wire.batch_of(b"next")), end)
        for command in ("use ottla", "begin payer payments next", "commit payer", "expect-committed payments next"):
            program.do(command)


def old_formats(folder: Path) -> None:
    """Kafka 3.9 on ZooKeeper still writes them if its protocol is held at 2.7. Then its topics have no ids either."""
    with two_clusters(folder, "zookeeper", settings={"inter.broker.protocol.version": "2.7"}) as move:
        kafka = move.kafka
        for magic, release in enumerate(("0.9.0", "0.10.2", "2.7")):
            kafka.create(f"magic{magic}", "--config", f"message.format.version={release}")
            kafka.write(f"magic{magic}-0", 5)
            expect_equal("the format that Kafka has written", kafka.partition(f"magic{magic}-0").fetch(0).batches[0].magic, magic)
        move.start()
        move.wait_for_ends("magic2-0", 0, 5)
        move.wait_until_halted({"magic0-0": "magic 0", "magic1-0": "magic 1"})
        expect_equal("the old partitions here", [move.here.ends(name) for name in ("magic0-0", "magic1-0")], [(0, 0)] * 2)
        move.mirror("promote", "--timeout", 10, code=3)

        # The mend: newer records follow, the old ones are deleted, and the topic is mirrored anew.
        for topic in ("magic0", "magic1"):
            kafka.tool("configs", "--alter", "--topic", topic, "--add-config", "message.format.version=2.7")

            def write_new() -> wire.Batch:
                partition = kafka.partition(f"{topic}-0")
                batch = partition.fetch(partition.produce(wire.batch_of(b"new"))).batches[0]
                expect_equal("the format", batch.magic, 2)
                return batch

            batch = eventually("the new format", write_new)
            kafka.delete_records(f"{topic}-0", batch.base)
            move.here.delete(topic)
            move.wait_for_ends(f"{topic}-0", batch.base, batch.end)
        expect_made_again(move, "magic2")
        move.mirror("promote")
        move.mirror("verify")
