"""The signature that curl puts on a node's upload is the one that S3 computes (AWS General Reference, “Signature Version 4”)."""

import base64
import hashlib
import hmac
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qsl, quote, urlencode, urlsplit

import pytest

from sloth.backup.catalogue import build_upload_settings
from sloth.backup.names import ARCHIVE, MANIFEST
from sloth.model.spec import BackupSpec, ClusterSpec

SECRET = "half+of/the=key"


@pytest.fixture
def server():
    seen = []

    class Handler(BaseHTTPRequestHandler):
        def do_PUT(self):
            seen.append((self.path, dict(self.headers), self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(200)
            seen[-1][1]["method"] = self.command
            self.send_header("ETag", '"tag"')
            self.end_headers()
            if self.path.endswith("?uploads="):
                self.wfile.write(b"<UploadId>a+b/c=~._-</UploadId>")
            elif self.command == "POST":  # S3 API reference, CompleteMultipartUpload: an error can come with the status 200
                self.wfile.write(b"<Error><Code>InternalError</Code></Error>")

        do_POST = do_DELETE = do_PUT

        def log_message(self, *_):
            pass

    made = HTTPServer(("127.0.0.1", 0), Handler)
    thread = threading.Thread(target=made.serve_forever, daemon=True)
    thread.start()
    yield f"http://127.0.0.1:{made.server_port}", seen
    made.shutdown()
    made.server_close()


def signature(path, headers, body, region):
    """As S3 computes it from what it got."""
    lower = {name.lower(): value for name, value in headers.items()}
    words = dict(part.strip().split("=", 1) for part in lower["authorization"].partition(" ")[2].split(","))
    names = words["SignedHeaders"].split(";")
    assert {"host", "x-amz-content-sha256", "x-amz-date"} <= set(names)
    # The MD5 is signed, so a large body needs no second hash.
    assert "content-md5" in names
    assert lower["x-amz-content-sha256"] == ("UNSIGNED-PAYLOAD" if len(body) > 1 << 20 else hashlib.sha256(body).hexdigest())
    assert base64.b64decode(lower["content-md5"]) == hashlib.md5(body, usedforsecurity=False).digest()
    canonical = "\n".join(
        [
            lower["method"],
            urlsplit(path).path,
            urlencode(sorted(parse_qsl(urlsplit(path).query, keep_blank_values=True)), quote_via=quote),
            *(f"{name}:{lower[name].strip()}" for name in names),
            "",
            ";".join(names),
            lower["x-amz-content-sha256"],
        ]
    )
    day = lower["x-amz-date"][:8]
    scope = f"{day}/{region}/s3/aws4_request"
    text = f"AWS4-HMAC-SHA256\n{lower['x-amz-date']}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"
    key = b"AWS4" + SECRET.encode()
    for part in (day, region, "s3", "aws4_request"):
        key = hmac.new(key, part.encode(), hashlib.sha256).digest()
    return words["Signature"], hmac.new(key, text.encode(), hashlib.sha256).hexdigest()


@pytest.mark.needs("curl", "jq")
def test_it_is_right(server, tmp_path, monkeypatch):
    url, seen = server
    monkeypatch.setenv("ID", "AKEXAMPLE")
    monkeypatch.setenv("SECRET", SECRET)
    backup = BackupSpec(
        to=f"s3://bucket/deep/shop?region=eu-west-1&endpoint={url}", access_key={"env": "ID"}, secret_key={"env": "SECRET"}
    )
    way = build_upload_settings(ClusterSpec(name="shop", backup=backup))
    name = "shop-20261125T172030Z"
    (tmp_path / (name + ARCHIVE)).write_bytes(b"sealed" * 200_000)
    (tmp_path / (name + MANIFEST)).write_bytes(b"manifest\n")
    (tmp_path / "place.curl").write_text(way.curl.reveal())
    text = way.program.replace("/etc/sloth/backup/place.curl", str(tmp_path / "place.curl"))
    done = subprocess.run(
        ["sh", "-c", text, "send", name, str(tmp_path)], capture_output=True, text=True, check=False, timeout=60
    )
    assert done.returncode == 0, done.stderr
    assert [path for path, _, _ in seen] == [f"/bucket/deep/shop/{name}{ARCHIVE}", f"/bucket/deep/shop/{name}{MANIFEST}"]
    in_parts = ["sh", "-c", text.replace(str(64 << 20), "4"), "send", "--stream", "copy", tmp_path]
    assert subprocess.run(in_parts, input=b"sealed", check=False, timeout=60).returncode == 1
    assert [headers["method"] for _, headers, _ in seen[2:]] == ["POST", "PUT", "PUT", "POST", "POST", "DELETE"]
    for path, headers, body in seen:
        theirs, ours = signature(path, headers, body, "eu-west-1")
        assert theirs == ours


@pytest.mark.parametrize(
    ("to", "variable", "url"),
    [
        ("s3://backups.example.com/shop?region=eu-west-1", "", "https://s3.eu-west-1.amazonaws.com/backups.example.com/shop"),
        ("s3://bucket/shop?region=eu-west-1", "https://store.example/", "https://store.example/bucket/shop"),
        ("s3://bucket?endpoint=https://own.example", "https://store.example/", "https://own.example/bucket"),
    ],
)
def test_nodes_get_the_address_that_this_machine_uses(monkeypatch, to, variable, url):
    monkeypatch.setenv("SECRET", SECRET)
    monkeypatch.setenv("AWS_ENDPOINT_URL_S3", variable)
    backup = BackupSpec(to=to, access_key={"env": "SECRET"}, secret_key={"env": "SECRET"})
    assert f"\nurl={url}\n" in build_upload_settings(ClusterSpec(name="shop", backup=backup)).program
