"""docs/operations.md and docs/troubleshooting.md."""

import re
import shutil

from confluent_kafka import Producer

from machines import OPEN_NODE, TRIO, Machines, follow
from page import Page
from waiting import PATIENCE_S, until

PAGE, TROUBLE = Page("operations.md"), Page("troubleshooting.md")
DESCRIBE = "ottla topics --describe --topic orders"


def trio_with_orders(here: Machines) -> None:
    here.start_trio("ottla.quorum.replace.after.ms=1000\nlog.initial.task.delay.ms=0")
    here.run("ottla topics --create --topic orders --replica-assignment 1:2,2:3,3:1,1:3")
    produce(here, 1, 100)


def produce(here: Machines, first: int, last: int) -> None:
    here.run(f"seq {first} {last} | sed 's/.*/&:&/' | ottla console-producer --topic orders --property parse.key=true --property key.separator=:")


def consume(here: Machines, count: int, options: str = "") -> list[int]:
    output = here.run(f"ottla console-consumer --topic orders --from-beginning --max-messages {count} --timeout-ms 20000 {options}")
    return sorted(int(line) for line in output.splitlines() if line.isdigit())


def health(here: Machines) -> None:
    here.run(f"{PAGE.line('ottla health')} --url {here.url(1)}", '"ready"')
    for request in (PAGE.line("GET /healthz"), PAGE.line("GET /readyz")):
        assert here.get(1, request.split()[1])[0] == 200
    here.run(PAGE.line("ottla health --security"), "everybody may do everything", code=1)
    here.run(f"{PAGE.line('ottla timeline')} --topic orders --limit 5", "created")
    here.run(f"grep -m 1 orders <(exec {PAGE.line('ottla watch')}); kill $! 2>/dev/null || true", "orders")
    here.run(PAGE.line("ottla --version"), "ottla")


def first_commands_of_troubleshooting(here: Machines) -> None:
    here.run(f"{TROUBLE.line('ottla health')} {TROUBLE.line('--url')} {here.url(1)}", '"ready"')
    here.run(TROUBLE.line("ottla timeline"), "orders")
    here.run(f"grep -m 1 orders <(exec {TROUBLE.line('ottla watch')}); kill $! 2>/dev/null || true", "orders")
    here.run(TROUBLE.line("ottla log-dirs --describe"), "Size: ")
    here.run(TROUBLE.line("ottla mirror status"), "Nothing is mirrored")
    here.run(TROUBLE.line("ottla remote --describe"), "no topic is tiered")


def upgrading(here: Machines) -> None:
    """tests/cluster/upgrade.rs does the first step with the last release's binary."""
    downgrade = "ottla features downgrade --metadata 4.3 --feature transaction.version=0"
    upgrade, unsafe = PAGE.line("ottla features upgrade --release-version"), PAGE.line(f"{downgrade} --unsafe")
    here.run(unsafe)
    here.restart_one_by_one()
    here.run(upgrade)
    here.run(PAGE.line(downgrade), "events of the timeline", code=1)
    here.run(unsafe)
    here.run_until(PAGE.line("ottla features describe"), "FinalizedVersionLevel: 4.3")
    here.run(PAGE.line("ottla features upgrade --feature transaction"))
    here.run(PAGE.line("ottla features disable --feature share.version"), "share.version was disabled")
    here.run(PAGE.line("ottla features disable --feature streams.version"), "streams.version was disabled")
    here.run(upgrade)
    here.run(PAGE.line("ottla features upgrade --feature ottla.mirror"), "upgraded to 2")
    here.run(PAGE.line("ottla features downgrade --feature ottla.mirror"), "downgraded to 1")


def transactions(here: Machines) -> None:
    def begin(client: str) -> Producer:
        producer = Producer({"bootstrap.servers": here.servers(), "transactional.id": "billing-2", "client.id": client, "log_level": 0})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        producer.produce("orders", b"open", partition=3)
        assert producer.flush(PATIENCE_S) == 0
        return producer

    consume(here, 10, "--group billing")
    producers = [begin("app-1")]
    waiting = TROUBLE.line("ottla transactions waiting")
    TROUBLE.shows("waits at offset", here.run(waiting))
    here.run(TROUBLE.line("ottla consumer-groups --describe --group billing"), "With isolation.level=read_committed orders-3")
    producers.append(begin("app-2"))
    TROUBLE.shows("was fenced", here.run(TROUBLE.line("ottla transactions timeline")))
    here.run(TROUBLE.line("ottla transactions forceTerminateTransaction"))
    here.run_until(waiting, without="billing-2")

    producers.append(begin("app-3"))
    offset = re.search(r"waits at offset (\d+)", here.run(waiting))[1]
    here.run(TROUBLE.line("ottla transactions abort --topic").replace("4711", offset))
    here.run_until(waiting, "Nobody waits")


def consumer_lag(here: Machines) -> None:
    def lag() -> int:
        rows = [row.split() for row in here.run(describe, "has no active members").splitlines()]
        return sum(int(row[5]) for row in rows if row[:2] == ["billing", "orders"])

    describe = TROUBLE.line("ottla consumer-groups --describe --group billing")
    consume(here, 100, "--group billing")
    here.run_until(TROUBLE.line(f"{describe} --history"), "CAUSE")
    produce(here, 101, 120)
    assert lag() > 0
    here.run(TROUBLE.line("ottla consumer-groups --reset-offsets"))
    assert lag() == 0


def share_group_lag(here: Machines) -> None:
    here.run("ottla configs --alter --group workers --add-config share.auto.offset.reset=earliest")
    here.run("ottla console-share-consumer --topic orders --group workers --max-messages 1")
    here.run_until(TROUBLE.line("ottla share-groups --describe"), "LOST")
    here.run_until(PAGE.line("ottla share-groups --delete") + " --group workers", "successful")
    here.run(PAGE.line("ottla configs --alter --group NAME").replace("NAME", "workers").replace("KEY", "share.auto.offset.reset"))
    here.run_until("ottla configs --describe --group workers", without="share.auto.offset.reset")


def too_few_replicas_in_sync(here: Machines) -> None:
    write = "echo 0 | ottla console-producer --topic orders --message-send-max-retries 0"
    here.run("ottla configs --alter --topic orders --add-config min.insync.replicas=2")
    here.run("ottla topics --alter --topic orders --replication-factor 3")
    here.run_until("ottla reassign-partitions --list", "No partition reassignments")
    here.stop(3)
    under_replicated = TROUBLE.line("ottla topics --describe --under-replicated")
    here.run_until(under_replicated, "Topic: orders")
    here.run_until(TROUBLE.line("ottla topics --describe --at-min-isr"), "Topic: orders")
    here.run(TROUBLE.line("ottla timeline --topic"), "broker 3 is stopping")

    here.run("ottla configs --alter --topic orders --add-config min.insync.replicas=3")
    here.run_until(TROUBLE.line("ottla topics --describe --under-min-isr"), "Topic: orders")
    until("a write to be rejected", lambda: "NOT_ENOUGH_REPLICAS" in here.attempt(write)[1])
    here.run(TROUBLE.line("ottla configs --alter --topic"))
    here.run_until(write, without="NOT_ENOUGH_REPLICAS")
    here.start(3)
    here.await_health(3)
    here.run_until(under_replicated, without="Topic: orders")


def disks(here: Machines) -> None:
    def await_replica_on(disk: int) -> None:
        until(f"orders-0 on disk {disk}", lambda: [it.parent.name for it in here.folder(1).glob("disks/*/orders-0")] == [str(disk)])

    move = "ottla log-dirs --alter --broker 1 --topic-partition orders-0 --to /disks/"
    here.run(PAGE.line("ottla log-dirs --describe --human-readable"), "orders-0")
    here.run(PAGE.line(f"{move}2"))
    await_replica_on(2)

    here.run(PAGE.line("ottla configs --alter --broker 1 --add-config"))
    listing = PAGE.line("ottla log-dirs --describe --broker-list")
    here.run_until(listing, '"isCordoned":true')
    replicas = lambda: [it.name for it in here.folder(1).glob("disks/2/*") if re.fullmatch(r".*-\d+", it.name)]
    for replica in replicas():
        here.run(PAGE.line(f"{move}1").replace("orders-0", replica))
    until("the disk to be empty", lambda: not replicas())
    here.stop(1)
    here.configure(1, "log.dirs=/disks/1")
    here.start(1)
    here.await_health(1)
    here.run(PAGE.line("ottla configs --alter --broker 1 --delete-config"))
    await_replica_on(1)
    here.run(TROUBLE.line("ottla log-dirs --verify"))


def missing_disk(here: Machines) -> None:
    here.run("ottla topics --create --topic lone --replica-assignment 3,3")
    here.run_until("ottla topics --describe --topic lone", "Partition: 1\tLeader: 3")
    until("a replica on disk 2", lambda: list(here.folder(3).glob("disks/2/lone-*")))
    here.stop(3)
    here.configure(3, "log.dirs=/disks/1")
    here.start(3)
    here.await_health(3)
    offline = TROUBLE.line("ottla topics --describe --unavailable-partitions")
    here.run(offline, "Topic: lone")
    here.run_until(f"ottla health --url {here.url(3)}", "because this node lacks their logs")
    here.run(TROUBLE.line("ottla brokers --list"))
    here.run_until(TROUBLE.line("ottla leader-election --election-type unclean --all"), "lone-")
    here.run_until(offline, without="Topic: lone")


def retention_waits_for_the_next_check(here: Machines) -> None:
    start = "ottla get-offsets --topic short --time earliest"
    here.run("ottla topics --create --topic short --replica-assignment 2")
    here.run("seq 5 | ottla console-producer --topic short")
    here.run("ottla configs --alter --topic short --add-config retention.ms=1")
    here.run_until("ottla configs --describe --topic short", "retention.ms=1 ")
    here.run(start, "short:0:0")
    here.stop(2)
    here.configure(2, f"{TROUBLE.line('log.retention.check.interval.ms')}=100")
    here.start(2)
    here.run_until(start, "short:0:5")


def join_as(here: Machines, node: int, role: str) -> None:
    listener = "PLAINTEXT://node-1:9092" if role == "broker" else "CONTROLLER://node-1:9093"
    here.configure(node, f"{OPEN_NODE}\nprocess.roles={role}\nlisteners={listener}\ncontroller.quorum.voters")
    here.configure(node, f"{PAGE.line('controller.quorum.bootstrap.servers')}=node-1:9093,node-2:9093,node-3:9093")
    here.start(node)
    here.await_health(node)


def replicas_of_orders(here: Machines) -> list[list[str]]:
    return [found.split(",") for found in re.findall(r"\tReplicas: ([\d,]+)", here.run(DESCRIBE))]


def moving_partitions(here: Machines) -> None:
    def await_moves() -> None:
        here.run_until(PAGE.line("ottla reassign-partitions --list"), "No partition reassignments")

    def await_replicas(what: str, are_right) -> None:
        until(what, lambda: are_right(replicas_of_orders(here)))

    here.run(PAGE.line("ottla configs --alter --broker-defaults"))
    join_as(here, 4, "broker")
    here.run(PAGE.line("ottla brokers --list"), "4")
    here.run(PAGE.line("ottla balance"))
    here.run(PAGE.line("ottla brokers --balance"))
    assert "4" not in sum(replicas_of_orders(here), [])
    here.run(PAGE.line("ottla balance --execute"))
    await_moves()
    await_replicas("broker 4 to get its share", lambda replicas: "4" in sum(replicas, []))
    here.run(PAGE.line("ottla brokers --balance --execute"))

    here.run(PAGE.line("echo '{"))
    proposal = here.run(PAGE.line("ottla reassign-partitions --generate"))
    (here.work / "plan.json").write_text([line for line in proposal.splitlines() if line.startswith("{")][-1])
    here.run(PAGE.line("ottla reassign-partitions --execute"))
    here.run_until(PAGE.line("ottla reassign-partitions --verify"), "Clearing")
    await_replicas("the plan", lambda replicas: "1" not in sum(replicas, []))
    here.run(PAGE.line("ottla reassign-partitions --cancel"))

    here.run(PAGE.line("ottla topics --alter"))
    await_moves()
    await_replicas("three replicas", lambda replicas: {len(it) for it in replicas} == {3})

    here.run(PAGE.line("ottla brokers --decommission 4"))
    await_replicas("broker 4 to be empty", lambda replicas: "4" not in sum(replicas, []))
    here.stop(4)
    here.run(PAGE.line("ottla cluster unregister --id"))
    assert consume(here, 100) == list(range(1, 101))


def replacing_a_broker(here: Machines) -> None:
    for node in (4, 5):
        shutil.rmtree(here.folder(node), ignore_errors=True)
        here.settings.pop(node, None)
        join_as(here, node, "broker")
    here.run("ottla topics --create --topic moved --replica-assignment 4")
    here.run(f"ottla brokers {PAGE.line('--replace 4')}")
    here.run_until("ottla topics --describe --topic moved", "Replicas: 5\t")


def remove_disks(here: Machines, *nodes: int) -> None:
    for node in nodes:
        shutil.rmtree(here.folder(node) / "disks")


def backup_and_restoring(here: Machines) -> None:
    read_before = consume(here, 40, "--group billing")
    script = PAGE.block("ottla storage backup")
    assert here.run(script).count("is finished") == len(TRIO)
    here.run(script, "has a finished backup", code=123)
    produce(here, 101, 110)
    here.kill(*TRIO)
    here.run("ottla storage backup --config server.properties --to unfinished", "no backup yet", on=1)
    here.run("ottla broker --config server.properties --override log.dirs=unfinished/node-1/log-dir-1", "meta.properties", code=1, on=1)
    remove_disks(here, *TRIO)
    for node in TRIO:
        here.run("mkdir -p /disks/1 /disks/2", on=node)
        here.run(PAGE.block("cp -a /backup"), on=node)
        here.start(node, *PAGE.line("--override log.initial").split())
    here.await_health(*TRIO)
    produce(here, 201, 210)
    assert sorted(read_before + consume(here, 70, "--group billing")) == [*range(1, 101), *range(201, 211)]


def copy_without_a_pause(here: Machines) -> None:
    """The topic is copied first, and the offsets later. The copy runs as a second copy does, with an id of its own."""
    for node in TRIO:
        for log in here.folder(node).glob("disks/*/orders-*"):
            shutil.copytree(log, here.folder(node) / "early" / log.parent.name / log.name)
    produce(here, 301, 320)
    assert consume(here, 20, "--group billing") == list(range(301, 321))
    here.kill(*TRIO)
    cluster_id = here.run(PAGE.line("ottla storage random-uuid")).strip()
    for node in TRIO:
        for early in here.folder(node).glob("early/*/orders-*"):
            shutil.copytree(early, here.folder(node) / "disks" / early.parent.name / early.name, dirs_exist_ok=True)
        here.run(f"{PAGE.line('ottla storage new-cluster')} {PAGE.line('--cluster-id')} {cluster_id}", on=node)
        here.start(node)
    here.await_health(*TRIO)
    here.run_until("ottla cluster cluster-id", cluster_id)
    here.run(PAGE.block("ottla consumer-groups --reset-offsets"), "billing")
    here.run_until(TROUBLE.line("ottla transactions find-hanging"))
    produce(here, 401, 420)
    assert consume(here, 20, "--group billing") == list(range(401, 421))


def voters(here: Machines) -> list[int]:
    table = here.run_until(PAGE.line("ottla metadata-quorum describe --replication"))
    return sorted(int(row.split()[0]) for row in table.splitlines() if re.search(r"\b(Leader|Follower)\s*$", row))


def majority_down_and_lost(here: Machines) -> None:
    here.run("ottla topics --alter --topic orders --replication-factor 3")
    here.run_until("ottla reassign-partitions --list", "No partition reassignments")
    here.kill(2, 3)
    here.run_until(f"ottla health --url {here.url(1)}", "1 of 3 controllers", code=1)
    assert here.get(1, "/readyz")[0] == 503 and "ottla_node_ready 0" in here.get(1, "/metrics")[1]
    assert "1 of 3 controllers" in here.attempt(TROUBLE.line("ottla metadata-quorum describe --status"))[1]

    remove_disks(here, 2, 3)
    here.stop(1)
    recover = TROUBLE.line("ottla metadata-quorum --unsafe-recover")
    assert recover == PAGE.line("ottla metadata-quorum --unsafe-recover")
    assert "--yes" in here.attempt(recover, on=1)[1]
    here.run(f"{recover} {TROUBLE.line('--yes')}", on=1)
    here.start(1)
    here.await_health(1)
    here.start(2)
    here.start(3)
    here.await_health(2, 3)
    until("all three to vote", lambda: voters(here) == [1, 2, 3])
    assert consume(here, 100) == list(range(1, 101))


def adding_and_removing_controllers(here: Machines) -> None:
    join_as(here, 4, "controller")
    here.run(PAGE.line("ottla metadata-quorum add-controller"))
    until("controller 4 to vote", lambda: voters(here) == [1, 2, 3, 4])
    remove = "ottla metadata-quorum remove-controller --controller-id 1"
    here.run(PAGE.line(remove))
    until("controller 1 to be an observer", lambda: voters(here) == [2, 3, 4])
    here.stop(1)
    here.run(PAGE.line("ottla cluster unregister-controller"))
    here.stop(4)
    here.run(PAGE.line(f"{remove} --unregister").replace("id 1", "id 4"))
    assert voters(here) == [2, 3]


follow(
    [trio_with_orders, health, upgrading, transactions, disks, missing_disk, retention_waits_for_the_next_check],
    [trio_with_orders, first_commands_of_troubleshooting, consumer_lag, share_group_lag, too_few_replicas_in_sync],
    [trio_with_orders, moving_partitions, replacing_a_broker],
    [trio_with_orders, backup_and_restoring, copy_without_a_pause],
    [trio_with_orders, majority_down_and_lost, adding_and_removing_controllers],
)
PAGE.assert_all_followed(
    # tests/compose/run.sh has the containers.
    "./scripts/docker-base-images.sh", "export OTTLA_BUILD_IMAGE", "ottla topics --describe",
    # tests/cluster/mirror.rs has a second cluster to mirror.
    "ottla mirror",
    # tests/tiering has a store to restore from.
    "ottla restore",
    # Only named.
    "ottla features disable --feature ottla.mirror.version", "ottla features disable --feature ottla.remote.version", "ottla topics --create",
)
# Only named.
TROUBLE.assert_all_followed("ottla mirror promote", "ottla delete-records", "ottla dump-log", "ottla takeover --discard")
