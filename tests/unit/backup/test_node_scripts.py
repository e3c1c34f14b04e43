"""The nodes' backup scripts meet what S3 and systemd do besides the usual."""

import os
import re
import shutil
import subprocess
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler

import pytest

from sloth.backup.remove_systemd_timer import CURL
from sloth.backup.scripts import render_s3_upload, service
from tests.kube.trust.loopback import serving
from tests.kube.workloads.conftest import eventually
from tests.unit.backup.material import Site

pytestmark = pytest.mark.needs("curl", "jq", "openssl")


@contextmanager
def sender(folder, *statuses, mode="--stream"):
    """Stream to a bucket in parts of 4 bytes. It answers with `statuses`, then with 200; for 0 it hangs up."""
    methods, waiting = [], list(statuses)

    class Bucket(BaseHTTPRequestHandler):
        def do_PUT(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            methods.append(self.command)
            status = waiting.pop(0) if waiting else 200
            if status:
                self.send_response_only(status)
                self.end_headers()
                self.wfile.write(b"<UploadId>1</UploadId>" if "?uploads" in self.path else b"<CompleteMultipartUploadResult/>")

        do_POST = do_DELETE = do_GET = do_PUT

    (folder / "curlrc").write_text('header = "Expect:"\n')
    with serving(Bucket) as url:
        script = render_s3_upload(url).replace(CURL, f"{folder}/curlrc").replace(str(64 << 20), "4")
        with subprocess.Popen(["sh", "-c", script, "send", mode, "copy", folder], stdin=subprocess.PIPE, bufsize=0) as process:
            yield process, methods


@pytest.mark.parametrize("status", [301, 307])
def test_a_redirect_is_no_upload(tmp_path, status):
    with sender(tmp_path, status) as (process, methods):
        process.communicate(b"abc", timeout=60)
    assert (process.returncode, methods) == (1, ["PUT"])


def test_a_part_is_sent_again_after_a_lost_connection(tmp_path):
    with sender(tmp_path, 200, 0) as (process, methods):
        process.communicate(b"abcd", timeout=60)
    assert (process.returncode, methods) == (0, ["POST", "PUT", "PUT", "POST"])


@pytest.mark.parametrize(("status", "code"), [(0, 0), (503, 0), (403, 1)])
def test_an_upload_waits_for_the_end_of_a_break_but_not_of_a_refusal(tmp_path, monkeypatch, status, code):
    monkeypatch.setenv("REACHED", str(tmp_path / "reached"))
    (tmp_path / "curl").write_text(f'#!/bin/sh\nexec {shutil.which("curl")} "$@" --retry 0\n')
    (tmp_path / "curl").chmod(0o755)
    (tmp_path / "sleep").symlink_to(shutil.which("true"))
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    with sender(tmp_path, 200, *[status] * 6) as (process, methods):
        process.communicate(b"abcd", timeout=60)
    assert (process.returncode, methods.count("PUT")) == (code, 1 if code else 7)


@pytest.mark.parametrize(("status", "is_gone"), [(404, True), (206, False), (403, False), (503, False)])
def test_a_base_is_gone_only_if_the_bucket_says_so(tmp_path, status, is_gone):
    with sender(tmp_path, status, mode="--lacks") as (process, methods):
        process.communicate(timeout=60)
    assert (process.returncode == 0, methods) == (is_gone, ["GET"])


def test_a_stopped_upload_leaves_no_parts(tmp_path):
    with sender(tmp_path) as (process, methods):
        process.stdin.write(b"abcd")
        eventually(lambda: "PUT" in methods)
        process.terminate()
    assert (process.returncode, methods) == (1, ["POST", "PUT", "DELETE"])


@pytest.mark.parametrize(("uptime", "code"), [("12.50", 0), ("9000.00", 1)])
def test_only_a_backup_at_the_boot_waits_for_etcd(tmp_path, uptime, code):
    site = Site(tmp_path)
    (tmp_path / "uptime").write_text(f"{uptime} 1.00\n")
    script = site.program.read_text().replace("/proc/uptime", f"{tmp_path}/uptime")
    site.program.write_text(f"sleep() {{ ETCD_DOWN=; }}\n{script}")
    site.make(code=code, ETCD_DOWN="yes", **dict(re.findall(r"Environment=(\w+)=(.*)", service())))
    assert bool(list(site.spool.glob("*.json"))) == (code == 0)
