"""Makes what people install. Run it as scripts/package.sh.

- `project`: the version, the targets, and how tools are run
- `binaries`: builds them; `contents`: lists what they are made of; `payload`: the files that go with a binary
- `system`: deb, rpm, tar; `image`, by `dockerfile`; `languages`: wheel, npm
- `catalogues`: the Helm chart and Homebrew's formula; `source`
- `files/`: what is copied into packages
"""

from __future__ import annotations

import argparse
import os
import sys
import tempfile
from pathlib import Path

import binaries
import catalogues
import image
import languages
import project
import source
import system
from payload import Payload
from project import TARGETS, PackagingError, Target

# Each format of a binary, and the programs that it needs with their Debian packages.
OF_BINARY = {
    "deb": (system.deb, {"dpkg-deb": "dpkg"}),
    "rpm": (system.rpm, {"rpmbuild": "rpm"}),
    "tar": (system.tar, {}),
    "image": (image.image, {"mmdebstrap": "mmdebstrap", "umoci": "umoci"}),
    "wheel": (languages.wheel, {}),
    "npm": (languages.npm, {}),
}
ONLY_LINUX = {"deb", "rpm", "image"}
OTHERS = {"chart": catalogues.chart, "formula": catalogues.formula, "source": source.archive}


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="scripts/package.sh",
        description="Makes packages, each with a list of contents, and SHA256SUMS for all that are in the folder.",
        epilog="OTTLA names a binary for this machine that is packed as it is, for tests.",
    )
    parser.add_argument("formats", nargs="*", metavar="FORMAT", help=", ".join([*OF_BINARY, *OTHERS]))
    parser.add_argument("--target", action="append", choices=TARGETS, help="default: x86-64 and arm64 of this system")
    parser.add_argument("--profile", default="dist", help="Cargo's profile; default: dist")
    parser.add_argument("--out", type=Path, default=project.BUILD / "packages", help="default: target/packages")
    parser.add_argument("--tag", help="fail unless Cargo.toml, the changelog and the chart agree with this tag")
    parser.add_argument("--repository", metavar="URL", help="where releases are published; the formula needs it, and npm to publish")
    parser.add_argument("--image", metavar="REGISTRY/NAME", help="where the image is published; the chart's default")
    given = parser.parse_args()
    for name in given.formats:
        if name not in OF_BINARY and name not in OTHERS:
            parser.error(f"no format is called '{name}'; there are: {', '.join([*OF_BINARY, *OTHERS])}")
    if not given.formats and not given.tag:
        parser.error("name a format, such as deb")
    return given


def chosen_targets(names: list[str] | None) -> list[Target]:
    here = project.this_machine()
    if os.environ.get("OTTLA"):
        if names and names != [here.triple]:
            raise PackagingError(f"OTTLA names a binary for {here.triple}: unset it, or leave out --target")
        return [here]
    targets = [TARGETS[name] for name in dict.fromkeys(names)] if names else [it for it in TARGETS.values() if it.os == here.os]
    if any(target.os != here.os for target in targets):
        raise PackagingError("packages for Linux are made on Linux, and those for macOS on a Mac")
    return sorted(targets, key=lambda target: target != here)


def pack_binaries(given: argparse.Namespace, formats: list[str], out: Path) -> None:
    targets = chosen_targets(given.target)
    # A build is long, so whatever is missing is said before it.
    for name in formats:
        if name in ONLY_LINUX and targets[0].os != "linux":
            raise PackagingError(f"{name} is made on Linux")
        for program, package in OF_BINARY[name][1].items():
            project.need(program, f"apt-get install {package}")
    if "image" in formats:
        image.check_emulation(targets)
    binaries.runner(targets[0])
    built = binaries.build(targets, given.profile)
    with tempfile.TemporaryDirectory() as work:
        manuals = binaries.write_manuals(targets[0], built[targets[0]], Path(work, "manuals"))
        for target in targets:
            payload = Payload(target, built[target], manuals, given.repository)
            made = [payload.write_sbom(out)]
            for name in formats:
                made += OF_BINARY[name][0](payload, Path(tempfile.mkdtemp(dir=work)), out)
            report(made)


def report(files: list[Path]) -> None:
    for file in files:
        print(f"{file.stat().st_size / 1e6:6.1f} MB  {file.name}", flush=True)


def main() -> None:
    given = options()
    os.umask(0o022)
    if given.tag:
        project.check_tag(given.tag)
        print(f"Cargo.toml, the changelog and the chart agree with {given.tag}")
    if not given.formats:
        return
    out = given.out.resolve()
    out.mkdir(parents=True, exist_ok=True)
    formats = [name for name in OF_BINARY if name in given.formats]
    if formats:
        pack_binaries(given, formats, out)
    report([make(given, out) for name, make in OTHERS.items() if name in given.formats])
    files = sorted(file for file in out.iterdir() if file.is_file() and file.name.startswith("ottla"))
    (out / "SHA256SUMS").write_text("".join(f"{project.sha256(file)}  {file.name}\n" for file in files))


if __name__ == "__main__":
    try:
        main()
    except (PackagingError, OSError) as error:
        sys.exit(f"Error: {error}")
