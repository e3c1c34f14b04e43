"""Toy machines with real disks below the real Kubernetes control plane. The parts come from the other suites."""

import json
import os
import re
import subprocess
from base64 import b64encode
from copy import deepcopy
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
import yaml

from sloth.errors import ConnectError
from sloth.model.maintenance_settings import MAINTENANCE_STATE_FILE
from sloth.model.node_step_types import Result
from sloth.node_setup.maintenance.install_and_remove_steps import SECRETS
from sloth.ssh.keys import parse_private_key, strip_key_comment
from tests.degraded_cluster import toy
from tests.degraded_cluster import world as degraded
from tests.maintenance_windows.stage import StagedUpkeep
from tests.search.together.kube import Kube, Kubelet
from tests.search.volumes.disks import Disks
from tests.unit.commands import restore_flow, toy_nodes, toy_state
from tests.unit.commands import toy as plain_toy
from tests.unit.commands.toy_api import HELD
from tests.unit.commands.toy_update import override

DAY = 86400


class Cordon:
    """What toy hosts know of a node's cordon, read from and written to the real Node."""

    def __init__(self, client, name):
        self._client, self._name = client, name

    def __getitem__(self, key):
        (node,) = self._client.look_up([(self._client.resource("nodes"), None, self._name)])
        meta, spec = (node["metadata"], node["spec"]) if node else ({}, {})
        return {"unschedulable": spec.get("unschedulable", False), "held": meta.get("annotations", {}).get(HELD, "")}[key]

    def update(self, *, unschedulable, held):
        change = {"metadata": {"annotations": {HELD: held or None}}, "spec": {"unschedulable": unschedulable or None}}
        self._client.patch("nodes", self._name, change)


class Machines(degraded.DegradedCluster):
    """The hosts of tests/degraded_cluster. `equip` gets each new host, and `personal_keys` are the team's public SSH keys."""

    def __init__(self, directory, stage, equip):
        super().__init__(directory)
        self.stage, self._equip, self.personal_keys = stage, equip, []
        self._addresses = {}

    def host(self, name):
        host = super().host(name)
        if not hasattr(host, "is_equipped"):
            host.is_equipped = True
            self._equip(host)
        return host

    def mesh_address(self, name):
        """Remember the address, because etcd still lists a member whose machine is deleted."""
        if name in self.living():
            self._addresses[name] = super().mesh_address(name)
        return self._addresses[name]

    def open(self, login):
        if login.key is None:
            login = replace(login, key=self.personal_keys[0].private)
        return super().open(login)

    def opens(self, key, name):
        own = [strip_key_comment(pair.public) for pair in self.personal_keys]
        return f"ssh-ed25519 {parse_private_key(key).get_base64()}" in own or super().opens(key, name)

    def tick(self, _what):
        """Let Kubernetes see the nodes as the control plane does."""
        with self.lock:
            hosts = self.living()
            server = next((host for name, host in hosts.items() if self.is_on(name) and name in toy.healthy(host)), None)
            names = server.members() if server else self.stage.kubelets
            ready = toy.fellows(server) if server else ()
            kubelets = {name: Kubelet(True, hosts[name].directory, self.mesh_address(name)) for name in ready}
            self.stage.set_kubelets({name: kubelets.get(name, Kubelet()) for name in names})

    def require_api(self, logins):
        """Raise what sloth's route through SSH would raise if none of these nodes leads to an API server."""
        with self.lock:
            failures = []
            for login in logins:
                try:
                    self.reach(login)
                except ConnectError as error:
                    failures.append(error)
                    continue
                if toy.healthy(self.host(login.node)):
                    return
            raise next(iter(failures), ConnectError("kube/unreachable", "no API server responds", hint="sloth status"))


class World(Disks):
    """Everything but the operators' computers. `full` has the directories of the disks that are nearly full."""

    def __init__(self):
        super().__init__()
        (self.home / "site/bin/date").unlink()
        self.place.mkdir()
        (self.place / ".sloth-backups").touch()
        self.scratch = Path(self.enter_context(TemporaryDirectory(prefix="kube-")))
        self.kube = Kube(self.scratch, self.root)
        self.callback(self.kube.close)
        self.api, self.full, self._saved = self.kube.client, set(), None
        patch = self.enter_context(pytest.MonkeyPatch.context())
        patch.setattr(degraded, "AT_HOME", "")
        patch.setattr(plain_toy, "ADMIN", self.write_kubeconfig(self.kube.token))
        patch.setattr(toy_nodes, "node", lambda _host, name: Cordon(self.api, name))
        self._install_disks(patch)
        self.world = Machines(self.home, self.kube, self._equip)
        self.world.monkeypatch = patch
        self.upkeep = StagedUpkeep(self.world, webhook=None)

    def write_kubeconfig(self, token, namespace="default"):
        document = yaml.safe_load(self.kube.kubeconfig(namespace).read_text())
        document["users"][0]["user"]["token"] = token
        cluster = document["clusters"][0]["cluster"]
        cluster["certificate-authority-data"] = b64encode(Path(cluster.pop("certificate-authority")).read_bytes()).decode()
        return yaml.safe_dump(document)

    def save(self):
        """Remember the present cluster, for `reset`."""
        subprocess.run(["cp", "-a", self.home, self.scratch / "saved"], check=True)
        hosts = {name: (host.files, host.facts) for name, host in self.world.living().items()}
        self._saved = (self.kube.dump(), deepcopy((hosts, self.world.shared)))

    def reset(self):
        world, (dump, memory) = self.world, self._saved
        self.job.stop()
        with world.lock, self.kube.lock:
            self.kube.load(dump)
            subprocess.run(["sh", "-c", 'rm -rf "$0"/* && cp -a "$1"/. "$0"', self.home, self.scratch / "saved"], check=True)
            hosts, world.shared = deepcopy(memory)
            world.hosts.clear()
            world.dead.clear()
            world.machines = degraded.Machines(self.home, after=world.tick)
            for name, (files, facts) in hosts.items():
                world.host(name).files, world.host(name).facts = files, facts
            self.full.clear()
            self.upkeep.published, self.upkeep.own_reboot = 0, ""
            world.tick("reset")

    def pass_minute(self):
        """Let the locks of killed processes expire."""
        for host in self.world.living().values():
            lock = toy_state.lock_of(host)
            for file in (lock, toy_state.reservation_of(lock)):
                if file.exists():
                    file.write_text(f"0 {file.read_text().partition(' ')[2]}")

    def age_maintenance(self, *, is_new_window=False):
        """Move the times that maintenance remembers into the past."""
        for host in self.world.living().values():
            if host.has(MAINTENANCE_STATE_FILE):
                state = json.loads(host.text(MAINTENANCE_STATE_FILE))
                state["rebooted"] = {name: at - 3600 for name, at in state["rebooted"].items()}
                state["window"] = max(0, state["window"] - DAY * is_new_window)
                host.write(MAINTENANCE_STATE_FILE, f"{json.dumps(state)}\n", 0o600)

    def find_workplace(self, node):
        """Return the directories with a control-plane node's state replica and secrets."""
        host = self.world.host(node)
        secrets = host.directory / "secrets"
        secrets.mkdir(exist_ok=True)
        for path in host.files:
            if path.startswith(f"{SECRETS}/"):
                (secrets / Path(path).name).write_bytes(host.read(path))
        return toy_state.folder_of(host), secrets

    def list_servers(self):
        with self.world.lock:
            return sorted(name for name in self.world.living() if name.startswith("cp-") and self.world.is_on(name))

    def _equip(self, host):
        self.upkeep.equip(host)
        host.facts |= dict.fromkeys(("have", "booted"), self.upkeep.published)  # a new machine has all updates
        inspect = next(handler for pattern, handler in host.handlers if pattern.pattern.startswith("uname"))
        of_disks = [(pattern, handler) for pattern, handler in super()._handlers() if "authorized_keys" not in pattern]
        lineage = self._site.data.with_suffix(".lineage")
        own = [
            (r"uname -s -r -m.*cat toy-probe.*", lambda host, match: self._with_free_space(host, inspect(host, match))),
            (r"toy restore", self._restore),
            (r"curl -sk -m 3 -o /dev/null https://(\S+):10250/healthz", self._ask_kubelet),
            (rf"{toy.KUBE} get node \S+ --ignore-not-found .*", self._run),
            (r"etcdctl put /sloth/lineage (\w+) .*", lambda _, match: lineage.write_text(match[1]) and None),
            (r"toy upgrade (\S+)", lambda host, match: host.write(toy.VERSION, match[1])),
            (r"until (sh /etc/sloth/backup/backup --send); do .*", self._back_up_on_schedule),
            (r"mkdir -p -m 0700 \S+ && echo unfinished >\S+/host|.*/var/lib/sloth/inventory/setup.*", lambda *_: None),
            (r"(\{ )?grep -v '\^ \*#' .*authorized_keys.*", lambda *_: None),  # the team's key
            (r"sh -c '# Prints a process of each container .*", self._list_users),
            (r"at=.* df -Pk .*", lambda host, _: f"100000000 {300 if host.directory in self.full else 90000000}"),
            (r"\(\nat=.*a snapshot needs.*", lambda *_: None),
            (rf"{toy.KUBE} get (persistentvolumes|pvc|pods -A|namespaces|\S+ -A -l sloth.dev/(addon|backup-hold)) .*", self._run),
        ]
        for pattern, handler in reversed([*own, *of_disks]):
            override(host, pattern, handler)
        host.on(rf"{toy.KUBE} get .*", self._run)

    def _ask_kubelet(self, _host, match):
        return 0 if any(each.address == match[1] for each in self.kube.kubelets.values()) else 28

    def _run(self, host, match):
        if not toy.healthy(host):
            return Result(exit=1, err="The connection to the server was refused")
        done = self.kube.shell(match[0])
        return Result(exit=done.returncode, out=done.stdout.rstrip("\n"), err=done.stderr)

    def _with_free_space(self, host, facts):
        """A full disk has 1.5 GiB left, which is too little for a new node, and enough for the kubelet."""
        if host.directory not in self.full:
            return facts
        return facts.replace("disk_free=90000", "disk_free=1500").replace("disk./=100000 90000", "disk./=12000 1500")

    def _list_users(self, host, match):
        folder = host.directory / "volumes" / re.search(r"[\w.-]+(?='?$)", match[0])[0]
        with self.kube.lock:
            mounted = [os.fstat(each) for container in self.kube.containers.values() for each in container.mounts.values()]
        return "4711" if folder.exists() and any(os.path.samestat(each, folder.stat()) for each in mounted) else ""

    def _back_up_on_schedule(self, host, match):
        for address in (self.home / "mesh").iterdir():
            address.unlink()
        for name in toy.fellows(host):
            self.job.serve(self.world.host(name), self.world.mesh_address(name))
        return self._back_up(host, [match[1]])

    def _dump(self):
        return self.kube.dump()

    def _restore(self, host, match):
        if refusal := toy._restore(host, match):
            return refusal
        dump, shared = json.loads(host.read(restore_flow.UNPACKED)), self.world.shared
        # A node that has missed this restore must differ from the others, even if an earlier restore gave it its data.
        data = f"restore {len(shared['etcd'])}"
        host.write(toy.DATA, data)
        shared["etcd"][data] = [host.name]
        nodes = [key.rpartition("/")[2] for key in dump if key.startswith("/registry/minions/")]
        shared["registered"][data] = sorted({host.name, *nodes})
        return self.kube.load(dump)

    def has_api(self):
        with self.world.lock:
            return any(toy.healthy(self.world.host(name)) for name in self.list_servers())
