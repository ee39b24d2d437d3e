"""What tests do with a container, whichever engine runs it: folder_engine.py or docker_engine.py."""

import subprocess
from abc import ABC, abstractmethod

from waiting import until

LIMIT_SECONDS = 40


def wait_until(what: str, is_so) -> None:
    until(what, is_so, seconds=LIMIT_SECONDS)


class Container(ABC):
    name: str

    @abstractmethod
    def copy(self, path: str, content: bytes, mode: int = 0o644) -> None:
        """Puts a file of root's into the container, as `docker cp` does."""

    @abstractmethod
    def start(self) -> None: ...

    @abstractmethod
    def exec_command(self, command: list[str]) -> list[str]:
        """What runs a command in the container, as `docker exec --interactive` does."""

    @abstractmethod
    def logs(self) -> tuple[str, str]:
        """Standard output and standard error so far."""

    @abstractmethod
    def exit_status(self) -> int | None: ...

    @abstractmethod
    def terminate(self) -> None:
        """Sends SIGTERM to process 1, and to no other."""

    @abstractmethod
    def remove(self) -> None: ...

    def attempt(self, command: str | list[str], stdin: str = "") -> subprocess.CompletedProcess:
        """A text is run by sh, as CMD-SHELL of a health check is."""
        words = ["/bin/sh", "-c", command] if isinstance(command, str) else command
        return subprocess.run(self.exec_command(words), input=stdin, capture_output=True, text=True, timeout=LIMIT_SECONDS)

    def exec(self, command: str | list[str], stdin: str = "") -> str:
        ended = self.attempt(command, stdin)
        assert ended.returncode == 0, f"{command} ended with {ended.returncode}:\n{ended.stdout}{ended.stderr}"
        return ended.stdout

    def refusal(self, command: str | list[str]) -> str:
        ended = self.attempt(command)
        assert ended.returncode != 0, f"{command} succeeded:\n{ended.stdout}{ended.stderr}"
        return ended.stdout + ended.stderr

    def wait_for_line(self, line: str = "Kafka Server started") -> "Container":
        def is_printed() -> bool:
            status = self.exit_status()
            if line in self.logs()[0]:
                return True
            assert status is None, f"{self.name} ended with {status} before it printed '{line}'"
            return False

        wait_until(f"{self.name} to print '{line}'", is_printed)
        return self

    def wait_for_end(self) -> tuple[int, str]:
        wait_until(f"{self.name} to end", lambda: self.exit_status() is not None)
        return self.exit_status(), "".join(self.logs())

    def stop(self) -> None:
        self.terminate()
        status, _ = self.wait_for_end()
        assert status == 0, f"{self.name} ended with {status} at SIGTERM"


class Network(ABC):
    """Containers that find each other by their names, and their volumes. Each test has its own."""

    def __init__(self) -> None:
        self.containers: list[Container] = []

    @abstractmethod
    def create(self, name: str, env: dict, entrypoint: list[str] | None, command: list[str], volumes: dict, user: str | None) -> Container:
        """`volumes` has the name of a volume for each path."""

    def run(self, name="kafka", env=None, entrypoint=None, command=(), volumes=None, files=None, user=None) -> Container:
        container = self.create(name, env or {}, entrypoint, list(command), volumes or {}, user)
        self.containers.append(container)
        for path, content in (files or {}).items():
            container.copy(path, content if isinstance(content, bytes) else content.encode())
        container.start()
        return container

    def client(self, files=None) -> Container:
        """A container without a broker, for the tools."""
        return self.run("client", command=["sleep", "infinity"], files=files)

    def remove(self) -> None:
        for container in self.containers:
            container.remove()
