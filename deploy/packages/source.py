"""The source package. `cargo package` leaves out the crates in `src`, so it is a plain archive of the workspace."""

from __future__ import annotations

import argparse
from pathlib import Path

from project import VERSION, run

# Cargo reads the manifests of all members, also of those that it does not build.
PARTS = ["Cargo.toml", "Cargo.lock", "src", "*/Cargo.toml", "cluster-configs", "docs", "README.md", "CHANGELOG.md", "LICENSE"]


def archive(_: argparse.Namespace, out: Path) -> Path:
    name = f"ottla-{VERSION}-source"
    file = out / f"{name}.tar.gz"
    run("git", "archive", f"--prefix={name}/", f"--output={file}", "HEAD", *PARTS, ":!fuzz")
    return file
