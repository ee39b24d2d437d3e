"""Runs the functions test_* of some modules one after the other, and reports as scripts/steady.py expects."""

import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from pathlib import Path
from types import ModuleType


class Skipped(Exception):
    """This machine lacks something."""


def tests_of(*modules: ModuleType) -> dict[str, Callable[[Path], None]]:
    """Each test gets an empty folder."""
    return {name.removeprefix("test_"): test for module in modules for name, test in vars(module).items() if name.startswith("test_")}


def run_tests(tests: dict[str, Callable[[Path], None]], names: list[str]) -> None:
    for unknown in set(names) - set(tests):
        sys.exit(f"no test is called '{unknown}'; there are: {' '.join(tests)}")
    status = 0
    for name in names or tests:
        started, verdict = time.monotonic(), "ok"
        with tempfile.TemporaryDirectory() as folder:
            try:
                tests[name](Path(folder))
            except Skipped as reason:
                verdict = f"skipped: {reason}"
            except Exception:
                traceback.print_exc(file=sys.stdout)
                status, verdict = 98, "FAILED"
        print(f"{name}: {verdict}, {time.monotonic() - started:.1f} s", flush=True)
    sys.exit(status)
