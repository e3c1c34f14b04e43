"""A small internet in network namespaces, whose hosts get their mesh from the real phases, scripts and WireGuard.

A `Lab` has a router without a route out, and a process namespace: nothing is left when it closes or its owner dies. It needs
root. Several can run side by side. Hosts have their own /etc, /run, /var/lib and /usr/local, and resolve names by /etc/hosts.
"""

from __future__ import annotations

import os
import secrets
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from shlex import quote
from typing import Any

from sloth.engine.adapters import Adapters
from sloth.engine.dry_run import wrap_for_dry_run
from sloth.engine.phase_runner import run_phases
from sloth.engine.shell import parse_batch_output, render_batch
from sloth.mesh.interface_name_and_paths import OWN, layout_of
from sloth.mesh.wireguard_setup_steps import SCRIPT
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Lease, Login, Machine, Node
from sloth.model.node_step_types import Result, Step
from sloth.model.phase_and_request_types import Phase
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec, MeshSpec, NetworkSpec, PoolSpec
from sloth.model.timeout_factor import stretched
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.mesh.configure import Mesh
from tests import tools
from tests.fakes.state import MemoryState
from tests.lab.mesh_lab import Bare, LogIn

ROUTER = "198.51.100.1"
PATIENCE = 120  # seconds for anything that should take a few: the machine may be very busy
PROGRAMS = {
    "wg": "wireguard-tools",
    "nft": "nftables",
    "iptables": "iptables",
    "socat": "socat",
    "ping": "iputils-ping",
    "ip": "iproute2",
    "python3": "python3",
}
_ENV = ("env", "-i", "PATH=/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C")
# Prints its process id as the machine knows it, and lasts until its input ends. A waiting shell also reaps orphans.
_HOLD = "read -r pid _ </proc/self/stat; {}; echo $pid; cat; exit"
_ROUTER = f"""mount -t tmpfs none /run; ip link set lo up; ip address add {ROUTER}/32 dev lo
sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0"""
_HOST = """mount -t sysfs none /sys; for d in /run /var/lib /usr/local; do mount -t tmpfs none $d; done
mount -t proc none /proc; mkdir /run/etc /run/work /usr/local/sbin
mount -t overlay none -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work /etc
rm -rf /etc/hosts /etc/resolv.conf /etc/wireguard; : >/etc/hosts; echo 'hosts: files' >/etc/nsswitch.conf
ip link set lo up; sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.default.accept_dad=0"""


def install() -> None:
    """What a lab on this machine needs."""
    if os.geteuid():
        tools.missing("only root can create network namespaces")
    for program, package in (PROGRAMS | {"wireguard-go": "wireguard-go"}).items():
        tools.system(program, package)


def until(condition: Callable[[], object], limit: float = PATIENCE) -> float:
    """Wait for it; returns the seconds that it took."""
    begin = time.monotonic()
    while not condition():
        assert time.monotonic() - begin < stretched(limit), f"not true after {limit} s"
        time.sleep(stretched(0.3))
    return time.monotonic() - begin


class Host:
    """Network and mount namespaces. Call it to run a shell text there."""

    address = ""
    lan = ""  # of a NAT: the first three parts of the addresses behind it
    node: Node  # these three after `Lab.member`
    pod: Host
    pod_ip: str

    def __init__(self, lab: Lab, name: str, create: Sequence[str], prepare: str) -> None:
        self.lab, self.name = lab, name
        self.outputs: dict[str, str] = {}  # title of a step -> its last output
        self.pid = int(lab.spawn([*create, "sh", "-ec", _HOLD.format(prepare)]).stdout.readline())
        self.enter = ("nsenter", "-t", str(self.pid), "-n", "-m", "-p")

    def __call__(self, text: str, check: bool = True, stdin: str = "") -> str:
        code, said = self.run(["sh", "-ec", text], stdin.encode())
        assert not (check and code), f"{self.name}: {text}\n{said.decode()}"
        return said.decode().strip()

    def run(self, words: Sequence[str], stdin: bytes) -> tuple[int, bytes]:
        with tempfile.TemporaryFile() as out:  # not a pipe: programs that stay would hold it open
            done = subprocess.run(self.lab.command([*self.enter, *words]), input=stdin, stdout=out, stderr=out, check=False)
            out.seek(0)
            return done.returncode, out.read()

    def start(self, text: str) -> subprocess.Popen:
        """Run it until the lab closes, with pipes for input and output."""
        return self.lab.spawn([*self.enter, "sh", "-c", text])

    def put(self, path: str, text: str, mode: int = 0o600) -> None:
        self(f"mkdir -p {quote(str(Path(path).parent))}; cat >{quote(path)}; chmod {mode:o} {quote(path)}", stdin=text)

    def public(self, four: int = 0, six: int = 0) -> Host:
        """Connect it to the router, as 198.51.100.FOUR and 2001:db8:SIX::2."""
        self._link(self.lab.router, "")
        if six:
            self.address = f"2001:db8:{six}::2"
            self.lab.router(f"ip address add 2001:db8:{six}::1/64 dev {self.name} nodad")
            self(f"ip address add {self.address}/64 dev eth0 nodad; ip -6 route add default via 2001:db8:{six}::1")
        return self.move(four) if four else self

    def move(self, four: int) -> Host:
        self.address = f"198.51.100.{four}"
        self.lab.router(f"ip -4 route flush dev {self.name}; ip route add {self.address} dev {self.name}")
        self(
            f"ip -4 address flush dev eth0; ip address add {self.address}/32 dev eth0; "
            f"ip route replace default via {ROUTER} dev eth0 onlink"
        )
        return self

    def behind(self, nat: Host, last: int = 10) -> Host:
        self.address = f"{nat.lan}.{last}"
        self._link(nat, "master lan")
        self(f"ip address add {self.address}/24 dev eth0; ip route add default via {nat.lan}.1")
        return self

    def plug(self, switch: Host, address: str, mtu: int = 1500) -> Host:
        """Give it a second link, eth1, with that address in a /24."""
        add = f"ip link add name {self.name} mtu {mtu} type veth peer name eth1 mtu {mtu} netns {self.pid}"
        self.lab.outside(f"nsenter -t {switch.pid} -n sh -ec '{add}; ip link set dev {self.name} master lan up'")
        self(f"ip address add {address}/24 dev eth1; ip link set eth1 up")
        return self

    def describe(self, **machine: Any) -> None:
        """Change fields of its Machine, as an edit of the spec does."""
        self.node = replace(self.node, machine=replace(self.node.machine, **machine))

    def _link(self, other: Host, options: str, name: str = "", mtu: int = 1500) -> None:
        """Its eth0 leads to an interface of `other` with its name."""
        name = name or self.name
        add = f"ip link add name {name} mtu {mtu} type veth peer name eth0 mtu {mtu} netns {self.pid}"
        self.lab.outside(f"nsenter -t {other.pid} -n sh -ec '{add}; ip link set dev {name} {options} up'")
        self("ip link set eth0 up")

    @property
    def mesh(self) -> str:
        return self.node.mesh_address

    def answers(self, address: str, size: int = 84) -> bool:
        return self.run(["ping", "-nqc1", "-W1", "-Mdo", f"-s{size - 28}", address], b"")[0] == 0

    def way(self, peer: Host) -> str:
        """Where its WireGuard sends the packets for that peer."""
        rows = (line.split("\t") for line in self("wg show all dump").splitlines())
        return next(row[3] for row in rows if f"{peer.mesh}/32" in row[4].split(","))

    def sync(self) -> None:
        self(f"{SCRIPT} sync")


class Site:
    """The nodes and the record of one cluster. A second one on the same router: `Site(lab, "west", shift=1)`."""

    def __init__(self, lab: Lab, name: str = "lab", shift: int = 0) -> None:
        self.lab, self.name, self.shift = lab, name, shift
        self.members: dict[str, Host] = {}
        self.events: list[Any] = []
        self.state = MemoryState()
        self.state.save(Record(cluster=name, mesh_interface=OWN.interface, mesh_seed=Secret(secrets.token_hex(32))))

    @property
    def record(self) -> Record:
        return self.state.load()

    @property
    def interface(self) -> str:
        return layout_of(self.record).interface

    def member(self, host: Host, role: Any = "worker", **machine: Any) -> Host:
        """Make it the next node, with one pod. `machine`: fields of its Machine; hosts of provider `ssh` have no `network`."""
        number = len(self.members) + 1
        net, address = f"10.{42 + 2 * self.shift}.{number}", f"10.{90 + self.shift}.0.{number}"
        lease = Lease(name=host.name, pool="p", role=role, provider="ssh", mesh_address=address, pod_cidr=f"{net}.0/24")
        host.node = Node(lease=lease, machine=Machine(name=host.name, id=host.name, **{"address": host.address, **machine}))
        host.put("/usr/local/sbin/systemctl", Path(__file__).with_name("systemctl").read_text(), 0o755)
        host.pod, host.pod_ip = self.lab.host(f"{host.name}-pod"), f"{net}.2"
        host.pod._link(host, "", "cni0", 1420)
        host.pod(f"ip address add {host.pod_ip}/24 dev eth0; ip route add default via {net}.1")
        # As kube-proxy has it.
        rule = "table ip kube { chain f { type filter hook forward priority 0; ct state invalid drop; }; }\n"
        host(f"ip address add {net}.1/24 dev cni0; nft -f -", stdin=rule)
        self.members[host.name] = host
        return host

    def cluster(self, **mesh: Any) -> Cluster:
        nodes = tuple(host.node for host in self.members.values())
        leases = tuple(node.lease for node in nodes)
        spec = ClusterSpec(
            name=self.name,
            pools=(PoolSpec(name="p", role="worker", provider="ssh", count=len(nodes)),),
            mesh=MeshSpec(**{"cidr": f"10.{90 + self.shift}.0.0/16", **mesh}),
            network=NetworkSpec(pods=f"10.{42 + 2 * self.shift}.0.0/16", services=f"10.{43 + 2 * self.shift}.0.0/16"),
        )
        record = self.record if self.record.leases == leases else self.state.save(replace(self.record, leases=leases))
        return Cluster(spec=spec, record=record, plan=Plan(leases=leases), nodes=nodes)

    def adapters(self) -> Adapters:
        return Adapters(transport=self, state=self.state, machines={}.__getitem__, emit=self.events.append)

    def phases(self, *phases: Phase, **mesh: Any) -> Cluster:
        """Inspect the nodes, then run these phases. `mesh`: fields of `spec.mesh`."""
        return run_phases([LogIn(), Inspect(Bare(), lenient=True), *phases], self.cluster(**mesh), self.adapters())

    def up(self, **mesh: Any) -> Cluster:
        return self.phases(Mesh(), **mesh)

    def planned(self, **mesh: Any) -> set[str]:
        """The changes that `sloth plan` shows."""
        adapters, rehearsal = wrap_for_dry_run(self.adapters())
        rehearsal.existing.update(self.members)
        run_phases([LogIn(), Inspect(Bare(), lenient=True), Mesh()], self.cluster(**mesh), adapters)
        return {change.title for change in rehearsal.changes}

    def open(self, login: Login) -> _Session:
        return _Session(self.members[login.node])


class _Session:
    def __init__(self, host: Host) -> None:
        self._host = host

    def run(self, steps: Sequence[Step]) -> Sequence[Result]:
        results = parse_batch_output(steps, self._host.run(["sh", "-s"], render_batch(steps))[1])
        self._host.outputs |= {step.title: result.out for step, result in zip(steps, results, strict=False)}
        return results

    def close(self) -> None:
        pass


class Lab(Site):
    """The router, and a first cluster. `remote` turns a command into one that runs it as root on another machine."""

    def __init__(self, remote: Callable[[list[str]], list[str]] = list) -> None:
        super().__init__(self)
        self._remote = remote
        self._processes: list[subprocess.Popen] = []
        self.router = Host(self, "router", ("unshare", "--net", "--mount", "--pid", "--kill-child"), _ROUTER)
        self.heal()

    def __enter__(self) -> Lab:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        for process in self._processes:  # the router is the first: all others end with it
            process.stdin.close()
        for process in self._processes:
            process.wait()
            process.stdout.close()

    def command(self, words: Sequence[str]) -> list[str]:
        return self._remote([*_ENV, *words])

    def spawn(self, words: Sequence[str]) -> subprocess.Popen:
        self._processes.append(subprocess.Popen(self.command(words), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        return self._processes[-1]

    def outside(self, text: str) -> None:
        """With the machine's own process ids."""
        subprocess.run(self.command(["sh", "-ec", text]), stdin=subprocess.DEVNULL, check=True)

    def sleep(self, seconds: float) -> None:
        """By the lab's clock: that of an emulated machine falls behind ours."""
        self.outside(f"sleep {seconds}")

    def host(self, name: str) -> Host:
        """A host without any link."""
        return Host(self, name, (*self.router.enter, "unshare", "--net", "--mount"), _HOST)

    def switch(self, name: str) -> Host:
        """A private network without a router: the bridge `lan`."""
        switch = self.host(name)
        switch("ip link add lan type bridge; ip link set lan up")
        return switch

    def nat(self, name: str, four: int, *, random: bool = False, forgets: int = 30) -> Host:
        """A home router. `random`: another outer port for every destination, as at many mobile carriers."""
        box = self.host(name).public(four)
        box.lan = f"192.168.{four}"
        rules = f"""table ip home {{
          chain to {{ type nat hook prerouting priority dstnat; }}
          chain out {{ type nat hook postrouting priority srcnat; oifname eth0 masquerade {"fully-random" * random}; }}
          chain in {{ type filter hook input priority 0; iifname eth0 ct state new drop; }}
          chain through {{ type filter hook forward priority 0; ct status dnat accept; iifname eth0 ct state new drop; }}
        }}\n"""
        timeout = "net.netfilter.nf_conntrack_udp_timeout"
        box(
            f"ip link add lan type bridge; ip address add {box.lan}.1/24 dev lan; ip link set lan up; nft -f -; "
            f"sysctl -qw {timeout}={forgets} {timeout}_stream={forgets}",
            stdin=rules,
        )
        return box

    def fault(self, *rules: str) -> None:
        """Rules of nftables for what the router forwards. Its interfaces have the names of their hosts."""
        self.router("nft -f -", stdin="".join(f"add rule inet faults through {rule}\n" for rule in rules))

    def heal(self) -> None:
        table = "table inet faults { chain through { type filter hook forward priority 0; }; }\n"
        self.router("nft -f -", stdin=f"{table}flush table inet faults\n")
