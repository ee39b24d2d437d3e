"""Two clusters of Ottla. West is the standby of east, takes over, and gives the work back."""

import base64
import contextlib
import itertools
import json
import re
import urllib.request
from pathlib import Path

import wire
from copies import stored
from free_ports import free_ports
from launcher import ottla, write_properties
from link import Link
from nodes import Node, Shape
from sides import ONE, PASSWORD, SCRAM, THREE, Side, expect_equal, expect_words
from waiting import eventually

PATIENCE_SECONDS = 45
UNMIRRORED = r'unmirrored_topics\{source="[^"]+"\}'


def soon(what: str, attempt):
    return eventually(what, attempt, PATIENCE_SECONDS)


def numbered(word: str, end: int, start: int = 0) -> list[str]:
    return [f"{word}-{number}" for number in range(start, end)]


class Site(Side):
    """It has an authorizer, and a listener for SCRAM. The other site comes over the link."""

    def __init__(self, folder: Path, roles: tuple):
        self.link, self.for_mirror = Link(), {}
        super().__init__(folder, Shape("4.4", roles), {})

    def settings(self, node: Node) -> dict:
        settings, address = super().settings(node), f"127.0.0.1:{free_ports(1)[0]}"
        self.for_mirror[node.id] = self.link.lead_to(address)
        return settings | {
            "listeners": f"{settings['listeners']},MIRROR://{address}",
            "advertised.listeners": f"PLAINTEXT://{node.address},SASL_PLAINTEXT://{node.sasl},MIRROR://{self.for_mirror[node.id]}",
            "listener.security.protocol.map": f"{settings['listener.security.protocol.map']},MIRROR:PLAINTEXT",
        }

    def mirror(self, command: str, *arguments, code: int = 0) -> str:
        """Runs `ottla mirror`, and notes what it said in mirror.out."""
        words = ["mirror", command, "--bootstrap-server", ",".join(node.address for node in self.running()), *map(str, arguments)]
        done = ottla(*words, check=False)
        with open(self.folder / "mirror.out", "a") as log:
            print("$ ottla", *words, f"\n{done.stdout}[{done.returncode}]\n", file=log)
        assert done.returncode == code, f"ottla {' '.join(words)} ended with {done.returncode}, not {code}:\n{done.stdout[-4000:]}"
        return done.stdout

    def follow(self, source: "Site", *options, code: int = 0) -> str:
        return self.mirror("start", "--from", ",".join(source.for_mirror.values()), *options, code=code)

    def reverse(self, source: "Site", *options, code: int = 0) -> str:
        return self.mirror("reverse", "--from", ",".join(source.for_mirror.values()), *options, code=code)

    def take_over(self, *options) -> None:
        self.mirror("promote", *options)
        self.mirror("stop")

    def put(self, name: str, values: list[str]) -> None:
        soon(f"a leader of {name}", lambda: self.ends(name))
        partition = self.partition(name)
        for value in values:
            partition.produce(wire.batch_of(value.encode()))

    def begin(self, producer: str, name: str, value: str) -> wire.Transaction:
        transaction = soon(f"a coordinator for {producer}", lambda: wire.Transaction(self.addresses, producer))
        transaction.write(self.partition(name), value.encode())
        return transaction

    def end(self, transaction: wire.Transaction, name: str, commits: bool) -> None:
        """Returns once the marker is written."""
        start, end = self.ends(name)
        transaction.end(commits)
        soon("a marker", lambda: expect_equal(f"start and end of {name}", self.ends(name), (start, end + 1)))

    def transact(self, name: str, value: str, commits: bool) -> None:
        self.end(self.begin("payer", name, value), name, commits)

    def read(self, tool: str, topic: str, group: str, count: int, *options) -> list[str]:
        said = self.tool(tool, "--topic", topic, "--group", group, "--max-messages", count, "--timeout-ms", PATIENCE_SECONDS * 1000, *options)
        return re.findall(r"^[a-z]+-\d+$", said, re.MULTILINE)

    def expect_billed(self, values: list[str]) -> None:
        read = self.read("console-consumer", "orders", "billing", len(values), "--from-beginning", "--isolation-level", "read_committed")
        expect_equal(f"what the group reads at {self.folder.name}", read, values)

    def expect_jobs(self, values: list[str]) -> None:
        expect_equal(f"the jobs at {self.folder.name}", self.read("console-share-consumer", "jobs", "workers", len(values)), values)

    def places(self) -> list[int]:
        """Of the group and of the share group."""
        places = []
        for tool, group, topic in (("consumer-groups", "billing", "orders"), ("share-groups", "workers", "jobs")):
            said = self.tool(tool, "--describe", "--group", group)
            found = re.search(rf"{group}\s+{topic}\s+0\s+(\d+)\s", said)
            assert found, f"{group} has no offset at {self.folder.name}:\n{said}"
            places.append(int(found[1]))
        return places

    def logs_by_partition(self) -> dict[str, list[bytes]]:
        return {name: stored(partition) for name, partition in self.partitions().items()}

    def size_bytes(self) -> int:
        return sum(len(batch) for log in self.logs_by_partition().values() for batch in log)

    def configure(self, kind: str, name: str, *change) -> None:
        self.tool("configs", "--alter", "--entity-type", kind, "--entity-name", name, *change)

    def admit(self, user: str) -> None:
        self.configure("users", user, "--add-config", f"SCRAM-SHA-512=[password={PASSWORD}]")
        self.configure("users", user, "--add-config", "producer_byte_rate=1000000")
        self.tool("acls", "--add", "--allow-principal", f"User:{user}", "--operation", "Read", "--topic", "orders")

    def dismiss(self, user: str) -> None:
        for key in ("SCRAM-SHA-512", "producer_byte_rate"):
            self.configure("users", user, "--delete-config", key)
        self.tool("acls", "--remove", "--force", "--allow-principal", f"User:{user}", "--operation", "Read", "--topic", "orders")

    def expect_users(self, *users: str) -> None:
        """Exactly these have an ACL, a quota and a password."""
        acls, settings = self.tool("acls", "--list"), self.tool("configs", "--describe", "--entity-type", "users")
        for what, pattern, text in (("ACLs", r"User:(\w+)", acls), ("quotas", r"'(\w+)'.*producer_byte_rate=1000000", settings), ("passwords", r"'(\w+)'.*SCRAM-SHA-512", settings)):
            expect_equal(f"the users with {what} at {self.folder.name}", sorted(re.findall(pattern, text)), list(users))

    def topics_for(self, user: str, password: str) -> list[str] | None:
        """None if the user cannot sign in."""
        settings = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512", "sasl.jaas.config": f'{SCRAM} username="{user}" password="{password}";'}
        file = write_properties(self.folder / "user.properties", settings)
        done = ottla("topics", "--list", "--bootstrap-server", self.running()[0].sasl, "--command-config", file, check=False)
        if done.returncode == 0:
            return done.stdout.split()
        expect_words(done.stdout, "password|credentials")
        return None

    def expect_read_only(self, name: str) -> None:
        try:
            self.partition(name).produce(wire.batch_of(b"too late"))
            raise AssertionError(f"{name} took a producer's record at {self.folder.name}")
        except wire.Refused as refusal:
            expect_equal("the error code", refusal.code, wire.POLICY_VIOLATION)

    def expect_own(self, name: str, value: str) -> None:
        """It follows nobody, and takes a record."""
        expect_words(self.mirror("status"), "Nothing is mirrored")
        self.put(name, [value])

    def metric(self, series: str, user: str) -> list[str]:
        headers = {"Authorization": "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()}
        with urllib.request.urlopen(urllib.request.Request(f"{self.nodes[0].url}/metrics", headers=headers), timeout=30) as response:
            return re.findall(rf"^ottla_mirror_{series} (\d+)$", response.read().decode(), re.MULTILINE)


@contextlib.contextmanager
def two_sites(folder: Path, roles_of_east: tuple = ONE):
    east, west = Site(folder / "east", roles_of_east), Site(folder / "west", ONE)
    with contextlib.closing(east.link), contextlib.closing(west.link):
        east.start_ottla()
        west.start_ottla()
        yield east, west
        said = east.logs() + west.logs() + "".join(file.read_text() for file in folder.glob("*/mirror.out"))
        for word in (PASSWORD, "panicked at"):
            assert word not in said, f"'{word}' is in the logs or in the output of a command"


def wait_until_same(one: Site, other: Site) -> None:
    def check() -> None:
        ours, theirs = one.logs_by_partition(), other.logs_by_partition()
        expect_equal("the partitions that differ", [name for name in ours | theirs if ours.get(name) != theirs.get(name)], [])

    soon("both sites to have the same batches", check)


def saved_in(folder: Path) -> dict[str, list[tuple]]:
    """By file: each record's partition, value, and what became of its transaction unless it was committed."""
    records = {file.name: map(json.loads, file.read_text().splitlines()) for file in folder.iterdir()}
    return {name: [(it["partition"], it["value"]["text"], it["transaction"]) for it in lines] for name, lines in records.items()}


def plain(values: list[str], partition: int = 0) -> list[tuple]:
    return [(partition, value, None) for value in values]


def standby_drill(folder: Path) -> None:
    """A failover and a failback, with transactions, a group and a queue at work."""
    with two_sites(folder) as (east, west):
        for topic in ("orders", "jobs", "archive"):
            east.create(topic)
        # Many more than the last records, which a reversal fetches to compare them.
        east.write("archive-0", 800, bytes(5000))
        east.configure("groups", "workers", "--add-config", "share.auto.offset.reset=earliest")
        for user in ("alice", "bob"):
            east.admit(user)
        east.put("orders-0", numbered("early", 10))
        east.transact("orders-0", "paid-0", commits=True)
        east.transact("orders-0", "void-0", commits=False)
        east.put("jobs-0", numbered("job", 100))
        east.expect_billed(numbered("early", 6))
        east.expect_jobs(numbered("job", 10))

        said = west.follow(east, "--standby", "--topic", "*")
        assert not re.search("ACL|SCRAM|quota|share group", said), f"a standby takes these along:\n{said}"
        soon("the users", lambda: west.expect_users("alice", "bob"))
        expect_equal("what bob sees", west.topics_for("bob", PASSWORD), ["orders"])
        east.configure("users", "alice", "--add-config", f"SCRAM-SHA-512=[password={PASSWORD}-2]")
        east.dismiss("bob")
        soon("the removals", lambda: west.expect_users("alice"))
        expect_equal("what bob sees", west.topics_for("bob", PASSWORD), None)
        expect_equal("what alice sees", [west.topics_for("alice", it) for it in (PASSWORD, f"{PASSWORD}-2")], [None, ["orders"]])
        expect_words(west.tool("configs", "--describe", "--entity-type", "groups", "--entity-name", "workers"), "share.auto.offset.reset=earliest")
        soon("the groups", lambda: expect_equal("their places", west.places(), [6, 10]))

        # West gets this transaction's first record, and will abort it. East commits it.
        split = east.begin("payer", "orders-0", "split-0")
        wait_until_same(east, west)
        east.link.cut()
        split.write(east.partition("orders-0"), b"split-1")
        east.end(split, "orders-0", commits=True)
        east.put("orders-0", numbered("lost", 5))
        east.transact("orders-0", "void-1", commits=False)
        unfinished = east.begin("payer", "orders-0", "open-0")
        east.put("jobs-0", numbered("lost", 3))
        # Both groups go beyond what west has.
        east.expect_billed([*numbered("early", 10, 6), "paid-0", *numbered("split", 2), *numbered("lost", 5)])
        east.expect_jobs(numbered("job", 100, 10) + numbered("lost", 3))
        east.kill()

        shared = west.size_bytes()
        west.take_over("--now")
        west.expect_jobs(numbered("job", 100, 10))
        west.put("jobs-0", numbered("new", 20))
        west.expect_jobs(numbered("new", 1))
        west.transact("orders-0", "paid-1", commits=True)
        west.put("orders-0", numbered("west", 30))
        west.expect_billed([*numbered("early", 10, 6), "paid-0", "paid-1", *numbered("west", 2)])
        west.write("archive-0", 10, bytes(5000))
        west.admit("carol")
        west.dismiss("alice")

        east.start_ottla()
        east.link.mend()
        before = soon("east to be back", lambda: (east.logs_by_partition(), east.places()))
        said = east.reverse(west, "--standby", "--save-to", folder / "refused", code=1)
        expect_words(said, "users that the source lacks: alice", "ACLs that .*alice", "quotas that .*of user alice", "--allow-removal")
        said = east.reverse(west, "--standby", "--allow-removal", "--dry-run", "--save-to", folder / "only-east")
        expect_words(said, r"orders\s+0\s+15\s+15-24\n", r"jobs\s+0\s+100\s+100-102\n", "would remove users .*alice", "Nothing has changed")
        expect_equal("logs and groups are as before the refusal and the dry run", (east.logs_by_partition(), east.places()) == before, True)
        expect_equal("a dry run has made the directory", (folder / "only-east").exists(), False)
        east.expect_users("alice")
        east.expect_own("orders-0", "stray-0")

        west.link.bytes_from_source = 0
        expect_words(east.reverse(west, "--standby", "--allow-removal", "--save-to", folder / "only-east"), "Saved 8 records, and 2 of aborted or open", "Saved 3 records")
        for name in east.partitions():
            east.expect_read_only(name)
        try:
            unfinished.end(commits=True)
            raise AssertionError("a transaction is committed whose record is truncated")
        except wire.Refused as refusal:
            expect_equal("the error code", refusal.code, wire.INVALID_PRODUCER_EPOCH)
        orders = [*plain(numbered("split", 2) + numbered("lost", 5)), (0, "void-1", "aborted"), (0, "open-0", "aborted"), *plain(["stray-0"])]
        expect_equal("what is saved", saved_in(folder / "only-east"), {"orders.jsonl": orders, "jobs.jsonl": plain(numbered("lost", 3))})
        wait_until_same(east, west)
        copied, total = west.link.bytes_from_source, west.size_bytes()
        print(f"  {copied} bytes have crossed the link on the way back; the logs have {total}, of which {total - shared} are new", flush=True)
        # About half a megabyte goes into comparisons and the settings of brokers, however long the logs are.
        assert copied < total / 3, "the old records have crossed the link again"
        soon("the groups", lambda: expect_equal("their places", east.places(), west.places()))
        soon("the users", lambda: east.expect_users("carol"))

        for topic in ("orders", "jobs"):
            west.tool("import", "--topic", topic, folder / f"only-east/{topic}.jsonl")
        east.take_over()
        wait_until_same(east, west)
        east.transact("orders-0", "paid-2", commits=True)
        east.expect_billed([*numbered("west", 30, 2), *numbered("split", 2), *numbered("lost", 5), "stray-0", "paid-2"])
        east.expect_jobs(numbered("new", 20, 1) + numbered("lost", 3))
        everything = [*numbered("early", 10), "paid-0", "paid-1", *numbered("west", 30), *numbered("split", 2), *numbered("lost", 5), "stray-0", "paid-2"]
        read = east.read("console-consumer", "orders", "auditors", len(everything), "--from-beginning", "--isolation-level", "read_committed")
        expect_equal("the committed orders", read, everything)

        # West is the standby again, and has nothing to give up.
        expect_words(west.reverse(east, "--standby", "--save-to", folder / "only-west"), "No partition has records that the source lacks")
        expect_equal("what is saved", saved_in(folder / "only-west"), {})
        wait_until_same(east, west)
        soon("the groups", lambda: expect_equal("their places", west.places(), east.places()))


def standby_replicas(folder: Path) -> None:
    """A broker misses the reversal. West has since written more than that broker's tail, less, and nothing."""
    with two_sites(folder, THREE) as (east, west):
        absent, names = east.nodes[2], [f"orders-{number}" for number in range(3)]
        east.create("orders", "--replica-assignment", "3:1:2,3:2:1,3:1:2")
        for name in names:
            east.put(name, numbered("early", 5))
        west.follow(east, "--standby", "--topic", "*")
        wait_until_same(east, west)
        east.link.cut()
        for name in names:
            east.put(name, numbered("lost", 4))
        east.wait_until_in_sync(PATIENCE_SECONDS)
        west.take_over("--now")
        west.put(names[0], numbered("west", 9))
        west.put(names[1], numbered("west", 2))

        absent.stop()
        east.wait_until_replaced(absent)
        east.reverse(west, "--standby", "--save-to", folder / "saved")
        expect_equal("what is saved", saved_in(folder / "saved"), {"orders.jsonl": [it for number in range(3) for it in plain(numbered("lost", 4), number)]})
        wait_until_same(east, west)

        def expect_led_by_absent() -> None:
            east.tool("leader-election", "--election-type", "preferred", "--all-topic-partitions")
            expect_equal("the leaders", {it.leader for it in east.partitions().values()}, {absent.id})

        east.start_ottla([absent])
        east.wait_until_in_sync(PATIENCE_SECONDS)
        soon("the broker to lead", expect_led_by_absent)
        wait_until_same(east, west)
        for name in names:
            west.put(name, ["later-0"])
        east.take_over()
        wait_until_same(east, west)
        for name in names:
            east.put(name, ["back-0"])
        expect_equal("the ends", [east.ends(name) for name in names], [(0, 16), (0, 9), (0, 7)])


def standby_deleted(folder: Path) -> None:
    """West has deleted all that it had mirrored, and the marker of its forced promotion. East has a record in the marker's place."""
    with two_sites(folder) as (east, west):
        east.create("orders")
        east.put("orders-0", numbered("early", 5))
        west.follow(east, "--standby", "--topic", "*")
        split = east.begin("payer", "orders-0", "split-0")
        wait_until_same(east, west)
        east.link.cut()
        east.put("orders-0", numbered("lost", 3))
        east.end(split, "orders-0", commits=True)
        west.take_over("--now")
        west.put("orders-0", numbered("west", 10))
        west.delete_records("orders-0", 12)
        east.reverse(west, "--save-to", folder / "saved")
        # Nothing shows any more that west had the early ones, so they may be saved too.
        saved = [it for it in saved_in(folder / "saved")["orders.jsonl"] if it not in plain(numbered("early", 5))]
        expect_equal("what is saved", saved, plain(["split-0", *numbered("lost", 3)]))
        wait_until_same(east, west)


def standby_compacted(folder: Path) -> None:
    """East has compacted a value away, because of a record that west never got."""
    with two_sites(folder, THREE) as (east, west):
        settings = ("cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0")
        east.create("state", "--replica-assignment", "1:2:3", *(word for it in settings for word in ("--config", it)))

        def put(site: Site, key: str, value: str) -> None:
            site.partition("state-0").produce(wire.batch_of(value.encode(), key.encode()))

        def values() -> list[str]:
            said = east.tool("console-consumer", "--topic", "state", "--partition", 0, "--offset", "earliest", "--timeout-ms", 1500)
            return re.findall(r"^[a-z]+-\d+$", said, re.MULTILINE)

        def expect_compacted() -> None:
            put(east, "filler", "filler")
            expect_equal("the values", values(), ["steady-0", "lost-0"])

        put(east, "changed", "early-0")
        put(east, "steady", "steady-0")
        west.follow(east, "--standby", "--topic", "*")
        wait_until_same(east, west)
        east.link.cut()
        put(east, "changed", "lost-0")
        soon("compaction", expect_compacted)
        west.take_over("--now")
        put(west, "new", "west-0")
        east.reverse(west, "--save-to", folder / "saved")
        assert "lost-0" in (folder / "saved" / "state.jsonl").read_text()
        soon("the copy", lambda: expect_equal("the ends", east.ends("state-0"), (0, 3)))
        east.take_over()
        east.wait_until_in_sync(PATIENCE_SECONDS)
        expect_equal("the values", values(), kept := ["early-0", "steady-0", "west-0"])
        east.nodes[0].stop()
        east.wait_until_replaced(east.nodes[0])
        soon("another leader", lambda: expect_equal("the values", values(), kept))


def standby_own_users(folder: Path) -> None:
    """A super user's password changes again and again, while a slow round copies another user. No old one comes back."""
    with two_sites(folder) as (east, west):
        east.create("orders")
        west.follow(east, "--standby", "--topic", "*")
        east.link.latency_seconds = 0.5
        east.admit("alice")
        iterations = itertools.count(4096)

        def change_password() -> None:
            count = next(iterations)
            west.configure("users", "ANONYMOUS", "--add-config", f"SCRAM-SHA-512=[iterations={count},password={PASSWORD}]")
            said = west.tool("configs", "--describe", "--entity-type", "users")
            seen.append((count, [int(it) for it in re.findall(r"'ANONYMOUS'.*iterations=(\d+)", said)]))
            expect_words(said, "'alice'.*SCRAM")

        seen = []
        soon("the other user", change_password)
        expect_equal("the changes that were taken back", [it for it in seen if it[1] != [it[0]]], [])


def standby_late_authorizer(folder: Path) -> None:
    """East gets its authorizer when west is its standby already. West's own ACL stays until east has it too."""
    with two_sites(folder) as (east, west):
        config = east.nodes[0].config
        lines = config.read_text().splitlines(keepends=True)

        def restart_east(has_authorizer: bool) -> None:
            east.kill()
            config.write_text("".join(it for it in lines if has_authorizer or not it.startswith("authorizer")))
            east.start_ottla()

        def change(site: Site, action: str, user: str) -> None:
            site.tool("acls", action, "--force", "--allow-principal", f"User:{user}", "--operation", "Read", "--topic", "orders")

        def expect_acls(*users: str) -> None:
            expect_equal("the users with ACLs", sorted(re.findall(r"User:(\w+)", west.tool("acls", "--list"))), list(users))

        def expect_in_the_way(user: str) -> None:
            status = ottla("mirror", "status", "--bootstrap-server", west.running()[0].address, check=False)
            expect_words(status.stdout, f"ACLs that the source lacks.*{user}")

        east.create("orders")
        restart_east(has_authorizer=False)
        change(west, "--add", "alice")
        west.follow(east, "--standby", "--topic", "*")
        restart_east(has_authorizer=True)
        change(east, "--add", "bob")
        soon("the problem", lambda: expect_in_the_way("alice"))
        # The others follow meanwhile.
        change(east, "--add", "eve")
        soon("the copy", lambda: expect_acls("alice", "bob", "eve"))
        change(east, "--remove", "eve")
        soon("the revocation", lambda: expect_acls("alice", "bob"))
        west.configure("users", "ANONYMOUS", "--add-config", f"SCRAM-SHA-512=[password={PASSWORD}]")
        expect_equal("the alert", west.metric("standby_stale", "ANONYMOUS"), ["1"])
        change(east, "--add", "alice")
        soon("the metric", lambda: expect_equal("the alert", west.metric("standby_stale", "ANONYMOUS"), ["0"]))
        change(east, "--remove", "alice")
        soon("the revocation", lambda: expect_acls("bob"))

        # So it is each time that the authorizer comes back.
        restart_east(has_authorizer=False)
        soon("the warning", lambda: expect_words(west.mirror("promote", "--now", "--dry-run"), "may differ from the source's: ACLs"))
        change(west, "--add", "carol")
        restart_east(has_authorizer=True)
        soon("the problem", lambda: expect_in_the_way("carol"))
        expect_acls("bob", "carol")


def standby_mistakes(folder: Path) -> None:
    """Each refusal says why, and leaves the primary as it was."""
    with two_sites(folder) as (east, west):
        saved = folder / "saved"
        for topic in ("orders", "forgotten"):
            east.create(topic)
        east.put("orders-0", numbered("early", 5))
        west.create("orders")
        expect_words(east.reverse(west, "--save-to", saved, code=1), "only an Ottla that has mirrored this cluster|has promoted no topic of this cluster")
        east.expect_own("orders-0", "early-5")
        west.delete("orders")

        east.admit("alice")
        expect_words(west.follow(east, "--topic", "orders", "--dry-run"), "Not migrated", "1 ACL", "1 quota", "1 SCRAM user: .*only a standby of Ottla 0.4 or later gets them")
        west.admit("bob")
        expect_words(west.follow(east, "--standby", "--topic", "orders", code=1), "bob", "remove them here, or add them there")
        west.dismiss("bob")
        east.tool("acls", "--add", "--allow-principal", "User:alice", "--operation", "Describe", "--cluster")
        west.follow(east, "--standby", "--topic", "orders")
        soon("the metric", lambda: expect_equal("topics that are not mirrored", west.metric(UNMIRRORED, "alice"), ["1"]))
        expect_words(west.mirror("status"), "not mirrored.*forgotten")
        west.follow(east, "--topic", "forgotten")
        soon("the metric", lambda: expect_equal("topics that are not mirrored", west.metric(UNMIRRORED, "alice"), ["0"]))

        expect_words(east.reverse(west, "--save-to", saved, code=1), "promote")
        east.expect_own("orders-0", "early-6")
        west.mirror("promote")
        expect_words(east.reverse(west, "--save-to", saved, code=1), "ottla mirror stop")
        west.mirror("stop")
        west.put("orders-0", numbered("west", 3))
        expect_words(west.reverse(east, "--save-to", saved, code=1), "--from names the promoted cluster")
        west.put("orders-0", ["west-3"])

        expect_words(east.reverse(west, code=1), "--save-to")
        east.expect_own("orders-0", "lost-0")
        # Not even root can write into these: one cannot be made, and one is there already.
        for number, place in enumerate((east.nodes[0].config / "saved", "/proc/self"), 1):
            expect_words(east.reverse(west, "--save-to", place, code=1), f"cannot .*{re.escape(str(place))}")
            east.expect_own("orders-0", f"lost-{number}")

        expected = {"orders.jsonl": plain(numbered("lost", 3))}
        for words in ("Saved 3 records", "No partition has records that the source lacks"):
            expect_words(east.reverse(west, "--save-to", saved), words)
            expect_equal("what is saved", saved_in(saved), expected)
            wait_until_same(east, west)

        # After the way back, the same command would cut the primary's new records off.
        east.take_over()
        east.put("orders-0", ["back-0"])
        expect_words(east.reverse(west, "--save-to", saved, code=1), "promoted here after it was at the source")
        east.put("orders-0", ["back-1"])
        expect_equal("what is saved", saved_in(saved), expected)
        expect_equal("start and end", east.ends("orders-0"), (0, 13))
