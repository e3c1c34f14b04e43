"""Three control-plane nodes and two workers on toy machines, of which any can be away. work-2 is a host in a home."""

from __future__ import annotations

import io
import json
import os
import shlex
import shutil
import signal
import tarfile
from collections import Counter
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import typer.main
import typer.testing

from sloth import registry
from sloth.backup.state_entries import with_keys
from sloth.cli.main import app
from sloth.clouds import detect_own_public_ip
from sloth.errors import ConnectError
from sloth.model.plan import MachineRequest
from sloth.runtime import api_route_with_fallback, connect_kubernetes_client, kube_transport_for_phases
from sloth.ssh import api_tunnel, download
from sloth.ssh import step_batch_session as ssh
from sloth.ssh.keys import parse_private_key, strip_key_comment
from sloth.ssh.unreachable import UnreachableNodes
from sloth.testing import FakeMachines
from sloth.testing.fake_host import Unexpected
from tests.degraded_cluster import toy
from tests.degraded_cluster.api import Api
from tests.kube.addons.toy import only_hello
from tests.unit.backup.material import Site, keys
from tests.unit.commands.world import World
from tests.unit.engine.kill_harness import in_child

_SSH = registry.provider("ssh")
AT_HOME = "work-2"
SPEC = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: shop}}
spec:
  kubernetes: {{version: {version}}}
  upgrade: {{pause: 1s}}
  addons: [{{name: hello, values: {{text: hello}}}}]
  pools:
    - {{name: cp, role: control-plane, provider: local, count: {control}}}
    - {{name: work, role: worker, provider: local, count: {workers}}}
"""


def _image_archive(name):
    manifest, packed = json.dumps([{"RepoTags": [name]}]).encode(), io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        entry = tarfile.TarInfo("manifest.json")
        entry.size = len(manifest)
        archive.addfile(entry, io.BytesIO(manifest))
    return packed.getvalue()


IMAGES = {_image_archive(name): name for name in ("example.com/old:1", "example.com/new:1")}


class Machines(FakeMachines):
    """As at a cloud, applying the machines also admits the operator's present address at their firewall."""

    operator = admitted = "203.0.113.7/32"

    def __init__(self, directory, after):
        super().__init__(directory, after=after)
        self._seeds = directory

    def read_ssh_key(self, name):
        """Return the key with which the machine was created."""
        return (self._seeds / f"{name}.pub").read_text()

    def admit(self, _spec, cidr):
        self.admitted = cidr
        return True

    def apply(self, wanted):
        self.admitted = self.operator
        for request in wanted:
            if not any(machine.name == request.name for machine in self.survey()):
                (self._seeds / f"{request.name}.pub").write_text(strip_key_comment(request.ssh_public_key))
        return super().apply(wanted)

    def stop_all(self):
        names = [machine.name for machine in self.survey() if machine.running]
        for name in names:
            self.stop(name)
        return names

    def start_all(self):
        names = [machine.name for machine in self.survey() if not machine.running]
        super().apply([MachineRequest(name=name, cluster="shop", pool="", role="worker", ssh_public_key="") for name in names])
        return names

    def _machine(self, name):
        machine = super()._machine(name)
        return replace(machine, existing=True, address="192.168.1.10") if name == AT_HOME else machine


class Transport:
    """SSH for one run, with sloth's own memory of the nodes that it has waited for."""

    def __init__(self, world):
        self._world = world
        self._silent = UnreachableNodes()

    def open(self, login):
        with self._silent.attempt(login):
            session = self._world.open(login)
        return SimpleNamespace(run=lambda steps: self._run(login, session, steps), close=session.close, round_trips=0)

    def _run(self, login, session, steps):
        with self._silent.attempt(login):
            self._world.fail_if_hanging(login)
        self._silent.note_answer(login)
        try:
            through = login.relays[0].node if login.node in self._world.hidden else ""
            return [replace(result, through=through) for result in session.run(steps)]
        except Unexpected as error:  # commands that diagnose would take it for a finding
            self._world.unexpected.append(str(error))
            raise


class DegradedCluster(World):
    """`off`, `hanging` and `hidden` hold names of nodes. `waits` counts the timeouts that each node has cost."""

    def __init__(self, directory, tick=lambda _what: None, *, control=3):
        super().__init__(directory, tick, control=control, workers=2, name="shop")
        self.machines = Machines(directory, after=self.tick)
        self.off, self.hanging, self.hidden = set(), set(), set()
        self.dead = set()  # IDs of machines that are off for good; their successors answer
        self.waits = Counter()
        self.unexpected = []
        self._handlers = {}  # by disk: those that a test has added outlive a kill
        self.api = Api(self)
        self.backups = _Backups(directory / "spool")
        self._store = directory / "shared.json"
        empty = {"etcd": {}, "registered": {}, "nodes": {}, "objects": {}}
        self.shared = json.loads(self._store.read_text()) if self._store.exists() else empty

    def write(self, *, control=3, workers=2):
        self.spec.write_text(SPEC.format(version=toy.OLD, control=control, workers=workers))

    def edit(self, old, new):
        """Change the spec."""
        assert old in self.spec.read_text()
        self.spec.write_text(self.spec.read_text().replace(old, new))

    def tick(self, what):
        with self.lock:
            self._store.with_suffix(".new").write_text(json.dumps(self.shared))
            self._store.with_suffix(".new").replace(self._store)
        super().tick(what)

    def host(self, name):
        host = super().host(name)
        if not hasattr(host, "world"):
            host.world = self
            host.handlers = self._handlers.get(host.directory, [*toy.HANDLERS, *host.handlers])
            host.facts.setdefault("ssh keys", [self.machines.read_ssh_key(name)])
            host.facts["nodes"] = self.shared["nodes"]
            host.members = lambda: self.shared["registered"].get(toy.data_of(host), [])
        return host

    def is_on(self, name):
        return name not in self.hanging and not self._is_off(name) and self.machines._machine(name).running

    def _is_off(self, name):
        return name in self.off or bool(self.dead and any(x.name == name and x.id in self.dead for x in self.machines.survey()))

    def mesh_address(self, name):
        return self.host(name).text("/etc/toy.conf").strip().partition("=")[2]

    def open(self, login):
        if self.machines.admitted != self.machines.operator or self._is_off(login.node) or not self._has_way(login):
            self.waits[login.node] += 1
            raise ConnectError(
                "connect/unreachable", f"{login.node} does not respond", where=login.node, hint="check that the machine runs"
            )
        session = super().open(login)
        if not self.opens(login.key, login.node):
            raise ConnectError("connect/auth-refused", f"{login.node} refuses the key", where=login.node, hint="sloth health")
        return session

    def opens(self, key, name):
        """Whether that private key is in the node's authorized_keys."""
        return name == AT_HOME or f"ssh-ed25519 {parse_private_key(key).get_base64()}" in self.host(name).facts["ssh keys"]

    def _has_way(self, login):
        if login.node not in self.hidden:
            return True
        hosts = self.living()
        relays = [hosts[relay.node] for relay in login.relays if self.is_on(relay.node) and relay.node not in self.hidden]
        relays = [host for host in relays if any(x.node == host.name and self.opens(x.key, x.node) for x in login.relays)]
        return bool(login.mesh_address) and any(toy.sees(relay, hosts[login.node]) for relay in relays)

    def fail_if_hanging(self, login):
        """Its sshd lets the operator in, and no command ends."""
        if login.node in self.hanging:
            self.waits[login.node] += 1
            raise ConnectError("step/overdue", f"{login.node} hangs", where=login.node, hint="check that the machine runs")

    def reach(self, login):
        """Log in outside a run. Raises ConnectError."""
        self.open(login)
        self.fail_if_hanging(login)

    def bring_back(self):
        """End the outage."""
        self.off, self.hanging, self.hidden = set(), set(), set()

    def install(self, monkeypatch):
        super().install(monkeypatch)
        self.monkeypatch = monkeypatch
        local = registry.provider("local")
        monkeypatch.setattr(registry, "provider", lambda name: _SSH if name == "ssh" else local)
        able = toy.Able()
        monkeypatch.setattr(registry, "distribution", lambda name: able)
        monkeypatch.setattr(ssh, "SshTransport", lambda: Transport(self))
        monkeypatch.setattr(ssh, "interactive", lambda login, *_: self.reach(login) or 0)
        monkeypatch.setattr(download, "download_file", self._fetch)
        monkeypatch.setattr(kube_transport_for_phases, "KubeTransport", lambda *_, **__: self.api)
        monkeypatch.setattr(connect_kubernetes_client, "parse_kubeconfig", self.api.connection_in)
        monkeypatch.setattr(api_tunnel, "SshRoute", self.api.route)
        monkeypatch.setattr(api_route_with_fallback, "DirectFirstRoute", lambda *_: None)
        monkeypatch.setattr(os, "fsync", lambda _descriptor: None)  # no test here cuts the power
        monkeypatch.setattr(detect_own_public_ip, "ask", lambda *_: self.machines.operator)
        shutil.rmtree(self.directory / "addons", ignore_errors=True)
        only_hello(self.directory, monkeypatch)
        monkeypatch.chdir(self.directory)
        return self

    def _fetch(self, login, path, target, _sha256, **_):
        self.reach(login)
        shutil.copy(self.backups.spool / Path(path).name, target)

    def sloth(self, line):
        """Type a command; the result has `exit_code`, `stdout` and `output`."""
        self.waits.clear()
        done = typer.testing.CliRunner().invoke(app, shlex.split(line), prog_name="sloth")
        assert not self.unexpected, self.unexpected[0]
        assert done.exit_code != 70 and isinstance(done.exception, SystemExit | None), done.output or done.exception
        return done

    def kill(self, line, is_moment):
        """Type a command in a process that gets SIGKILL once its ticks so far are the moment. Returns whether that came."""
        ticks = []

        def tick(what):
            ticks.append(what)
            if is_moment(ticks):
                os.kill(os.getpid(), signal.SIGKILL)

        def run():
            self._tick = tick
            self.sloth(line)

        self.api.close()
        self.tick("forked")
        code, _ = in_child(run)
        assert code in (0, -signal.SIGKILL)
        self._handlers |= {host.directory: host.handlers for host in self.hosts.values()}
        self.hosts.clear()
        self.machines = Machines(self.directory, after=self.tick)
        self.shared = json.loads(self._store.read_text())
        return code != 0

    def copy_home(self, name="other"):
        """Give another computer today's state. Returns the option with which a command runs there."""
        return f"--state-dir {shutil.copytree(self.directory / 'data', self.directory / name)}"

    def must(self, line):
        done = self.sloth(line)
        assert done.exit_code == 0, f"sloth {line}: {done.output}"
        return done

    def picture(self):
        """Describe the cluster without what differs by chance, such as keys, times and counts of restarts."""
        record = self.state.load()
        if record is None or not record.leases:
            return {"machines": sorted(self.living())}
        hosts = self.living()
        return {
            **{f"{name}: {key}": value for name, host in hosts.items() for key, value in _describe(host, record).items()},
            "leases": record.leases,
            "members": {name: (x.joined, x.leaving, dict(x.missed), x.ssh_key) for name, x in record.nodes.items()},
            "version": (record.kubernetes_version, dict(record.upgrade), record.update),
            "rotations": (record.authorities, record.join_tokens, record.ssh_next, record.ssh_old_public),
            "service account key": record.service_account_key,
            "encryption": bool(record.encryption) and _encryption(record),
            "invitations": [(each.node, each.state) for each in record.invitations],
            "addons": dict(record.addons),
            "cordoned": sorted(name for name, node in self.shared["nodes"].items() if node["unschedulable"]),
            "tokens": self.shared.get("tokens"),
            "objects": self.api.contents(),
        }


def _encryption(record):
    from sloth.model.secrets_at_rest_key_rotation import parse as parse_keys

    now = parse_keys(record.encryption)
    return now.settled, len(now.providers)


def _describe(host, record):
    facts = ("certificates", "authorities", "mesh key", "updated", "upgraded", "restored volume")
    return {
        "running": host.world.machines._machine(host.name).running,
        "data": toy.data_of(host),
        "trusts only its pods' token key": toy.token_keys(host)["trusted"] == [toy.token_signer(host)],
        "has the first tokens": toy.token_signer(host) == toy.FIRST,
        "etcd": list(toy.voters(host)),
        "registered": list(host.members()),
        "version": host.has(toy.VERSION) and host.text(toy.VERSION),
        "peers": sorted(name for name, other in host.others().items() if toy.is_peer(host, other)),
        "peer files": len(toy.toy._peers(host)),
        "images": sorted(host.facts.get("images", {})),
        "timer": sorted(path for path in host.files if "sloth-backup" in path),
        "guests": sorted(path for path in host.files if "guests" in path),
        "ssh keys": [key in record.ssh_public_key for key in host.facts["ssh keys"]],
        **{fact: host.facts.get(fact) for fact in facts},
    }


class _Backups:
    """Two real backups: the older is at the cluster's place, and a node returns the newer when it is asked for one."""

    content = "revision=42 hash=123456 keys=9"

    def __init__(self, spool):
        self.spool = spool

    @property
    def newer(self):
        return max(path.name for path in self.spool.iterdir()).partition(".")[0]


def build(directory, monkeypatch, *, control=3):
    """Create the cluster, with an addon, a loaded image and a backup. Tests work on copies of the directory."""
    world = DegradedCluster(directory, control=control).install(monkeypatch)
    world.must("up")
    record = world.state.load()
    own_key = {"host_keys": (record.node(AT_HOME).boot_public_key,), "boot_key": None, "boot_public_key": ""}
    world.state.save(with_keys(record.with_node(AT_HOME, **own_key), keys()))
    for content, name in IMAGES.items():
        (directory / f"{name.partition('/')[2].partition(':')[0]}.tar").write_bytes(content)
    world.must("images load old.tar")
    site = Site(directory / "site")
    clock = site.root / "bin/date"
    clock.write_text('#!/bin/sh\n[ "$*" = "-u +%s" ] && exec echo $(($(/bin/date +%s) - 60))\nexec /bin/date "$@"\n')
    clock.chmod(0o755)
    site.make()
    shutil.copytree(site.spool, directory / "data/backups/shop")
    clock.unlink()
    site.make()
    shutil.copytree(site.spool, world.backups.spool)
    shutil.rmtree(site.root)
    world.must("up")
    world.api.close()
    for host in world.living().values():
        host.ran.clear()
        host._save()
    world.tick("built")
    return directory
