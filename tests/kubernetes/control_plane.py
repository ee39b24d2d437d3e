"""etcd, Kubernetes' API server and its controllers. The ports are fixed, as the network is this test's own."""

import json
import os
import ssl
import subprocess
import urllib.error
import urllib.request
from pathlib import Path

from waiting import until

PORT, TOKEN = 6443, "admin"
CONTROLLERS = "statefulset,endpointslice,serviceaccount,root-ca-cert-publisher,disruption,garbagecollector,pvc-protection"


class ControlPlane:
    def __init__(self, folder: Path, address: str):
        self.folder, self.address, self.processes = folder, address, []
        self.url, self.authority = f"https://{address}:{PORT}", folder / "apiserver.crt"

    def start(self) -> None:
        folder, key = self.folder, self.folder / "accounts.key"
        subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
        (folder / "tokens.csv").write_text(f"{TOKEN},admin,admin,system:masters\n")
        self.spawn("etcd", f"--data-dir={folder / 'etcd-data'}")
        self.spawn("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--cert-dir={folder}", f"--secure-port={PORT}",
                   f"--advertise-address={self.address}", f"--bind-address={self.address}", f"--token-auth-file={folder / 'tokens.csv'}",
                   "--authorization-mode=RBAC", f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
                   f"--service-account-issuer={self.url}", "--service-cluster-ip-range=10.96.0.0/16")
        until("the API server", self.is_ready)
        (folder / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": self.url, "certificate-authority": str(self.authority)}}],
            "users": [{"name": "admin", "user": {"token": TOKEN}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
        }))
        (folder / "kubeconfig").chmod(0o600)
        os.environ.update(KUBECONFIG=str(folder / "kubeconfig"), HOME=str(folder))
        self.spawn("kube-controller-manager", f"--kubeconfig={folder / 'kubeconfig'}", f"--root-ca-file={self.authority}",
                   "--leader-elect=false", "--secure-port=0", f"--controllers={CONTROLLERS}")

    def spawn(self, *command: str) -> None:
        with (self.folder / f"{command[0]}.log").open("w") as log:
            self.processes.append(subprocess.Popen(command, stdout=log, stderr=log))

    def is_ready(self) -> bool:
        for process in self.processes:
            assert process.poll() is None, (self.folder / f"{process.args[0]}.log").read_text()[-3000:]
        try:
            self.tls = ssl.create_default_context(cafile=self.authority)
            return self.request("GET", "/api/v1/namespaces/default") is not None
        except (OSError, AssertionError):
            return False

    def request(self, method: str, path: str, body: dict | None = None) -> dict | None:
        """None if the object is not there, or has changed meanwhile."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": kind}
        request = urllib.request.Request(self.url + path, json.dumps(body).encode() if body else None, headers, method=method)
        try:
            with urllib.request.urlopen(request, context=self.tls, timeout=60) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            assert error.code in (404, 409), f"{method} {path}: {error.read().decode()}"
            return None

    def stop(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()
