"""A binary, and the files that go with it."""

from __future__ import annotations

import shutil
import tarfile
from pathlib import Path

import contents
from binaries import TOOLS
from project import FILES, ROOT, VERSION, Target

SETTINGS_HEADER = """\
# One node that is broker and controller, for this machine alone. An upgrade keeps this file.
# /usr/share/doc/ottla/docs/installing.md has the file for three nodes, and keys.md every key.
"""


class Payload:
    def __init__(self, target: Target, binary: Path, manuals: Path, repository: str | None):
        self.target, self.binary, self.manuals, self.repository = target, binary, manuals, repository
        crates = contents.crates(target)
        musl = {"musl": file for file in TOOLS.glob("lib/*/site-packages/ziglang/lib/libc/musl/COPYRIGHT")}
        self.sbom = contents.sbom(target, crates)
        self.notices = contents.notices(crates, musl)

    def write_sbom(self, out: Path) -> Path:
        return write(out / f"ottla-{VERSION}-{self.target.triple}.cdx.json", self.sbom)

    def install_legal(self, folder: Path) -> None:
        write(folder / "LICENSE", (ROOT / "LICENSE").read_text())
        write(folder / "THIRD-PARTY-LICENSES", self.notices)
        write(folder / "ottla.cdx.json", self.sbom)

    def install(self, prefix: Path) -> None:
        """Fills a folder like /usr."""
        copy(self.binary, prefix / "bin/ottla", 0o755)
        shutil.copytree(self.manuals, prefix / "share")
        documents = prefix / "share/doc/ottla"
        self.install_legal(documents)
        copy(ROOT / "deploy/closed/server.properties", documents / "closed.properties")
        for file in [ROOT / "README.md", ROOT / "CHANGELOG.md", *(ROOT / "docs").iterdir(), *(ROOT / "cluster-configs").iterdir()]:
            copy(file, documents / file.relative_to(ROOT))

    def install_service(self, root: Path) -> None:
        """Fills a folder like /, with all that makes Ottla a service."""
        self.install(root / "usr")
        copy(FILES / "ottla.service", root / "usr/lib/systemd/system/ottla.service")
        copy(FILES / "await-ready", root / "usr/libexec/ottla/await-ready", 0o755)
        copy(FILES / "environment", root / "etc/ottla/environment")
        example = (ROOT / "cluster-configs/single.properties").read_text().splitlines()
        keys = [line for line in example if not line.startswith(("#", "log.dirs="))]
        write(root / "etc/ottla/server.properties", SETTINGS_HEADER + "\n".join([*keys, "log.dirs=/var/lib/ottla\n"]))


def write(file: Path, text: str) -> Path:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text, encoding="utf-8")
    return file


def copy(source: Path, file: Path, mode: int = 0o644) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(source, file)
    file.chmod(mode)


def archive(folder: Path, name: str, file: Path) -> Path:
    """Packs a folder under `name`, as root's. A file that ends with gz is compressed."""

    def as_roots(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "root", "root"
        return entry

    with tarfile.open(file, "w:gz", compresslevel=6) if file.name.endswith("gz") else tarfile.open(file, "w") as packed:
        packed.add(folder, name, filter=as_roots)
    return file
