"""A network namespace for each node, so that a firewall can tell who connects. The caller has its own, with the bridge."""

import subprocess
from pathlib import Path

from launcher import Node, Settings, separate_cluster, spawn


class Machines:
    def __init__(self, count: int) -> None:
        ip([], "link set lo up", "link add name switch up type bridge", "address add 192.0.2.254/24 dev switch")
        self.wrappers = {}
        for number in range(1, count + 1):
            holder = spawn(["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            holder.stdout.readline()
            host, wrapper = f"192.0.2.{number}", ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]
            ip([], f"link add name port{number} up master switch type veth peer name eth0 netns {holder.pid}")
            ip(wrapper, "link set lo up", "link set eth0 up", f"address add {host}/24 dev eth0")
            self.wrappers[host] = wrapper

    def cluster(self, folder: Path, settings: Settings | None = None) -> tuple[list[Node], list[Node]]:
        """Configures controllers and brokers, without a firewall."""
        controllers, brokers = separate_cluster(folder, list(self.wrappers), settings)
        for node in controllers + brokers:
            node.wrapper = self.wrappers[node.host]
            # The caller asks for /readyz over the bridge, which nobody else reaches.
            node.configure({"ottla.http.allow.anonymous": "true"})
            filter_input(node, [], "")
        return controllers, brokers


def ip(wrapper: list[str], *commands: str) -> None:
    subprocess.run([*wrapper, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def filter_input(node: Node, sources: list[Node], rule: str) -> None:
    """Replaces the node's firewall with a rule of nftables for packets from the sources."""
    rules = "".join(f"ip saddr {source.host} {rule}; " for source in sources)
    table = f"table ip drill {{ chain input {{ type filter hook input priority 0; {rules}}}; }}"
    subprocess.check_call([*node.wrapper, "nft", f"add table ip drill; delete table ip drill; {table}"])
