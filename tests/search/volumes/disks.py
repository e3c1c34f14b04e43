"""Gives toy machines real disks. sloth's own scripts pack the volumes, and sloth fetches the copies over SSH on loopback."""

import io
import json
import re
import subprocess
import tarfile
import time
from contextlib import ExitStack
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

from sloth.backup.scripts import RESTORE, RUN, SPOOL
from sloth.model.node_step_types import Result
from sloth.phases.volumes.migration.record_pvc_directories import MARKS
from sloth.ssh import download
from tests.backup_job import BackupJob
from tests.unit.backup.material import Site
from tests.unit.commands import restore_flow, toy
from tests.unit.ssh.ssh_server import Server
from tests.unpacking import keep_off_this_machine, let_toys_unpack

# Names of backups have whole seconds, so this clock gives each one its own.
DATE = '#!/bin/sh\n[ "$*" != "-u +%s" ] || exec echo "$NOW"\nexec /bin/date "$@"\n'


def make_connector(open_download):
    """Return a connector that logs in where `open_download(node)` says."""

    class Connector(download.Connector):
        def connect(self, login):
            return super().connect(open_download(login.node))

    return Connector


class Disks(ExitStack):
    """A disk is deleted with its machine. A subclass provides `world`, `api`, and `_dump` for the content of etcd."""

    def __init__(self):
        super().__init__()
        self.home = Path(self.enter_context(TemporaryDirectory(prefix="shop-")))
        self.root = self.home / "disk/volumes"  # `disk` is a link to the disk of the node that runs a command
        self.place = self.home / "place"
        self.login_script = ":"
        self.is_full = False  # no disk has room for another volume
        self._clock = count(int(time.time()) - 300)
        self._site = Site(self.home / "site")
        (self.home / "site/bin/date").write_text(DATE)
        (self.home / "site/bin/date").chmod(0o755)

    def disk(self, node):
        return self.world.host(node).directory

    def folders(self):
        """Map the node and name of each folder on the disks to the names of its files."""
        return {
            (node, folder.name): {file.name for file in folder.iterdir() if file.read_text() == file.name}
            for node in self.world.living()
            for folder in self.disk(node).glob("volumes/*")
            if folder.suffix != ".unpacking"
        }

    def open_download(self, node):
        """Return the login at which a node serves its files."""
        if not self.job.is_running:
            self._mount(self.disk(node))
        self._sshd.node = node
        return self._sshd.login(node=node)

    def _install_disks(self, patch):
        disks = self

        class Sshd(Server):
            def execute(self, channel, command):
                command = disks.job.localize(self.node, command.replace("sudo -n ", ""))
                super().execute(channel, f"{disks.login_script}\n{command}")

        self.job = BackupJob(self.home, self._site, self.api, self, patch)
        self.job.enter_node = lambda host: f"ln -sfn {host.directory} {self.root.parent}"
        self._sshd = Sshd(self.home)
        self.callback(self._sshd.close)
        let_toys_unpack(patch, lambda host, _: self._mount(host.directory))
        patch.setattr(toy.ToyHost, "_save", lambda _: None)

    def _handlers(self):
        return [
            *self.job.handlers,
            (r"sh /etc/sloth/backup/backup", self._back_up),
            (rf"cat {SPOOL}/(\S+)", lambda _, match: (self._site.spool / match[1]).read_text().rstrip("\n")),
            (rf"umask 077; rm -rf {RESTORE}/restore && .* -xzf (\S+) .*", self._unpack_snapshot),
            (r"sh -c '# Prints a process of each container .*", lambda host, _: host.facts.get("users", "")),
            (r"ping -n -q -c 1 -w 3 .*", lambda *_: 0),
            (r"at=.* df -Pk .*", lambda host, match: "1000 0" if self.is_full else self._shell(host, match)),
            (r".*(authorized_keys|RevokedKeys).*", lambda *_: ""),
            (rf".*({re.escape(str(self.root))}|{RUN}/kept|{MARKS}).*", self._shell),
        ]

    def _mount(self, disk):
        if self.root.parent.resolve() == disk.resolve():  # a transfer may be using the link
            return
        self.root.parent.unlink(missing_ok=True)
        self.root.parent.symlink_to(disk)

    def _shell(self, host, match):
        self._mount(host.directory)
        text = keep_off_this_machine(match[0], host.directory)
        text = text.replace(RESTORE, str(host.directory)).replace(RUN, str(host.directory))
        # `sync -f` would wait for all that this machine writes.
        done = subprocess.run(["sh", "-c", text.replace("sync -f", "sync")], capture_output=True, text=True, check=False)
        return Result(exit=done.returncode, out=done.stdout.strip(), err=done.stderr)

    def _back_up(self, host, match):
        self._site.data.write_text(json.dumps(self._dump()))
        return self.job.shell(host, match[0], ETCD_DATA=str(self._site.data), NOW=str(next(self._clock)))

    def _unpack_snapshot(self, host, match):
        with tarfile.open(fileobj=io.BytesIO(host.read(match[1]))) as archive:
            host.write(restore_flow.UNPACKED, archive.extractfile("etcd.db").read())
