"""The binary for those who have Python or Node: a wheel, and npm packages."""

from __future__ import annotations

import base64
import json
import zipfile
from pathlib import Path

from binaries import OLDEST_MACOS
from payload import Payload, archive, copy, write
from project import DESCRIPTION, FILES, LICENCE, ROOT, TARGETS, VERSION, Target, filled, sha256


def wheel(payload: Payload, work: Path, out: Path) -> list[Path]:
    version, cpu = VERSION.replace("-dev", ".dev0"), payload.target.cpu
    platforms = [f"manylinux2014_{cpu}", f"manylinux_2_17_{cpu}", f"musllinux_1_1_{cpu}"]
    if payload.target.os == "darwin":
        platforms = [f"macosx_{OLDEST_MACOS.replace('.', '_')}_{cpu.replace('aarch64', 'arm64')}"]
    # Installers put such a file on the PATH as it is, so no Python runs before it.
    copy(payload.binary, work / f"ottla-{version}.data/scripts/ottla", 0o755)
    info = work / f"ottla-{version}.dist-info"
    payload.install_legal(info)
    head = f"Metadata-Version: 2.1\nName: ottla\nVersion: {version}\nSummary: {DESCRIPTION}\nLicense: {LICENCE}\n"
    write(info / "METADATA", f"{head}Description-Content-Type: text/markdown\n\n{filled('README.md', command='ottla')}")
    tags = "".join(f"Tag: py3-none-{platform}\n" for platform in platforms)
    write(info / "WHEEL", f"Wheel-Version: 1.0\nGenerator: ottla\nRoot-Is-Purelib: false\n{tags}")
    files = sorted(file for file in work.rglob("*") if file.is_file())

    def row(file: Path) -> str:
        digest = base64.urlsafe_b64encode(bytes.fromhex(sha256(file))).decode().rstrip("=")
        return f"{file.relative_to(work)},sha256={digest},{file.stat().st_size}\n"

    files.append(write(info / "RECORD", "".join(map(row, files)) + f"{info.name}/RECORD,,\n"))
    package = out / f"ottla-{version}-py3-none-{'.'.join(platforms)}.whl"
    with zipfile.ZipFile(package, "w", zipfile.ZIP_DEFLATED) as packed:
        for file in files:
            packed.write(file, file.relative_to(work))
    return [package]


def node_cpu(target: Target) -> str:
    return {"x86_64": "x64", "aarch64": "arm64"}[target.cpu]


def npm_name(target: Target) -> str:
    """files/npm/ottla.js puts the same name together."""
    return f"@ottla/{target.os}-{node_cpu(target)}"


def npm(payload: Payload, work: Path, out: Path) -> list[Path]:
    """The platform's package, and the one that people name. npm installs only the optional dependency that fits."""
    target, platform, front = payload.target, work / "platform", work / "front"
    shared: dict[str, object] = {"version": VERSION, "description": DESCRIPTION, "license": LICENCE}
    if payload.repository:
        # Trusted publishing refuses a package that does not name the workflow's repository.
        shared["repository"] = {"type": "git", "url": f"git+{payload.repository.rstrip('/')}.git"}
    copy(payload.binary, platform / "bin/ottla", 0o755)
    payload.install_legal(platform)
    own = {"name": npm_name(target), **shared, "os": [target.os], "cpu": [node_cpu(target)], "preferUnplugged": True}
    write(platform / "package.json", json.dumps(own, indent=2))
    copy(FILES / "npm/ottla.js", front / "bin/ottla.js", 0o755)
    copy(ROOT / "LICENSE", front / "LICENSE")
    write(front / "README.md", filled("README.md", command="npx ottla"))
    platforms = {npm_name(it): VERSION for it in TARGETS.values()}
    own = {"name": "ottla", **shared, "bin": {"ottla": "bin/ottla.js"}, "optionalDependencies": platforms}
    write(front / "package.json", json.dumps(own, indent=2))
    return [archive(platform, "package", out / f"ottla-npm-{target.os}-{node_cpu(target)}-{VERSION}.tgz"),
            archive(front, "package", out / f"ottla-npm-{VERSION}.tgz")]
