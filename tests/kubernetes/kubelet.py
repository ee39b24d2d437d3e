"""Plays what Kubernetes has beside its control plane: kubelet, scheduler, DNS and load balancers."""

import base64
import itertools
import ssl
import threading
import time
import urllib.request
from pathlib import Path

from control_plane import PORT, ControlPlane
from folder_engine import FolderContainer, FolderNetwork, Image, ip

NODES = 3
# Load balancers have the addresses from this one on, by their pods' ordinals.
FIRST_BALANCER = 200


def ordinal(pod_name: str) -> int:
    return int(pod_name.rpartition("-")[2])


class PodContainer(FolderContainer):
    """Its volumes are folders that the pod names."""

    def volume(self, name: str, path: str) -> Path:
        (self.root / path.replace("/var/run/", "/run/").lstrip("/")).mkdir(0o555, parents=True, exist_ok=True)
        return self.network.folder / f"volume-{name}"


class Pod:
    """Each has a new address, also where it takes the place of one with the same name."""

    def __init__(self, kubelet: "Kubelet", described: dict):
        self.kubelet, self.plane, self.network, self.spec = kubelet, kubelet.plane, kubelet.network, described["spec"]
        self.name, self.namespace, self.uid = (described["metadata"][key] for key in ("name", "namespace", "uid"))
        self.path = f"/api/v1/namespaces/{self.namespace}"
        self.address = f"{self.network.subnet}.{next(kubelet.addresses)}"
        self.to_start = [*self.spec.get("initContainers", []), *self.spec["containers"]]
        self.container: PodContainer | None = None
        self.is_ready, self.is_stopping, self.fails_probes, self.probed_at = None, False, False, 0.0
        self.fields = {"metadata.name": self.name, "metadata.namespace": self.namespace, "spec.nodeName": self.spec["nodeName"],
                       "status.hostIP": self.plane.address}
        self.volumes = {it["name"]: it.get("persistentVolumeClaim", {}).get("claimName", f"{self.uid}-{it['name']}") for it in self.spec["volumes"]}
        self.write_volumes()

    def files(self, source: dict) -> dict[str, bytes]:
        if "projected" in source:
            return {name: content for part in source["projected"]["sources"] for name, content in self.files(part).items()}
        if "configMap" in source:
            data = self.plane.request("GET", f"{self.path}/configmaps/{source['configMap']['name']}")["data"]
            return {name: text.encode() for name, text in data.items()}
        if "secret" in source:
            data = self.plane.request("GET", f"{self.path}/secrets/{source['secret']['secretName']}")["data"]
            items = source["secret"].get("items", [{"key": key, "path": key} for key in data])
            return {item["path"]: base64.b64decode(data[item["key"]]) for item in items}
        if "serviceAccountToken" in source:
            made = self.plane.request("POST", f"{self.path}/serviceaccounts/{self.spec['serviceAccountName']}/token", {"spec": {}})
            return {source["serviceAccountToken"]["path"]: made["status"]["token"].encode()}
        items = source.get("downwardAPI", {}).get("items", [])
        return {item["path"]: self.fields[item["fieldRef"]["fieldPath"]].encode() for item in items}

    def write_volumes(self) -> None:
        for volume in self.spec["volumes"]:
            folder = self.network.folder / f"volume-{self.volumes[volume['name']]}"
            folder.mkdir(exist_ok=True)
            for name, content in self.files(volume).items():
                (folder / ".new").write_bytes(content)
                (folder / ".new").rename(folder / name)

    def start_next_container(self) -> None:
        spec = self.to_start.pop(0)
        self.network.image = image = self.kubelet.images[spec["image"]]
        env = {"KUBERNETES_SERVICE_HOST": self.plane.address, "KUBERNETES_SERVICE_PORT": str(PORT)}
        env |= {it["name"]: it["value"] if "value" in it else self.fields[it["valueFrom"]["fieldRef"]["fieldPath"]] for it in spec["env"]}
        mounts = {mount["mountPath"]: self.volumes[mount["name"]] for mount in spec["volumeMounts"]}
        mounts.setdefault(image.volume, self.volumes["data"])
        security, command = spec["securityContext"], [*spec.get("command", image.entrypoint), *spec.get("args", [])]
        container = PodContainer(self.network, self.name, env, command, mounts, f"{security['runAsUser']}:{security['runAsGroup']}")
        container.mounts = {path.replace("/var/run/", "/run/"): folder for path, folder in container.mounts.items()}
        container.has_read_only_root = security["readOnlyRootFilesystem"]
        # Containers of a pod share their address. Here the neighbours would still know the last one's interface by it.
        container.address = self.address if not self.to_start else f"{self.network.subnet}.{next(self.kubelet.addresses)}"
        self.network.containers.append(container)
        container.start()
        self.container = container
        if not self.to_start and any(port["name"] == "external" for port in spec["ports"]):
            ip(f"address add {self.kubelet.balancer(self.name)}/24 dev eth0", container.pid)

    def probe(self) -> bool:
        spec = self.spec["containers"][0]
        get = spec["readinessProbe"]["httpGet"]
        port = next(it["containerPort"] for it in spec["ports"] if it["name"] == get["port"])
        try:
            # A kubelet checks no certificate.
            url = f"{get['scheme'].lower()}://{self.address}:{port}{get['path']}"
            urllib.request.urlopen(url, timeout=5, context=ssl._create_unverified_context()).close()
            return True
        except OSError:
            return False

    def report(self, is_ready: bool) -> None:
        if is_ready != self.is_ready:
            status = {"phase": "Running", "podIP": self.address, "podIPs": [{"ip": self.address}],
                      "conditions": [{"type": "Ready", "status": str(is_ready), "lastTransitionTime": time.strftime("%FT%TZ", time.gmtime())}]}
            self.plane.request("PATCH", f"{self.path}/pods/{self.name}/status", {"status": status})
            self.is_ready = is_ready

    def run(self) -> None:
        status = self.container.exit_status() if self.container else 0
        if status is not None:
            assert status == 0 and self.to_start, f"a container of {self.name} has ended with {status}"
            self.report(False)
            self.start_next_container()
        elif not self.to_start and time.monotonic() - self.probed_at >= self.spec["containers"][0]["readinessProbe"]["periodSeconds"]:
            self.probed_at = time.monotonic()
            self.write_volumes()
            self.report(self.probe() and not self.fails_probes)

    def stop(self) -> None:
        status = self.container.exit_status()
        if status is None and not self.is_stopping:
            self.is_stopping = True
            self.report(False)
            self.container.terminate()
        elif status is not None:
            assert status == 0, f"{self.name} has ended with {status} at SIGTERM"
            self.plane.request("DELETE", f"{self.path}/pods/{self.name}", {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})


class Kubelet(threading.Thread):
    def __init__(self, plane: ControlPlane, network: FolderNetwork, images: dict[str, Image]):
        super().__init__(daemon=True)
        self.plane, self.network, self.images = plane, network, images
        self.addresses = itertools.count(2)
        self.pods: dict[str, Pod] = {}
        self.failure: Exception | None = None
        self.stopping = threading.Event()
        # The most pods that were not ready at one moment, since a test has reset this.
        self.most_unready = 0
        for node in range(NODES):
            labels = {"topology.kubernetes.io/zone": f"zone-{node}"}
            plane.request("POST", "/api/v1/nodes", {"metadata": {"name": f"worker-{node}", "labels": labels}})

    def balancer(self, pod_name: str) -> str:
        return f"{self.network.subnet}.{FIRST_BALANCER + ordinal(pod_name)}"

    def run(self) -> None:
        try:
            while not self.stopping.wait(0.2):
                self.run_pods()
                self.publish_names()
                self.make_load_balancers()
        except Exception as failure:
            self.failure = failure
            # The containers end with the thread that started them.
            self.stopping.wait()

    def run_pods(self) -> None:
        pods = {}
        for described in self.plane.request("GET", "/api/v1/pods")["items"]:
            name, namespace, uid = (described["metadata"][key] for key in ("name", "namespace", "uid"))
            if "nodeName" not in described["spec"]:
                binding = {"metadata": {"name": name}, "target": {"kind": "Node", "name": f"worker-{ordinal(name) % NODES}"}}
                self.plane.request("POST", f"/api/v1/namespaces/{namespace}/pods/{name}/binding", binding)
                continue
            pod = pods[name] = self.pods[name] if name in self.pods and self.pods[name].uid == uid else Pod(self, described)
            pod.stop() if "deletionTimestamp" in described["metadata"] else pod.run()
        self.pods = pods
        self.most_unready = max(self.most_unready, sum(not pod.is_ready for pod in pods.values()))

    def publish_names(self) -> None:
        """Only what a service publishes gets a name. A service without an address of its own leads to one of its pods here."""
        for endpoints in self.plane.request("GET", "/apis/discovery.k8s.io/v1/endpointslices")["items"]:
            metadata = endpoints["metadata"]
            service = f"{metadata['labels']['kubernetes.io/service-name']}.{metadata['namespace']}.svc.cluster.local"
            for endpoint in endpoints["endpoints"] or []:
                if endpoint["conditions"]["ready"]:
                    self.network.name_host(f"{endpoint['hostname']}.{service}" if "hostname" in endpoint else service, endpoint["addresses"][0])

    def make_load_balancers(self) -> None:
        """Each is made only once its pod runs, so that the pod has to wait for it."""
        for service in self.plane.request("GET", "/api/v1/services")["items"]:
            pod = self.pods.get(service["spec"].get("selector", {}).get("statefulset.kubernetes.io/pod-name"))
            if pod and service["spec"]["type"] == "LoadBalancer" and not service["status"]["loadBalancer"]:
                status = {"loadBalancer": {"ingress": [{"ip": self.balancer(pod.name)}]}}
                self.plane.request("PATCH", f"{pod.path}/services/{service['metadata']['name']}/status", {"status": status})
