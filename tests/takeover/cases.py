"""Kafka's disks, taken over by Ottla and given back. run.sh runs it; the arguments choose cases by a part of their names."""

import functools
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

from checks import DELETED_BEGINNINGS, expect, expect_files, expect_ordinary, files
from launcher import SLOW_S, ottla
from nodes import CACHE, HERE, Application, Cluster, Node, Shape
from runner import run_cases
from waiting import until

BOTH = "broker,controller"
SHAPES = {
    "3.3-one": Shape("3.3"),
    "3.9-one": Shape("3.9"),
    "4.4-one": Shape("4.4"),
    "3.3-three": Shape("3.3", (BOTH,) * 3),
    "3.9-three": Shape("3.9", ("broker",) * 3 + ("controller",), disks=2),
    "4.4-three": Shape("4.4", (BOTH,) * 3, disks=2, is_dynamic=True),
}
# How many of the steps of a command are tried; "all" tries each.
KILLS = os.environ.get("KILLS", "12")


def fill(folder: Path, shape: Shape) -> tuple[Cluster, Application, set[str]]:
    cluster = Cluster(folder, shape)
    if shape.version == "zookeeper":
        cluster.start_zookeeper()
    else:
        cluster.format()
    cluster.start_kafka(shape.version)
    application = Application(cluster)
    application.do("fill")
    return cluster, application, application.view("filled")


def stopped_kafka(folder: Path, shape: Shape = SHAPES["4.4-one"]) -> tuple[Cluster, Application, set[str]]:
    cluster, application, view = fill(folder, shape)
    application.close()
    cluster.stop()
    return cluster, Application(cluster), view


def takeover(cluster: Cluster, *options) -> str:
    return "".join(ottla("takeover", *options, "--config", node.config).stdout for node in cluster.nodes)


def to_kafka(cluster: Cluster, by_reports: bool = False, release: str = "4.0") -> None:
    command = ["storage", "to-kafka", "--release-version", release]
    if not by_reports:
        ottla(*command, *(word for node in cluster.nodes for word in ("--config", node.config)))
        return
    for node in cluster.nodes:
        ottla("storage", "to-kafka", "--config", node.config, "--write-report", node.folder / "report")
    for node in cluster.nodes:
        ottla(*command, "--config", node.config, *(word for other in cluster.nodes for word in ("--report", other.folder / "report")))


def round_trip(shape: Shape, kills: bool, folder: Path) -> None:
    """Kafka, Ottla, Kafka 4.4 and Ottla again, under one application whose producers, transaction and members go on."""
    cluster, application, view = fill(folder, shape)
    end = cluster.kill if kills else cluster.stop
    unchecked = DELETED_BEGINNINGS if kills else None
    has_new_groups = shape.version == "4.4"

    def use_new_groups() -> None:
        if has_new_groups:
            application.do("share")
            application.do("stream")

    if has_new_groups:
        application.do("stream")
        view = application.view("streaming")
    end()
    kafkas = files(cluster, with_nested=True)
    takeover(cluster, "--check")
    expect_files(cluster, kafkas, "--check", with_nested=True)

    cluster.start_ottla()
    expect(application, "taken-over", view, unchecked)
    application.do("more first")
    use_new_groups()
    if has_new_groups and kills:
        application.do("reuse streamers")
    view = application.view("before-kafka")
    end()
    expect_files(cluster, kafkas, "Ottla")

    to_kafka(cluster, by_reports=kills, release="4.4" if has_new_groups else "4.0")
    cluster.start_kafka("4.4")
    view = expect(application, "given-back", view)
    use_new_groups()
    application.do("more second")
    view = application.view("before-ottla")
    end()

    cluster.start_ottla()
    expect(application, "taken-again", view, unchecked)
    use_new_groups()
    application.do("more third")
    view = application.view("before-finish")
    takeover(cluster, "--finish")
    end()
    cluster.start_ottla()
    expect(application, "finished", view)
    expect_ordinary(cluster)
    cluster.stop()
    before, node = files(cluster), cluster.nodes[0]
    node.run_kafka("4.4")
    assert node.process.wait(120) != 0 and "ottla storage to-kafka" in node.output(), node.output()[-2000:]
    expect_files(cluster, before, "a Kafka on Ottla's directories")


def as_if_nothing_had_happened(folder: Path) -> None:
    """Kafka starts on its files after Ottla has written. That makes two histories, of which Ottla chooses none by itself."""
    cluster, application, view = stopped_kafka(folder)
    cluster.start_ottla()
    application.do("more forgotten")
    application.close()
    cluster.stop()
    cluster.start_kafka("4.4")
    application = Application(cluster)
    expect(application, "kafka-again", view)
    application.do("more kept")
    view = application.view("before-discard")
    cluster.stop()
    expect_refusal(cluster, "--discard")
    takeover(cluster, "--discard")
    cluster.start_ottla()
    expect(application, "taken-anew", view)


def expect_refusal(cluster: Cluster, words: str, node: Node | None = None) -> None:
    node, before = node or cluster.nodes[0], files(cluster, with_nested=True)
    for command in (["takeover", "--check", "--config", node.config], node.broker_command()):
        done = ottla(*command, check=False)
        assert done.returncode > 0 and re.search(words, done.stdout), f"{command} should refuse with '{words}', but said:\n{done.stdout}"
    expect_files(cluster, before, "a refusal", with_nested=True)


def neither_starts_beside_the_other(folder: Path) -> None:
    cluster, application, _ = fill(folder, SHAPES["4.4-one"])
    node = cluster.nodes[0]
    # The same disk with other ports, so that only the lock can stop it.
    second = Cluster(folder / "second", cluster.shape).nodes[0]
    second.config.write_text(second.config.read_text().replace(str(second.folder), str(node.folder)))
    # Frozen, Kafka holds its lock and changes no file.
    node.process.send_signal(signal.SIGSTOP)
    until("all its threads to stop", lambda: os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WNOHANG))
    expect_refusal(cluster, r"Kafka.*\.lock|\.lock.*Kafka", second)
    cluster.kill()
    cluster.start_ottla()
    before, view = files(cluster), application.view("taken-over")
    second.run_kafka("4.4")
    assert second.process.wait(120) != 0 and "lock" in second.output(), second.output()[-2000:]
    # Kafka's controller elects itself before the broker finds the lock. That is no second history.
    changed = [path for path, _ in before.items() ^ files(cluster).items() if "__cluster_metadata-0" not in path.parts]
    assert not changed, f"a Kafka beside Ottla changed {changed[:10]}"
    cluster.stop()
    cluster.start_ottla()
    expect(application, "started-again", view)


def damaged_metadata_is_refused(folder: Path) -> None:
    cluster, _, _ = stopped_kafka(folder, SHAPES["3.9-one"])
    metadata = cluster.nodes[0].disks()[0] / "__cluster_metadata-0"
    # As after Kafka's retention: the log no longer reaches back to the beginning.
    for path in metadata.glob("0" * 20 + ".*"):
        path.unlink()
    snapshots = sorted(metadata.glob("*.checkpoint"))
    for snapshot in snapshots:
        content = bytearray(snapshot.read_bytes())
        content[len(content) // 2] ^= 1
        snapshot.write_bytes(content)
    expect_refusal(cluster, "snapshot|checkpoint")
    for snapshot in snapshots:
        snapshot.unlink()
    # Kafka has not always rolled a segment by then.
    expect_refusal(cluster, "snapshot" if any(metadata.glob("*.log")) else "none of its metadata")


def from_zookeeper(folder: Path) -> None:
    cluster, application, view = fill(folder, Shape("zookeeper"))
    cluster.stop()
    cluster.start_ottla()
    assert "ZooKeeper" in cluster.nodes[0].output(), "no line says that the configurations stay in ZooKeeper"
    expect(application, "taken-over", view, re.compile("config "))
    application.do("more first")


def killed_at_each_step(what: str, folder: Path) -> None:
    """Kills `what` before one of its changes to the disk. Done again, it must leave everything to Ottla, or to Kafka after the way back."""
    cluster, application, view = stopped_kafka(folder)
    node, disk = cluster.nodes[0], cluster.nodes[0].disks()[0]
    kafkas = files(cluster)
    if what != "start":
        cluster.start_ottla()
        expect(application, "taken-over", view)
        application.do("more first")
        view = application.view("written")
        application.close()
        cluster.stop()
        application = Application(cluster)
    if what == "move-up":
        takeover(cluster, "--finish")
    command = {"finish": ["takeover", "--finish"], "to-kafka": ["storage", "to-kafka"]}.get(what)
    subprocess.run(["cc", "-std=c23", "-shared", "-fPIC", "-o", CACHE / "kill_at.so", HERE / "kill_at.c", "-ldl"], check=True)
    subprocess.run(["cp", "-a", disk, folder / "before"], check=True)

    def run(**variables) -> None:
        shutil.rmtree(disk)
        subprocess.run(["cp", "-a", folder / "before", disk], check=True)
        env = os.environ | variables | {"LD_PRELOAD": str(CACHE / "kill_at.so")}
        if command:
            ottla(*command, "--config", node.config, check=False, env=env)
            return
        node.run_ottla(env)
        until("Ottla to be killed or ready", lambda: node.serves() or node.process.poll() is not None, seconds=SLOW_S)
        node.kill()

    run(KILL_COUNT=str(folder / "steps"))
    steps = (folder / "steps").stat().st_size
    stride = 1 if KILLS == "all" else max(1, steps // int(KILLS))
    chosen = range(1 + time.time_ns() % stride, steps + 1, stride)
    print(f"  {len(chosen)} of {steps} steps, from {chosen.start} by {stride}", flush=True)
    for step in chosen:
        run(KILL_AT=str(step))
        if what == "start":
            expect_files(cluster, kafkas, f"a start that was killed at step {step}")
        if command:
            ottla(*command, "--config", node.config)
        if what == "to-kafka":
            cluster.start_kafka("4.4")
        else:
            cluster.start_ottla()
        expect(application, f"step-{step}", view)
        cluster.kill()
        if what in ("finish", "move-up"):
            expect_ordinary(cluster)


CASES = {
    f"round-trip-{name}-{'killed' if kills else 'stopped'}": functools.partial(round_trip, shape, kills)
    for name, shape in SHAPES.items()
    for kills in (False, True)
}
CASES |= {f"kill-{what}": functools.partial(killed_at_each_step, what) for what in ("start", "finish", "move-up", "to-kafka")}
CASES |= {
    case.__name__.replace("_", "-"): case
    for case in (as_if_nothing_had_happened, neither_starts_beside_the_other, damaged_metadata_is_refused, from_zookeeper)
}


if __name__ == "__main__":
    if not re.fullmatch(r"all|[1-9][0-9]*", KILLS):
        sys.exit(f"Error: KILLS is '{KILLS}'; give a number from 1 on, or 'all'")
    run_cases(CASES, sys.argv[1:])
