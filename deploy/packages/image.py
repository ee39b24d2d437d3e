"""The image as an archive for `docker load`, without an engine. It is the Dockerfile's: the same script assembles it in a fresh Debian."""

from __future__ import annotations

import json
import shlex
from pathlib import Path

import dockerfile
from payload import Payload, archive, copy
from project import DESCRIPTION, LICENCE, ROOT, VERSION, PackagingError, Target, run, this_machine

SOURCES = ["LICENSE", "cluster-configs", "scripts/kafka", "deploy/image"]
# The Dockerfile's instructions, and umoci's names for them.
SETTINGS = {"ENV": "env", "USER": "user", "WORKDIR": "workingdir", "VOLUME": "volume", "EXPOSE": "exposedports",
            "STOPSIGNAL": "stopsignal", "ENTRYPOINT": "entrypoint"}


def check_emulation(targets: list[Target]) -> None:
    for target in targets:
        if target != this_machine() and not Path(f"/proc/sys/fs/binfmt_misc/qemu-{target.cpu}").exists():
            raise PackagingError(f"the image for {target.cpu} is assembled by programs for {target.cpu}: "
                                 f"apt-get install qemu-user-static binfmt-support arch-test, or add --target {this_machine().triple}")


def image(payload: Payload, work: Path, out: Path) -> list[Path]:
    cpu, layout, layer = payload.target.debian_cpu, work / "layout", work / "layer.tar"
    assemble(payload, work, layer)
    tagged = f"{layout}:{VERSION}"
    run("umoci", "init", "--layout", layout)
    run("umoci", "new", "--image", tagged)
    run("umoci", "raw", "add-layer", "--image", tagged, layer)
    labels = {"title": "ottla", "version": VERSION, "description": DESCRIPTION, "licenses": LICENCE}
    flags = [f"--config.label=org.opencontainers.image.{name}={value}" for name, value in labels.items()]
    run("umoci", "config", "--image", tagged, "--os=linux", f"--architecture={cpu}", *flags, *dockerfile_settings())
    run("umoci", "gc", "--layout", layout)
    make_loadable(layout)
    return [archive(layout, ".", out / f"ottla-{VERSION}-{cpu}.image.tar")]


def assemble(payload: Payload, work: Path, layer: Path) -> None:
    given = work / "given"
    copy(payload.binary, given / "ottla", 0o755)
    payload.install_legal(given / "legal")
    packages = ",".join((ROOT / "deploy/image/packages.txt").read_text().split())
    # mmdebstrap's own hooks reach these files also where it runs in a user namespace.
    sources = work / "sources.tar"
    run("tar", "--create", "--file", sources, "--owner=0", "--group=0", *SOURCES, "--directory", given, "ottla", "legal")
    hooks = ['mkdir "$1/src"', f"tar-in {shlex.quote(str(sources))} /src", 'chroot "$1" /src/deploy/image/assemble.sh /src/ottla /image',
             'cp "$1"/src/legal/* "$1/image/usr/share/doc/ottla"', 'chroot "$1" tar --directory /image --create --file /layer.tar .',
             f"download /layer.tar {shlex.quote(str(layer))}"]
    run("mmdebstrap", "--quiet", "--variant=essential", f"--architectures={payload.target.debian_cpu}", f"--include={packages}",
        *(f"--customize-hook={hook}" for hook in hooks), "bookworm", "/dev/null")


def dockerfile_settings() -> list[str]:
    flags = []
    for instruction, rest in dockerfile.last_stage():
        if instruction == "COPY":
            continue
        if instruction not in SETTINGS:
            raise PackagingError(f"the Dockerfile's last stage has {instruction}: add it to deploy/packages/image.py")
        values = json.loads(rest) if instruction == "ENTRYPOINT" else rest.split()
        flags += [f"--config.{SETTINGS[instruction]}={value}{'/tcp' if instruction == 'EXPOSE' else ''}" for value in values]
    return flags


def make_loadable(layout: Path) -> None:
    """Every engine reads Docker's list of an archive. Some would prefer OCI's index, and take no short name from it."""

    def path(descriptor: dict) -> str:
        return "blobs/" + descriptor["digest"].replace(":", "/")

    index = json.loads((layout / "index.json").read_text())
    manifest = json.loads((layout / path(index["manifests"][0])).read_text())
    entry = {"Config": path(manifest["config"]), "RepoTags": [f"ottla:{VERSION}"], "Layers": list(map(path, manifest["layers"]))}
    (layout / "manifest.json").write_text(json.dumps([entry]))
    for file in "index.json", "oci-layout", path(index["manifests"][0]):
        (layout / file).unlink()
