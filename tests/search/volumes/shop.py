"""A toy cluster with real volumes and the fake API server.

A backup's etcd snapshot holds the fake API's volumes and claims.
"""

import io
import json
import shlex
import shutil
import tarfile
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest
from typer.testing import CliRunner

from sloth import registry
from sloth.backup.state_entries import get_current_keys, with_keys
from sloth.cli.main import app
from sloth.errors import ConnectError, Interrupted
from sloth.kube import Client
from sloth.phases.volumes.migration.record_pvc_directories import MARKS
from sloth.runtime import kube_transport_for_phases
from sloth.ssh import download
from sloth.testing.kube import FakeKube
from tests.cli.volumes.conftest import HOSTNAME, Storage, affinity
from tests.kube.addons.toy import Session
from tests.search.volumes.disks import Disks, make_connector
from tests.unit.backup.material import keys
from tests.unit.commands import restore_flow, toy
from tests.unpacking import read_copy


class Shop(Disks):
    """cp-1, work-1 and work-2 are up. `history` has each command with its output."""

    def __init__(self):
        super().__init__()
        self.history = []
        self.killed = False
        self._kill_when = None
        self._numbers = count(1)
        (self.home / "passphrase").write_text("what only the operator knows")
        self._fake = self.enter_context(FakeKube())
        self.api = self.enter_context(Client(self._fake.connection))
        self.storage = Storage(self.api, self.root)
        self._install(self.enter_context(pytest.MonkeyPatch.context()))
        backup = {"schedule": "never", "to": f"file://{self.place}", "keep": {"last": 1, "hourly": 0, "daily": 0, "weekly": 0}}
        self.world.spec.write_text(self.world.spec.read_text() + f"  backup: {json.dumps(backup)}\n")
        assert self.run("up").exit_code == 0, self.history
        self.world.state.save(with_keys(self.world.state.load(), keys()))
        # Tells sloth the provisioner's folder, which a real cluster has in its spec.
        self.storage.volume("deleted", {"local": {"path": f"{self.root}/pvc-0"}, **affinity("cp-1")}, phase="Released")

    def run(self, line, kill_when=None):
        """Run a command. From the first step for which `kill_when(title)` holds, every step fails."""
        self._kill_when, self.killed = kill_when, False
        done = CliRunner().invoke(app, shlex.split(line), prog_name="sloth")
        self._kill_when = None
        self.job.wait()
        if self.killed:  # a killed process cleans nothing up
            shutil.rmtree(self.place)
            (self.home / "place-at-kill").rename(self.place)
        self.history.append(f"$ sloth {line}\n{done.output[-1500:]}exit {done.exit_code}")
        assert done.exit_code not in (1, 70), done.output
        return done

    def ask(self, line):
        """Return the data of a command's JSON output."""
        return json.loads(self.run(f"{line} --output json").stdout).get("data") or {}

    def export(self):
        """Export the state to a file that outlives the laptop, and return that file."""
        file = self.home / f"export-{next(self._numbers)}.sloth"
        assert self.run(f"state export {file} --passphrase-file {self.home}/passphrase").exit_code == 0
        return file

    def take_new_laptop(self, export):
        """Delete all that the operator's machine has, and import an export."""
        for folder in ("data", "home", "cache"):
            shutil.rmtree(self.home / folder, ignore_errors=True)
        for file in ("sloth.yaml", "sloth.lock"):
            (self.home / file).unlink(missing_ok=True)
        return self.run(f"state import {export} --passphrase-file {self.home}/passphrase")

    def open_by_hand(self, copy):
        """Decrypt a volume's copy without sloth, with the record's backup key. Return the names of its files."""
        packed = read_copy(Path(copy), get_current_keys(self.world.state.load()).key)
        with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
            return {Path(entry.name).name for entry in archive if entry.isfile()}

    def break_kubelet(self, node):
        """Make a node NotReady. Its containers go on, so it hands no volume over."""
        self.world.host(node).facts["users"] = "4711"
        self.api.patch("nodes", node, {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}, subresource="status")

    def forget_marks(self):
        """Leave the nodes as a release does that marks no folders."""
        for node in self.world.living():
            (self.disk(node) / Path(MARKS).name).unlink(missing_ok=True)

    def has_api(self):
        return any(host.has(restore_flow.API) for host in self.world.living().values())

    def schedulable(self):
        """List the workers on which a pod can run."""
        nodes = [node["metadata"]["name"] for node in self.api.list("nodes") if not node["spec"].get("unschedulable")]
        members = [name for name, host in self.world.living().items() if host.has(restore_flow.MEMBER)]
        return [name for name in nodes if name in members and name != "cp-1" and self.has_api()]

    def provision(self, claim, node):
        """Give a claim an empty volume, named as local-path-provisioner names it."""
        name = f"pvc-{next(self._numbers):08}-0000-0000-0000-000000000000"
        folder = f"{name}_default_{claim}"
        (self.disk(node) / "volumes" / folder).mkdir(parents=True)
        spec = {
            "capacity": {"storage": "1Gi"},
            "persistentVolumeReclaimPolicy": "Delete",
            "claimRef": {"namespace": "default", "name": claim},
            "local": {"path": str(self.root / folder)},
            **affinity(node),
        }
        notes = {"pv.kubernetes.io/provisioned-by": "rancher.io/local-path"}
        self.storage.create("PersistentVolume", name, spec, annotations=notes)
        if claim in self.storage.names("pvc"):
            self.api.delete("pvc", claim)
        self.storage.create("PersistentVolumeClaim", claim, {"volumeName": name})

    def claims(self):
        """Map each bound claim to its node and the name of its folder."""
        volumes = {item["metadata"]["name"]: item["spec"] for item in self.api.list("pv")}
        found = {}
        for claim in self.api.list("pvc"):
            if spec := volumes.get(claim["spec"].get("volumeName")):
                [term] = spec["nodeAffinity"]["required"]["nodeSelectorTerms"]
                found[claim["metadata"]["name"]] = (term["matchExpressions"][0]["values"][0], Path(spec["local"]["path"]).name)
        return found

    def read(self, claim):
        """Return the files that a pod would see; None without a folder."""
        return self.folders().get(self.claims().get(claim))

    def write(self, claim):
        """Add a file to a claim, and return its name."""
        node, folder = self.claims()[claim]
        name = f"{claim}-{next(self._numbers)}"
        (self.disk(node) / "volumes" / folder / name).write_text(name)
        return name

    def _install(self, patch):
        self._install_disks(patch)
        patch.chdir(self.home)
        patch.setenv("COLUMNS", "400")
        patch.setattr(restore_flow, "HANDLERS", [*self._handlers(), *restore_flow.HANDLERS])
        self.world = restore_flow.RestoringWorld(self.home, self._tick, name="shop").install(patch)
        distribution = restore_flow.Saving()
        patch.setattr(registry, "distribution", lambda _: distribution)
        patch.setattr(kube_transport_for_phases, "KubeTransport", lambda *_, **__: SimpleNamespace(open=self._open_api))
        patch.setattr(download, "Connector", make_connector(self.open_download))
        patch.setattr(
            "sloth.cluster.back_up_replaced_node_volumes.generate_backup_keys", lambda _: keys()
        )  # an RSA key takes a second

    def _handlers(self):
        return [
            (r"toy restore", self._restore),
            (r"toy found", self._found),
            (r"toy (join|revive)", self._join),
            (r"toy dismiss (\S+)", self._dismiss),
            (r"toy kubectl get persistentvolumes .*", self.storage.as_kubectl),
            *super()._handlers(),
        ]

    def open_download(self, node):
        self._tick(f"{node}: download")
        return super().open_download(node)

    def _dump(self):
        return {kind: list(self.api.list(kind)) for kind in ("pv", "pvc")}

    def _tick(self, title):
        if self._kill_when is None:
            return
        if not self.killed and self._kill_when(title):
            self.killed = True
            self.job.wait()
            self.place.mkdir(parents=True, exist_ok=True)
            shutil.copytree(self.place, self.home / "place-at-kill")
        if self.killed:
            raise Interrupted("run/interrupted", f"killed at: {title}", hint="sloth up")

    def _open_api(self, _kubeconfig, _endpoints, dry_run=False, **_):
        if not self.has_api():
            raise ConnectError("kube/unreachable", "no API server responds", hint="sloth status")
        return Session(self._fake.connection, dry_run)

    def _restore(self, host, match):
        self._load(json.loads(host.read(restore_flow.UNPACKED)))
        return restore_flow._restore(host, match)

    def _found(self, host, match):
        self._load({"pv": [], "pvc": []})
        return toy._found(host, match)

    def _load(self, snapshot):
        for kind in ("pv", "pvc", "nodes"):
            for name in self.storage.names(kind):
                self.api.delete(kind, name)
        for short, kind in (("pv", "PersistentVolume"), ("pvc", "PersistentVolumeClaim")):
            for item in snapshot[short]:
                name = item["metadata"]["name"]
                self.storage.create(kind, name, item["spec"], annotations=item["metadata"].get("annotations", {}))
                self.api.patch(short, name, {"status": item.get("status", {})}, subresource="status")
        for item in snapshot["pv"]:  # etcd brings back an object's age too
            stored = self._fake.state.objects["", "persistentvolumes", "", item["metadata"]["name"]]
            stored["metadata"]["creationTimestamp"] = item["metadata"]["creationTimestamp"]
        self._register("cp-1")

    def _join(self, host, match):
        self._register(host.name)
        return toy._join(host, match)

    def _register(self, name):
        if name not in self.storage.names("nodes"):
            self.storage.create("Node", name, {}, labels={HOSTNAME: name})

    def _dismiss(self, host, match):
        if match[1] in self.storage.names("nodes"):
            self.api.delete("nodes", match[1])
        return toy._evict(host, match)
