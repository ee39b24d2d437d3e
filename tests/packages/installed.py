"""Finds packages, runs commands, and tries an installed Ottla."""

import os
import platform
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

from named_tests import Skipped
from waiting import until

PROJECT = Path(__file__).resolve().parents[2]
PACKAGES = Path(os.environ["PACKAGES"]).resolve()
VERSION = re.findall(r'^version = "(.*)"', (PROJECT / "Cargo.toml").read_text(), re.MULTILINE)[0]
SYSTEM, CPU = platform.system().lower(), platform.machine().replace("arm64", "aarch64")
DEBIAN_CPU, NODE_CPU, OTHER_CPU = {"x86_64": ("amd64", "x64", "aarch64"), "aarch64": ("arm64", "arm64", "x86_64")}[CPU]
LIMIT_SECONDS = 600

Command = list[str | Path]


def package(pattern: str) -> Path:
    for file in PACKAGES.glob(pattern):
        return file
    raise Skipped(f"no {pattern} was made")


def need(*programs: str) -> None:
    for program in programs:
        if not shutil.which(program):
            raise Skipped(f"{program} is not on this machine")


def attempt(*command: str | Path, **options) -> tuple[int, str]:
    options.setdefault("input", "")
    ended = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=LIMIT_SECONDS, **options)
    return ended.returncode, ended.stdout


def run(*command: str | Path, **options) -> str:
    status, said = attempt(*command, **options)
    assert status == 0, f"{command} ended with {status}:\n{said}"
    return said


def refusal(*command: str | Path, **options) -> str:
    status, said = attempt(*command, **options)
    assert status != 0, f"{command} succeeded:\n{said}"
    return said


def produce(ottla: Command, line: str, port: int = 9092, **options) -> None:
    run(*ottla, "console-producer", "--topic", "orders", "--bootstrap-server", f"127.0.0.1:{port}", input=f"{line}\n", **options)


def consume(ottla: Command, count: int, port: int = 9092, **options) -> list[str]:
    flags = ["--partition", "0", "--offset", "0", "--max-messages", str(count), "--bootstrap-server", f"127.0.0.1:{port}"]
    return run(*ottla, "console-consumer", "--topic", "orders", *flags, **options).splitlines()[:count]


def try_dev(ottla: Command, folder: Path, installed_at: float, stop: signal.Signals = signal.SIGINT) -> None:
    """`ottla dev` passes a record, and ends cleanly at a signal to the process that was started."""
    port, log = int(run(sys.executable, PROJECT / "tests/clients/free_ports.py", "3")), folder / "dev.log"
    with log.open("w") as output:
        command = [*ottla, "dev", "--port", str(port)]
        dev = subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True)
    try:
        until("ottla dev to be ready", lambda: "\nready" in log.read_text() or dev.poll() is not None)
        assert dev.poll() is None, log.read_text()
        produce(ottla, "first", port, cwd=folder)
        assert consume(ottla, 1, port, cwd=folder) == ["first"]
        print(f"  from installing to the first record: {time.monotonic() - installed_at:.1f} s")
        dev.send_signal(stop)
        assert dev.wait(LIMIT_SECONDS) == 0 and log.read_text().count("  stopped") == 3, log.read_text()
    finally:
        if dev.poll() is None:
            os.killpg(dev.pid, signal.SIGKILL)
