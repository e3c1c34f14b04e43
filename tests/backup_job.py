"""Lets toy nodes run the real scripts of a manual backup. systemd and the mesh are stand-ins; tests/e2e has the real ones."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

from sloth.backup.remove_systemd_timer import OWN
from sloth.backup.scripts import JOB, MANUAL, RUN
from sloth.model.node_step_types import Result
from sloth.node_setup import state_copy
from sloth.testing.fake_host import FakeHost
from tests.kube.workloads.conftest import eventually
from tests.tools import system
from tests.unit.commands.toy_state import folder_of

COMMANDS = rf"(?:! )?sh (?:{MANUAL}|{JOB}/volumes) .*|systemctl start (sloth-backup-volumes.service)"
# systemd.kill(5): a stop signals each process of the unit, and waits. systemd.exec(5): services ignore SIGPIPE.
PROGRAMS = {
    "systemd-run": """
        while [ "$1" != /bin/sh ]; do case $1 in ExecStopPost=*) last=${1#*=} ;; ONLY_CLAIMS=*) export "$1" ;; esac; shift; done
        [ -z "$ONLY_CLAIMS" ] || exec "$@"
        mkdir @/active || exit 1
        (trap '' PIPE; setsid sh -c 'echo $$ >@/active/group; exec "$@"' sh "$@"; $last; rm -r @/active) >/dev/null 2>&1 &
        until [ -s @/active/group ] || [ ! -e @/active ]; do sleep 0.01; done
    """,
    "systemctl": """
        case $* in
        show*) [ -e @/active ] && echo active || echo inactive ;;
        is-active*base*) exit 3 ;;
        *volumes*) [ -z "$LISTENER" ] || rm "$LISTENER" ;;
        stop*) kill -TERM -$(cat @/active/group); while [ -e @/active ]; do sleep 0.02; done ;;
        esac
    """,
    "socat": """
        for word; do address=${word#TCP4:}; done
        export LISTENER=@/mesh/${address%%:*}
        [ "${address%%:*}" != 127.0.0.1 ] || exec SOCAT "$@"
        [ "$1" != -u ] || exec test -e "$LISTENER"
        exec sh "$LISTENER"
    """,
    "toy": """
        case $* in
        *"get pods -o json") cat @/pods.json 2>/dev/null || echo '{"items": []}' ;;
        *"get pods"*) cat @/pods ;;
        *) cat @/objects.json ;;
        esac
    """,
}
# tests/kube/workloads/test_backup_hold.py runs the real one against real controllers.
HOLD = """
case $1 in begin) cat >@/hook ;; end) ;; *) exit 0 ;; esac
printf '["%s", %s]\\n' "$1" "$(cat @/hook)" >>@/holds
[ ! -e @/at-$1 ] || . @/at-$1
[ "$1" = end ] || echo stop
"""


class BackupJob:
    """Each node has its files below `folder`/NODE. `site` is that of cp-1, with etcd."""

    def __init__(self, folder, site, api, stack, patch):
        self.folder, self.site, self.api = folder, site, api
        self.enter_node = lambda _host: ""  # shell text that makes the paths of volumes those of that node
        self.lasting = set()  # files of `site` that stay although sloth has not written them
        self._env = {}
        system("jq", "jq")
        (folder / "mesh").mkdir()
        for name, text in PROGRAMS.items():
            self.add_program(name, text.replace("@/", f"{folder}/").replace("SOCAT", shutil.which("socat") or "false"))
        stack.callback(self.stop)
        run_do = FakeHost._do

        def run_with_env(host, step):
            self._env = {name: value.reveal() for name, value in step.env.items()}
            return run_do(host, step)

        patch.setattr(FakeHost, "_do", run_with_env)

    @property
    def handlers(self):
        return [(COMMANDS, self.answer)]

    @property
    def holds(self):
        """The verb and the hook of each call that begins or ends a hold."""
        return [tuple(json.loads(line)) for line in (self.folder / "holds").read_text().splitlines()]

    @property
    def is_running(self):
        return (self.folder / "active").exists()

    def answer(self, host, match):
        """Run one of `COMMANDS`."""
        if match[1]:
            return self._listen(host, match)
        enter = self.enter_node(host) if match[0].endswith(" start relay") else ""  # it may read the node's own volumes
        return self.shell(host, f"{enter}\n{match[0]}", **self._env)

    def at_hold(self, verb, text):
        """Run this shell text when a hold begins or ends."""
        (self.folder / f"at-{verb}").write_text(text)

    def add_program(self, name, text):
        path = self.site.root / "bin" / name
        path.write_text(f"#!/bin/sh\n{text}\n")
        path.chmod(0o755)

    def wait(self):
        eventually(lambda: not self.is_running)

    def stop(self):
        if self.is_running:
            subprocess.run([self.site.root / "bin/systemctl", "stop"], check=False, timeout=120)

    def localize(self, node, text):
        """Turn a node's paths and addresses into those of this test."""
        root = self.site.root if node.startswith("cp-") else self.folder / node
        text = text.replace("=/run/sloth-backup", f"={self.folder}/lent")
        text = text.replace(OWN, f"{root}/own").replace(RUN, f"{root}/run")
        text = text.replace(state_copy.FOLDER, f"{root}/state-copy")
        tools = dict.fromkeys(os.path.dirname(shutil.which(tool) or "/bin/") for tool in ("age", "zstd"))
        text = text.replace("PATH=/usr/local/bin:", f"PATH={self.site.root}/bin:{':'.join(tools)}:/usr/local/bin:")
        text = text.replace("etc/toy/keys", f"{self.site.root}/pki".lstrip("/"))
        text = text.replace("sync -f", "sync")  # it would wait for all that this machine writes
        text = text.replace("reserve=20 ", f"reserve=$(cat {self.folder}/reserve 2>/dev/null || echo 0) ")
        return re.sub(r"range=[\d./]+", "range=127.0.0.0/8", re.sub(r",bind=[\d.]+", ",bind=127.0.0.1", text))

    def shell(self, host, command, **env):
        """Run a command on the files that sloth has put on that node."""
        self._install(host)
        kinds = {"pv": "PersistentVolume", "pvc": "PersistentVolumeClaim", "nodes": "Node"}
        items = [{**item, "kind": kind} for short, kind in kinds.items() for item in self.api.list(short)]
        _write(self.folder / "objects.json", json.dumps({"items": items}), 0o600)
        words = ["sh", "-c", self.localize(host.name, command)]
        done = subprocess.run(words, capture_output=True, text=True, env={**os.environ, **env}, check=False, timeout=120)
        return Result(exit=done.returncode, out=done.stdout.strip(), err=done.stderr)

    def _install(self, host):
        own = Path(self.localize(host.name, OWN))
        if folder_of(host).exists():
            shutil.copytree(folder_of(host), self.localize(host.name, state_copy.FOLDER), dirs_exist_ok=True)
        own.mkdir(parents=True, exist_ok=True)
        for old in own.iterdir():
            if old not in self.lasting and not host.has(f"{OWN}/{old.name}"):
                old.unlink()
        for path, (_, mode, _) in list(host.files.items()):
            if path.startswith((f"{OWN}/", f"{JOB}/")):
                text = HOLD.replace("@/", f"{self.folder}/") if path == f"{OWN}/hold" else host.text(path)
                _write(Path(self.localize(host.name, path)), self.localize(host.name, text), mode)
            if path.startswith(f"{JOB}/"):
                del host.files[path]

    def _listen(self, host, match):
        self.serve(host, re.search(r"bind=([\d.]+)", host.text(f"/run/systemd/system/{match[1]}"))[1])

    def serve(self, host, address):
        """Let a node offer its volumes at its mesh address."""
        self._install(host)
        serve = self.localize(host.name, f"exec sh {OWN}/serve")
        (self.folder / "mesh" / address).write_text(f"{self.enter_node(host)}\n{serve}\n")


def _write(path, text, mode):
    """Replace a file that a running job may read. It counts as installed long ago."""
    new = path.with_name(".new")
    new.write_text(text)
    new.chmod(mode)
    os.utime(new, (0, 0))
    new.replace(path)
