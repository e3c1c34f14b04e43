"""A toy cluster whose API server, etcd and backups are real. Its control-plane node is a real shell behind SSH.

No controller runs, so a deletion is played by removing the keys from etcd.
"""

import base64
import json
import os
import shlex
import shutil
import subprocess
import time
from contextlib import ExitStack
from dataclasses import replace

import pytest

from sloth import registry
from sloth.backup.catalogue import choose_backup
from sloth.backup.remove_systemd_timer import OWN
from sloth.backup.scripts import RUN, Origin, program
from sloth.backup.state_entries import with_keys
from sloth.kube import Client
from sloth.kube.wire import Request
from sloth.operations.backup.namespace import read_from_backup, restore_action
from sloth.operations.backup.snapshot import run_reader_script
from sloth.operations.backup.snapshot.read_kubernetes_objects import Snapshot
from sloth.runtime import kube_transport_for_phases
from sloth.ssh import request_response_script
from tests.cli.conftest import envelope, sloth  # noqa: F401
from tests.cli.volumes.conftest import HOSTNAME, run_shell
from tests.kube.addons.toy import Session
from tests.kube.real import OFFLINE_FLAGS, RealKube
from tests.mirrored import find_newest, mirror, newest
from tests.tools import missing
from tests.unit.backup.material import keys
from tests.unit.commands import restore_flow
from tests.unit.ssh.ssh_server import Server

PASSWORD = "correct-horse-battery"


def encode(text):
    return base64.b64encode(text.encode()).decode()


def write_encryption():
    key = {"name": "key1", "secret": base64.b64encode(os.urandom(32)).decode()}
    resources = [{"resources": ["secrets"], "providers": [{"secretbox": {"keys": [key]}}]}]
    return json.dumps({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration", "resources": resources})


@pytest.fixture(scope="session")
def kube(tmp_path_factory):
    """The cluster's API server, which encrypts Secrets with the keys in `folder/encryption`."""
    if not all(map(find_newest, ("kube-apiserver", "etcd", "etcdctl", "etcdutl"))):
        missing("the mirror has no kube-apiserver and etcd: sloth mirror create")
    folder = tmp_path_factory.mktemp("kube")
    for tool in ("etcdctl", "etcdutl"):
        (folder / tool).symlink_to(newest(tool))
    (folder / "encryption").write_text(write_encryption())
    flags = (f"--encryption-provider-config={folder}/encryption", "--watch-cache=false", *OFFLINE_FLAGS)
    server = RealKube(folder, flags=flags)
    server.mirror = mirror()  # the toy world has another
    yield server
    server.stop()


class Shop:
    """The cluster, with the namespace `name`."""

    def __init__(self, kube, client, folder, name):
        self.kube, self.client, self.folder, self.name = kube, client, folder, name
        self.place = folder / "backups"
        self.place.mkdir()
        self.reading = folder / "reading"
        self.clock = int(time.time()) - 300

    def create(self, kind, name, api="v1", meta=None, **fields):
        resource = self.client.resource(f"{api}/{kind}")
        metadata = {"name": name, **({"namespace": self.name} if resource.namespaced else {}), **(meta or {})}
        return self.client.create({"apiVersion": api, "kind": kind, "metadata": metadata, **fields})

    def get(self, kind, name):
        return self.client.get(kind, name, self.name)

    def names(self, kind):
        return [item["metadata"]["name"] for item in self.client.list(kind, self.name)]

    def etcd(self, *words):
        command = [self.kube.folder / "etcdctl", f"--endpoints=127.0.0.1:{self.kube.etcd_port}", *words]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout

    def list_keys(self):
        """Return the revision of each key."""
        found = json.loads(self.etcd("get", "/registry/", "--prefix", "--keys-only", "-w", "json"))["kvs"]
        return {base64.b64decode(each["key"]).decode(): each["mod_revision"] for each in found}

    def delete_namespace(self):
        for service in self.names("services"):  # which frees its address and ports
            self.client.delete("services", service, self.name)
        own = [key for key in self.list_keys() if f"/{self.name}/" in key or key == f"/registry/namespaces/{self.name}"]
        script = "\n" + "".join(f"del {key}\n" for key in own) + "\n\n"
        command = [self.kube.folder / "etcdctl", f"--endpoints=127.0.0.1:{self.kube.etcd_port}", "txn"]
        subprocess.run(command, input=script, capture_output=True, text=True, check=True)

    def back_up(self, file=""):
        """Run the nodes' backup program. Returns the backup's name."""
        own, run = self.folder / "own", self.folder / "run"
        own.mkdir(exist_ok=True)
        (own / "certificate.pem").write_text(keys().certificate)
        (own / "sign.pem").write_text(keys().signing_key.reveal())
        self.clock += 1  # names have whole seconds
        origin = Origin(
            cluster="shop",
            node="cp-1",
            distribution="kubeadm",
            kubernetes="v1.36.3",
            etcd_flags=f"--endpoints=127.0.0.1:{self.kube.etcd_port}",
            paths=[file or f"{self.kube.folder}/encryption"],
        )
        text = program(origin).replace(OWN, str(own)).replace(RUN, str(run)).replace("$(date -u +%s)", str(self.clock))
        text = text.replace("PATH=/usr/local/bin:", f"PATH={self.kube.folder}:")
        name = subprocess.run(["sh", "-c", text], capture_output=True, text=True, check=True).stdout.strip()
        shutil.copytree(run / "spool", self.place, dirs_exist_ok=True)
        return name


class WithPrograms(restore_flow.Saving):
    """The toy, whose nodes have the programs of this folder."""

    def __init__(self, folder):
        self.folder = folder

    def scratch_etcd(self, cluster):
        return f"etcd={self.folder}/etcd", ":"

    def scratch_api_server(self):
        return f"server={self.folder}/kube-apiserver", ":"

    def encryption_file(self):
        return f"{self.folder}/encryption"

    def read_encryption(self, text):
        raise NotImplementedError


@pytest.fixture
def world(tmp_path, monkeypatch, kube):
    monkeypatch.chdir(tmp_path)
    made = restore_flow.RestoringWorld(tmp_path, control=1, workers=1, name="shop").install(monkeypatch)
    distribution = WithPrograms(kube.folder)
    monkeypatch.setattr(registry, "distribution", lambda _name: distribution)
    return made


@pytest.fixture
def shop(kube, world, sloth, monkeypatch, tmp_path):  # noqa: F811
    with ExitStack() as stack:
        client = stack.enter_context(Client(kube.connection))
        made = Shop(kube, client, tmp_path, f"shop-{os.urandom(3).hex()}")

        class Transport:
            def open(self, _kubeconfig, _endpoints, dry_run=False, **_):
                return Session(kube.connection, dry_run)

        class Connector(request_response_script.Connector):
            def connect(self, login):
                server = Server(tmp_path, path=str(kube.folder))
                stack.callback(server.close)
                return super().connect(server.login(node=login.node))

        handlers = [
            (r"toy kubectl get persistentvolumes .*", lambda *_: "end"),
            (r"(sh -c '# Prints the state of each path|du -sxk) .*", run_shell),
        ]
        monkeypatch.setattr(restore_flow, "HANDLERS", [*handlers, *restore_flow.HANDLERS])
        monkeypatch.setattr(kube_transport_for_phases, "KubeTransport", lambda *_, **__: Transport())
        monkeypatch.setattr(request_response_script, "Connector", Connector)
        monkeypatch.setattr(request_response_script, "with_accepted_user", lambda login, _wire: replace(login, sudo=False))
        monkeypatch.setattr(run_reader_script, "RUN", str(made.reading))
        world.spec.write_text(f"{world.spec.read_text()}  backup: {{schedule: never, to: 'file://{made.place}'}}\n")
        assert sloth("up").exit_code == 0
        world.state.save(with_keys(world.state.load(), keys()))
        for name in world.living():
            client.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": {HOSTNAME: name}}})
        made.create("Namespace", made.name, meta={"labels": {"team": "shop"}})
        made.create("Secret", "db", data={"password": encode(PASSWORD)})
        yield made
        made.delete_namespace()


@pytest.fixture
def run(envelope):  # noqa: F811
    """Run a command line that ends with this error code, or well. Returns the document."""

    def run_line(line, error=""):
        _, document = envelope(*shlex.split(line))
        assert [each["code"] for each in document["errors"]] == ([error] if error else []), document["errors"]
        return document

    return run_line


@pytest.fixture
def back_up(shop, monkeypatch):
    """Make a backup, whose objects are read from the living server in order to save the start of another."""

    def make():
        name = shop.back_up()
        snapshot = Snapshot(shop.list_keys(), start=lambda: None, get=lambda path: shop.client.send(Request("GET", path)).body)
        found = read_from_backup._read_namespace(snapshot, None, shop.name, {}, is_named=True)

        def find(context, place, _namespace, backup, **_):
            shop.asked_for = backup
            return read_from_backup.SavedNamespace(
                **{**vars(found), "manifest": choose_backup(place, "shop", context.record, name)}
            )

        monkeypatch.setattr(restore_action, "find_namespace", find)
        return name

    return make


@pytest.fixture
def restore(shop, run):
    """Restore, and return the action and note of each object."""

    def run_restore(flags="--yes", error=""):
        data = run(f"backup restore --namespace {shop.name} {flags}", error)["data"]
        return {f"{each['kind']} {each['name']}": (each["action"], each["note"]) for each in (data or {}).get("objects", ())}

    return run_restore
