"""What a backup of files uploads and costs, beside restic and the bare pipe, and the requests with a year of backups.

The nodes' real scripts run on this machine, with a bucket on loopback. `python -m tools.bench.differences MB` saves nothing.
"""

from __future__ import annotations

import hashlib
import json
import os
import random
import resource
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import asdict
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from sloth.backup.generate_keys_and_sign import append_signature, compute_fingerprint
from sloth.backup.manifest import Manifest
from sloth.backup.names import ARCHIVE, MANIFEST, build_backup_name, build_volume_filename
from sloth.backup.remove_systemd_timer import OWN
from sloth.backup.scripts import RUN, render_parts_upload, render_s3_upload, render_template
from sloth.backup.state_entries import with_keys
from sloth.backup.storage import open_location
from sloth.cluster.volume_restore import backup_choice
from sloth.model.common_command_options import Options
from sloth.model.local_volume_types import VolumeCopy, stand_in_for
from sloth.model.saved_cluster_state import Record
from sloth.object_store.parse_state_url import parse_url
from sloth.runtime.open_backup_files import open_volume_backup
from tests.ports import free_port
from tests.tools import conda, system
from tests.unit.backup.material import keys

MEGABYTES, FILES, BACKUPS = 500, 2000, 1500
RESTIC = "0.18"
_PAGE = 1000  # keys of a listing, as at S3
_RUNS = 3


class _Bucket(BaseHTTPRequestHandler):
    """Counts uploads and forgets them. Serves and lists `objects`."""

    protocol_version = "HTTP/1.1"
    objects: dict[str, bytes] = {}
    counted: Counter[str] = Counter()

    def do_PUT(self) -> None:
        left = int(self.headers["Content-Length"])
        self.counted["bytes"] += left
        while left:
            left -= len(self.rfile.read(min(left, 1 << 20)))
        self._respond(b"<CompleteMultipartUploadResult><UploadId>1</UploadId></CompleteMultipartUploadResult>")

    do_POST = do_PUT

    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.counted["requests"] += 1
        url = urlsplit(self.path)
        query, name = dict(parse_qsl(url.query, keep_blank_values=True)), url.path.rpartition("/")[2]
        if query:
            self._respond(self._list(query).encode())
        elif name not in self.objects:
            self._respond(b"", 403)  # as for the key of a node
        elif "Range" in self.headers:
            data = self.objects[name]
            part = data[: int(self.headers["Range"].rpartition("-")[2]) + 1]
            self._respond(part, 206, {"Content-Range": f"bytes 0-{len(part) - 1}/{len(data)}"})
        else:
            self._respond(self.objects[name])

    do_HEAD = do_GET

    def _list(self, query: dict[str, str]) -> str:
        after, kind = query.get("continuation-token", ""), "Version" if "versions" in query else "Contents"
        names = [name for name in self.objects if name.startswith(query.get("prefix", "")) and name > after]
        facts = "<LastModified>2027-01-01T00:00:00Z</LastModified><ETag>1</ETag>"
        page = [f"<{kind}><Key>{name}</Key>{facts}<Size>{len(self.objects[name])}</Size></{kind}>" for name in names[:_PAGE]]
        more = f"<NextContinuationToken>{names[_PAGE - 1]}</NextContinuationToken>" if names[_PAGE:] else ""
        return f"<ListBucketResult>{''.join(page)}{more}</ListBucketResult>"

    def _respond(self, body: bytes, status: int = 200, headers: dict[str, str] | None = None) -> None:
        self.send_response(status)
        usual = {"Content-Length": str(len(body)), "ETag": "1", "Last-Modified": "Fri, 01 Jan 2027 00:00:00 GMT"}
        for name, value in {**usual, **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


def run(megabytes: int = MEGABYTES) -> dict[str, object]:
    """Measure a volume of that size, in files of random bytes."""
    for program in ("age", "jq", "socat", "zstd"):
        system(program, program)
    with tempfile.TemporaryDirectory() as folder, ThreadingHTTPServer(("127.0.0.1", 0), _Bucket) as bucket:
        threading.Thread(target=bucket.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{bucket.server_port}"
        try:
            figures = _measure_copies(Path(folder), url, megabytes)
            requests = _count_requests(url)
        finally:
            bucket.shutdown()
    return {"differences": {**figures, "megabytes": megabytes, "requests": requests, "load": os.getloadavg()[0]}}


def _measure_copies(home: Path, url: str, megabytes: int) -> dict[str, object]:
    files = [home / f"volume/{number % 50}/{number}" for number in range(FILES)]

    def write(chosen: list[Path]) -> None:
        for file in chosen:
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(os.urandom(megabytes * 10**6 // FILES))
        os.sync()
        time.sleep(2)  # a file of the last second is stored twice

    shell = partial(subprocess.check_output, shell=True, cwd=home, env={**os.environ, "RESTIC_PASSWORD": "bench"})
    restic = f"{conda('restic', RESTIC) / 'restic'} --quiet --no-cache --repo repository"

    def run_restic() -> int:
        before = int(shell("du -sb repository").split()[0])
        shell(f"{restic} backup volume")
        return int(shell("du -sb repository").split()[0]) - before

    def run_pipe() -> int:
        shell("tar -cC volume . | zstd -q -1 | age -e -i key | openssl dgst -sha256")
        return 0

    write(files)
    shell(f"age-keygen -o key 2>/dev/null; {restic} init")
    back_up = _install(home, url)
    rounds = [(_time(run_pipe), _time(partial(back_up, is_full=True))) for _ in range(_RUNS)]
    floor, sloth = (min(runs, key=lambda each: each["cpu"]) for runs in zip(*rounds, strict=True))
    full = {"floor": floor, "sloth": sloth, "restic": _time(run_restic)}
    write(random.Random(1).sample(files, FILES // 100))
    return {"full": full, "changed": {"sloth": _time(partial(back_up, is_full=False)), "restic": _time(run_restic)}}


def _time(work: Callable[[], int]) -> dict[str, float]:
    """Return the seconds of the programs that `work` runs, and the bytes that it stores."""
    before, started = resource.getrusage(resource.RUSAGE_CHILDREN), time.monotonic()
    stored = work()
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    cpu = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
    return {"wall": time.monotonic() - started, "cpu": cpu, "bytes": stored}


def _install(home: Path, url: str) -> Callable[..., int]:
    """Install the scripts of a worker and of a control-plane node. The result copies the volume, and counts the upload."""
    port = str(free_port())
    volume = {"id": "shop/files", "volume": "pv", "claim": "shop/files", "node": "worker", "path": f"{home}/volume"}
    selected = {"absent": [], "groups": [{"volumes": [volume]}], "nodes": [{"name": "worker", "address": "127.0.0.1"}]}
    texts = {
        "pack": render_template("pack_volume.sh"),
        "pause": render_template("pause_pods.sh"),
        "kubectl": "echo {}",
        "serve": render_template("serve_volume.sh", NODE="worker").replace("systemctl", ":"),
        "upload": render_parts_upload(),
        "volumes": render_template(
            "copy_volumes.sh", KUBECTL=f"sh {home}/kubectl", PORT=port, ADDRESS="127.0.0.1", ABSENT="absent"
        ),
        "select.jq": json.dumps(selected),
        "volumes.json": "{}",
        "send": render_s3_upload(f"{url}/bucket"),
        "place.curl": 'aws-sigv4 = "aws:amz:us-east-1:s3"\nuser = "bench:bench"\nnoproxy = "*"\n',
        "certificate.pem": keys().certificate,
        "sign.pem": keys().signing_key.reveal(),
        "signer.pem": keys().signing_public,
    }
    for name, text in texts.items():
        (home / name).write_text(text.replace(OWN, str(home)).replace(RUN, str(home)))

    def back_up(*, is_full: bool) -> int:
        before, work = _Bucket.counted["bytes"], tempfile.mkdtemp(dir=home)
        env = {**os.environ, "BASES": "/dev/null" if is_full else f"{home}/bases", "CONTEXT": "bench"}
        # The listener ends with the backup, so that its time counts.
        listen = ["socat", f"TCP4-LISTEN:{port},bind=127.0.0.1,reuseaddr,fork", f"EXEC:sh {home}/serve,nofork"]
        with subprocess.Popen(listen) as worker:
            try:
                result = json.loads(subprocess.check_output(["sh", home / "volumes", "copy", "shop", work], env=env))
            finally:
                worker.terminate()
        if result["missing_volumes"]:
            raise RuntimeError(result["volume_problems"])
        if is_full:
            Path(work, "bases").replace(home / "bases")
        return _Bucket.counted["bytes"] - before

    return back_up


def _count_requests(url: str) -> int:
    """Count the requests until a node could fetch the newest copy, on a computer that has seen no backup."""
    content, objects = b"copy", {}
    facts: dict[str, Any] = dict.fromkeys(("revision", "compacted", "hash", "keys", "data_size"), 1)
    facts |= dict.fromkeys(("node", "distribution", "kubernetes", "etcd", "data_sha256", "files_sha256", "archive_sha256"), "")
    facts |= {
        "cluster": "shop",
        "archive_size": len(content),
        "sealed_for": compute_fingerprint(keys().certificate),
        "volume_scope": "spec",
    }
    for step in range(BACKUPS):
        taken = int(time.time()) - step * 6 * 3600
        name = build_backup_name("shop", taken)
        describe = partial(VolumeCopy, node="worker", path="/", size=len(content), sha256=hashlib.sha256(content).hexdigest())
        # The claim to restore is younger than the oldest backup, which costs a search for its earlier volume.
        claims = ("files" if step < BACKUPS // 2 else "former", "db", "media")
        volumes = [
            describe(volume=each, claim=f"shop/{each}", file=build_volume_filename(name, n), taken=taken)
            for n, each in enumerate(claims)
        ]
        line = json.dumps(asdict(Manifest(name=name, taken=taken, volumes=tuple(volumes), **facts))).encode() + b"\n"
        objects |= {name + MANIFEST: append_signature(line, keys().signing_key), name + ARCHIVE: content}
        objects |= {copy.file: content for copy in volumes}
    _Bucket.objects = dict(sorted(objects.items()))
    before = _Bucket.counted["requests"]
    place = open_location(parse_url(f"s3://bucket?endpoint={url}"), {"access_key_id": "bench", "secret_access_key": "bench"})
    found = backup_choice.search_volume_backups(place, with_keys(Record(cluster="shop"), keys()), ["shop/files"])
    context: Any = SimpleNamespace(options=Options(), adapters=SimpleNamespace(emit=print))
    open_volume_backup(context, place, found.choose(stand_in_for("shop/files")).stored.copy, keys().require_key())
    return _Bucket.counted["requests"] - before


if __name__ == "__main__":
    print(json.dumps(run(*map(int, sys.argv[1:2])), indent=2))
