"""The version, the targets, and how tools are run."""

from __future__ import annotations

import hashlib
import os
import platform
import re
import shutil
import string
import subprocess
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FILES = ROOT / "deploy/packages/files"
CHART = ROOT / "deploy/helm/ottla"
BUILD = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target").resolve()


class PackagingError(Exception):
    """A sentence for the user."""


def manifest_value(key: str) -> str:
    return re.findall(rf'^{key} = "(.*)"', (ROOT / "Cargo.toml").read_text(), re.MULTILINE)[0]


VERSION, DESCRIPTION, LICENCE = map(manifest_value, ("version", "description", "license"))
# For deb and rpm 0.3.0~dev comes before 0.3.0.
SYSTEM_VERSION = VERSION.replace("-", "~")


@dataclass(frozen=True)
class Target:
    triple: str
    os: str
    cpu: str

    @property
    def debian_cpu(self) -> str:
        """Images use these names too."""
        return {"x86_64": "amd64", "aarch64": "arm64"}[self.cpu]


# A static binary for musl runs on every Linux, whatever C library that has.
TARGETS = {
    f"{cpu}-{rest}": Target(f"{cpu}-{rest}", system, cpu)
    for system, rest in (("linux", "unknown-linux-musl"), ("darwin", "apple-darwin"))
    for cpu in ("x86_64", "aarch64")
}


def this_machine() -> Target:
    here = platform.system().lower(), platform.machine().replace("arm64", "aarch64")
    for target in TARGETS.values():
        if (target.os, target.cpu) == here:
            return target
    raise PackagingError(f"no packages are made on {' '.join(here)}; use Linux or macOS, on x86-64 or arm64")


def need(program: str, remedy: str) -> None:
    if not shutil.which(program):
        raise PackagingError(f"{program} is missing: {remedy}")


def run(*command: str | Path, env: dict[str, str] | None = None) -> str:
    """Returns standard output. Standard error is the user's."""
    ended = subprocess.run(command, cwd=ROOT, env={**os.environ, **(env or {})}, stdout=subprocess.PIPE, text=True)
    if ended.returncode != 0:
        raise PackagingError(f"{Path(command[0]).name} has failed with status {ended.returncode}\n{ended.stdout}".strip())
    return ended.stdout


class Template(string.Template):
    """Scripts and specs have dollars of their own."""

    delimiter = "@"


def filled(name: str, **values: object) -> str:
    """Returns a file of `files/`, with its @{words} replaced."""
    return Template((FILES / name).read_text()).substitute(values, description=DESCRIPTION, licence=LICENCE)


def sha256(file: Path) -> str:
    digest = hashlib.sha256()
    with file.open("rb") as content:
        while chunk := content.read(1 << 20):
            digest.update(chunk)
    return digest.hexdigest()


def check_tag(tag: str) -> None:
    version, faults = tag.removeprefix("v"), []
    if not re.fullmatch(r"v\d+\.\d+\.\d+", tag):
        faults.append("a release's tag looks like v1.2.3")
    if VERSION != version:
        faults.append(f"Cargo.toml has the version {VERSION}")
    heading = re.findall(r"^## (.*)", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE)[0]
    if heading != version:
        faults.append(f"CHANGELOG.md begins with '{heading}'")
    for key, value in re.findall(r'^(version|appVersion): "?([^"\n]*)', (CHART / "Chart.yaml").read_text(), re.MULTILINE):
        if value != version:
            faults.append(f"Chart.yaml has the {key} {value}")
    if faults:
        raise PackagingError(f"{tag} cannot be released: {'; '.join(faults)}")
