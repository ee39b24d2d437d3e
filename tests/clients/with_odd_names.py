"""Clients choose names. Whatever is in them, no tool lets it control the terminal or begin a line, and --json keeps it exactly."""

import os
import pty
import re
import subprocess
from functools import partial

from launcher import binary, scratch
from listings import LISTINGS, STATUS, check_each, check_json
from named_tests import run_tests
from populated import Populated
from waiting import PATIENCE_S

# Besides ESC and line ends: the one-letter form of ESC [, and the mark that turns text around.
CONTROLS = "\x1b[31m\x9b\u202e'\";\r\nFORGED"
# A record's own lines are shown, but indented.
UNSAFE = re.compile(r"[\x1b\x9b\u202e\r]|^FORGED", re.MULTILINE)
# Reports of changes, and refusals. They run in this order. Each prints a name.
OTHERS = [
    *(f"{tool} --describe --group {{unknown}}" for tool in ("consumer-groups", "share-groups", "streams-groups")),
    "consumer-groups --describe --group {share}",
    "consumer-groups --describe --group {mirrored}",
    "consumer-groups --describe --group {classic} --verbose",
    "consumer-groups --reset-offsets --group {classic} --all-topics --to-earliest --execute",
    "consumer-groups --reset-offsets --group {new} --topic orders --to-earliest --execute",
    "consumer-groups --delete-offsets --group {new} --topic orders",
    "consumer-groups --delete --group {new} --group {classic}",
    "share-groups --reset-offsets --group {share} --topic orders --to-earliest --execute",
    "share-groups --wake --group {share} --topic orders --all-delayed",
    "share-groups --delete --group {share}",
    "streams-groups --reset-offsets --group {streams} --all-input-topics --to-earliest --execute",
    "streams-groups --delete --group {streams}",
    "dlq list --group {unknown}",
    "dlq redrive --group {share} --all --verbose",
    "acls --add --deny-principal User:{principal} --transactional-id {transaction} --operation Describe",
    "acls --list --principal User:{principal}",
    "configs --alter --user {user} --add-config consumer_byte_rate=1000000",
    "configs --alter --group {classic} --add-config consumer.session.timeout.ms=50000",
    "configs --alter --topic orders --add-config cleanup.policy={config-value}",
    "configs --alter --topic orders --delete-config {config-key}",
    "configs --describe --client-metrics {unknown}",
    "delegation-tokens {root} --create --max-life-time-period -1 --owner-principal User:{user}",
    "schemas show --subject {unknown}",
    "schemas delete --subject {unknown}",
    "topics --create --topic {topic}",
    "topics --describe --topic {topic}",
    "topics --{option}",
    "transactions describe --transactional-id {unknown}",
    "audit",
]


def name(kind: str) -> str:
    # The registry refuses control characters.
    return kind + ("\u202e'\";FORGED" if kind == "subject" else CONTROLS)


def expect_safe(text: str) -> None:
    places = [text[max(it.start() - 80, 0) : it.end() + 40] for it in UNSAFE.finditer(text)]
    assert not places, places


def in_a_terminal(node: Populated, command: str) -> str:
    """What the screen gets. It must fit into the terminal's buffer."""
    screen, terminal = pty.openpty()
    with open(screen, "rb", buffering=0) as shown, open(terminal, "wb") as out:
        env = os.environ | {"OTTLA_BOOTSTRAP_SERVER": node.bootstrap}
        subprocess.run([binary(), *map(str, node.words(command))], stdout=out, env=env, timeout=PATIENCE_S, check=True)
        return shown.read(4096).decode().replace("\r\n", "\n")


def check_text(node: Populated, command: str) -> None:
    # A pipe gets a schema as it is, so that it can be registered again.
    if command in LISTINGS and command.startswith("schemas show"):
        shown = in_a_terminal(node, command)
        assert "FORGED" in shown, shown
        expect_safe(shown)
        return
    done = node.attempt(*node.words(command))
    assert command not in LISTINGS or done.returncode == STATUS.get(command, 0), done
    assert command in LISTINGS or "FORGED" in done.stdout + done.stderr, done
    expect_safe(f"{done.stdout}\n{done.stderr}")


with scratch() as folder:
    node = Populated(folder, name)
    with node.running():
        # The last ones change the node.
        tests = {
            "json_keeps_names": lambda _: check_each(LISTINGS, lambda command: expect_safe(check_json(node, command))),
            "listings": lambda _: check_each(LISTINGS, partial(check_text, node)),
            "changes_and_refusals": lambda _: check_each(OTHERS, partial(check_text, node), at_once=1),
            "log_of_the_node": lambda _: expect_safe(node.node.log_path.read_bytes().decode()),
        }
        run_tests(tests, [])
