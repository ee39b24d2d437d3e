"""Asks everything that the API's own description allows, and much that it does not, with schemathesis. Changes and
deletes whatever there is: it comes last."""

import os
import re
import subprocess
import sys
from pathlib import Path

CHECKS = "not_a_server_error,status_code_conformance,content_type_conformance,negative_data_rejection"


def ask(which: str, checks: str, seconds: int) -> None:
    schemathesis = Path(sys.executable).with_name("schemathesis")
    command = [schemathesis, "run", os.environ["CONSOLE"] + "/openapi.json", *which.split(), "--checks", checks,
               "--phases", "coverage,fuzzing", "--max-time", str(seconds), "--request-timeout", "60", "--seed", "1"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300, cwd=os.environ["WORK"])
    assert done.returncode == 0, done.stdout + done.stderr


def check_schema_names() -> None:
    """Of two types with one name, the description has only one. Requests find that out only by chance."""
    declared = re.compile(r"#\[derive\([^)]*ToSchema[^)]*\)\](.*?)\b(?:struct|enum) (\w+)", re.S)
    names = []
    for source in (Path(__file__).resolve().parents[2] / "src").rglob("*.rs"):
        for attributes, name in declared.findall(source.read_text(encoding="utf-8")):
            renamed = re.search(r"schema\(as = (\w+)", attributes)
            names.append(renamed[1] if renamed else name)
    twice = {name for name in names if names.count(name) > 1}
    assert names and not twice, f"give one type of each of {twice} another name, with #[schema(as = ...)]"


check_schema_names()
# What goes on for ever is not asked here, nor a broker that may have been killed. Of events only the data has a schema,
# and of files nothing.
ask("--exclude-path-regex /(events|tail|search|export)$ --exclude-path /api/v1/brokers/{id}/configs",
    CHECKS + ",response_schema_conformance", 10)
ask("--include-path-regex /search$", CHECKS, 5)
