"""What must hold after each change of the broker."""

import hashlib
import re
from pathlib import Path

from nodes import Application, Cluster

NESTED = "__cluster_metadata-1"
MAY_GO = {
    # Kafka 3 deletes a group that never had members without a tombstone. It is listed, empty, until it expires.
    "group deleted Classic",
}
# With eligible leader replicas a cluster has this value in its metadata.
MAY_COME = MAY_GO | {"config BROKER  min.insync.replicas 1", "config BROKER  min.insync.replicas 2"}
# Kafka stores the start of a log only from time to time, so that a kill can bring deleted records back.
DELETED_BEGINNINGS = re.compile(r"(start|time|record) trimmed-")


def expect(application: Application, name: str, expected: set[str], unchecked: re.Pattern | None = None) -> set[str]:
    """Fails unless clients see `expected`, but for the lines that match `unchecked`. Returns what they see."""
    found = application.view(name)
    differences = [("missing", line) for line in expected - found - MAY_GO] + [("new", line) for line in found - expected - MAY_COME]
    # Kafka shows the history of groups and the audit log, which Ottla keeps to itself.
    differences = [(kind, line) for kind, line in differences if not re.search(" __ottla_(group_history|audit) ", line)]
    # Kafka finds no record by time while a segment below the log's start has a later one.
    if any(line == "time trimmed-0 -1 -1" for _, line in differences):
        differences = [(kind, line) for kind, line in differences if not line.startswith("time trimmed-0 ")]
    wrong = sorted(
        f"{kind}: {line}"
        for kind, line in differences
        if not (unchecked and unchecked.match(line) and not (kind == "missing" and line.startswith("record")))
    )
    assert not wrong, f"{len(wrong)} differences in {application.folder}/{name}.view:\n" + "\n".join(wrong[:25])
    return found


def files(cluster: Cluster, with_nested: bool = False) -> dict[Path, str]:
    """The content of every file of Kafka's, as a hash. Its lock file is empty, and exists only at times."""
    paths = (path for node in cluster.nodes for disk in node.disks() for path in disk.rglob("*"))
    kept = (path for path in paths if (with_nested or NESTED not in path.parts) and path.name != ".lock" and path.is_file())
    return {path: hashlib.sha256(path.read_bytes()).hexdigest() for path in kept}


def expect_files(cluster: Cluster, before: dict[Path, str], who: str, with_nested: bool = False) -> None:
    now = files(cluster, with_nested)
    changed = sorted(str(path) for path in before.keys() | now.keys() if before.get(path) != now.get(path))
    assert not changed, f"{who} changed {len(changed)} files: {changed[:10]}"


def expect_ordinary(cluster: Cluster) -> None:
    for disk in (disk for node in cluster.nodes for disk in node.disks()):
        left = [path for path in disk.rglob("*") if path.name == NESTED or path.suffix in (".index", ".timeindex", ".txnindex")]
        assert not left, f"a finished takeover left {left[:10]}"
