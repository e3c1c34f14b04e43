"""A fake Hetzner whose servers are empty containers behind its firewall, and an operator with a laptop.

The network has no route out, but addresses that sloth takes for public ones. All that is downloaded comes from the lab's mirror.
"""

from __future__ import annotations

import os
import secrets
import shutil
import socketserver
import subprocess
import tempfile
import threading
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from ipaddress import ip_address
from itertools import count
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from sloth.addon_manager.definition import load_addon
from sloth.artifacts.blob_store import Store
from sloth.artifacts.install_local_programs import MIRROR
from sloth.artifacts.local_mirror_directory import Mirror
from sloth.artifacts.mirror_layout import Variant
from sloth.artifacts.write_oci_archive import write_image
from sloth.files.data_and_cache_directories import cache_dir
from sloth.pulumi import cli_binary
from sloth.pulumi.install import install_pulumi_cli
from tests import tools
from tests.clouds.fakes import hcloud
from tests.clouds.fakes.rules import Item
from tests.e2e import cloud_bed
from tests.e2e.cluster import Bed
from tests.e2e.probe_image import build_probe_image
from tests.e2e.test_existing_hosts import Hosts
from tests.mirrored import mirror
from tests.realistic_lab.laptop import Laptop
from tests.realistic_lab.network import Network, run

# As in cloud_bed.py, but for the nodes' sloth too, and without imports that would count as its memory.
_DRIVER = """
import dataclasses, os, runpy, socket, sys
from sloth.clouds import detect_own_public_ip
from sloth.runtime import pulumi
cgroup = sys.argv.pop(1)

def make_machines(*args, make=pulumi.cloud_machines, **options):
    from sloth import registry
    local = sys.modules[type(registry.provider("local")).__module__ + ".profile"]
    profile = dataclasses.replace(local.profile(cgroup, baked=False), quick_start=False)
    told = dict(profile=profile, private_address="", network="")
    made = make(*args, **options)
    for name in ("apply", "survey"):
        def answer(*words, real=getattr(made, name)):
            return [dataclasses.replace(machine, **told) for machine in real(*words)]
        setattr(made, name, answer)
    return made

def resolve_in_lab(host, *args, resolve=socket.getaddrinfo, **options):
    assert host in (None, "localhost") or host.startswith(("127.", "10.", "198.18.")), host
    return resolve(host, *args, **options)

pulumi.cloud_machines = make_machines
socket.getaddrinfo = resolve_in_lab
detect_own_public_ip.ask = lambda services: os.environ["LAPTOP_ADDRESS"] + "/32"  # a node has no reason to ask
runpy.run_module("sloth", run_name="__main__")
"""
# The unit's own command, with the driver in place of the module.
_SERVE = r"""unit=/etc/systemd/system/sloth-autoscaler.service
exec $(sed -n 's|^ExecStart=\(.*\) -m sloth |\1 /lab/driver.py {cgroup} |p' $unit)
"""
_BOOT = """ip route replace default via {gateway}
nft -f /lab/firewall.nft
systemd-run sh -c 'until ctr -n k8s.io images import /lab/probe.tar; do sleep 3; done'
"""
_FIREWALL = """table inet hetzner
delete table inet hetzner
table inet hetzner {{
  chain in {{
    type filter hook prerouting priority -150
    iifname != eth0 accept
    ct state established,related accept
    {rules}
    drop
  }}
}}
"""


class Cloud(hcloud.Fake):
    """Boots a container for each server, and enforces the incoming rules of its only firewall there."""

    def __init__(self, name: str, network: Network, folder: Path) -> None:
        super().__init__()
        self.namesake = name
        self.containers: dict[str, str] = {}  # by node
        self.lab = cloud_bed.Lab(name)
        self.lab.prepare_image(baked=False)
        self.on_server, self.on_gone = self._boot, self._remove
        self._subnet, self._folder, self._hosts_used = network.subnet, folder, count(10)

    def list_own(self, token: str) -> list[Item]:
        with self.lock:
            return [item for item in self.items.values() if item.token == token]

    def find_server(self, node: str) -> Item:
        return next(item for item in self.list_own(hcloud.SERVER) if item.name == node)

    def list_ssh_sources(self) -> list[str]:
        (firewall,) = self.list_own(hcloud.FIREWALL)
        return sorted(source for rule in firewall["rules"] if rule.get("port") == "22" for source in rule["sourceIps"])

    def switch(self, node: str, *, on: bool) -> None:
        """Switch a server on, or cut its power."""
        run("docker", "start" if on else "kill", self.containers[node])
        self.find_server(node).outputs["status"] = "running" if on else "off"

    def lose(self, node: str) -> None:
        """Delete a server in the cloud's console."""
        server = self.find_server(node)
        with self.lock:
            self.forget([item for item in self.own.values() if item.name in (node, f"{node}-network")])
        self._remove(server)

    def store(self, item: Item) -> None:
        super().store(item)
        self._enforce(item)

    def update(self, token: str, ident: str, inputs: dict[str, Any]) -> Item:
        item = super().update(token, ident, inputs)
        self._enforce(item)
        return item

    def _enforce(self, item: Item) -> None:
        if item.token != hcloud.FIREWALL or item["labels"].get("sloth.dev/cluster") != self.lab.cluster:
            return
        rules = [_translate_rule(rule, source) for rule in item["rules"] for source in rule["sourceIps"] if ":" not in source]
        (self._folder / "firewall.nft").write_text(_FIREWALL.format(rules="\n    ".join(rules)))
        for node, container in list(self.containers.items()):
            if self.find_server(node)["status"] == "running":
                run("docker", "exec", container, "nft", "-f", "/lab/firewall.nft")

    def _boot(self, item: Item, user_data: str) -> str:
        is_kept = ip_address(item["ipv4Address"]) in self._subnet  # otherwise the fake has made the address up
        units = ("ssh.service.d", "sloth-autoscaler.service.d", "lab.service")
        options = [f"--volume={self._folder / unit}:/etc/systemd/system/{unit}:ro" for unit in units]
        options += [
            f"--volume={self._folder}:/lab:ro",
            f"--ip={item['ipv4Address'] if is_kept else self._subnet[next(self._hosts_used)]}",
            f"--dns={self._subnet[1]}",
        ]
        options.append(f"--hostname={item.name}")  # Docker sets it again at each start
        address = self.lab.boot_server(f"hcloud-{item.id}", item.name, user_data, *options)
        self.containers[item.name] = f"{self.lab.cluster}-{item.name}-hcloud-{item.id}"
        return address

    def _remove(self, item: Item) -> None:
        del self.containers[item.name]
        self.lab.gone(item)


def _translate_rule(rule: Mapping[str, Any], source: str) -> str:
    match = f"{rule['protocol']} dport {rule['port']}" if rule.get("port") else f"ip protocol {rule['protocol']}"
    return f"ip saddr {source} {match} accept"


class HetznerLab:
    """Has no cluster yet. `stack` deletes all of it."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.name = f"t{secrets.token_hex(3)}"
        self.factor = int(os.environ.get("SLOTH_TIMEOUT_FACTOR", "1"))
        self.looked_up: set[str] = set()  # the names that anybody has tried to resolve
        self._shared = folder / "shared"  # /lab on the servers
        self._shared.mkdir()
        hosts = Hosts(Bed(folder, self.name))
        stack.callback(hosts.delete)  # with the servers and the network
        network = Network(self.name, stack, f"198.18.{secrets.randbelow(256)}.0/24")
        self.gateway = str(network.subnet[1])
        _fill_mirror(hosts.mirror, folder)
        hosts.serve()
        self.mirror = hosts.url
        self._start_resolver(stack)
        self.cloud = Cloud(self.name, network, self._shared)
        plugin = stack.enter_context(self.cloud.serve())
        # The engine attaches to plugins only on loopback.
        ports = [plugin.partition(":")[2], str(urlsplit(self.cloud.url).port)]
        for port in ports:
            relay = stack.enter_context(subprocess.Popen(_relay(port, self.gateway, "127.0.0.1").split()))
            stack.callback(relay.terminate)
        relays = [_relay(port, "127.0.0.1", self.gateway) for port in ports]
        env = {"PULUMI_DEBUG_PROVIDERS": plugin, "HCLOUD_ENDPOINT": self.cloud.url}
        self._furnish_servers(env | {MIRROR: self.mirror, "SLOTH_TIMEOUT_FACTOR": str(self.factor)}, relays)
        env |= {"HCLOUD_TOKEN": "valid", "PIP_NO_INDEX": "1", "PIP_FIND_LINKS": "/lab/wheels"}
        env["LAPTOP_ADDRESS"] = str(network.subnet[3])
        self.laptop = Laptop(network, folder / "laptop", self.cloud.lab.cgroup, env, "hcloud", _DRIVER)
        stack.enter_context(self.laptop.line.lift_download_limit())
        stack.enter_context(self.laptop.line.lift_upload_limit())
        self._furnish_laptop(relays)

    def inside(self, node: str, script: str, stdin: str = "") -> str:
        """Run a script as root on a server."""
        return run("docker", "exec", "-i", self.cloud.containers[node], "bash", "-eo", "pipefail", "-c", script, stdin=stdin)

    def _furnish_servers(self, env: Mapping[str, str], relays: list[str]) -> None:
        variables = " ".join(f"{name}={value}" for name, value in env.items())
        service = f"[Service]\nExecStart=\nExecStart=sh /lab/serve.sh\nEnvironment={variables}\n"
        files = {
            "driver.py": _DRIVER,
            "serve.sh": _SERVE.format(cgroup=self.cloud.lab.cgroup),
            "boot.sh": _BOOT.format(gateway=self.gateway) + "".join(f"systemd-run {relay}\n" for relay in relays),
            "lab.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=sh -e /lab/boot.sh\n",
            "ssh.service.d/lab.conf": "[Unit]\nRequires=lab.service\nAfter=lab.service\n",
            "sloth-autoscaler.service.d/lab.conf": service,
        }
        for name, text in files.items():
            (self._shared / name).parent.mkdir(exist_ok=True)
            (self._shared / name).write_text(text)
        build_probe_image(self._shared)

    def _furnish_laptop(self, relays: list[str]) -> None:
        container = self.laptop.container
        shutil.copy(install_pulumi_cli(), self.laptop.programs / "pulumi")
        run("docker", "exec", "--user=root", container, "sh", "-c", f"echo nameserver {self.gateway} >/etc/resolv.conf")
        for relay in relays:
            run("docker", "exec", "--detach", container, *relay.split())
        python = run("docker", "run", "--rm", "--network=none", "--entrypoint=python3", self.cloud.lab.image, "-V").split()[1]
        self.laptop.download_wheels(["hcloud", "autoscaler"], python)

    def _start_resolver(self, stack: ExitStack) -> None:
        def refuse(request: tuple[bytes, Any], client: tuple[str, int], _server: object) -> None:
            query, connection = request
            labels, at = [], 12
            while length := query[at]:
                labels.append(query[at + 1 : at + 1 + length].decode())
                at += 1 + length
            self.looked_up.add(".".join(labels))
            connection.sendto(query[:2] + b"\x81\x83\0\1" + bytes(6) + query[12 : at + 5], client)  # NXDOMAIN

        server = stack.enter_context(socketserver.UDPServer((self.gateway, 53), refuse))  # type: ignore[arg-type]
        threading.Thread(target=server.serve_forever).start()
        stack.callback(server.shutdown)


def _relay(port: str, here: str, there: str) -> str:
    return f"socat TCP4-LISTEN:{port},bind={here},fork,reuseaddr,nodelay,backlog=128 TCP4:{there}:{port},nodelay"


def _fill_mirror(target: Path, scratch: Path) -> None:
    """Copy this machine's mirror, and add the engine and the stand-in for cluster-autoscaler."""
    shutil.copytree(mirror(), target, copy_function=os.link)
    program, image = scratch / "cluster-autoscaler", scratch / "image.tar"
    source = Path(__file__).with_name("cluster_autoscaler")
    run("env", "CGO_ENABLED=0", tools.require("go"), "build", "-C", source, "-trimpath", "-ldflags=-s -w", "-o", program)
    autoscaler = load_addon("autoscaler")
    stand_in = Variant(need=autoscaler.needs(autoscaler.releases[0])[0], origin="upstream")
    write_image(image, stand_in.ref, {program.name: program}, entrypoint=[f"/{program.name}"])
    for variant, file in ((stand_in, image), (Variant(need=cli_binary.build_cli_need(), origin="source"), install_pulumi_cli())):
        blob = Store(scratch / "store").put([file.read_bytes()])
        Mirror(target).publish([(variant.artifact(sha256=blob.sha256, size=blob.size), blob)])


@contextmanager
def hetzner_lab() -> Iterator[HetznerLab]:
    """Create the lab, and delete it afterwards."""
    if os.geteuid():
        tools.missing("only root can be the lab's name server")
    tools.system("tc", "iproute2")
    tools.system("socat", "socat")
    with tempfile.TemporaryDirectory(prefix="hetzner-", dir=cache_dir()) as folder, ExitStack() as stack:
        yield HetznerLab(Path(folder), stack)
