"""Runs the tests' containers with a Docker engine, each test on an internal network of its own."""

import io
import subprocess
import tarfile
import uuid

from container import Container, Network


def docker(*arguments: str, stdin: bytes = b"") -> str:
    ended = subprocess.run(["docker", *arguments], input=stdin, capture_output=True)
    assert ended.returncode == 0, f"docker {' '.join(arguments)}: {ended.stderr.decode()}"
    return ended.stdout.decode().strip()


class DockerContainer(Container):
    def __init__(self, name: str, container_id: str):
        self.name, self.id = name, container_id

    def copy(self, path: str, content: bytes, mode: int = 0o644) -> None:
        entry, archive = tarfile.TarInfo(path.lstrip("/")), io.BytesIO()
        entry.size, entry.mode = len(content), mode
        with tarfile.open(fileobj=archive, mode="w") as tar:
            tar.addfile(entry, io.BytesIO(content))
        docker("cp", "-", f"{self.id}:/", stdin=archive.getvalue())

    def start(self) -> None:
        docker("start", self.id)

    def exec_command(self, command: list[str]) -> list[str]:
        return ["docker", "exec", "--interactive", self.id, *command]

    def logs(self) -> tuple[str, str]:
        ended = subprocess.run(["docker", "logs", self.id], capture_output=True, text=True, errors="replace")
        return ended.stdout, ended.stderr

    def exit_status(self) -> int | None:
        is_running, status = docker("inspect", "--format", "{{.State.Running}} {{.State.ExitCode}}", self.id).split()
        return None if is_running == "true" else int(status)

    def terminate(self) -> None:
        docker("kill", "--signal", "TERM", self.id)

    def remove(self) -> None:
        docker("rm", "--force", "--volumes", self.id)


class DockerNetwork(Network):
    def __init__(self, image: str):
        super().__init__()
        self.image, self.name, self.volumes = image, f"ottla-test-{uuid.uuid4().hex[:8]}", set()
        docker("network", "create", "--internal", self.name)

    def create(self, name, env, entrypoint, command, volumes, user) -> DockerContainer:
        options = ["--network", self.name, "--network-alias", name, "--hostname", name]
        options += [f"--env={variable}={value}" for variable, value in env.items()]
        options += [f"--volume={self.name}-{volume}:{path}" for path, volume in volumes.items()]
        options += [f"--user={user}"] if user else []
        options += [f"--entrypoint={entrypoint[0]}"] if entrypoint else []
        self.volumes.update(f"{self.name}-{volume}" for volume in volumes.values())
        return DockerContainer(name, docker("create", *options, self.image, *(entrypoint or [])[1:], *command))

    def remove(self) -> None:
        super().remove()
        for volume in self.volumes:
            docker("volume", "rm", volume)
        docker("network", "rm", self.name)
