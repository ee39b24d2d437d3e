"""`ottla restore`: a cluster loses all its disks, and a new one takes over what is in the store. cases.py runs these."""

import contextlib
import copy
import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from brokers import Brokers
from confluent_kafka import Consumer
from launcher import running, spawn, start
from records import TIERED, Topic
from stores import Bucket, Folder
from waiting import PATIENCE_S, all_at_once, until

Store = Bucket | Folder
REFUSED = 1
INTERVAL = "ottla.remote.manifest.interval.ms"
SHARES = {"share.coordinator.state.topic.num.partitions": 1, "group.share.heartbeat.interval.ms": 200, "group.share.min.heartbeat.interval.ms": 200}
OFTEN = {INTERVAL: 300}
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
ALONE = {f"{topic}.replication.factor": 1 for topic in ("offsets.topic", "transaction.state.log", "rlmm.config.remote.log.metadata.topic")}
SCHEMA = {"type": "record", "name": "Order", "fields": [{"name": "amount", "type": "long"}]}
# What these commands print is the same before the loss and after the restore.
KEPT = {
    "User:ada": ("acls", "--list"),
    "producer_byte_rate": ("configs", "--describe", "--user", "ada"),
    "max.message.bytes=500000": ("configs", "--describe", "--topic", "orders"),
    "cleanup.policy=compact": ("configs", "--describe", "--topic", "prices"),
    "share.auto.offset.reset=earliest": ("configs", "--describe", "--group", "workers"),
    "orders-value": ("schemas", "list"),
    "amount": ("schemas", "show", "--subject", "orders-value"),
}


@contextlib.contextmanager
def cluster(work: Path, name: str, count: int, store: Store, settings: dict = OFTEN) -> Iterator[Brokers]:
    """Its id is `name`."""
    brokers = Brokers(work / name, count, store.settings | {"cluster.id": name} | (ALONE if count == 1 else {}) | settings)
    with running(brokers.nodes):
        yield brokers
        assert not any("panicked" in node.log() for node in brokers.nodes)


def restore(brokers: Brokers, store: Store, *options: object, status: int = 0) -> str:
    return brokers.tool("restore", "--from", store.settings["ottla.remote.storage.url"], *options, status=status)


def keys_of(store: Store, name: str, suffix: str = ".segment") -> list[str]:
    """Those in a cluster's folder."""
    return [key for key in store.keys(suffix) if key.split("/")[-4] == name]


def objects_of(store: Store, name: str, topic_id: str) -> list[str]:
    """In the order of their offsets."""
    return [key for key in keys_of(store, name) if key.split("/")[-3] == topic_id]


def offsets_in(key: str) -> tuple[int, int]:
    first, last, *_ = key.rsplit("/", 1)[1].split("-")
    return int(first), int(last)


def id_of(topic: Topic) -> str:
    return expect(r"TopicId: (\S+)", topic.brokers.tool("topics", "--describe", "--topic", topic.name))[1]


def expect(pattern: str, said: str) -> re.Match:
    found = re.search(pattern, said, re.MULTILINE)
    assert found, f"'{pattern}' is not in:\n{said}"
    return found


def until_in_a_manifest(store: Store, name: str) -> None:
    """Whatever has happened so far. The next manifest may have been begun already, the one after it not."""

    def newest() -> int:
        return max((int(key.rsplit("/", 1)[1].split("-")[0]) for key in keys_of(store, name, ".manifest")), default=-1)

    goal = newest() + 2
    until(f"manifest {goal} of {name}", lambda: newest() >= goal)


def until_at(brokers: Brokers, command: str, group: str, topic: str, offset: int) -> None:
    brokers.until_said(rf"{group} +{topic} +0 +{offset}\s", command, "--describe", "--group", group)


def state_of(brokers: Brokers, store: Store, name: str) -> list:
    """All that a refusal or a dry run must leave alone, in the new cluster and in the folder of cluster `name`."""
    topics = [it for it in brokers.tool("topics", "--list").split() if not it.startswith("__")]
    expect("this cluster was not restored", brokers.tool("restore", "--hand-over", "--dry-run", status=REFUSED))
    said = [brokers.tool(*command, status=None) for command in [("groups", "--list"), ("acls", "--list"), ("configs", "--describe", "--user", "ada")]]
    return [topics, said, {key: store.get(key) for suffix in (".segment", ".manifest") for key in keys_of(store, name, suffix)}]


@dataclass
class Lost:
    """What the drill knows of the cluster that it has destroyed."""

    orders: Topic
    ids: dict[str, str]
    log_end: int
    # Its transaction was committed, but not all of it was uploaded.
    last_undecided: int
    said: dict[str, str]


def drill(work: Path, store: Store) -> None:
    with cluster(work, "lost", 3, store, OFTEN | SHARES | AUTHORIZER) as brokers:
        lost = work_until_killed(brokers, store, work)
    shutil.rmtree(work / "lost")
    old_objects = keys_of(store, "lost")
    end = offsets_in(objects_of(store, "lost", lost.ids["orders"])[-1])[1] + 1
    assert lost.last_undecided < end < lost.log_end

    with cluster(work, "heir", 3, store, OFTEN | SHARES | AUTHORIZER) as brokers:
        before = state_of(brokers, store, "lost")
        expect_report(restore(brokers, store, "--dry-run"), lost, end, "Nothing has changed")
        [row] = [it for it in json.loads(restore(brokers, store, "--dry-run", "--json").split("\nWARN")[0])["partitions"] if it["topic"] == "orders"]
        assert (row["end_offset"], row["not_uploaded_end_offset"], row["aborted_transactions"]) == (end, lost.log_end, 1), row
        assert state_of(brokers, store, "lost") == before

        expect_report(restore(brokers, store), lost, end, "Restored")
        expect("restored from cluster lost already", restore(brokers, store))
        orders = lost.orders
        orders.move_to(brokers, end)
        assert brokers.offset("orders", "earliest-local") >= end, "nothing is downloaded first"
        assert brokers.offset("orders", "latest") == end + 1, "only the marker of the undecided transaction follows"
        expect_restored(lost, end)
        assert brokers.offset("orders", orders.records[123].timestamp) == 123
        assert brokers.offset("prices", "latest") == 0
        expect(r"orders +sound", brokers.tool("remote", "--verify", "--topic", "orders"))

        work_goes_on(orders, end)
        survives_a_restart_and_another_leader(lost, end)
        new_schema_skips_the_ids_that_may_be_lost(brokers, work)
        assert keys_of(store, "lost") == old_objects
        deletions_wait_for_the_hand_over(lost, store, work)


def work_until_killed(brokers: Brokers, store: Store, work: Path) -> Lost:
    orders = Topic(brokers, "orders", settings=TIERED | {"max.message.bytes": 500_000})
    events = Topic(brokers, "events", "2:3:1")
    brokers.create("prices", "3:1:2", {"cleanup.policy": "compact"})
    (schema := work / "order.avsc").write_text(json.dumps(SCHEMA))
    brokers.tool("schemas", "register", "--subject", "orders-value", schema)
    brokers.tool("acls", "--add", "--allow-principal", "User:ada", "--consumer", "--topic", "orders", "--group", "billing")
    brokers.tool("configs", "--alter", "--user", "ada", "--add-config", "producer_byte_rate=1024")
    for group in ("workers", "slow-workers"):
        brokers.tool("configs", "--alter", "--group", group, "--add-config", "share.auto.offset.reset=earliest")
    subprocess.run(brokers.command("console-producer", "--topic", "prices", "--property", "parse.key=true"), input=b"a\t1\nb\t2\n", capture_output=True, timeout=PATIENCE_S, check=True)
    events.write(250)

    billing = ("console-consumer", "--topic", "orders", "--group", "billing", "--from-beginning", "--consumer-property", "auto.commit.interval.ms=100")
    workers = ("console-share-consumer", "--topic", "orders", "--group", "workers")
    members = [spawn(brokers.command(*it), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for it in (billing, workers)]
    try:
        last_undecided = write_transactions(orders)
        log_end = max(orders.records) + 1
        quiet = ("--topic", "orders", "--formatter", "NoOpMessageFormatter", "--max-messages")
        all_at_once([
            ("audit", brokers.tool, "console-consumer", "--group", "audit", "--from-beginning", *quiet, 50),
            ("slow-workers", brokers.tool, "console-share-consumer", "--group", "slow-workers", *quiet, 30),
        ])
        until_at(brokers, "consumer-groups", "billing", "orders", log_end)
        until_at(brokers, "share-groups", "workers", "orders", log_end)
        until_at(brokers, "share-groups", "slow-workers", "orders", 30)
        orders.until_only_remote(last_undecided)
        events.until_only_remote(100)
        said = {word: expect(rf"[\s\S]*{word}[\s\S]*", brokers.tool(*command))[0] for word, command in KEPT.items()}
        lost = Lost(orders, {it.name: id_of(it) for it in (orders, events)}, log_end, last_undecided, said)
        until_in_a_manifest(store, "lost")
        for node in brokers.nodes:
            node.kill()
        return lost
    finally:
        for member in members:
            member.kill()
            member.wait()


def write_transactions(topic: Topic) -> int:
    """Leaves one open, which holds back the uploads. Gives the last offset before it of one that is committed behind it."""
    short, late, left_open = (topic.transactional(name) for name in ("short", "late", "open"))
    topic.write(150)
    for turn in range(4):
        short.begin_transaction()
        topic.write(40, short, is_aborted=turn % 2 == 1)
        (short.abort_transaction if turn % 2 else short.commit_transaction)(PATIENCE_S)
    late.begin_transaction()
    # In two objects: a restore has to find its beginning.
    for _ in range(2):
        last = topic.write(5, late, is_aborted=True) + 4
        topic.write(100)
    left_open.begin_transaction()
    topic.write(5, left_open, is_aborted=True)
    topic.write(5, late, is_aborted=True)
    late.commit_transaction(PATIENCE_S)
    topic.write(100)
    return last


def expect_report(said: str, lost: Lost, end: int, outcome: str) -> None:
    expect(r"^Cluster lost\nManifest: .* UTC, \d+ s old, with 4 topics, 4 groups, \d+ schema records?, 3 ACLs, 1 quota, 0 users$", said)
    expect(rf"^orders +0 +0-{end - 1} .* UTC +1 +{end}-{lost.log_end - 1}$", said)
    expect(r"^prices +0 +- .* 0-1 \(not tiered\)$", said)
    clamped = re.findall(r"(\S+) in orders-0: from (\d+) to (\d+)", said)
    assert sorted(clamped) == [(group, str(lost.log_end), str(end)) for group in ("billing", "workers")], said
    expect(outcome, said)


def expect_restored(lost: Lost, clamped_to: int | None) -> None:
    brokers = lost.orders.brokers
    for isolation in ("read_committed", "read_uncommitted"):
        lost.orders.check(isolation)
    lost.orders.check(first=lost.last_undecided)
    until_at(brokers, "consumer-groups", "audit", "orders", 50)
    until_at(brokers, "share-groups", "slow-workers", "orders", 30)
    if clamped_to:
        until_at(brokers, "consumer-groups", "billing", "orders", clamped_to)
        until_at(brokers, "share-groups", "workers", "orders", clamped_to)
    for word, command in KEPT.items():
        brokers.until_said(f"^{re.escape(lost.said[word])}$", *command)


def work_goes_on(orders: Topic, end: int) -> None:
    brokers = orders.brokers
    assert orders.write(1) == end + 1
    again = orders.transactional("late")
    for is_aborted in (False, True):
        again.begin_transaction()
        orders.write(20, again, is_aborted)
        (again.abort_transaction if is_aborted else again.commit_transaction)(PATIENCE_S)
    orders.until_only_remote(orders.write(250))

    def next_offset(command: str, group: str) -> int:
        options = ("--max-messages", 1, "--property", "print.offset=true", "--property", "print.value=false")
        return int(expect(r"Offset:(\d+)", brokers.tool(command, "--topic", "orders", "--group", group, *options))[1])

    assert next_offset("console-consumer", "billing") == end + 1
    assert next_offset("console-share-consumer", "workers") == end + 1


def new_schema_skips_the_ids_that_may_be_lost(brokers: Brokers, work: Path) -> None:
    (schema := work / "name.avsc").write_text('"string"')
    assert int(expect(r"[Ii][Dd]\D*(\d+)", brokers.tool("schemas", "register", "--subject", "names-value", schema))[1]) > 100_000


def survives_a_restart_and_another_leader(lost: Lost, end: int) -> None:
    orders, brokers = lost.orders, lost.orders.brokers
    describe = ("topics", "--describe", "--topic", "orders")
    for node in brokers.nodes:
        node.kill()
    start(*brokers.nodes)
    leader = int(expect(r"Leader: (\d)", brokers.until_said(r"Leader: \d\s.*Isr: \d,\d,\d", *describe))[1])
    expect_restored(lost, None)
    until_at(brokers, "consumer-groups", "billing", "orders", end + 2)

    brokers.nodes[leader - 1].stop()
    brokers.until_said(rf"Leader: (?!{leader})\d", *describe)
    orders.until_only_remote(orders.write(200))
    for isolation in ("read_committed", "read_uncommitted"):
        orders.check(isolation)


def deletions_wait_for_the_hand_over(lost: Lost, store: Store, work: Path) -> None:
    """Those of a whole topic, and those below the start of a log."""
    brokers, old_objects = lost.orders.brokers, keys_of(store, "lost")
    first, second, *others = objects_of(store, "lost", lost.ids["events"])
    cut = {"topic": "events", "partition": 0, "offset": offsets_in(second)[0]}
    (file := work / "offsets.json").write_text(json.dumps({"version": 1, "partitions": [cut]}))
    brokers.tool("delete-records", "--offset-json-file", file)
    assert objects_of(store, "heir", lost.ids["orders"])
    brokers.tool("topics", "--delete", "--topic", "orders")
    until("the new cluster's own objects to go", lambda: not objects_of(store, "heir", lost.ids["orders"]))
    until_in_a_manifest(store, "heir")
    expect("Nothing has changed", brokers.tool("restore", "--hand-over", "--dry-run"))
    assert keys_of(store, "lost") == old_objects and first in old_objects

    expect("The objects of cluster lost are this cluster's now", brokers.tool("restore", "--hand-over"))
    until("the old objects to go", lambda: keys_of(store, "lost") == [second, *others])


def tier_some(brokers: Brokers, name: str) -> Topic:
    topic = Topic(brokers, name, "1")
    topic.write(400)
    topic.until_only_remote(250)
    return topic


def test_restore_refusals(work: Path) -> None:
    """Each names its cause, and changes nothing."""
    store = Folder(work / "store")
    with cluster(work, "lost", 1, store, OFTEN | AUTHORIZER) as brokers:
        orders = tier_some(brokers, "orders")
        brokers.tool("acls", "--add", "--allow-principal", "User:ada", "--topic", "orders")
        brokers.tool("configs", "--alter", "--user", "ada", "--add-config", "producer_byte_rate=1024")
        brokers.tool("consumer-groups", "--reset-offsets", "--group", "readers", "--topic", "orders", "--to-offset", 1, "--execute")
        until_in_a_manifest(store, "lost")
    objects, manifests = keys_of(store, "lost"), keys_of(store, "lost", ".manifest")

    with cluster(work, "heir", 1, store) as brokers:

        def refused(pattern: str, *options: object) -> None:
            before = state_of(brokers, store, "lost")
            expect(pattern, restore(brokers, store, *options, status=REFUSED))
            assert state_of(brokers, store, "lost") == before, pattern

        expect("the brokers' store is .*, not file:///elsewhere", brokers.tool("restore", "--from", "file:///elsewhere", status=REFUSED))
        refused("the lost cluster had an authorizer, and broker 1 has none")
        anyway = "--allow-no-authorizer"
        refused("has no manifest of cluster mistyped", anyway, "--cluster", "mistyped")
        refused("Topic orders cannot be restored: .* Start more brokers", anyway, "--replication-factor", 3)

        with changed(store, manifests[-1:], lambda it: it[:50] + bytes([it[50] ^ 1]) + it[51:]):
            refused(f"the manifest {manifests[-1]} is damaged: its checksum is wrong", anyway)
            expect("WARN the manifest .* is damaged", restore(brokers, store, anyway, "--allow-missing", "--dry-run"))
        with changed(store, manifests, lambda it: it[:-1]):
            refused("no manifest can be read", anyway, "--allow-missing")
        for key in (objects[0], objects[2]):
            with changed(store, [key], lambda _: None):
                refused("no object has the offsets {} to {} of orders-0".format(*offsets_in(key)), anyway)
        with changed(store, [objects[1]], lambda it: it[:-100]):
            refused(f"the object {objects[1]} is damaged", anyway)

        brokers.create("early", "1", {})
        refused("This cluster is not empty: it has the topics early", anyway)
        brokers.tool("topics", "--delete", "--topic", "early")

        member = Consumer({"bootstrap.servers": brokers.servers, "group.id": "readers", "group.protocol": "consumer", "log_level": 0})
        member.subscribe(["orders"])
        brokers.until_said(r"readers\s+(?!Empty)\w", "consumer-groups", "--list", "--state")
        refused("the groups readers have members", anyway, "--dry-run")
        member.close()

        with cluster(work, "neighbour", 1, store) as neighbour:
            neighbour.create("others", "1", TIERED)
            until_in_a_manifest(store, "neighbour")
        refused(r"has several clusters; name the lost one:\n.*--cluster lost: 1 topic.*\n.*--cluster neighbour: 1 topic", anyway)

        # No refusal stands in the way of a restore, which gives up only the records of the missing object.
        store.delete(objects[0])
        expect("WARN no object has the offsets 0 to", restore(brokers, store, anyway, "--cluster", "lost", "--allow-missing"))
        orders.move_to(brokers, offsets_in(objects[-1])[1] + 1)
        assert brokers.offset("orders", "earliest") == offsets_in(objects[1])[0]
        orders.check(first=offsets_in(objects[1])[0])
        expect("restored from cluster lost already", restore(brokers, store, "--cluster", "neighbour", status=REFUSED))


@contextlib.contextmanager
def changed(store: Store, keys: list[str], change) -> Iterator[None]:
    """An object is missing if `change` gives None."""
    originals = {key: store.get(key) for key in keys}
    for key, content in originals.items():
        if (other := change(content)) is None:
            store.delete(key)
        else:
            store.put(key, other)
    yield
    for key, content in originals.items():
        store.put(key, content)


def test_restore_beside_the_living(work: Path) -> None:
    """The cluster that was taken for lost goes on. Neither sees what the other writes, and nothing is handed over."""
    store = Folder(work / "store")
    # With the default interval its one manifest is older than all objects, and counts as a sign of life throughout.
    with cluster(work, "living", 1, store, {}) as living, cluster(work, "heir", 1, store) as heir:
        orders = tier_some(living, "orders")
        until("a manifest", lambda: keys_of(store, "living", ".manifest"))
        said = restore(heir, store)
        expect("WARN the manifest is new, so its cluster may still run", said)
        end = int(expect(r"^orders +0 +0-(\d+)", said)[1]) + 1
        assert end > 250
        restored = copy.copy(orders)
        restored.move_to(heir, end)
        for topic in (orders, restored):
            topic.until_only_remote(topic.write(250))
        for topic in (orders, restored):
            topic.check()

        old_objects = set(keys_of(store, "living"))
        expect("cluster living uses the same objects, and has written a manifest", heir.tool("restore", "--hand-over", status=REFUSED))
        heir.tool("topics", "--delete", "--topic", "orders")
        until("the new cluster's own objects to go", lambda: not keys_of(store, "heir"))
        assert old_objects <= set(keys_of(store, "living"))
        expect(r"orders +sound", living.tool("remote", "--verify", "--topic", "orders"))


def test_restore_twice(work: Path) -> None:
    """The restored cluster is lost too. Its heir reads the objects of both, and users come along if that is asked for."""
    store, settings = Folder(work / "store"), OFTEN | {"ottla.remote.manifest.credentials": "true"}
    with cluster(work, "first", 1, store, settings) as brokers:
        orders = Topic(brokers, "orders", "1")
        brokers.tool("configs", "--alter", "--user", "ada", "--add-config", "SCRAM-SHA-512=[password=secret]")
        orders.until_only_remote(write_transactions(orders))
        until_in_a_manifest(store, "first")
    with cluster(work, "second", 1, store, settings) as brokers:
        restore(brokers, store)
        orders.move_to(brokers, offsets_in(keys_of(store, "first")[-1])[1] + 1)
        orders.until_only_remote(orders.write(250))
        until_in_a_manifest(store, "second")
    with cluster(work, "third", 1, store) as brokers:
        expect("--cluster second: .*, restored from first", restore(brokers, store, status=REFUSED))
        restore(brokers, store, "--cluster", "second")
        orders.move_to(brokers, offsets_in(keys_of(store, "second")[-1])[1] + 1)
        orders.write(1)
        for isolation in ("read_committed", "read_uncommitted"):
            orders.check(isolation)
        expect("SCRAM-SHA-512", brokers.tool("configs", "--describe", "--user", "ada"))
        brokers.until_said("this cluster's now", "restore", "--hand-over")
        brokers.tool("topics", "--delete", "--topic", "orders")
        until("the objects of all three to go", lambda: not store.keys())
