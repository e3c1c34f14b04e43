"""Clusters in the lab with Services and the real CoreDNS, for the tests of links and clients."""

from __future__ import annotations

import io
import tarfile
from pathlib import Path

from sloth.mesh.export_cluster_for_linking import build_export
from sloth.mesh.link_dns import render_server_blocks
from sloth.mesh.linked_cluster_addressing import list_active_links
from sloth.model.cluster_run_snapshot import Cluster
from sloth.node_setup.file_templates import HOSTING
from sloth.phases.cluster_links import ReadLinks, SetUpLinksAndClients
from sloth.phases.mesh.configure import Mesh
from tests import tools
from tests.mesh.lab import Host, Lab, Site
from tests.mirrored import newest

KUBELET, API = 10250, 6443
_LOOK_UP = "import socket, sys; print(socket.gethostbyname(sys.argv[1]))"


def coredns() -> Path:
    """The program from the mirror's image."""

    def unpack(folder: Path) -> None:
        with tarfile.open(image) as outer:
            layer = outer.extractfile(max(outer, key=lambda member: member.size)).read()
        with tarfile.open(fileobj=io.BytesIO(layer)) as inner:
            inner.extractall(folder, filter="data")

    image = newest("coredns")
    return tools.cache(f"coredns-{image.parts[-3]}", unpack) / "coredns"


def call(host: Host, address: str, port: int = 80) -> str:
    """What the server says: its cluster, and the caller's address. "" without a connection."""
    return host(f"socat -T 9 -u TCP4:{address}:{port},connect-timeout=3 - 2>/dev/null", check=False)


def look_up(host: Host, name: str) -> str:
    """The address, or the resolver's last words."""
    return host(f"python3 -S -c '{_LOOK_UP}' {name}.", check=False).splitlines()[-1]


class Town(Site):
    """Two nodes. The pod of the second runs a server and DNS; both nodes listen like a kubelet and an API server."""

    def __init__(self, lab: Lab, name: str, place: int, shift: int, *, nat: bool = False) -> None:
        super().__init__(lab, name, shift)
        box = lab.nat(f"{name}-nat", 10 * place) if nat else None
        hosts = [lab.host(f"{name}{number}") for number in (1, 2)]
        for number, host in enumerate(hosts, 1):
            self.member(
                host.behind(box, number + 1) if box else host.public(10 * place + number), ("control-plane", "worker")[number - 1]
            )
        self.first, self.last = hosts
        self.net = f"10.{43 + 2 * shift}.0"
        spec = self.cluster().spec
        for host in hosts:
            values = {"PODS": spec.network.pods, "SERVICES": spec.network.services, "MESH": spec.mesh.cidr}
            host(
                "cat >/run/pod-network; sh /run/pod-network up",
                stdin=HOSTING.text(
                    "pod-network.sh",
                    SERVICES_INTACT="*",
                    FORWARDING=HOSTING.text("forwarding.sh"),
                    INTERFACE="sloth0",
                    POD_RULES="iifname cni0 accept",
                    BYPASS_TEST="false",
                    RESTART="",
                    WAKE="",
                    OUTER_DEVICES="",
                    ADDRESS=host.node.mesh_address,
                    NODE_PODS=host.node.lease.pod_cidr,
                    **values,
                ),
            )
            host.pod.put("/etc/resolv.conf", f"nameserver {self.net}.10\noptions timeout:9 attempts:1\n")
            host.pod.put("/etc/nsswitch.conf", "hosts: dns\n")
            for port in (KUBELET, API):
                self._serve(host, port)
        self._serve(self.last.pod, 80)
        self.offer({"both": 20, f"only-{name}": 21})

    def _serve(self, host: Host, port: int) -> None:
        host.start(f"exec socat TCP4-LISTEN:{port},fork,reuseaddr SYSTEM:'echo {self.name} $SOCAT_PEERADDR' 2>/dev/null")

    def offer(self, services: dict[str, int]) -> None:
        """Services of namespace `shop`, by the last part of their addresses.

        The rules do what those of kube-proxy do (kubernetes/kubernetes, pkg/proxy/nftables): translate, and masquerade callers
        from outside the pod range. tests/e2e/long/test_links.py has kube-proxy itself.
        """
        addresses = ", ".join(f"{self.net}.{last}" for last in (10, *services.values()))
        pods, ranges = self.cluster().spec.network.pods, f"{self.net}.0/16"
        rules = f"""table ip proxy {{}}\ndelete table ip proxy\ntable ip proxy {{
          chain in {{ type nat hook prerouting priority dstnat
            ip daddr {{ {addresses} }} dnat to {self.last.pod_ip}
            ip daddr {self.net}.1 dnat to {self.first.mesh}; }}
          chain out {{ type nat hook postrouting priority srcnat; ct original ip daddr {ranges} ip saddr != {pods} masquerade; }}
        }}\n"""
        for host in self.members.values():
            host("nft -f -", stdin=rules)
        records = "".join(f"{name}.shop.svc 1 A {self.net}.{last}\n" for name, last in services.items())
        self.last.pod.put("/run/zone", f"@ 1 SOA ns. mail. 1 1 1 1 1\n{records}")

    def link(self, *others: Town, **mesh) -> Cluster:
        """What `up` does for `spec.mesh`, with these clusters in the state store."""
        store = {
            each.name: build_export(each.cluster().spec, each.record, [x.node.machine for x in each.members.values()])
            for each in others
        }
        self.done = self.phases(ReadLinks(lambda link: store.get(link.cluster)), Mesh(), SetUpLinksAndClients(), **mesh)
        return self.done

    def start_dns(self) -> None:
        """With the blocks for the links of the last `link`."""
        pod, blocks = self.last.pod, render_server_blocks(self.done.spec, list_active_links(self.done.spec, self.done.record))
        pod("[ ! -e /run/dns.pid ] || kill -KILL $(cat /run/dns.pid)")
        pod.put("/run/Corefile", f".:53 {{\n    file /run/zone cluster.local\n}}\n{blocks}")
        pod.start(f"exec {coredns()} -conf /run/Corefile -pidfile /run/dns.pid >/run/dns.log 2>&1")
