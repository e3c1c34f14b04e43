"""Ceph accepts the URLs that the control plane signs, and only for the part that they name. The key has the nodes' policy."""

import hashlib
import os
import secrets
import signal
import tempfile
from contextlib import ExitStack
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from tests import direct_upload
from tests.direct_upload import TRAILER, encode_md5, offer_part, open_nodes
from tests.realistic_lab.bucket import FOLDER, Bucket
from tests.realistic_lab.network import Network, run

pytestmark = [pytest.mark.lab, pytest.mark.needs("curl", "jq", "openssl", "socat")]
PART = 5 << 20  # S3's smallest


@pytest.fixture(scope="module")
def bucket():
    with (
        tempfile.TemporaryDirectory(prefix="sloth-lab-", dir="/var/tmp") as folder,
        ExitStack() as networks,
        ExitStack() as stack,
    ):
        network = Network(f"t{secrets.token_hex(3)}", stack)
        networks.callback(run, "docker", "network", "rm", network.name)
        yield Bucket(network, Path(folder), "shop")


@pytest.fixture
def nodes(bucket, tmp_path, monkeypatch):
    monkeypatch.setenv("NODE_ID", bucket.node_key.access)
    monkeypatch.setenv("NODE_SECRET", bucket.node_key.secret)
    with open_nodes(tmp_path, bucket.place, PART) as made:
        made.edit("control", "place.curl", "user =", 'noproxy = "*"\nuser =')
        yield made


def name_file(number):
    return f"{direct_upload.NAME}.volume-{number}.tar.gz.cms"


def put_part(bucket, file, query, part, md5=""):
    """Return the status and the ETag for an upload to a signed URL."""
    url = urlsplit(bucket.url)
    connection = HTTPConnection(url.netloc, timeout=120)
    connection.request("PUT", f"{url.path}/{FOLDER}/{file}?{query}", part, {"Content-MD5": md5 or encode_md5(part)})
    response = connection.getresponse()
    connection.close()
    return response.status, response.getheader("ETag")


def has_unfinished_upload(bucket):
    listing = bucket.request("?uploads=")
    assert "<ListMultipartUploadsResult" in listing
    return "<UploadId>" in listing


def test_worker_uploads_its_volumes(nodes, bucket, tmp_path):
    nodes.edit("control", "send", "relay_part ||", "false ||")
    contents = [nodes.add_volume(2 * PART + 1000), nodes.add_volume(10)]
    result = nodes.back_up()
    assert (result.volume_problems, result.log) == ({}, "")
    for copy, rows in zip(result.volumes, contents, strict=True):
        bucket.request(f"/{FOLDER}/{copy['file']}", "--fail", "-o", str(tmp_path / "stored"))
        stored = (tmp_path / "stored").read_bytes()
        assert (copy["size"], copy["sha256"]) == (len(stored), hashlib.sha256(stored).hexdigest())
        assert nodes.unpack(stored) == rows
    assert not has_unfinished_upload(bucket)


def test_url_allows_one_part_until_the_object_exists(nodes, bucket):
    file = name_file(10)
    with nodes.start_sender("--collect", file) as sender:
        query = offer_part(sender, b"rows")
        assert put_part(bucket, name_file(11), query, b"rows")[0] == 403
        assert put_part(bucket, file, query.replace("partNumber=1", "partNumber=2"), b"rows")[0] == 403
        assert put_part(bucket, file, "&".join(word for word in query.split("&") if word.startswith("X-")), b"rows")[0] == 403
        assert put_part(bucket, file, query, b"rowz")[0] == 403
        assert put_part(bucket, file, query, b"more rows", encode_md5(b"rows"))[0] == 403
        assert put_part(bucket, file, query, b"rowz", encode_md5(b"rows"))[0] == 400
        status, tag = put_part(bucket, file, query, b"rows")
        sender.communicate(f"stored {tag}\n".encode() + TRAILER, timeout=120)
    assert (status, sender.returncode) == (200, 0)
    assert put_part(bucket, file, query, b"rows")[0] == 404
    assert bucket.request(f"/{FOLDER}/{file}") == "rows"


def test_next_backup_aborts_the_upload_of_a_killed_one(nodes, bucket):
    with nodes.start_sender("--collect", name_file(20)) as sender:
        assert put_part(bucket, name_file(20), offer_part(sender, b"rows"), b"rows")[0] == 200
        os.kill(sender.pid, signal.SIGKILL)
    assert has_unfinished_upload(bucket)
    with nodes.start_sender("--check", name_file(0)) as check:
        assert check.wait(120) == 0
    assert not has_unfinished_upload(bucket)
