"""The whole of `sloth backup restore` in place, for the kill harness: three control-plane nodes and a worker, on disk."""

from __future__ import annotations

import atexit
import contextlib
import io
import re
import shutil
import tempfile
from functools import cached_property
from pathlib import Path
from types import SimpleNamespace

import pytest

from sloth import registry
from sloth.backup.scripts import LIST_SENT, RESTORE
from sloth.backup.state_entries import get_last_result, get_unfinished_restore, with_keys
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.etcd.connection_settings import EtcdAccess
from sloth.model.node_step_types import Do
from sloth.operations.backup.action_restore import restore_backup
from sloth.operations.backup.phase_restore import RESTORED_MARKER
from sloth.runtime import kube_transport_for_phases
from tests.backup_job import COMMANDS, BackupJob
from tests.unit.backup.material import Site, keys
from tests.unit.commands.toy import ADMIN, Toy
from tests.unit.commands.world import World
from tests.unit.ssh.ssh_server import Server
from tests.unpacking import let_toys_unpack

SERVERS = ("cp-1", "cp-2", "cp-3")
MEMBER, API, DATA, ASIDE = "/var/lib/toy/member", "/etc/toy/admin.conf", "/var/lib/toy/data", "/var/lib/toy/aside"
LINEAGE = "/var/lib/toy/lineage"
UNPACKED = f"{RESTORE}/restore/etcd.db"


class Saving(Toy):
    """The toy with backups."""

    def etcd_access(self):
        return EtcdAccess(cacert="/ca", cert="/cert", key="/key", data_dir="/data")

    def backup_paths(self):
        return ("/etc/toy/keys",)

    def halt(self, node, cluster):
        yield Do(title="halt", run="toy halt")

    def restore(self, node, cluster, snapshot):
        yield Do(title="restore", run="toy restore")

    def force_alone(self, node, cluster):
        yield Do(title="alone", run="toy alone")

    def revive(self, node, cluster):
        yield Do(title="revive", run="toy revive")

    def scratch_etcd(self, cluster):
        return "etcd=toy", "true"

    def evict(self, server, name, cluster):
        yield Do(title=f"dismiss {name}", run=f"toy dismiss {name}")


def _halt(host, _match):
    if host.has(DATA):
        host.write(ASIDE, host.text(DATA))
    for path in (MEMBER, API, DATA):
        host.files.pop(path, None)


def _restore(host, _match):
    """Refuses what would end in two clusters, or in half of one."""
    others = [name for name, other in host.others().items() if name in SERVERS and name != host.name and other.has(MEMBER)]
    if others or host.has(MEMBER) or not host.has(UNPACKED):
        return 9
    host.write(API, ADMIN, 0o600)
    host.write(DATA, "of the backup")
    host.write(MEMBER, "yes")
    return None


def _unpack(host, match):
    host.files.pop(match[1])
    host.write(UNPACKED, "data")


def _sweep(host, _match):
    for path in [path for path in host.files if path.startswith(RESTORE)]:
        host.files.pop(path)


def _remove_files(host, match):
    for path in match[1].split():
        host.files.pop(path, None)


HANDLERS = [
    (r"\[ -d /etc/sloth/backup \]", lambda *_: None),
    (r"sh /etc/sloth/backup/backup", lambda *_: 1),
    (
        re.escape(f"cat {RESTORED_MARKER} 2>/dev/null"),
        lambda host, _: host.text(RESTORED_MARKER) if host.has(RESTORED_MARKER) else 1,
    ),
    (
        rf"mkdir -p -m 0700 /var/lib/sloth/backup && echo (\S+) >{RESTORED_MARKER}\.new .*",
        lambda host, match: host.write(RESTORED_MARKER, match[1]),
    ),
    (
        r"! ls (?:-d )?(\S+/sloth-backup.*) 2>/dev/null \| grep -q \.",
        lambda host, match: int(any(map(host.has, match[1].split()))),
    ),
    (r"(?:systemctl disable -q --now|for unit in) sloth-backup.*; rm -r?f (.*) && .*", _remove_files),
    (r"systemctl (daemon-reload|[a-z -]+ sloth-backup\S+)", lambda *_: None),
    (r"systemctl try-restart sloth-backup.*", lambda *_: None),
    (r"rm -f (/etc/sloth/backup/[\w./ ]+)", _remove_files),
    (r"test -e (\S+/sloth-backup\S+)", lambda host, match: int(not host.has(match[1]))),
    (r"\[ ! -e (/(?:etc|var/lib)/sloth/backup/\S+|\S+/sloth-backup\S+) \]", lambda host, match: int(host.has(match[1]))),
    (r"(test ! -e \S+ \|\| )?sh /etc/sloth/backup/(send|hold arm|volumes list).*", lambda *_: None),
    (re.escape(LIST_SENT), lambda *_: None),
    (r"toy halt", _halt),
    (r"toy restore", _restore),
    (r"toy (revive|dismiss \S+)", lambda *_: None),
    (rf"\[ -d {RESTORE} \]", lambda *_: None),
    (rf"umask 077; rm -rf {RESTORE}/restore && .* -xzf (\S+) .*", _unpack),
    (rf"\[ ! -e {RESTORE} \]", lambda host, _: 1 if any(path.startswith(RESTORE) for path in host.files) else 0),
    (rf"rm -rf {RESTORE}", _sweep),
    (r"listed=.*", lambda *_: None),
    (r"(\{ )?etcdctl member list .*", lambda *_: "a1, started, cp-1, https://10.90.0.1:2380, https://10.90.0.1:2379, false"),
    (r"etcdctl put /sloth/lineage (\w+) .*", lambda host, match: host.write(LINEAGE, match[1])),
    (r"etcdctl get (/sloth/replaced\S+) .*", lambda host, match: int(not host.has(match[1]))),
    (r"etcdctl put (/sloth/replaced\S+) .*", lambda host, match: host.write(match[1], "replaced")),
    (r"etcdctl endpoint .*", lambda *_: "[]"),
]


class RestoringWorld(World):
    """Its hosts can do what a restore asks of them."""

    def install(self, monkeypatch):
        self._patch = monkeypatch
        return super().install(monkeypatch)

    @cached_property
    def job(self):
        """Start the real programs for volumes, for a test without a `BackupJob` of its own. cp-1 is the `Site` in `site`."""
        site = SimpleNamespace(root=self.directory / "site")
        api = kube_transport_for_phases.KubeTransport(None).open(None, ()).client
        job = BackupJob(self.directory, site, api, SimpleNamespace(callback=atexit.register), self._patch)
        job.lasting = set(site.root.glob("own/*"))
        execute = Server.execute
        self._patch.setattr(Server, "execute", lambda server, channel, text: execute(server, channel, job.localize("cp-1", text)))
        let_toys_unpack(self._patch)
        for host in self.living().values():
            host.handlers.insert(0, (re.compile(COMMANDS, re.DOTALL), job.answer))
        return job

    def host(self, name):
        host = super().host(name)
        if HANDLERS[0][0] not in [pattern.pattern for pattern, _ in host.handlers]:
            before = len(host.handlers)
            for pattern, handler in HANDLERS:
                host.on(pattern, handler)
            host.on(COMMANDS, lambda *call: self.job.answer(*call))  # noqa: PLW0108  it starts only when it is needed
            host.handlers[:] = [*host.handlers[before:], *host.handlers[:before]]
        return host


class RestoreFlow:
    """What the harness asks for (`tests.unit.engine.kill_harness.Flow`): a restore; when it is done, `up`."""

    def __init__(self, world: RestoringWorld) -> None:
        self.world = world
        self.changed: list[str] = []

    def run(self) -> None:
        record = self.world.state.load()
        with contextlib.redirect_stderr(io.StringIO()):
            if record and get_last_result(record, "restored") and not get_unfinished_restore(record):
                self.changed = bring_up(self.world.options, yes=False).data["changed"]
            else:
                restore_backup(self.world.options, "", survivor="", yes=True)

    def changes(self) -> int:
        return len(self.changed)

    def snapshot(self) -> dict[str, object]:
        return self.world.snapshot()

    def problems(self, then: dict[str, object]) -> list[str]:
        record, hosts = self.world.state.load(), self.world.living()
        found = (
            []
            if get_last_result(record, "restored") and not get_unfinished_restore(record)
            else ["the record says that it is not finished"]
        )
        found += [f"{name} is no member" for name, host in hosts.items() if not host.has(MEMBER)]
        found += [f"{name}: what was there is not put aside" for name in SERVERS if not hosts[name].has(ASIDE)]
        found += [
            f"{name}: {path} is left over" for name, host in hosts.items() for path in host.files if path.startswith(RESTORE)
        ]
        found += [] if hosts["cp-1"].text(DATA) == "of the backup" else [f"the data is {hosts['cp-1'].text(DATA)}"]
        found += [f"{path.name} is left over" for path in (self.world.directory / "data").rglob("opened-*")]
        found += [f"{what} moved" for what in ("leases", "ssh key", "machines") if then and then[what] != self.snapshot()[what]]
        return found + (["the lock is left over"] if self.world.state.owner() else [])


def template(directory: Path) -> None:
    """`standing`, in a process of its own."""
    standing(directory, pytest.MonkeyPatch())


def standing(directory: Path, patch: pytest.MonkeyPatch) -> RestoringWorld:
    """A cluster that is up, with data, and a backup of earlier data at its place."""
    world = world_in(directory, lambda _what: None, patch)
    with contextlib.redirect_stderr(io.StringIO()):
        bring_up(world.options, yes=False)
    for name, host in world.living().items():
        if name in SERVERS:
            host.write(DATA, "of now")
            host._save()
    state = world.state
    state.save(with_keys(state.load(), keys()))
    with tempfile.TemporaryDirectory() as folder:
        site = Site(Path(folder) / "node")
        site.make()
        shutil.copytree(site.spool, directory / "data" / "backups" / "shop")
    return world


def world_in(directory: Path, tick, patch: pytest.MonkeyPatch) -> RestoringWorld:
    world = RestoringWorld(directory, tick, control=3, workers=1, name="shop").install(patch)
    saving = Saving()
    patch.setattr(registry, "distribution", lambda name: saving)
    return world


def make(template_folder: Path):
    """A maker of flows that begin with what lies in that folder."""

    def made(directory: Path, tick) -> RestoreFlow:
        if not any(directory.iterdir()):
            shutil.copytree(template_folder, directory, dirs_exist_ok=True)
        return RestoreFlow(world_in(directory, tick, pytest.MonkeyPatch()))

    return made
