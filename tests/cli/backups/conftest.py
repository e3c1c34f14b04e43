"""A toy cluster whose nodes run the backup programs that sloth gave them: shell, tar, openssl, socat and jq are real."""

import json
import re
import shlex
import shutil
import socket
import subprocess
import time
from contextlib import ExitStack

import pytest

from sloth import registry
from sloth.backup import install_node_programs
from sloth.backup.names import MARK
from sloth.backup.remove_systemd_timer import OWN, UNITS
from sloth.backup.scripts import BASES, LIST_SENT, REPLACED_IN_ETCD, RUN, SPOOL
from sloth.backup.state_entries import with_keys
from sloth.kube import Client
from sloth.runtime import kube_transport_for_phases
from sloth.runtime.load_spec_and_state import data_root
from sloth.ssh import download
from sloth.testing.kube import FakeKube
from tests.backup_job import BackupJob
from tests.cli.volumes.conftest import HOSTNAME, Storage, run_shell
from tests.kube.addons.toy import Session
from tests.kube.workloads.conftest import eventually
from tests.ports import free_port
from tests.unit.backup.material import Site, keys
from tests.unit.commands import restore_flow
from tests.unit.ssh.ssh_server import Server
from tests.unpacking import let_toys_unpack

SERVER_UNIT = f"{UNITS}/sloth-backup-volumes.service"


class Shop:
    """cp-1 and work-1. Their mesh is loopback, and etcd is that of `Site`."""

    schedule = None  # for specs that name none
    prunes = True  # without it, the nodes delete no backup, so that the test decides what is deleted

    def __init__(self, world, storage, folder, stack, patch):
        self.world, self.storage, self.folder, self.stack = world, storage, folder, stack
        self.site = Site(folder / "cp-1")
        self.place = folder / "place"
        self.place.mkdir()
        (self.place / MARK).write_text("mounted")
        self.base_spec = world.spec.read_text()
        self.clock = int(time.time()) - 300
        self.job = BackupJob(folder, self.site, storage.client, stack, patch)
        self.add_program = self.job.add_program
        # Names have whole seconds, so each backup gets a time of its own.
        self.add_program("date", '[ "$*" != "-u +%s" ] || exec echo "$TAKEN"; exec /bin/date "$@"')
        # The loop that stores snapshots during a long backup keeps the output open until its pause ends.
        self.add_program("sleep", '[ "$1" != 10 ] && exec /bin/sleep "$@"')

    def configure(self, **backup):
        if self.schedule:
            backup.setdefault("schedule", self.schedule)
        self.world.spec.write_text(f"{self.base_spec}  backup: {json.dumps({'to': f'file://{self.place}', **backup})}\n")

    def claim(self, name, node="work-1", **settings):
        self.storage.local(name, node, **settings)
        (self.storage.folder / name / "rows").write_text(f"rows of {name}")
        return self.storage.folder / name

    def localize(self, node, text):
        return self.job.localize(node, text)

    def shell(self, node, command):
        """Run a command on the files that sloth has put on that node."""
        self.site.data.with_suffix(".replaced").write_text("\n".join(self.list_revoked()))
        self.clock += 1
        if not self.prunes:
            self.world.host(node).files.pop(f"{OWN}/prune", None)
            self.job.shell(self.world.host(node), f"rm -f {OWN}/prune")
        return self.job.shell(self.world.host(node), command, ETCD_DATA=str(self.site.data), TAKEN=str(self.clock))

    def list_revoked(self):
        """The toy keeps these keys of etcd as files."""
        return [path for path in self.world.host("cp-1").files if path.startswith(REPLACED_IN_ETCD)]

    def command_of(self, node, unit):
        return re.search(r"^ExecStart=(.*)", self.world.host(node).text(unit), re.MULTILINE)[1]

    def change_machine(self):
        """Forget what this machine has seen at the place."""
        shutil.rmtree(data_root(self.world.options) / "seen")

    def start_worker(self):
        self.shell("work-1", "true")
        words = shlex.split(self.localize("work-1", self.command_of("work-1", SERVER_UNIT)))
        server = self.stack.enter_context(subprocess.Popen(words, stderr=subprocess.DEVNULL))
        self.stack.callback(server.terminate)
        eventually(_listens)
        return server

    def read_log_report(self):
        return self.shell("cp-1", f"cat {RUN}/wal/reports/*").out

    def fire_timer(self):
        return self.shell("cp-1", self.command_of("cp-1", f"{UNITS}/sloth-backup.service"))


def _listens():
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", install_node_programs.VOLUMES_PORT)) == 0


@pytest.fixture(autouse=True)
def default_schedule(monkeypatch):
    """Most tests are about manual backups, or name a schedule. test_defaults.py overrides this fixture."""
    monkeypatch.setattr(Shop, "schedule", "never")


@pytest.fixture
def world(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    made = restore_flow.RestoringWorld(tmp_path, control=1, workers=1, name="shop").install(monkeypatch)
    distribution = restore_flow.Saving()
    monkeypatch.setattr(registry, "distribution", lambda _name: distribution)
    return made


@pytest.fixture
def shop(world, sloth, monkeypatch, tmp_path):
    with ExitStack() as stack:
        fake = stack.enter_context(FakeKube())
        storage = Storage(stack.enter_context(Client(fake.connection)), tmp_path / "volumes")
        storage.folder.mkdir()
        made = Shop(world, storage, tmp_path, stack, monkeypatch)

        class Transport:
            def open(self, _kubeconfig, _endpoints, dry_run=False, **_):
                return Session(fake.connection, dry_run)

        class Node(Server):
            def execute(self, channel, command):
                super().execute(channel, made.localize("cp-1", command.removeprefix("sudo -n ")))

        class Connector(download.Connector):
            def connect(self, login):
                server = Node(tmp_path)
                stack.callback(server.close)
                return super().connect(server.login(node=login.node))

        handlers = [
            *made.job.handlers,
            (
                rf"(test ! -e \S+ \|\| )?sh {OWN}/(backup|send|volumes).*|cat {SPOOL}/\S+|{re.escape(LIST_SENT)}|rm -f {BASES}",
                lambda host, match: made.shell(host.name, match[0]),
            ),
            (r"\[ ! -d \S+/backup/stored \] .*", lambda host, match: made.shell(host.name, match[0])),
            (r"toy kubectl get persistentvolumes .*", storage.as_kubectl),
            (r"\[ -e .*\necho end 2>/dev/null", run_shell),
            (r"umask 077; rm -rf \S+/verify .*", lambda *_: None),
            (r"sh -c '# Restores a snapshot.*", lambda *_: "revision=42 hash=123456 keys=9"),
        ]
        monkeypatch.setattr(restore_flow, "HANDLERS", [*handlers, *restore_flow.HANDLERS])
        monkeypatch.setattr(kube_transport_for_phases, "KubeTransport", lambda *_, **__: Transport())
        let_toys_unpack(monkeypatch)
        monkeypatch.setattr(download, "Connector", Connector)
        monkeypatch.setattr(install_node_programs, "VOLUMES_PORT", free_port())
        monkeypatch.setattr("sloth.files.detect_network_file_system.list_mounts", lambda: [(made.place.resolve(), "nfs4")])
        made.configure()
        with monkeypatch.context() as patch:
            patch.setattr("sloth.phases.backup.schedule.generate_backup_keys", lambda _cluster: keys())
            assert sloth("up").exit_code == 0
        world.state.save(with_keys(world.state.load(), keys()))
        for name in world.living():
            storage.create("Node", name, {}, labels={HOSTNAME: name})
            status = {"addresses": [{"type": "InternalIP", "address": "127.0.0.1"}]}
            storage.client.patch("nodes", name, {"status": status}, subresource="status")
        yield made


@pytest.fixture
def data(envelope):
    """Run a command line, check its exit code unless that is None, and return its data."""

    def run(line, code=0):
        found, document = envelope(*shlex.split(line))
        assert code in (None, found), document["errors"]
        return document["data"]

    return run


@pytest.fixture
def gauges(data):
    """Read the metrics as `NAME LABEL…` -> value."""

    def read():
        samples = data("metrics show")["samples"]
        return {" ".join([sample["name"], *list(sample["labels"].values())[1:]]): sample["value"] for sample in samples}

    return read
