"""Packages that need no system of their own to be tried."""

import json
import os
import shutil
import signal
import sys
import time
from pathlib import Path

from installed import CPU, DEBIAN_CPU, NODE_CPU, PACKAGES, PROJECT, SYSTEM, VERSION, attempt, need, package, refusal, run, try_dev

SCRIPT = PROJECT / "scripts/package.sh"


def test_checksums_cover_every_file(_: Path) -> None:
    checked = run("sha256sum", "--check", "SHA256SUMS", cwd=PACKAGES)
    assert checked.count(": OK") == len(list(PACKAGES.iterdir())) - 1, checked


def test_archive_has_binary_manuals_and_contents_where_binstall_looks(folder: Path) -> None:
    name = f"ottla-{VERSION}-{CPU}-unknown-linux-musl"
    manifest = (PROJECT / "Cargo.toml").read_text().replace("{ version }", VERSION).replace("{ target }", f"{CPU}-unknown-linux-musl")
    assert f'/{name}.tar.gz"' in manifest and f'bin-dir = "{name}/bin/' in manifest
    run("tar", "-xf", package(f"{name}.tar.gz"), "-C", folder)
    assert run(folder / name / "bin/ottla", "--version") == f"ottla {VERSION}\n"
    share = folder / name / "share"
    assert ".TH" in run("gzip", "-dc", share / "man/man1/ottla-topics.1.gz")
    assert "ottla" in run("bash", "-c", '. "$0" && complete -p ottla', share / "bash-completion/completions/ottla")
    contents = {part["name"] for part in json.loads((share / "doc/ottla/ottla.cdx.json").read_text())["components"]}
    assert {"openraft", "sled", "zstd-sys"} <= contents and not {"rdkafka", "proptest", "syn"} & contents, contents
    assert "openraft 0.9" in (share / "doc/ottla/THIRD-PARTY-LICENSES").read_text()


def test_source_package_is_a_whole_workspace(folder: Path) -> None:
    run(SCRIPT, "--out", folder, "source")
    run("tar", "-xf", folder / f"ottla-{VERSION}-source.tar.gz", "-C", folder)
    manifest = folder / f"ottla-{VERSION}-source/Cargo.toml"
    packages = json.loads(run("cargo", "metadata", "--locked", "--format-version", "1", "--manifest-path", manifest, cwd=PROJECT))["packages"]
    roots = [Path(it["src_path"]) for part in packages for it in part["targets"] if not part["source"] and it["kind"] in (["lib"], ["bin"])]
    assert len(roots) > 20 and all(root.is_file() and root.is_relative_to(folder) for root in roots), roots


def test_wheel_runs_dev_in_a_fresh_environment(folder: Path) -> None:
    run(sys.executable, "-m", "venv", folder / "venv")
    started = time.monotonic()
    run(folder / "venv/bin/pip", "install", "--no-index", "--pre", "--find-links", package("*.whl").parent, "ottla")
    try_dev([folder / "venv/bin/ottla"], folder, started)
    run(folder / "venv/bin/pip", "uninstall", "--yes", "ottla")
    assert not (folder / "venv/bin/ottla").exists()


def test_npm_package_runs_dev_in_an_empty_folder(folder: Path) -> None:
    need("npm", "npx")
    # Offline and with an empty cache: nothing of that name may come from a registry.
    offline = {"cwd": folder, "env": {**os.environ, "npm_config_offline": "true", "npm_config_cache": str(folder / "cache")}}
    install, ottla = ["npm", "install", "--prefix", folder, "--no-audit"], [folder / "node_modules/.bin/ottla"]
    run(*install, package(f"ottla-npm-{VERSION}.tgz"), **offline)
    assert f"@ottla/{SYSTEM}-{NODE_CPU} is not installed" in refusal(*ottla, "--version")
    started = time.monotonic()
    run(*install, package(f"ottla-npm-{SYSTEM}-{NODE_CPU}-*.tgz"), **offline)
    try_dev(ottla, folder, started, signal.SIGTERM)
    assert run("npx", "ottla", "--version", **offline) == f"ottla {VERSION}\n"
    assert attempt(*ottla, "no-such-command")[0] == 1


def test_deb_has_a_valid_unit_and_keeps_settings(folder: Path) -> None:
    need("systemd-analyze")
    run("dpkg-deb", "--raw-extract", package(f"*_{DEBIAN_CPU}.deb"), folder / "root")
    assert "/etc/ottla/server.properties\n" in (folder / "root/DEBIAN/conffiles").read_text()
    assert "log.dirs=/var/lib/ottla\n" in (folder / "root/etc/ottla/server.properties").read_text()
    unit = (folder / "root/usr/lib/systemd/system/ottla.service").read_text()
    (folder / "ottla.service").write_text(unit.replace("=/usr/", f"={folder}/root/usr/"))
    said = run("systemd-analyze", "verify", "--man=no", folder / "ottla.service")
    assert "ottla" not in said, said


def test_rpm_lists_its_files_with_owners(_: Path) -> None:
    form = "%{VERSION} %{ARCH}\n[%{FILENAMES} %{FILEMODES:perms} %{FILEUSERNAME}:%{FILEGROUPNAME} %{FILEFLAGS:fflags}\n]"
    listed = run("rpm", "--query", "--queryformat", form, "--package", package(f"*.{CPU}.rpm")).splitlines()
    assert {
        f"{VERSION.replace('-', '~')} {CPU}",
        "/usr/bin/ottla -rwxr-xr-x root:root",
        "/usr/lib/systemd/system/ottla.service -rw-r--r-- root:root",
        "/etc/ottla drwxr-x--- root:ottla",
        "/etc/ottla/server.properties -rw-r--r-- root:root cn",
        "/var/lib/ottla drwxr-x--- ottla:ottla",
    } <= set(map(str.strip, listed)), listed


def test_await_ready_fails_only_if_the_node_has_ended(folder: Path) -> None:
    folder.chmod(0o755)
    script = shutil.copy(PROJECT / "deploy/packages/files/await-ready", folder)
    user = {"user": 65534} if os.geteuid() == 0 else {}
    # Process 1 is root's, as the node is before systemd has changed its user. No process has an id above 2^22.
    for health, pid, expected in [(0, 1, (0, "")), (1, 1, (0, "goes on: joining")), (1, 2**22 + 1, (1, "has ended"))]:
        (folder / "ottla").write_text(f"#!/bin/sh\necho joining; exit {health}\n")
        (folder / "ottla").chmod(0o755)
        env = {"PATH": f"{folder}:{os.defpath}", "MAINPID": str(pid), "READY_TIMEOUT": "1"}
        status, said = attempt(script, env=env, **user)
        assert status == expected[0] and expected[1] in said, (health, status, said)


def test_formula_has_the_checksum_of_each_archive(folder: Path) -> None:
    command = [SCRIPT, "formula", "--out", folder, "--repository", "https://example.com/ottla"]
    assert "needs the checksum of" in refusal(*command)
    for triple in [f"{cpu}-{system}" for cpu in ("x86_64", "aarch64") for system in ("apple-darwin", "unknown-linux-musl")]:
        (folder / f"ottla-{VERSION}-{triple}.tar.gz").write_text(triple)
    run(*command)
    formula = " ".join((folder / "ottla.rb").read_text().split())
    archives = [line.split() for line in (folder / "SHA256SUMS").read_text().splitlines() if line.endswith(".gz")]
    assert len(archives) == 4 and all(f'/download/v{VERSION}/{name}" sha256 "{digest}"' in formula for digest, name in archives), formula


def test_wrong_requests_are_refused_before_a_build(folder: Path) -> None:
    env = {name: value for name, value in os.environ.items() if name != "OTTLA"}
    for words, part in [
        (["msi"], "no format is called 'msi'"),
        ([], "name a format"),
        (["tar", "--target", "aarch64-apple-darwin"], "on a Mac"),
        (["--tag", "v99.0.0"], f"Cargo.toml has the version {VERSION}; CHANGELOG.md begins with"),
    ]:
        said = refusal(SCRIPT, "--out", folder, *words, env=env)
        assert part in said and "Traceback" not in said, said
    chart = (PROJECT / "deploy/helm/ottla/Chart.yaml").read_text()
    assert f'\nversion: {VERSION}\nappVersion: "{VERSION}"\n' in chart, "the chart has another version than Cargo.toml"
