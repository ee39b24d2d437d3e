"""Packages in systems of their own: a Debian with systemd, the image, and another processor. None of them has a network."""

import json
import os
import re
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from installed import (DEBIAN_CPU, LIMIT_SECONDS, OTHER_CPU, PROJECT, VERSION, Command, attempt, consume, need, package, produce,
                       refusal, run)
from named_tests import Skipped
from waiting import until

SETTINGS = "etc/ottla/server.properties"


def first_child(pid: int) -> str:
    return until(f"a child of process {pid}", lambda: Path(f"/proc/{pid}/task/{pid}/children").read_text().split())[0]


@contextmanager
def booted(root: Path) -> Iterator[Command]:
    """Gives the words before a command that is to run in the system."""
    with (root.parent / "console").open("w") as console:
        flags = ["--boot", "--private-network", "--register=no", "--keep-unit", "--directory", root]
        machine = subprocess.Popen(["systemd-nspawn", *flags], stdin=subprocess.DEVNULL, stdout=console, stderr=console)
    try:
        def has_booted() -> bool:
            said = (root.parent / "console").read_text(errors="replace")
            assert machine.poll() is None, said
            return "Multi-User System" in said

        until("systemd to boot", has_booted)
        inside = ["nsenter", "--target", first_child(machine.pid), "--all", "--wdns=/", "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin"]
        try:
            yield inside
        except AssertionError as failure:
            raise AssertionError(attempt(*inside, "journalctl", "--unit=ottla", "--lines=30")[1]) from failure
    finally:
        machine.terminate()
        machine.wait(LIMIT_SECONDS)


def deb_of_last_release(deb: Path, folder: Path, file: Path) -> None:
    """That release had no package: this is today's, with its binary and another default file."""
    run("dpkg-deb", "--raw-extract", deb, folder)
    run("strip", "-o", folder / "usr/bin/ottla", run(PROJECT / "tests/upgrade/released.sh").splitlines()[-1])
    control = folder / "DEBIAN/control"
    control.write_text(re.sub("Version: .*", "Version: 0.0.1", control.read_text()))
    (folder / SETTINGS).write_text((folder / SETTINGS).read_text() + "# An older default.\n")
    run("dpkg-deb", "-Znone", "--build", folder, file)


def test_deb_is_installed_upgraded_and_removed_in_a_fresh_debian(folder: Path) -> None:
    need("debootstrap", "systemd-nspawn")
    if os.geteuid() != 0:
        raise Skipped("debootstrap needs root")
    root, deb = folder / "root", package(f"*_{DEBIAN_CPU}.deb")
    run("debootstrap", "--variant=minbase", "--include=systemd,systemd-sysv", "bookworm", root)
    shutil.copy(deb, root / "new.deb")
    deb_of_last_release(deb, folder / "old", root / "old.deb")
    with booted(root) as inside:
        ottla, systemctl = [*inside, "ottla"], [*inside, "systemctl"]

        def main_process() -> str:
            return run(*systemctl, "show", "--value", "--property=MainPID", "ottla").strip()

        started = time.monotonic()
        assert "systemctl enable --now ottla" in run(*inside, "dpkg", "--install", "/new.deb")
        assert main_process() == "0"
        run(*systemctl, "enable", "--now", "ottla")
        run(*ottla, "health")
        produce(ottla, "first")
        assert consume(ottla, 1) == ["first"]
        print(f"  from installing to the first record: {time.monotonic() - started:.1f} s")
        print(" ", run(*inside, "systemd-analyze", "security", "ottla").splitlines()[-1])
        assert run(*inside, "stat", "--format=%U:%G %a", f"/proc/{main_process()}", "/etc/ottla") == "ottla:ottla 555\nroot:ottla 750\n"
        killed = main_process()
        run(*systemctl, "kill", "--signal=KILL", "ottla")
        until("the restart", lambda: main_process() not in ("0", killed) and attempt(*systemctl, "is-active", "ottla")[0] == 0)
        assert consume(ottla, 1) == ["first"]
        assert "stays in /var/lib/ottla" in run(*inside, "dpkg", "--purge", "ottla")
        assert not (root / "etc/ottla").exists() and not (root / "usr/bin/ottla").exists()
        shutil.rmtree(root / "var/lib/ottla")

        run(*inside, "dpkg", "--install", "/old.deb")
        edited = (root / SETTINGS).read_text() + "log.retention.hours=72\n"
        (root / SETTINGS).write_text(edited)
        run(*systemctl, "start", "ottla")
        produce(ottla, "old")
        old = main_process()
        run(*inside, "dpkg", "--force-confdef", "--install", "/new.deb")
        assert main_process() == old and (root / SETTINGS).read_text() == edited
        run(*systemctl, "restart", "ottla")
        assert run(*inside, f"/proc/{main_process()}/exe", "--version") == f"ottla {VERSION}\n"
        produce(ottla, "new")
        assert consume(ottla, 2) == ["old", "new"]

        (root / SETTINGS).write_text(edited + "log.retention.hours=soon\n")
        refusal(*systemctl, "restart", "ottla")
        (root / SETTINGS).write_text(edited)
        run(*systemctl, "restart", "ottla")
        run(*inside, "dpkg", "--remove", "ottla")
        assert main_process() == "0" and (root / SETTINGS).read_text() == edited
        assert list((root / "var/lib/ottla").glob("orders-0/*.log"))


def test_image_runs_as_any_user_with_a_read_only_root(folder: Path) -> None:
    need("skopeo", "umoci", "bwrap")
    started = time.monotonic()
    (folder / "volume").mkdir()
    archive = f"docker-archive:{package(f'*-{DEBIAN_CPU}.image.tar')}:ottla:{VERSION}"
    run("skopeo", "copy", archive, f"oci:{folder / 'layout'}:{VERSION}")
    run("umoci", "unpack", "--rootless", "--image", f"{folder / 'layout'}:{VERSION}", folder / "bundle")
    root, process = folder / "bundle/rootfs", json.loads((folder / "bundle/config.json").read_text())["process"]
    assert json.loads(run("skopeo", "inspect", "--config", archive))["config"]["User"] == "65532:65532"
    assert (root / "var/lib/ottla").stat().st_mode & 0o777 == 0o777
    (folder / "hosts").write_text("127.0.0.1 localhost\n")
    for mount_point in "etc/hosts", "etc/resolv.conf":
        (root / mount_point).touch()
    bwrap = ["bwrap", "--unshare-all", "--die-with-parent", "--as-pid-1", "--uid", "12345", "--gid", "0", "--cap-drop", "ALL"]
    bwrap += ["--ro-bind", root, "/", "--proc", "/proc", "--dev", "/dev", "--bind", folder / "volume", "/var/lib/ottla"]
    bwrap += ["--ro-bind", folder / "hosts", "/etc/hosts", "--chdir", process["cwd"]]
    with (folder / "log").open("w") as log:
        node = subprocess.Popen([*bwrap, *process["args"]], env=dict(it.split("=", 1) for it in process["env"]), stdout=log, stderr=log)
    try:
        until("the node", lambda: "Kafka Server started" in (folder / "log").read_text() or node.poll() is not None)
        assert node.poll() is None, (folder / "log").read_text()
        ottla = ["nsenter", "--target", first_child(node.pid), "--user", "--mount", "--net", "--root", "--preserve-credentials"]
        produce([*ottla, "/usr/local/bin/ottla"], "first")
        assert consume([*ottla, "/usr/local/bin/ottla"], 1) == ["first"]
        print(f"  from unpacking to the first record: {time.monotonic() - started:.1f} s")
    finally:
        node.kill()
        node.wait()


def test_binary_for_the_other_processor_passes_a_record_under_qemu(folder: Path) -> None:
    name = f"ottla-{VERSION}-{OTHER_CPU}-unknown-linux-musl"
    run("tar", "-xf", package(f"{name}.tar.gz"), "-C", folder)
    need(f"qemu-{OTHER_CPU}-static", "bwrap")
    ottla = [f"qemu-{OTHER_CPU}-static", folder / name / "bin/ottla"]
    bwrap = ["bwrap", "--unshare-user", "--unshare-net", "--die-with-parent", "--dev-bind", "/", "/"]
    with (folder / "log").open("w") as log:
        command = [*bwrap, *ottla, "broker", "--config", PROJECT / "cluster-configs/single.properties"]
        node = subprocess.Popen(command, cwd=folder, stdout=log, stderr=log)
    try:
        ottla = ["nsenter", "--target", first_child(node.pid), "--user", "--net", "--preserve-credentials", *ottla]
        until("the node", lambda: attempt(*ottla, "health")[0] == 0 or node.poll() is not None)
        assert node.poll() is None, (folder / "log").read_text()
        for codec in "zstd", "lz4":
            run(*ottla, "console-producer", "--topic", "orders", "--compression-codec", codec, input=f"{codec}\n")
        assert consume(ottla, 2) == ["zstd", "lz4"]
    finally:
        node.kill()
        node.wait()
