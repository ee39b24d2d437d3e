"""Kafka 4.4's jars, and the programs of tests/java/src that use them."""

import subprocess
from pathlib import Path


def class_path() -> str:
    """Maven fetches the jars if they are not there yet."""
    return subprocess.check_output(["bash", "-ec", '. tests/three_brokers.sh; use_kafka; printf %s "$jars/*"'], text=True)


def compile_program(work: Path, name: str) -> list[str]:
    """Gives the command that runs it. The clients log nothing."""
    jars, logging = class_path(), work / "log4j2.properties"
    source = ["-sourcepath", "tests/java/src", f"tests/java/src/{name}.java"]
    subprocess.check_call(["javac", "--release", "17", "-proc:none", "-d", f"{work}/classes", "-cp", jars, *source])
    logging.write_text("rootLogger.level = off\n")
    return ["java", "-Xmx512m", f"-Dlog4j2.configurationFile={logging}", "-cp", f"{work}/classes:{jars}", name]
