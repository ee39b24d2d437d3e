"""Reads the project's Dockerfile, for the scripts that build or run its image without an engine."""

from pathlib import Path

DOCKERFILE = Path(__file__).resolve().parents[2] / "Dockerfile"


def instructions() -> list[tuple[str, str]]:
    """The name and the arguments of each instruction, with continued lines joined."""
    lines = DOCKERFILE.read_text().replace("\\\n", "").splitlines()
    parts = (line.partition(" ") for line in lines)
    return [(name, arguments) for name, _, arguments in parts if name.isupper()]


def last_stage() -> list[tuple[str, str]]:
    """The instructions after the last FROM."""
    found = instructions()
    start = max(index for index, (name, _) in enumerate(found) if name == "FROM")
    return found[start + 1 :]
