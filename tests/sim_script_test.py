#!/usr/bin/env python3
"""scripts/sim.sh passes only if seeds were played. A stand-in for cargo prints what the simulation would."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parent.parent / "scripts" / "sim.sh"
PLAYED = "seed 7: 9.0 s simulated, 12 operations: ok"


def sim(arguments: str, prints: str, status: int = 0) -> subprocess.CompletedProcess[str]:
    with tempfile.TemporaryDirectory() as folder:
        cargo = Path(folder, "cargo")
        cargo.write_text(f"#!/bin/sh\necho '{prints}'\nexit {status}\n")
        cargo.chmod(0o755)
        env = {**os.environ, "PATH": folder + os.pathsep + os.environ["PATH"]}
        command = [str(SCRIPT), *arguments.split()]
        return subprocess.run(command, env=env, capture_output=True, text=True, timeout=60, check=False)


class SimScript(unittest.TestCase):
    def test_status_is_that_of_the_simulation(self) -> None:
        self.assertEqual(sim("--swarm 1 --from 0", PLAYED).returncode, 0)
        self.assertEqual(sim("--swarm 1", PLAYED, status=101).returncode, 101)

    def test_no_seeds_are_refused(self) -> None:
        for arguments in ("--minutes 0", "--swarm 0"):
            done = sim(arguments, PLAYED)
            self.assertEqual(done.returncode, 2)
            self.assertIn("wants at least 1", done.stderr)

    def test_mistyped_replay_is_no_pass(self) -> None:
        done = sim("--test nonsense --seed 7", "running 0 tests")
        self.assertEqual(done.returncode, 2)
        self.assertIn("'nonsense' names no simulation", done.stderr)


if __name__ == "__main__":
    unittest.main()
