#!/usr/bin/env python3
"""Runs tests, and runs those that fail twice more, each by itself. Whatever passes both times was flaky: the run
goes on, and `test.sh` shows it in the end.

    steady.py cargo test --locked ARGUMENTS...   the failed tests are those that libtest names
    steady.py SCRIPT ARGUMENTS...                a script that takes names of tests as arguments, prints `NAME: ok` or
                                                 `NAME: FAILED` for each, and ends with 98 if all ran and some failed

A run that fails in any other way (a build error, a crash, a time limit) fails as it is. So does one with many failures.
"""

import re
import shlex
import subprocess
import sys

MOST_REPEATED = 5
REPEATS = 2
NAMED_FAILURES = 98
LIBTEST_FAILED = 101
# Of what a flaky test said: the whole is printed where it failed.
FIRST_LINES, LAST_LINES = 20, 60


def run(command: list[str]) -> tuple[int, str]:
    """Runs a command, and returns what it prints, too."""
    said = bytearray()
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        while some := process.stdout.read1():
            said += some
            sys.stdout.buffer.write(some)
            sys.stdout.buffer.flush()
    return process.returncode, re.sub(r"\x1b\[[0-9;]*m", "", said.decode(errors="replace"))


class Cargo:
    """`cargo test`, which ends a target's output with the arguments that run this target alone."""

    def __init__(self, command: list[str]):
        # Otherwise the targets after a flaky one would not run at all.
        self.command = [*command[:2], "--no-fail-fast", *command[2:]]

    def failures(self, status: int, said: str) -> dict[str, str] | None:
        """What each failed test said, by the arguments that run it; None if something else failed."""
        *targets, last = re.split(r"^(error: test failed, to rerun pass `.*`)$", said, flags=re.M)
        failures = {}
        for output, target in zip(targets[::2], targets[1::2]):
            results = re.findall(r"^test result: (\w+)\. \d+ passed; (\d+) failed", output, re.M)
            listed = re.findall(r"^failures:\n((?:    .+\n)+)\ntest result: FAILED", output, re.M)
            names = listed[-1].split("\n")[:-1] if listed else []
            if not names or results[-1] != ("FAILED", str(len(names))):
                return None
            arguments = target.split("`")[1]
            for name in map(str.strip, names):
                own = re.findall(rf"^(---- {re.escape(name)} stdout ----\n.*?)(?=^---- .* stdout ----$|^failures:$)", output, re.M | re.S)
                failures[f"{arguments} {name}"] = own[-1] if own else "It said nothing."
        counted = re.search(r"^error: (\d+) targets? failed:$", last, re.M)
        is_all = status == LIBTEST_FAILED and counted and int(counted[1]) == len(targets) // 2
        return failures if is_all else None

    def passes(self, test: str) -> bool:
        *target, name = shlex.split(test)
        # A package by itself would be built anew, with fewer features.
        features = ["-p", "ottla-features"] if "-p" in target else []
        status, said = run(["cargo", "test", "--locked", *features, *target, "--", "--exact", name])
        return status == 0 and "test result: ok. 1 passed;" in said


class Script:
    """A script that runs programs; see `tests/three_brokers.sh`."""

    def __init__(self, command: list[str]):
        self.command = command

    def failures(self, status: int, said: str) -> dict[str, str] | None:
        names = re.findall(r"^(\S+): FAILED", said, re.M)
        if status != NAMED_FAILURES or not names:
            return None
        own = [re.search(rf"^--- {re.escape(name)} FAILED\n(.*?)(?=^--- \S+ FAILED$|\Z)", said, re.M | re.S) for name in names]
        return {name: found[1] if found else said for name, found in zip(names, own)}

    def passes(self, test: str) -> bool:
        status, said = run([self.command[0], test])
        return status == 0 and re.search(rf"^{re.escape(test)}: ok", said, re.M) is not None


def shortened(said: str) -> list[str]:
    lines = said.strip("\n").split("\n")
    if len(lines) <= FIRST_LINES + LAST_LINES:
        return lines
    return [*lines[:FIRST_LINES], "...", *lines[-LAST_LINES:]]


def main(command: list[str]) -> int:
    tests = Cargo(command) if command[:2] == ["cargo", "test"] else Script(command)
    status, said = run(tests.command)
    failures = tests.failures(status, said) if status else {}
    if not failures:
        return status
    if len(failures) > MOST_REPEATED:
        print(f"{len(failures)} tests failed. That is more than chance, so none of them runs again.")
        return status
    still_failed = []
    for test, output in failures.items():
        for repeat in range(1, REPEATS + 1):
            print(f"\n-- {test} failed. By itself, {repeat} of {REPEATS}:", flush=True)
            if not tests.passes(test):
                still_failed.append(f"FAILED {test}, and again by itself ({repeat} of {REPEATS})")
                break
        else:
            # What test.sh looks for: this line, and the indented ones below it.
            print(f"FLAKY {test} failed, and passed {REPEATS} times by itself")
            print("".join(f"    {line}\n" for line in shortened(output)), flush=True)
    print("\n".join(still_failed), flush=True)
    return status if still_failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
