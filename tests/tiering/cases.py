"""Tiered topics on three brokers, with a folder and with an S3 server. run.sh runs it; the arguments name the tests."""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import restores
from brokers import Brokers
from free_ports import free_ports
from launcher import running, start
from named_tests import Skipped, run_tests, tests_of
from records import SEGMENT_BYTES, Topic
from stores import SECRET, Bucket, Folder, S3Server
from waiting import PATIENCE_S, all_at_once, pause, until

PROBLEM = 2


def test_folder(work: Path) -> None:
    life_of_a_cluster(work, Folder(work / "store"))


def test_s3(work: Path) -> None:
    life_of_a_cluster(work, server.bucket("life", work))


def test_restore(work: Path) -> None:
    restores.drill(work, server.bucket("drill", work) if server.process else Folder(work / "store"))


def test_wrong_store(work: Path) -> None:
    """A start ends at once, with a sentence. A server that does not answer is no reason."""
    bucket = server.bucket("start", work)
    wrong_keys = Bucket(server.endpoint, "start", Path(tempfile.mkdtemp(dir=work)))
    wrong_keys.give_keys("writer", "mistyped")
    for settings, says in [
        (Folder(work / "typo/store").settings, "typo/store nor the folder above it exists"),
        (Bucket(server.endpoint, "missing", work).settings, "s3://missing/some/prefix: the store is not there: 404 NoSuchBucket"),
        (wrong_keys.settings, "the store refuses: 403 SignatureDoesNotMatch"),
        (bucket.settings | {"ottla.remote.storage.s3.credentials.file": ""}, "there are no keys for S3"),
    ]:
        [node] = Brokers(Path(tempfile.mkdtemp(dir=work)), 1, settings).nodes
        node.start()
        try:
            assert node.process.wait(PATIENCE_S) != 0 and says in node.log() and "mistyped" not in node.log(), node.log()
        finally:
            node.kill()
    brokers = Brokers(work, 1, bucket.settings | {"ottla.remote.storage.s3.endpoint": f"http://127.0.0.1:{free_ports(1)[0]}"})
    with running(brokers.nodes):
        until("a warning", lambda: "the store does not answer: 127.0.0.1" in brokers.nodes[0].log())


def test_contract(work: Path) -> None:
    """The unit test that the twin and the folder pass."""
    if not os.environ["LIB_TESTS"]:
        raise Skipped("OTTLA names a binary, and LIB_TESTS no program with the unit tests")
    given = {"ENDPOINT": server.bucket("contract", work).endpoint, "KEY_ID": "writer", "SECRET": SECRET}
    environment = os.environ | {f"OTTLA_TEST_S3_{name}": value for name, value in given.items()}
    done = subprocess.run([*shlex.split(os.environ["LIB_TESTS"]), "s3_keeps_the_contract"], env=environment, capture_output=True, text=True)
    assert " 1 passed" in done.stdout, done.stdout + done.stderr


def life_of_a_cluster(work: Path, store) -> None:
    brokers = Brokers(work, 3, store.settings)
    with running(brokers.nodes):
        history = Topic(brokers, "history")
        all_at_once([
            ("transactions", consumers_read_transactions_through_both_tiers, history),
            ("parts", large_segment_goes_up_in_parts, brokers),
            ("damage", changed_and_missing_objects_are_named, brokers, store),
        ])
        # Once is enough: Java is slow to start.
        if isinstance(store, Bucket) or not server.process:
            history.check_with_java()
        killed_leader_loses_nothing(history)
        wiped_follower_takes_only_what_is_local(history)
        if isinstance(store, Bucket):
            local_records_go_on(brokers, "readonly", store.read_only, "the store refuses: 403 AccessDenied")
        # SeaweedFS takes a write to a missing bucket for an attempt to create it.
        local_records_go_on(brokers, "gone", store.gone, "the store refuses" if isinstance(store, Bucket) else "the store is not there")
        deletions_empty_the_store(history, store, work)
        assert not any(SECRET in node.log() or "panicked" in node.log() for node in brokers.nodes)


def consumers_read_transactions_through_both_tiers(topic: Topic) -> None:
    brokers, long, short = topic.brokers, topic.transactional("long"), topic.transactional("short")
    topic.write(200)
    # It spans several objects, and its marker lies in the last of them.
    long.begin_transaction()
    first_open = topic.write(5, long, is_aborted=True)
    for turn in range(6):
        short.begin_transaction()
        topic.write(40, short, is_aborted=turn % 2 == 1)
        (short.abort_transaction if turn % 2 else short.commit_transaction)(PATIENCE_S)
        last_open = topic.write(5, long, is_aborted=True)
    topic.until_only_remote(0)
    assert 0 < brokers.offset(topic.name, "latest-tiered") < first_open, "nothing of an open transaction goes up"
    long.abort_transaction(PATIENCE_S)
    topic.write(250)
    topic.until_only_remote(last_open + 5)
    assert brokers.offset(topic.name, "earliest") == 0
    assert brokers.offset(topic.name, "earliest-local") < max(topic.records), "the last records are local"
    for isolation in ("read_committed", "read_uncommitted"):
        topic.check(isolation)
    topic.check(first=last_open)
    assert brokers.offset(topic.name, topic.records[123].timestamp) == 123
    assert re.search(r"history +0 +1 +0-\d+ +[1-9]", brokers.tool("remote", "--describe", "--topic", topic.name))
    assert re.search(r"history +sound", brokers.tool("remote", "--verify", "--topic", topic.name))


def large_segment_goes_up_in_parts(brokers: Brokers) -> None:
    """The segment is idle and far from full: it has to roll before it can leave."""
    topic = Topic(brokers, "large", "2", {"remote.storage.enable": "true"})
    topic.write(40, size=500_000)
    brokers.alter(topic.name, "local.retention.ms=1")
    topic.until_only_remote(39)
    topic.check()
    assert re.search(r"large +sound +1 +19\.\d MiB", said := brokers.tool("remote", "--verify", "--topic", topic.name)), said


def objects_of(topic: Topic, store) -> list[tuple[int, int, str]]:
    """The first offset, the last one and the store's key of each object that the leader knows."""
    rows = re.findall(r"(\d+)-(\d+) +\d+ +(\S+\.segment)", topic.brokers.tool("remote", "--describe", "--objects", "--topic", topic.name))
    stored = store.keys()
    return [(int(first), int(last), next(it for it in stored if it.endswith(key))) for first, last, key in rows]


def changed_and_missing_objects_are_named(brokers: Brokers, store) -> None:
    topic = Topic(brokers, "damaged", "3:1")
    topic.write(450)
    topic.until_only_remote(280)
    objects = objects_of(topic, store)[:4]
    originals = {key: store.get(key) for _, _, key in objects}
    flipped = lambda content, at: content[:at] + bytes([content[at] ^ 1]) + content[at + 1 :]
    for (_, _, key), change in zip(objects, [lambda it: flipped(it, 500), lambda it: flipped(it, len(it) - 2), lambda it: it[:-100]]):
        store.put(key, change(originals[key]))
    store.delete(objects[3][2])
    said = brokers.tool("remote", "--verify", "--topic", topic.name, status=PROBLEM)
    for first, last, _ in objects:
        assert f"damaged-0, offsets {first} to {last}: " in said, said
    topic.check(first=objects[3][1] + 1)

    # A consumer neither gets the changed record nor skips it, and goes on once the objects are restored.
    waiting = topic.consumer("read_committed", 0)
    brokers.until_said(rf"offsets 0 to {objects[0][1]} of damaged-0.* is damaged", "remote", "--describe", "--topic", topic.name)
    for key, content in originals.items():
        store.put(key, content)
    topic.check(consumer=waiting)
    brokers.tool("remote", "--verify", "--topic", topic.name)


def until_led(topic: Topic, leader: int, in_sync: int) -> None:
    topic.brokers.until_said(rf"Leader: {leader}\s.*Isr: \d(,\d){{{in_sync - 1}}}\s", "topics", "--describe", "--topic", topic.name)


def killed_leader_loses_nothing(topic: Topic) -> None:
    # Segments are on their way up when it dies.
    topic.write(600)
    topic.brokers.nodes[0].kill()
    until_led(topic, 2, 2)
    first = topic.write(300)
    topic.until_only_remote(first)
    topic.check()


def wiped_follower_takes_only_what_is_local(topic: Topic) -> None:
    brokers, node = topic.brokers, topic.brokers.nodes[0]
    # So that its own retention cannot be the reason why it has little.
    brokers.alter(topic.name, "local.retention.bytes=-2")
    shutil.rmtree(node.data)
    start(node)
    brokers.until_said(r"Isr: \d,\d,\d", "topics", "--describe", "--topic", topic.name)
    assert 0 < brokers.local_bytes(node, topic.name) < 6 * SEGMENT_BYTES < len(topic.records) * 1000
    brokers.tool("leader-election", "--election-type", "preferred", "--topic", topic.name, "--partition", 0)
    until_led(topic, 1, 3)
    brokers.alter(topic.name, f"local.retention.bytes={SEGMENT_BYTES}")
    topic.until_only_remote(topic.write(250))
    assert brokers.offset(topic.name, "earliest") == 0
    topic.check()
    brokers.tool("remote", "--verify", "--topic", topic.name)


def local_records_go_on(brokers: Brokers, name: str, trouble, says: str) -> None:
    with trouble():
        topic = Topic(brokers, name)
        topic.write(250)
        brokers.until_said(rf"Offsets 0 to \d+ of {name}-0 cannot be copied to \S+: {says}", "remote", "--describe", "--topic", name)
        assert brokers.offset(name, "earliest-local") == 0
        topic.check()
    topic.until_only_remote(0)
    topic.check()
    brokers.until_said(r"^(?![\s\S]*Problems)", "remote", "--describe", "--topic", name)


def deletions_empty_the_store(topic: Topic, store, work: Path) -> None:
    brokers, objects = topic.brokers, objects_of(topic, store)
    folder = objects[0][2].rsplit("/", 1)[0]
    last_offsets = lambda: [int(key.removeprefix(folder).split("-")[1]) for key in store.keys() if key.startswith(folder)]

    def begins_at(first: int) -> None:
        until(f"the objects below {first} to go", lambda: min(last_offsets()) >= first)
        assert brokers.offset(topic.name, "earliest") == first
        topic.check(first=first)

    within_an_object = objects[3][0] + 3
    (file := work / "offsets.json").write_text(json.dumps({"version": 1, "partitions": [{"topic": topic.name, "partition": 0, "offset": within_an_object}]}))
    brokers.tool("delete-records", "--offset-json-file", file)
    begins_at(within_an_object)

    brokers.alter(topic.name, f"retention.bytes={6 * SEGMENT_BYTES}")
    until("retention by size", lambda: brokers.offset(topic.name, "earliest") > max(topic.records) - 8 * SEGMENT_BYTES // 1000, pause)
    begins_at(brokers.offset(topic.name, "earliest"))

    brokers.alter(topic.name, "retention.ms=1000")
    until("retention by time", lambda: not last_offsets())

    assert store.keys()
    until("a manifest", lambda: store.keys(".manifest"))
    brokers.tool("topics", "--delete", "--topic", "[a-z]+")
    until("the objects and uploads of deleted topics to go", lambda: not store.keys() and not store.has_uploaded_parts())
    until("the manifests to go", lambda: not store.keys(".manifest"))


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory() as folder, S3Server(Path(folder)) as server:
        run_tests(tests_of(restores, sys.modules[__name__]), sys.argv[1:])
