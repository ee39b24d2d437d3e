"""Packages for a system: deb, rpm, and a plain archive."""

from __future__ import annotations

import hashlib
import shutil
from pathlib import Path

from payload import Payload, archive, copy, write
from project import FILES, ROOT, SYSTEM_VERSION, VERSION, filled, run


def deb(payload: Payload, root: Path, out: Path) -> list[Path]:
    root.chmod(0o755)
    payload.install_service(root)
    # Debian has these in places of its own.
    (root / "usr/share/zsh/site-functions").rename(root / "usr/share/zsh/vendor-completions")
    copy(ROOT / "LICENSE", root / "usr/share/doc/ottla/copyright")
    files = {file.relative_to(root): file.read_bytes() for file in sorted(root.rglob("*")) if file.is_file()}
    settings = [path for path in files if path.parts[0] == "etc"]
    cpu, size_kib = payload.target.debian_cpu, sum(map(len, files.values())) // 1024
    write(root / "DEBIAN/control", filled("deb/control", version=SYSTEM_VERSION, cpu=cpu, size_kib=size_kib))
    write(root / "DEBIAN/conffiles", "".join(f"/{path}\n" for path in settings))
    sums = (f"{hashlib.md5(content).hexdigest()}  {path}\n" for path, content in files.items() if path not in settings)
    write(root / "DEBIAN/md5sums", "".join(sums))
    for script in "postinst", "prerm", "postrm":
        copy(FILES / "deb" / script, root / "DEBIAN" / script, 0o755)
    package = out / f"ottla_{VERSION}_{cpu}.deb"
    # Every dpkg reads gzip.
    run("dpkg-deb", "--root-owner-group", "-Zgzip", "-z6", "--build", root, package)
    return [package]


def rpm(payload: Payload, work: Path, out: Path) -> list[Path]:
    payload.install_service(work / "root")
    spec = write(work / "ottla.spec", filled("ottla.spec", version=SYSTEM_VERSION, root=work / "root"))
    cpu = payload.target.cpu
    run("rpmbuild", "-bb", "--quiet", "--target", f"{cpu}-linux", "--define", f"_topdir {work}", spec)
    package = out / f"ottla-{VERSION}.{cpu}.rpm"
    shutil.copyfile(next(work.glob("RPMS/*/*.rpm")), package)
    return [package]


def tar(payload: Payload, work: Path, out: Path) -> list[Path]:
    name = f"ottla-{VERSION}-{payload.target.triple}"
    payload.install(work / name)
    return [archive(work / name, name, out / f"{name}.tar.gz")]
