#!/usr/bin/env python3
"""What becomes of a test that fails: `scripts/steady.py`, on a crate and a script whose tests fail as they are told, and
the end of `scripts/test.sh`."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parent.parent / "scripts"
TESTS = ["one", "two", "three", "four", "five", "six"]
# Each run of a test takes a letter from its file: it passes (p), fails (f) or ends its process (x).
CRATE = """
    fn play(name: &str) {
        let plan = std::fs::read_to_string(name).unwrap();
        std::fs::write(name, &plan[1..]).unwrap();
        match &plan[..1] {
            "p" => {}
            "f" => panic!("this is why {name} failed"),
            _ => std::process::abort(),
        }
    }
"""
SCRIPT = """#!/bin/sh
    status=0
    for name in ${*:-one two three four five six}; do
      plan=$(cat "$name"); printf %s "${plan#?}" > "$name"
      case $plan in
        p*) echo "$name: ok" ;;
        f*) echo "$name: FAILED"; status=98; failed="$failed $name" ;;
        *) exit 1 ;;
      esac
    done
    for name in $failed; do printf -- "--- $name FAILED\\nthis is why $name failed\\n"; done
    exit $status
"""
CARGO = ["cargo", "test", "--locked", "--quiet", "--lib", "--test", "later"]


class Steady(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(cls.folder.cleanup)
        root = Path(cls.folder.name)
        (root / "src").mkdir()
        (root / "tests").mkdir()
        (root / "Cargo.toml").write_text('[package]\nname = "tiny"\nversion = "0.1.0"\nedition = "2024"\n')
        (root / "Cargo.lock").write_text('version = 4\n[[package]]\nname = "tiny"\nversion = "0.1.0"\n')
        tests = {name: f'#[test] fn {name}() {{ play("{name}") }}\n' for name in TESTS}
        (root / "tests" / "later.rs").write_text(CRATE + tests.pop("six"))
        (root / "src" / "lib.rs").write_text("#[cfg(test)] mod tests {" + CRATE + "".join(tests.values()) + "}")
        (root / "script").write_text(SCRIPT)
        (root / "script").chmod(0o755)

    def play(self, command: list[str], plans: dict[str, str]) -> tuple[int, str, dict[str, str]]:
        """The status, the output, and what is left of the plans."""
        for name in TESTS:
            (Path(self.folder.name) / name).write_text(plans.get(name, "p"))
        ended = subprocess.run(
            [SCRIPTS / "steady.py", *command], cwd=self.folder.name, text=True, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, env={**os.environ, "CARGO_TARGET_DIR": "target", "RUST_BACKTRACE": "0"})
        left = {name: (Path(self.folder.name) / name).read_text() for name in plans}
        return ended.returncode, ended.stdout, left

    def test_only_what_passes_twice_by_itself_is_flaky(self):
        for command, failed in (CARGO, 101), (["./script"], 98):
            for plans, status, flaky in [
                ({}, 0, []),
                ({"one": "fpp"}, 0, ["one"]),
                # The last is in a target of its own.
                ({"two": "fpp", "six": "fpp"}, 0, ["two", "six"]),
                ({"one": "ff"}, failed, []),
                ({"one": "fpf"}, failed, []),
                ({"one": "fpp", "two": "ff"}, failed, ["one"]),
            ]:
                with self.subTest(command=command[0], plans=plans):
                    ended, said, left = self.play(command, plans)
                    self.assertEqual(ended, status, said)
                    self.assertEqual(set(left.values()) - {""}, set(), "not every run took place")
                    named = [line for line in said.splitlines() if line.startswith("FLAKY ")]
                    self.assertEqual(len(named), len(flaky), said)
                    for name in flaky:
                        self.assertTrue(any(name in line for line in named), said)
                        self.assertIn(f"\n    this is why {name} failed\n", said)

    def test_what_fails_without_a_name_fails_the_run_at_once(self):
        for command, status in (CARGO, 101), (["./script"], 1):
            for plans in {"one": "fpp", "six": "xpp"}, {"six": "xpp"}:
                with self.subTest(command=command[0], plans=plans):
                    ended, said, left = self.play(command, plans)
                    self.assertEqual((ended, set(left.values())), (status, {"pp"}), said)
        ended, said, _ = self.play(["cargo", "test", "--locked", "--test", "missing"], {})
        self.assertEqual(ended, 101, said)

    def test_many_failures_are_no_chance(self):
        for command in CARGO, ["./script"]:
            ended, said, left = self.play(command, dict.fromkeys(TESTS, "fpp"))
            self.assertEqual((ended != 0, set(left.values())), (True, {"pp"}), said)

    def test_the_end_of_all_parts_names_the_flaky(self):
        cargo = Path(self.folder.name) / "cargo"
        cargo.write_text("#!/bin/sh\necho before\necho 'FLAKY it failed'\necho '    why'\necho after\n")
        cargo.chmod(0o755)
        path = f"{self.folder.name}:{os.environ['PATH']}"
        ended = subprocess.run([SCRIPTS / "test.sh", "format"], env={**os.environ, "PATH": path}, text=True, stdout=subprocess.PIPE)
        cargo.unlink()
        *_, headline, name, why, _, parts, closing = ended.stdout.splitlines()
        self.assertIn("flaky", headline)
        self.assertEqual((name, why), ("FLAKY it failed", "    why"))
        self.assertIn("1 flaky", parts)
        self.assertEqual((closing, ended.returncode), ("1 passed, 0 failed, 0 skipped", 0))


if __name__ == "__main__":
    sys.exit(unittest.main())
