#!/usr/bin/env python3
"""Where no Docker engine is: runs the commands of the Dockerfile's build stages in a folder, for each profile. Instead of
building, cargo only reads the manifest, and leaves a file where the binary would be."""

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path.append(str(ROOT / "deploy/packages"))
import dockerfile

CARGO = """#!/bin/sh
    case "$1 $2" in "build --profile" | "rustc --profile") ;; *) exit 2 ;; esac
    "$CARGO" metadata --locked --format-version 1 >/dev/null || exit
    mkdir -p "target/$3" && cat src/main.rs > "target/$3/ottla"
"""


def build(profile: str, folder: Path) -> None:
    (folder / "src").mkdir()
    (folder / "bin").mkdir()
    (folder / "bin" / "cargo").write_text(CARGO)
    (folder / "bin" / "cargo").chmod(0o755)
    cargo = subprocess.check_output(["sh", "-c", "command -v cargo"], text=True).strip()
    env = {**os.environ, "CARGO": cargo, "PATH": f"{folder}/bin:{os.environ['PATH']}"}
    is_build_stage = takes_profile = False
    for name, rest in dockerfile.instructions():
        if name == "FROM":
            is_build_stage, takes_profile = rest.endswith((" AS manifests", " AS dependencies", " AS build")), False
        elif name == "ARG" and rest == "PROFILE":
            takes_profile = True
        elif name == "COPY" and "--from=manifests" in rest:
            # All stages run in one folder. Any code in it would keep this stage from being cached.
            code = [file for file in (folder / "src").rglob("*") if file.is_file() and file.suffix not in (".toml", ".lock")]
            assert sum(file.stat().st_size for file in code) == len("fn main() {}\n"), code
        elif name == "COPY" and is_build_stage:
            *sources, destination = rest.split()
            if destination.endswith("/"):
                (folder / "src" / destination).mkdir(parents=True, exist_ok=True)
            subprocess.check_call(["cp", "-r", *(ROOT / source for source in sources), "." if destination == "src" else destination], cwd=folder / "src")
        elif name == "RUN" and is_build_stage:
            # The image's root is the folder.
            command = re.sub(r"(?<= )/(?=\w)", f"{folder}/", rest)
            stage = {**env, "PROFILE": profile} if takes_profile else env
            subprocess.check_call(["sh", "-euc", command], cwd=folder / "src", env=stage)
        elif name == "COPY" and "--from=build" in rest:
            built = folder / rest.split()[1].lstrip("/")
            assert built.read_text() == (ROOT / "src" / "main.rs").read_text(), f"{built} is not built from the source"


def check_context() -> None:
    """The engine gets only what .dockerignore lets through, and assemble.sh only what the Dockerfile copies."""
    allowed = [line[1:] for line in (ROOT / ".dockerignore").read_text().splitlines() if line.startswith("!")]
    copies = [rest.split()[:-1] for name, rest in dockerfile.instructions() if name == "COPY" and not rest.startswith("--from")]
    copied = [source for sources in copies for source in sources]
    used = re.findall(r'\$project"?/([\w./*-]+)', (ROOT / "deploy" / "image" / "assemble.sh").read_text())
    for paths, folders, lack in (copied, allowed, ".dockerignore keeps out"), (used, copied, "the Dockerfile does not copy"):
        for path in paths:
            assert any(Path(path).is_relative_to(folder) for folder in folders), f"{lack} {path}"


check_context()
for profile in "dist", "release":
    with tempfile.TemporaryDirectory() as folder:
        build(profile, Path(folder))
sys.stdout.write("the Dockerfile's build stages run\n")
