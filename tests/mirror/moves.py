"""A whole move: producers and groups are at work on Kafka, stop, and go on against Ottla."""

import os
import random
import re
import time
from pathlib import Path

from copies import CODECS, expect_all_same, expect_gaps, expect_same_ends
from sides import THREE, Move, Side, expect_equal, two_clusters
from waiting import eventually


def number_from(variable: str, default: int, least: int, most: int) -> int:
    text = os.environ.get(variable, str(default))
    if not (re.fullmatch("[0-9]+", text) and least <= int(text) <= most):
        raise SystemExit(f"Error: {variable} is '{text}'; give a number from {least} to {most}")
    return int(text)


TOPICS = number_from("TOPICS", 50, 7, 2000)
MEGABYTES = number_from("MEGABYTES", 50, 1, 100_000)
REPLICAS = number_from("REPLICAS", 3, 2, 3)
SEED = number_from("SEED", random.randrange(1 << 32), 0, 1 << 32)
PATIENCE_SECONDS = 600 + MEGABYTES


def kill_one(side: Side, choices: random.Random, meanwhile) -> None:
    leaders = {partition.leader for partition in side.partitions().values()}
    node = choices.choice([node for node in side.brokers if node.id in leaders])
    print(f"  node {node.id} of {side.folder.name} is killed", flush=True)
    node.kill()
    side.wait_until_replaced(node)
    meanwhile()
    side.start_node(node)
    side.wait_until_in_sync(PATIENCE_SECONDS)


def peak_megabytes(side: Side) -> int:
    return max(int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1]) for node in side.running()) // 1000


def catch_up(move: Move) -> None:
    """`--wait` ends early if a broker is silent, as one may be that has just been killed."""
    eventually("the mirror to catch up", lambda: move.mirror("status", "--wait", "--timeout", PATIENCE_SECONDS))


def whole_move(version: str, kills: bool, folder: Path) -> None:
    choices = random.Random(SEED)
    if kills:
        print(f"  SEED={SEED}", flush=True)
    with two_clusters(folder, version, THREE, THREE) as move:
        program = move.program()

        def write(share: float) -> None:
            program.do(f"write {max(1, round(MEGABYTES * share))}", PATIENCE_SECONDS)

        def write_through_kills(*sides: Side) -> None:
            for side in sides:
                if kills:
                    kill_one(side, choices, lambda: write(0.05))
                else:
                    write(0.05)

        program.do(f"create {TOPICS - 2} {REPLICAS}")
        program.do("group committed read_committed classic")
        program.do(f"group everything read_uncommitted {'consumer' if version == '4.4' else 'classic'}")
        program.do("start-producers")
        write(0.6)
        program.do("trim")
        program.do("start-groups")
        eventually("Kafka's cleaner", lambda: expect_gaps(move))

        began = time.monotonic()
        move.start("--replication-factor", REPLICAS)
        if kills:
            # Slow enough for the first kills to meet a mirror that is still catching up.
            move.link.bytes_per_second = MEGABYTES * 20_000
            eventually("the first records", lambda: expect_equal("a mirror at work", move.link.bytes_from_source > MEGABYTES * 50_000, True))
        else:
            catch_up(move)
            seconds, megabytes = time.monotonic() - began, move.link.bytes_from_source / 1e6
            print(f"  caught up with {megabytes:.0f} MB in {seconds:.0f} s; a node's peak memory: {peak_megabytes(move.here)} MB", flush=True)
        write_through_kills(move.here, move.kafka)
        move.link.bytes_per_second = None

        program.do(f"create 2 {REPLICAS}")
        program.do("widen plain.0")
        move.kafka.tool("configs", "--alter", "--topic", "plain.0", "--add-config", "max.message.bytes=3000000")
        if kills:
            move.link.cut()
        write(0.1)
        program.do("trim")
        move.link.mend()
        write_through_kills(move.kafka, move.here)
        # The groups stop in the middle: what follows is theirs to read from Ottla.
        program.do("stop-groups")
        write(0.1)
        catch_up(move)
        move.mirror("verify")
        move.mirror("promote", "--timeout", 5, code=3)
        program.do("stop-producers")

        began = time.monotonic()
        move.mirror("promote", "--timeout", 300)
        print(f"  promoted in {time.monotonic() - began:.1f} s", flush=True)
        expect_same_ends(move)
        program.do("expect-offsets")
        expect_equal("a topic's own setting", move.here.setting("plain.0", "max.message.bytes"), "3000000")
        expect_equal("a setting of Kafka's brokers", move.here.setting("plain.0", "retention.ms"), str(720 * 3_600_000))

        for command in ("use ottla", "start-producers", "start-groups"):
            program.do(command)
        write_through_kills(move.here)
        program.do("stop-producers")
        program.do("expect-all-read", PATIENCE_SECONDS)
        move.here.crash()
        move.here.wait_until_in_sync(PATIENCE_SECONDS)
        move.mirror("verify")
        move.mirror("stop")
        program.do("expect-all-there", PATIENCE_SECONDS)
        seen = expect_all_same(move)
        expect_equal("what the run lacked", [what for what in (*CODECS, "markers", "deleted beginnings") if not seen[what]], [])
        print(f"  the same on both sides: {seen.pop('bytes') / 1e6:.0f} MB;", ", ".join(f"{count} {what}" for what, count in sorted(seen.items())), flush=True)
