"""Every command that lists or describes has --json, and then prints nothing else on stdout."""

import re
import sys
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from launcher import ottla
from listings import LISTINGS, check_each, check_json
from named_tests import run_tests, tests_of
from populated import Populated

# A new command belongs either here or in LISTINGS.
OTHERS = {
    # Servers, and what runs until it is stopped.
    "broker", "dev", "watch",
    # Records, and measurements in Kafka's formats.
    "console-consumer", "console-producer", "console-share-consumer", "dump-log", "consumer-perf-test", "producer-perf-test",
    # Changes.
    "cluster unregister", "cluster unregister-controller", "delete-records", "dlq redrive", "import", "leader-election", "restore", "takeover",
    "features disable", "features downgrade", "features upgrade", "metadata-quorum add-controller", "metadata-quorum remove-controller",
    "mirror promote", "mirror reverse", "mirror start", "mirror stop",
    "schemas delete", "schemas register", "transactions abort", "transactions forceTerminateTransaction",
    "storage backup", "storage format", "storage new-cluster", "storage to-kafka",
    # Verdicts, which the exit status tells.
    "mirror verify", "schemas check", "schemas compare",
    # One word, or what is the same for every cluster.
    "completions", "kubernetes", "man", "storage random-uuid",
    "features feature-dependencies", "features version-mapping", "storage feature-dependencies", "storage version-mapping",
}


def commands(*words: str) -> Iterator[tuple[str, str]]:
    """Each command that has no subcommands, with its help."""
    text = ottla(*words, "--help").stdout
    names = re.findall(r"^  (\S+)", text.partition("\nCommands:\n")[2].partition("\n\n")[0], re.MULTILINE)
    if not names:
        yield " ".join(words), text
    for name in names:
        if name != "help":
            yield from commands(*words, name)


def test_no_command_is_left_out(_: Path) -> None:
    helps, tested = dict(commands()), {command.split(" -")[0].split(" {")[0] for command in LISTINGS}
    assert set(helps) == tested | OTHERS, f"either the help or this test lacks {set(helps) ^ (tested | OTHERS)}"
    for name, text in helps.items():
        for action in re.findall(r"^ {2,6}(--list|--describe)\s", text, re.MULTILINE):
            assert any(it.startswith(f"{name} {action}") for it in LISTINGS), f"'{name} {action}' is not tested"


def test_listings_are_json(folder: Path) -> None:
    node = Populated(folder, lambda kind: f"my-{kind}")
    with node.running():
        check_each(LISTINGS, partial(check_json, node))


run_tests(tests_of(sys.modules[__name__]), sys.argv[1:])
