"""Runs cases one after the other, each in a folder of its own, which stays if the case fails."""

import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from launcher import clean_up_at_sigterm, kill_children


def passes(name: str, case) -> bool:
    folder, started = Path(tempfile.mkdtemp(prefix=f"ottla-{name}-")), time.monotonic()
    try:
        case(folder)
    except (AssertionError, OSError, subprocess.SubprocessError) as failure:
        print(f"FAILED {name}: {failure}\n  its files are in {folder}", flush=True)
        return False
    finally:
        kill_children()
    shutil.rmtree(folder)
    print(f"ok     {name} ({time.monotonic() - started:.0f} s)", flush=True)
    return True


def run_cases(cases: dict, words: list[str]) -> None:
    """Runs the cases that have one of the words in their names, or all, and ends the program."""
    for word in words:
        if not any(word in name for name in cases):
            sys.exit(f"Error: no case has '{word}' in its name. The cases:\n  " + "\n  ".join(cases))
    clean_up_at_sigterm()
    sys.exit(not all([passes(name, case) for name, case in cases.items() if any(word in name for word in words or [""])]))
