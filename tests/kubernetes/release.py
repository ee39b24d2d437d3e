"""A release of the chart, in a Kubernetes of its own."""

import base64
import json
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path

from control_plane import ControlPlane
from folder_engine import PROJECT, FolderNetwork, Image, open_image
from kubelet import Kubelet
from waiting import pause, until

CHART = PROJECT / "deploy/helm/ottla"
NAMESPACE = "shop"
DOMAIN = f"{NAMESPACE}.svc.cluster.local"
ROLLOUT_SECONDS = 300


@cache
def images() -> dict[str, Image]:
    """Today's image, and the same with the last release's binary."""
    today = open_image()
    released = Image(today.root.with_name("released"))
    today.copy_to(released.root)
    subprocess.check_call(["install", os.environ["RELEASED"], released.root / "usr/local/bin/ottla"])
    # Today's binary may be static, and the image then lacks them.
    for library in libraries_of(os.environ["RELEASED"]):
        place = library if library.startswith(("/lib", "/usr/lib")) else f"/usr/lib/{Path(library).name}"
        subprocess.check_call(["install", "-D", library, f"{released.root}{place}"])
    return {"ottla:today": today, "ottla:released": released}


def libraries_of(binary: str) -> list[str]:
    return [word for word in subprocess.check_output(["ldd", binary], text=True).split() if word.startswith("/")]


def run(*command: str | Path, stdin: str = "") -> subprocess.CompletedProcess:
    return subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=ROLLOUT_SECONDS)


def succeed(*command: str | Path, stdin: str = "") -> str:
    ended = run(*command, stdin=stdin)
    assert ended.returncode == 0, f"{command} ended with {ended.returncode}:\n{ended.stdout}{ended.stderr}"
    return ended.stdout


class Release:
    def __init__(self, folder: Path, kubelet: Kubelet):
        self.folder, self.kubelet, self.plane = folder, kubelet, kubelet.plane

    def install(self, values: dict) -> str:
        """Returns the chart's notes."""
        values = json.dumps({"global": {"defaultStorageClass": "fast"}, "image": {"tag": "today"}} | values)
        rendered = succeed("helm", "template", "ottla", CHART, "-n", NAMESPACE, "--values", "-", stdin=values)
        succeed("kubectl", "apply", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "-f", "-", stdin=rendered)
        notes = succeed("helm", "install", "ottla", CHART, "-n", NAMESPACE, "--values", "-", stdin=values)
        self.await_rollout()
        return notes

    def upgrade(self, values: str) -> str:
        notes = succeed("helm", "upgrade", "ottla", CHART, "-n", NAMESPACE, "--reuse-values", "--set", values)
        self.await_rollout()
        return notes

    def refused_upgrade(self, values: str) -> str:
        ended = run("helm", "upgrade", "ottla", CHART, "-n", NAMESPACE, "--reuse-values", "--set", values)
        assert ended.returncode != 0, f"{values} was accepted"
        return ended.stderr

    def await_rollout(self) -> None:
        def is_done(described: dict) -> bool:
            status, wanted = described["status"], described["spec"]["replicas"]
            counts = [status.get(key) for key in ("replicas", "readyReplicas", "updatedReplicas")]
            return status.get("observedGeneration") == described["metadata"]["generation"] and counts == [wanted] * 3

        def are_all_done() -> bool:
            if all(map(is_done, self.plane.request("GET", "/apis/apps/v1/statefulsets")["items"])):
                return True
            if self.kubelet.failure:
                raise self.kubelet.failure
            return False

        until("the pods", are_all_done, pause, ROLLOUT_SECONDS)

    def secret(self, name: str, key: str) -> str:
        return base64.b64decode(self.plane.request("GET", f"/api/v1/namespaces/{NAMESPACE}/secrets/{name}")["data"][key]).decode()

    def ottla(self, words: str, pod: str = "ottla-broker-0") -> str:
        return self.kubelet.pods[pod].container.exec(f"ottla {words} --command-config /run/ottla/client.properties")

    def follow(self, notes: str) -> None:
        """Runs the commands in a part of the notes. `kubectl exec` would need a real kubelet."""
        for command in [line.strip() for line in notes.splitlines() if line.startswith("  ")]:
            before, is_exec, inside = command.partition(" -- ")
            if is_exec:
                self.kubelet.pods[before.split()[-1]].container.exec(inside)
            else:
                succeed("sh", "-c", command.replace("CHART", str(CHART)))
                self.await_rollout()

    def pod_ids(self) -> set[str]:
        return {pod.uid for pod in self.kubelet.pods.values()}


@contextmanager
def kubernetes(folder: Path) -> Iterator[Release]:
    network = FolderNetwork(images()["ottla:today"])
    # Clients in this process find the pods by the same names.
    subprocess.check_call(["mount", "--bind", network.hosts, "/etc/hosts"])
    plane, kubelet = ControlPlane(folder, f"{network.subnet}.1"), None
    try:
        plane.start()
        strictest = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}
        plane.request("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE, "labels": strictest}})
        kubelet = Kubelet(plane, network, images())
        kubelet.start()
        yield Release(folder, kubelet)
        if kubelet.failure:
            raise kubelet.failure
    except Exception:
        for container in network.containers:
            print(f"--- {container.name} said", *(line[:400] for line in "".join(container.logs()).splitlines()[-12:]), sep="\n")
        raise
    finally:
        if kubelet:
            kubelet.stopping.set()
            kubelet.join()
        network.remove()
        plane.stop()
