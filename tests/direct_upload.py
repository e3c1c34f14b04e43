"""The real scripts of a worker and of a control-plane node on this machine, with loopback as their mesh."""

import base64
import hashlib
import json
import os
import random
import shutil
import socket
import subprocess
import tempfile
from contextlib import contextmanager
from types import SimpleNamespace

from sloth.backup.catalogue import build_upload_settings
from sloth.backup.names import build_volume_filename
from sloth.backup.remove_systemd_timer import OWN
from sloth.backup.scripts import RUN, render_parts_upload, render_template
from sloth.model.spec import BackupSpec, ClusterSpec
from tests.kube.workloads.conftest import eventually
from tests.ports import free_port
from tests.unit.backup.material import keys
from tests.unpacking import require_packers

NAME = "shop-20300101T000000Z"
FILE = build_volume_filename(NAME, 1)
TRAILER = b"sloth-end 0 ".ljust(512)


class Nodes:
    """Each node has its files in a directory of its own. The bucket's key comes from the variables NODE_ID and NODE_SECRET."""

    def __init__(self, home, to, part_size):
        require_packers()
        self.home, self.part_size, self.port = home, part_size, free_port()
        self.volumes = []
        backup = BackupSpec(to=to, access_key={"env": "NODE_ID"}, secret_key={"env": "NODE_SECRET"})
        sending = build_upload_settings(ClusterSpec(name="shop", backup=backup))
        values = {"KUBECTL": "sh -c 'echo {}'", "PORT": str(self.port), "ADDRESS": "127.0.0.1", "ABSENT": "absent"}
        self.install("control", "volumes", render_template("copy_volumes.sh", **values))
        self.install("control", "volumes.json", "{}")
        self.install("control", "send", sending.program)
        self.install("control", "place.curl", sending.curl.reveal())
        self.install("control", "sign.pem", keys().signing_key.reveal())
        self.install("worker", "serve", render_template("serve_volume.sh", NODE="worker").replace("systemctl", ":"))
        self.install("worker", "pack", render_template("pack_volume.sh"))
        self.install("worker", "pause", render_template("pause_pods.sh"))
        self.install("worker", "upload", render_parts_upload())
        self.install("worker", "certificate.pem", keys().certificate)
        self.install("worker", "signer.pem", keys().signing_public)

    def install(self, node, name, text):
        own = self.home / node
        own.mkdir(exist_ok=True)
        changes = {
            OWN: own,
            RUN: own,
            "/etc/sloth/proxy.env": own / "proxy.env",
            str(64 << 20): self.part_size,
            "PATH=/usr/local/bin:": f"PATH={self.home}/bin:{os.environ['PATH']}:",
            "sync -f": "sync",  # it would wait for all that this machine writes
        }
        for old, new in changes.items():
            text = text.replace(old, str(new))
        (own / name).write_text(text)

    def edit(self, node, name, old, new):
        file = self.home / node / name
        assert old in file.read_text()
        file.write_text(file.read_text().replace(old, new))

    def add_volume(self, size):
        """Add a volume with one file of random bytes, and return those."""
        name, rows = f"v{len(self.volumes)}", random.Random(size).randbytes(size)
        (self.home / name).mkdir()
        (self.home / name / "rows").write_bytes(rows)
        self.volumes.append({"id": name, "volume": name, "claim": "", "node": "worker", "path": f"{self.home}/{name}"})
        return rows

    def start_backup(self):
        """Start copying the volumes, in a process group of its own."""
        nodes = [{"name": "worker", "address": "127.0.0.1"}]
        self.install("control", "select.jq", json.dumps({"absent": [], "groups": [{"volumes": self.volumes}], "nodes": nodes}))
        work = tempfile.mkdtemp(dir=self.home)
        command = ["sh", self.home / "control/volumes", "copy", NAME, work]
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        return subprocess.Popen(command, env={**os.environ, "REACHED": f"{work}/reached"}, text=True, process_group=0, **pipes)

    def back_up(self):
        """Return the manifest's fields for the volumes, and the control plane's `log`."""
        with self.start_backup() as process:
            fields, log = process.communicate(timeout=300)
        return SimpleNamespace(**json.loads(fields), log=log)

    def start_sender(self, *words):
        command = ["sh", self.home / "control/send", *words, tempfile.mkdtemp(dir=self.home)]
        return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)

    def tidy(self):
        with self.start_sender("--tidy") as process:
            assert process.wait(120) == 0

    def unpack(self, stored):
        """Return the file of a stored volume backup."""
        key = self.home / "key.pem"
        key.write_text(keys().require_key().reveal())
        script = f"age -d -i {key} | zstd -d | tar -xO ./rows"
        return subprocess.run(script, shell=True, input=stored, capture_output=True, check=True).stdout

    def record_arguments(self, *programs):
        """Let these programs note their arguments in the returned file."""
        (self.home / "bin").mkdir()
        for program in programs:
            wrapper = self.home / "bin" / program
            wrapper.write_text(f'#!/bin/sh\necho {program} "$@" >>{self.home}/arguments\nexec {shutil.which(program)} "$@"\n')
            wrapper.chmod(0o755)
        return self.home / "arguments"


@contextmanager
def open_nodes(home, to, part_size):
    """Yield the nodes while the worker serves its volumes. The worker logs to `home`/worker.log."""
    nodes = Nodes(home, to, part_size)
    listen = ["socat", f"TCP4-LISTEN:{nodes.port},bind=127.0.0.1,reuseaddr,fork", f"EXEC:sh {home}/worker/serve,nofork"]
    with (home / "worker.log").open("w") as log, subprocess.Popen(listen, stderr=log, env={}) as worker:
        try:
            eventually(lambda: _is_listening(nodes.port))
            yield nodes
        finally:
            worker.terminate()


def _is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def encode_md5(data):
    return base64.b64encode(hashlib.md5(data, usedforsecurity=False).digest()).decode()


def offer_part(sender, part):
    """Take the worker's place towards `send --collect`, and return the signed query string for the part."""
    sender.stdin.write(f"offer {len(part)} {encode_md5(part)}\n".encode())
    return sender.stdout.readline().decode().strip()
