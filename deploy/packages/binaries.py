"""Builds the binaries, and lets one of them write the manuals."""

from __future__ import annotations

import gzip
import os
import shutil
import sys
from pathlib import Path

from project import BUILD, FILES, PackagingError, Target, run, this_machine

# zig compiles the parts in C and links, for every target alike.
TOOLS = BUILD / "package-tools"
OLDEST_MACOS = "11.0"
COMPLETIONS = {
    "bash": "bash-completion/completions/ottla",
    "zsh": "zsh/site-functions/_ottla",
    "fish": "fish/vendor_completions.d/ottla.fish",
}


def build(targets: list[Target], profile: str) -> dict[Target, Path]:
    if os.environ.get("OTTLA"):
        return {targets[0]: Path(os.environ["OTTLA"]).resolve(strict=True)}
    if shutil.which("rustup"):
        run("rustup", "--quiet", "target", "add", *(target.triple for target in targets))
    # One command for all, so that their long last steps run beside each other.
    arguments = ["--locked", "--bin", "ottla", "--profile", profile, *(f"--target={target.triple}" for target in targets)]
    if targets[0].os == "darwin":
        run("cargo", "build", *arguments, env={"MACOSX_DEPLOYMENT_TARGET": OLDEST_MACOS})
    else:
        install_zig()
        run("cargo", "zigbuild", *arguments, env={"PATH": f"{TOOLS / 'bin'}{os.pathsep}{os.environ['PATH']}"})
    folder = "debug" if profile == "dev" else profile
    return {target: BUILD / target.triple / folder / "ottla" for target in targets}


def install_zig() -> None:
    if not (TOOLS / "bin/pip").exists():
        run(sys.executable, "-m", "venv", TOOLS)
    run(TOOLS / "bin/pip", "install", "--quiet", "--disable-pip-version-check", "-r", FILES / "build-tools.txt")


def runner(target: Target) -> list[str]:
    """The words before a binary of that target, so that it runs here. A Mac translates by itself."""
    if target == this_machine() or target.os == "darwin":
        return []
    emulator = shutil.which(f"qemu-{target.cpu}-static") or shutil.which(f"qemu-{target.cpu}")
    if not emulator:
        raise PackagingError("the binary writes its own manuals: apt-get install qemu-user-static, or build for this machine too")
    return [emulator]


def write_manuals(target: Target, binary: Path, share: Path) -> Path:
    """Fills a folder like /usr/share with manual pages and completions."""
    ottla = [*runner(target), binary]
    run(*ottla, "man", "--out", share / "man/man1")
    for page in list((share / "man/man1").iterdir()):
        page.with_name(f"{page.name}.gz").write_bytes(gzip.compress(page.read_bytes(), mtime=0))
        page.unlink()
    for shell, path in COMPLETIONS.items():
        (share / path).parent.mkdir(parents=True)
        (share / path).write_text(run(*ottla, "completions", shell))
    return share
