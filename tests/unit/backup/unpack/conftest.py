"""A node that is this machine, with the real tar, zstd, age and curl, and a bucket on loopback."""

import hashlib
import random
import re
import shutil
import subprocess
import threading
from functools import cache
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from cryptography.hazmat.primitives import serialization

from sloth.backup import unpack_volume_on_node
from sloth.backup.integrity import read_damage_report
from sloth.backup.names import build_volume_filename
from sloth.backup.storage import DirectoryLocation
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.engine.script_runner import run_script
from sloth.model.common_command_options import Options
from sloth.model.local_volume_types import VolumeCopy
from sloth.model.secret import Secret
from sloth.runtime.open_backup_files import open_volume_backup
from tests.tools import require
from tests.unit.backup.material import keys, pack_command
from tests.unpacking import pack_in_earlier_format, require_packers, run_unpack_step

BACKUP = "shop-20300101T000000Z"
ROWS = random.Random(1).randbytes(600_000)
WAYS = ("url", "file", "parts", "earlier format")
_load_key = cache(serialization.load_pem_private_key)  # checking an RSA key takes longer than a test


class Bucket(BaseHTTPRequestHandler):
    """Serves the copy. Each download takes the next of `faults`: an HTTP status, or "cut"."""

    def do_GET(self):
        node = self.server.node
        data = node.stored.with_name(self.path.rpartition("/")[2].partition("?")[0]).read_bytes()
        first, last = re.fullmatch(r"bytes=(\d+)-(\d*)", self.headers.get("Range", "bytes=0-")).groups()
        body = data[int(first) : int(last) + 1 if last else None]
        fault = node.faults.pop(0) if node.faults and not last else None
        node.requests.append((self.path, int(first)))
        if int(self.path.rpartition("=")[2]) <= node.expired:
            fault = 403
        if fault == 307:
            self.wfile.write(b"HTTP/1.1 307 Moved\r\nLocation: /login\r\nContent-Length: 5\r\n\r\nmoved")
            return
        if isinstance(fault, int):
            self.send_error(fault)  # with a body; like S3's PermanentRedirect, a 301 has no Location
            return
        self.send_response(206 if "Range" in self.headers else 200)
        self.send_header("Content-Range", f"bytes {first}-{int(first) + len(body) - 1}/{len(data)}")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if fault == "cut and expire":
            node.expired = node.signed
        self.wfile.write(body[:100_001] if fault else body)

    def log_message(self, *_):
        pass


class Place(DirectoryLocation):
    address = "s3://backups/"


class Node:
    """`source` is packed, and `folder` restored. `after` is called with each step that has run."""

    def __init__(self, home, port):
        self.home, self.port = home, port
        self.source, self.folder = home / "source", home / "disk/it's a $(volume)"
        self.stored = home / "place" / build_volume_filename(BACKUP, 1)
        self.steps, self.events, self.requests, self.faults = [], [], [], []
        self.signed = self.expired = 0
        self.after = lambda _step: None
        self.stop = Stop()
        for folder in (self.source, self.folder, self.stored.parent):
            folder.mkdir(parents=True)
        (self.source / "rows").write_bytes(ROWS)
        (self.folder / "newer").write_text("newer")

    def back_up(self, way="file", change=lambda data: data, data=b"", **fields):
        if way == "earlier format":
            data = change(pack_in_earlier_format(self.source, keys().certificate))
        elif not data:
            data = change(subprocess.check_output(["sh", "-c", pack_command(str(self.source), keys().certificate)]))
        self.stored.write_bytes(data)
        self.place = (DirectoryLocation if way == "file" else Place)(self.stored.parent)
        if way == "url":
            self.place.presign = self._presign
        fields = {"file": self.stored.name, "size": len(data), "sha256": hashlib.sha256(data).hexdigest(), **fields}
        self.copy = VolumeCopy(volume="pvc-1", claim="shop/db", node="work-1", path=str(self.folder), taken=1, **fields)

    def open(self):
        context = SimpleNamespace(options=Options(), adapters=SimpleNamespace(emit=self.events.append))
        return open_volume_backup(context, self.place, self.copy, keys().key)

    def restore(self, **how):
        return self.drive(
            unpack_volume_on_node.unpack_volume_backup(
                self.open(), unpack_volume_on_node.Target("work-1", str(self.folder), **how)
            )
        )

    def drive(self, script):
        return run_script(script, self, node="work-1", phase="", emit=self.events.append, journal=Mock(), stop=self.stop)

    def run(self, steps):
        results = []
        for step in steps:
            self.steps.append(step)
            results.append(run_unpack_step(step, self.home / "jobs"))
            self.after(step)
        return results

    def count_sent(self):
        return sum(len(getattr(step, "data", b"")) for step in self.steps)

    def is_unchanged(self):
        """Tell whether the node has its data, and no trace of the transfer."""
        left = [path.name for folder in (self.folder.parent, self.folder, self.home / "jobs") for path in folder.glob("*")]
        return set(left) - {"program"} == {self.folder.name, "newer"}

    def is_noted(self):
        return bool(read_damage_report(self.place, BACKUP))

    def _presign(self, name, _seconds):
        self.signed += 1
        return Secret(f"http://127.0.0.1:{self.port}/{name}?signature={self.signed}", known=False)


@pytest.fixture
def node(tmp_path, monkeypatch):
    require_packers()
    for program in ("curl", "openssl", "perl", "ssh-keygen"):
        require(program)
    monkeypatch.setattr(serialization, "load_pem_private_key", _load_key)
    monkeypatch.setattr(unpack_volume_on_node, "_PART_BYTES", 200_000)
    monkeypatch.setattr("sloth.net.retry_node_transfer._PAUSE", 0)
    with ThreadingHTTPServer(("127.0.0.1", 0), Bucket) as server:
        server.node = Node(tmp_path, server.server_port)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server.node
        server.shutdown()
    shutil.rmtree(tmp_path / "jobs", ignore_errors=True)  # this ends a transfer that a failed test has left
