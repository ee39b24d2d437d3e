"""Runs containers without an engine: bubblewrap in a copy of the image's root folder, each with a network namespace of its
own on a bridge. The calling process is root in namespaces of its own (sandbox.sh), so nothing here reaches the machine's network.
The user, the entry point and so on are read from the Dockerfile."""

import itertools
import json
import os
import shutil
import signal
import stat
import subprocess
import sys
from pathlib import Path

from container import Container, Network, wait_until

PROJECT = Path(__file__).resolve().parent.parent.parent
sys.path.append(str(PROJECT / "deploy/packages"))
import dockerfile

NUMBERS = itertools.count(1)


class Image:
    def __init__(self, root: Path):
        self.root = root
        instructions = dockerfile.last_stage()
        last = dict(instructions)
        self.env = dict(rest.split("=", 1) for name, rest in instructions if name == "ENV")
        self.user, self.workdir, self.volume = last["USER"], last["WORKDIR"], last["VOLUME"]
        self.entrypoint, self.command = json.loads(last["ENTRYPOINT"]), json.loads(last.get("CMD", "[]"))

    def copy_to(self, root: Path) -> None:
        # Only what a container can change is really copied.
        subprocess.check_call(["cp", "--archive", "--link", self.root, root])
        for path in subprocess.check_output(["find", root, "-type", "f", "-perm", "-o=w"], text=True).splitlines():
            os.unlink(path)
            shutil.copy(self.root / Path(path).relative_to(root), path)


def close_to_owner(path: Path) -> None:
    """The namespace has one user, who owns every file. So that he may do no more with root's files than in a real container,
    the owner gets the rights of others."""
    subprocess.check_call(["chmod", "-R", "u=o", path])


def ip(commands: str, pid: int | None = None) -> None:
    inside = ["nsenter", "--target", str(pid), "--net"] if pid else []
    subprocess.run([*inside, "ip", "-batch", "-"], input=commands, text=True, check=True)


class FolderContainer(Container):
    has_read_only_root = False

    def __init__(self, network: "FolderNetwork", name: str, env: dict, command: list[str], volumes: dict, user: str):
        self.network, self.name, self.command, self.user = network, name, command, user
        self.number = next(NUMBERS)
        self.address = f"{network.subnet}.{len(network.containers) + 2}"
        self.folder = network.folder / f"{name}-{self.number}"
        self.root = self.folder / "root"
        self.env = {**network.image.env, "HOSTNAME": name, "HOME": "/home/appuser", **env}
        self.process = self.pid = None
        self.folder.mkdir()
        network.image.copy_to(self.root)
        for stream in "stdout", "stderr":
            (self.folder / stream).touch()
        volumes = {network.image.volume: f"anonymous-{self.number}", **volumes}
        self.mounts = {path: self.volume(volume, path) for path, volume in volumes.items()}
        self.copy("/etc/hosts", b"")
        self.copy("/etc/resolv.conf", b"")

    def volume(self, name: str, path: str) -> Path:
        """A new volume is a copy of the folder that it covers, or else root's."""
        volume, covered = self.network.folder / f"volume-{name}", self.root / path.lstrip("/")
        covered.mkdir(0o555, parents=True, exist_ok=True)
        if not volume.exists():
            shutil.copytree(covered, volume, symlinks=True)
        return volume

    def copy(self, path: str, content: bytes, mode: int = 0o644) -> None:
        mount = next((mount for mount in self.mounts if path.startswith(mount + "/")), "")
        file = self.mounts.get(mount, self.root) / path.removeprefix(mount).lstrip("/")
        assert file.parent.resolve().is_relative_to(self.network.folder.resolve()), f"{path} leaves the container"
        file.parent.mkdir(0o555, parents=True, exist_ok=True)
        # A shell waits for the file, and runs it at once. Written by a process of its own: one that another thread
        # starts meanwhile would hold it open, and the kernel would refuse to run it.
        new = self.folder / "copied"
        others = mode & stat.S_IRWXO
        subprocess.run(["install", "-m", f"{others}{others}{others}", "/dev/stdin", new], input=content, check=True)
        new.rename(file)

    def start(self) -> None:
        uid, _, gid = self.user.partition(":")
        (info, info_end), (block_end, block) = os.pipe(), os.pipe()
        command = ["bwrap", "--unshare-all", "--die-with-parent", "--as-pid-1", "--cap-drop", "ALL", "--uid", uid, "--gid", gid or "0"]
        command += ["--hostname", self.name, "--ro-bind" if self.has_read_only_root else "--bind", self.root, "/", "--proc", "/proc", "--dev", "/dev"]
        for path, source in {**self.mounts, "/etc/hosts": self.network.hosts}.items():
            command += ["--bind", source, path]
        command += ["--chdir", self.network.image.workdir, "--info-fd", str(info_end), "--block-fd", str(block_end), "--clearenv"]
        for name, value in self.env.items():
            command += ["--setenv", name, value]
        with open(self.folder / "stdout", "ab") as out, open(self.folder / "stderr", "ab") as err:
            self.process = subprocess.Popen([*command, "--", *self.command], stdin=subprocess.DEVNULL, stdout=out, stderr=err,
                                            pass_fds=[info_end, block_end])
        os.close(info_end)
        os.close(block_end)
        with open(info) as said, open(block, "w") as go:
            self.pid = json.loads(said.read() or self.fail_to_start())["child-pid"]
            ip(f"link add v{self.number} type veth peer name eth0 netns {self.pid}\nlink set v{self.number} master {self.network.bridge} up")
            ip(f"address add {self.address}/24 dev eth0\nlink set eth0 up", self.pid)
            self.network.name_host(self.name, self.address)
            self.before_command()
            go.write("\n")
        wait_until(f"bubblewrap to start {self.name}", lambda: not self.is_bubblewrap())

    def before_command(self) -> None:
        """All is set up, and the command runs next: the benchmark starts its clock here."""

    def fail_to_start(self):
        raise AssertionError(f"bubblewrap did not start: {self.logs()[1]}")

    def is_bubblewrap(self) -> bool:
        try:
            return Path(f"/proc/{self.pid}/comm").read_text() == "bwrap\n" and self.exit_status() is None
        except OSError:
            return False

    def exec_command(self, command: list[str]) -> list[str]:
        enter = ["nsenter", "--target", str(self.pid), "--user", "--mount", "--net", "--pid", "--uts", "--root", "--preserve-credentials"]
        variables = [f"{name}={value}" for name, value in self.env.items()]
        in_workdir = ["/bin/bash", "-c", 'cd "$0" && exec "$@"', self.network.image.workdir]
        return [*enter, "/usr/bin/env", "-i", *variables, *in_workdir, *command]

    def logs(self) -> tuple[str, str]:
        return tuple((self.folder / stream).read_text(errors="replace") for stream in ("stdout", "stderr"))

    def exit_status(self) -> int | None:
        return self.process.poll()

    def terminate(self) -> None:
        os.kill(self.pid, signal.SIGTERM)

    def remove(self) -> None:
        if self.process and self.exit_status() is None:
            # With process 1 the kernel ends all others.
            try:
                os.kill(self.pid or self.process.pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
            self.process.wait()


class FolderNetwork(Network):
    container_class = FolderContainer

    def __init__(self, image: Image):
        super().__init__()
        number = next(NUMBERS)
        self.image, self.folder = image, image.root.parent / f"network-{number}"
        self.bridge, self.subnet = f"b{number}", f"10.{number // 256}.{number % 256}"
        self.folder.mkdir()
        self.hosts, self.addresses = self.folder / "hosts", {}
        self.name_host("localhost", "127.0.0.1")
        ip(f"link add {self.bridge} type bridge\naddress add {self.subnet}.1/24 dev {self.bridge}\nlink set {self.bridge} up")

    def name_host(self, name: str, address: str) -> None:
        self.addresses[name] = address
        # In place, and never empty: running containers have this very file.
        with open(os.open(self.hosts, os.O_WRONLY | os.O_CREAT, 0o444), "w") as hosts:
            hosts.write("".join(f"{address:15} {name}\n" for name, address in self.addresses.items()))

    def create(self, name, env, entrypoint, command, volumes, user) -> FolderContainer:
        whole = [*entrypoint, *command] if entrypoint is not None else [*self.image.entrypoint, *(command or self.image.command)]
        return self.container_class(self, name, env, whole, volumes, user or self.image.user)


def open_image() -> Image:
    """The image that sandbox.sh has assembled."""
    root = Path(os.environ["IMAGE_ROOT"])
    close_to_owner(root)
    ip("link set lo up")
    return Image(root)
