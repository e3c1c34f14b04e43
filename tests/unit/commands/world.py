"""The real verbs, state, config and engine on toy machines: only registry's plugins and the SSH transport are replaced."""

from __future__ import annotations

import json
import threading
from pathlib import Path
from types import SimpleNamespace

from sloth import registry
from sloth.addon_manager import select_and_order_addons
from sloth.contracts.provider import Provider
from sloth.errors import ConnectError
from sloth.kube import threads
from sloth.model.common_command_options import Options
from sloth.node_setup import state_copy
from sloth.runtime import kube_transport_for_phases
from sloth.runtime.state_sync import lock_between_computers
from sloth.runtime.terminal_prompts_and_progress import with_terminal_user
from sloth.ssh import step_batch_session as ssh
from sloth.ssh.keys import fingerprint, strip_key_comment
from sloth.state.file_store import StateFile
from sloth.testing import FakeMachines
from tests.unit.commands import toy_nodes, toy_state
from tests.unit.commands.toy import Toy, ToyHost
from tests.unit.commands.toy_api import ToyApi

SPEC = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: {name}}}
spec:
  protect: {protect}
  pools:
    - {{name: cp, role: control-plane, provider: local, count: {control}}}
    - {{name: work, role: worker, provider: local, count: {workers}}}
"""


class ToyProvider(Provider):
    """Machines that are kept in a directory."""

    name = "local"
    runs_here = True

    def __init__(self, world) -> None:
        self._world = world

    def options_schema(self):
        return {"provider": {"type": "object", "properties": {}}, "pool": {"type": "object", "properties": {}}}

    def check(self, spec):
        return ()

    def machines(self, spec, emit, delivery):
        return self._world.machines


class ToySession:
    """A connection to a host, which counts its round trips."""

    def __init__(self, host: ToyHost) -> None:
        self._host = host
        self.round_trips = 0

    def run(self, steps):
        self.round_trips += 1
        return self._host.run(steps)

    def close(self):
        pass


class World:
    """One directory with a spec, machines, hosts and sloth's own data; `tick` hears of everything that was done."""

    def __init__(self, directory: Path, tick=lambda _what: None, *, control=1, workers=2, name="demo") -> None:
        self.directory = directory
        self.name = name
        self.lock = threading.RLock()  # hosts look at each other
        self._tick = tick
        self.hosts: dict[str, ToyHost] = {}
        self.refused: set[str] = set()  # nodes that do not answer
        self.spec = directory / "sloth.yaml"
        if not self.spec.exists():
            self.write(control=control, workers=workers)
        self.machines = FakeMachines(directory, after=self.tick)

    def write(self, *, control=1, workers=2, protect="false"):
        self.spec.write_text(SPEC.format(name=self.name, control=control, workers=workers, protect=protect))

    def tick(self, what: str) -> None:
        self._tick(what)

    @property
    def options(self) -> Options:
        return with_terminal_user(Options(files=(self.spec,), state_dir=self.directory / "data"))

    @property
    def state(self) -> StateFile:
        from sloth.runtime.load_spec_and_state import state_of

        return state_of(self.options, self.name)

    def host(self, name: str) -> ToyHost:
        """The host behind a node's name: the disk of the machine that it has now."""
        machine = {m.name: m for m in self.machines.survey()}[name]
        if machine.id not in self.hosts:
            place = self.directory / "disks" / f"{name}-{machine.id}"
            place.mkdir(parents=True, exist_ok=True)
            host = ToyHost(name, place, lambda step: self.tick(f"{name}: {step.title}"), self.living)
            self.hosts[machine.id] = host
        return self.hosts[machine.id]

    def cordoned(self, host, name):
        """Whether Kubernetes, as that host knows it, lets no pods onto a node, and for what sloth holds it."""
        node = toy_nodes.node(host, name)
        return node["unschedulable"], node["held"]

    def cordon(self, host, name, cordoned, held):
        """Have it so."""
        toy_nodes.node(host, name).update(unschedulable=cordoned, held=held)

    def emptied(self, host, name):
        """Somebody has seen that no pod is on that node."""

    def living(self) -> dict[str, ToyHost]:
        """All hosts by node name."""
        return {machine.name: self.host(machine.name) for machine in self.machines.survey()}

    def open(self, login):
        """As an SSH transport: the host key that is shown must be one that the login accepts."""
        with self.lock:
            machine = {m.name: m for m in self.machines.survey()}.get(login.node)
            if machine is None or login.node in self.refused:
                raise ConnectError("connect/unreachable", f"{login.node} does not respond", hint="check that the machine runs")
            host = self.host(login.node)
        shown = host.host_key or machine.host_key
        if not any(_is_key(key, shown) for key in login.host_keys):
            raise ConnectError(
                "connect/host-key-mismatch",
                f"{login.node} shows {shown}, known: {login.host_keys}",
                where=login.node,
                hint="sloth up",
            )
        assert login.address == machine.address
        assert login.key is not None
        return ToySession(_Locked(host, self.lock))

    def install(self, monkeypatch) -> World:
        """Have sloth use this world; everything else is real."""
        real = StateFile.save
        provider, toy = ToyProvider(self), Toy()

        def save(state, record):
            is_new_run = record.history and not record.history.saves and (state.load() or record).history != record.history
            saved = real(state, record)
            self.tick("got a run's id" if is_new_run else "saved")
            return saved

        monkeypatch.setattr(StateFile, "save", save)
        monkeypatch.setattr(registry, "provider", lambda name: provider)
        monkeypatch.setattr(registry, "distribution", lambda name: toy)
        monkeypatch.setattr(select_and_order_addons, "catalogue", list)  # no addon is on by default: they have images
        needs = select_and_order_addons.SelectedAddon.needs  # toys run no pod, so an isolated application brings no BusyBox
        monkeypatch.setattr(select_and_order_addons.SelectedAddon, "needs", lambda addon: [] if addon.spec.use else needs(addon))
        monkeypatch.setattr("sloth.addon_manager.select_and_order_addons._find_wait_image", lambda *_: "")
        monkeypatch.setattr(
            "sloth.runtime.run_context.ensure_cloud_requirements", lambda _: None
        )  # toys also stand in for clouds
        monkeypatch.setattr("sloth.runtime.run_context.make_installer", lambda _: None)  # toys run no Python
        monkeypatch.setattr(ssh, "SshTransport", lambda: self)
        monkeypatch.setattr(kube_transport_for_phases, "KubeTransport", lambda *_, **__: ToyApi(self))
        monkeypatch.setattr(threads, "time", SimpleNamespace(sleep=lambda seconds: None))  # of the Kubernetes client
        monkeypatch.setattr(threads, "WIDE", 1)  # one request after the other: every run is the same
        monkeypatch.setattr(lock_between_computers, "RENEWAL", 3600.0)  # likewise
        for name in ("SLOTH_PASSPHRASE", "SLOTH_PASSPHRASE_FILE", "SLOTH_KEYRING", "KUBECONFIG"):
            monkeypatch.delenv(name, raising=False)
        monkeypatch.setenv("SLOTH_DATA_DIR", str(self.directory / "data"))
        monkeypatch.setenv("SLOTH_CACHE_DIR", str(self.directory / "cache"))
        monkeypatch.setenv("HOME", str(self.directory / "home"))
        return self

    def snapshot(self) -> dict[str, object]:
        """What must never change once it is there."""
        record = self.state.load()
        hosts = self.living()
        return {
            "leases": {x.name: [x.mesh_address, x.pod_cidr] for x in record.leases} if record else {},
            "ssh key": record.ssh_public_key if record else "",
            "mesh seed": record.mesh_seed.reveal() if record and record.mesh_seed else "",
            "machines": {m.name: m.id for m in self.machines.survey()},
            "mesh keys": {n: h.text(h.mesh.private_key) for n, h in hosts.items() if h.has(h.mesh.private_key)},
            "members": {n: "yes" for n, h in hosts.items() if h.has("/var/lib/toy/member")},
            "kubeconfig": record.kubeconfig.reveal() if record and record.kubeconfig else "",
        }


def _is_key(accepted, shown):
    return (
        accepted == fingerprint(shown)
        if accepted.startswith("SHA256:")
        else strip_key_comment(accepted) == strip_key_comment(shown)
    )


class _Locked:
    """A host whose batches are done one at a time with all others': they look at each other's disks."""

    def __init__(self, host: ToyHost, lock) -> None:
        self._host = host
        self._lock = lock

    def run(self, steps):
        with self._lock:
            if steps and steps[0].title == state_copy.TITLE:
                return [toy_state.answer(self._host, steps[0]), *(self._host.run(steps[1:]) if steps[1:] else ())]
            return self._host.run(steps)


def lost(then: dict[str, object], now: dict[str, object]) -> list[str]:
    """What was there and is there no more, or is another."""
    found = []
    for what, was in then.items():
        is_ = now[what]
        same = was.items() <= is_.items() if isinstance(was, dict) else was in ("", is_)
        found += [] if same else [f"{what}: {was} became {is_}"]
    return found


def journal(world: World) -> list[dict[str, object]]:
    """The lines of the journal."""
    path = world.directory / "data" / "clusters" / world.name / "journal.jsonl"
    return [json.loads(line) for line in path.read_text().splitlines()] if path.exists() else []
