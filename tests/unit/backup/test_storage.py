"""Places of backups: a directory and a bucket keep the same promises."""

import os
import subprocess
from dataclasses import replace
from http.server import BaseHTTPRequestHandler
from pathlib import Path

import pytest

from sloth.backup.catalogue import build_upload_settings
from sloth.backup.names import ARCHIVE, MANIFEST, list_complete_backups
from sloth.backup.remove_systemd_timer import CURL
from sloth.backup.storage import BucketLocation, DirectoryLocation, open_location
from sloth.errors import ConfigError, StateError, UsageError
from sloth.model.secret import Reference, Secret
from sloth.model.spec import BackupSpec, ClusterSpec, NetworkSpec, ProxySpec
from sloth.object_store.parse_state_url import parse_url
from tests.kube.trust.loopback import serving
from tests.unit.state.aws_server import BUCKET, AwsServer


@pytest.fixture(params=["folder", "bucket"])
def place(request, tmp_path, aws):
    if request.param == "folder":
        return open_location(parse_url(f"file://{tmp_path}/backups"))
    return open_location(parse_url(f"s3://{BUCKET}/shop?endpoint={aws.url}"))


def test_what_is_stored_comes_back(place, tmp_path):
    big = tmp_path / "big"
    big.write_bytes(os.urandom(3_000_000))
    assert place.names() == []
    place.store("x" + ARCHIVE, big)
    place.write("x" + MANIFEST, b"small")
    assert place.names() == ["x" + MANIFEST, "x" + ARCHIVE]
    assert b"".join(place.pieces("x" + ARCHIVE)) == big.read_bytes()
    assert place.head("x" + ARCHIVE, 100) == big.read_bytes()[:100]
    assert place.read("x" + MANIFEST) == b"small"
    place.write("x" + MANIFEST, b"other")
    assert place.read("x" + MANIFEST) == b"other"


def test_what_is_not_there(place):
    assert place.read("no") == b""
    place.delete("no")
    with pytest.raises(StateError):
        list(place.pieces("no"))


def test_deleted_is_gone(place):
    place.write("a", b"1")
    place.delete("a")
    assert place.names() == []


def test_kinds_by_address(aws, tmp_path):
    assert isinstance(open_location(parse_url(f"file://{tmp_path}")), DirectoryLocation)
    place = open_location(parse_url(f"s3://{BUCKET}/a?endpoint={aws.url}"))
    assert isinstance(place, BucketLocation)
    assert place.address == f"s3://{BUCKET}/a"


def test_given_credentials_are_used_and_not_those_of_the_environment(aws, monkeypatch):
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    keys = {"access_key_id": "of-the-spec", "secret_access_key": "its-secret-half"}
    open_location(parse_url(f"s3://{BUCKET}/a?endpoint={aws.url}"), keys).write("x", b"1")
    assert "Credential=of-the-spec/" in aws.authorizations[-1]


def test_a_full_disk_leaves_no_half_file(tmp_path, monkeypatch):
    place = DirectoryLocation(tmp_path / "backups")
    source = tmp_path / "source"
    source.write_bytes(b"x" * 5000)

    def full(_descriptor):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr("sloth.backup.storage.os.fsync", full)
    with pytest.raises(StateError) as caught:
        place.store("a" + ARCHIVE, source)
    assert caught.value.code == "state/disk-full"
    assert list((tmp_path / "backups").iterdir()) == []


def test_files_of_a_directory_are_private(tmp_path):
    place = DirectoryLocation(tmp_path / "backups")
    source = tmp_path / "source"
    source.write_bytes(b"x")
    place.store("a", source)
    place.write("b", b"y")
    assert {path.stat().st_mode & 0o777 for path in (tmp_path / "backups").iterdir()} == {0o600}
    assert (tmp_path / "backups").stat().st_mode & 0o777 == 0o700


def spec(**fields):
    return ClusterSpec(name="shop", backup=BackupSpec(**fields))


def sent(sending, folder: Path, name: str):
    """Run what a node would run, with its files here."""
    text = sending.program.replace("/etc/sloth/backup/place.curl", str(folder / "place.curl"))
    text = text.replace("/etc/sloth/proxy.env", str(folder / "proxy.env"))
    (folder / "send").write_text(text)
    (folder / "place.curl").write_text(sending.curl.reveal())
    return subprocess.run(
        ["sh", str(folder / "send"), name, str(folder)], capture_output=True, text=True, check=False, timeout=60
    )


@pytest.mark.needs("curl")
def test_a_node_brings_it_to_a_bucket_by_itself_signed_by_curl(aws: AwsServer, tmp_path, monkeypatch):
    monkeypatch.setenv("BACKUP_KEY", "node-key-id")
    monkeypatch.setenv("BACKUP_SECRET", 'odd"secret\\half')
    request = spec(
        to=f"s3://{BUCKET}/shop?endpoint={aws.url}", access_key={"env": "BACKUP_KEY"}, secret_key={"env": "BACKUP_SECRET"}
    )
    name = "shop-20261125T172030Z"
    (tmp_path / (name + ARCHIVE)).write_bytes(os.urandom(200_000))
    (tmp_path / (name + MANIFEST)).write_bytes(b"manifest\n")
    way = build_upload_settings(request)
    assert "odd" not in way.program
    done = sent(way, tmp_path, name)
    assert done.returncode == 0, done.stderr
    assert aws.objects() == {
        f"shop/{name}{ARCHIVE}": (tmp_path / (name + ARCHIVE)).read_bytes(), f"shop/{name}{MANIFEST}": b"manifest\n",
    }  # fmt: skip
    assert [path for method, path in aws.requests if method == "PUT"] == [
        f"/{BUCKET}/shop/{name}{ARCHIVE}", f"/{BUCKET}/shop/{name}{MANIFEST}",
    ]  # fmt: skip
    assert all("AWS4-HMAC-SHA256 Credential=node-key-id/" in text for text in aws.authorizations)
    place = open_location(parse_url(request.backup.to), {"access_key_id": "a", "secret_access_key": "b"})
    assert list_complete_backups(place.names(), "shop") == [name]


def test_a_bucket_that_refuses_gets_no_manifest(aws, tmp_path, monkeypatch):
    monkeypatch.setenv("K", "key-of-a-node")
    name = "shop-20261125T172030Z"
    for suffix in (ARCHIVE, MANIFEST):
        (tmp_path / (name + suffix)).write_bytes(b"x")
    aws.faults.append(lambda method, path: "refused" if path.endswith(ARCHIVE) else None)
    done = sent(
        build_upload_settings(spec(to=f"s3://{BUCKET}?endpoint={aws.url}", access_key={"env": "K"}, secret_key={"env": "K"})),
        tmp_path,
        name,
    )
    assert done.returncode != 0
    assert aws.objects() == {}


@pytest.mark.parametrize("prefix", ["", "CONTAINERD_"])
@pytest.mark.needs("curl")
def test_node_uploads_through_its_proxy(tmp_path, monkeypatch, prefix):
    asked = []

    class Proxy(BaseHTTPRequestHandler):
        def do_PUT(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            asked.append(self.path)
            self.send_response_only(200)
            self.end_headers()

    monkeypatch.setenv("K", "key-of-a-node")
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
    for suffix in (ARCHIVE, MANIFEST):
        (tmp_path / f"shop{suffix}").touch()
    plain = spec(to="s3://bucket?endpoint=http://127.0.0.1:1", access_key={"env": "K"}, secret_key={"env": "K"})
    with serving(Proxy) as address:
        (tmp_path / "proxy.env").write_text(f"{prefix}HTTP_PROXY={address}\n{prefix}NO_PROXY=.svc\n")
        network = NetworkSpec(proxy=ProxySpec(url=Reference(address, Secret)))
        done = sent(build_upload_settings(replace(plain, network=network)), tmp_path, "shop")
    assert asked == [f"http://127.0.0.1:1/bucket/shop{suffix}" for suffix in (ARCHIVE, MANIFEST)], done.stderr


def test_addresses_of_buckets_at_aws(monkeypatch):
    monkeypatch.setenv("K", "key-of-a-node")
    way = build_upload_settings(
        spec(to="s3://bucket/deep/shop?region=eu-central-1", access_key={"env": "K"}, secret_key={"env": "K"})
    )
    assert "https://s3.eu-central-1.amazonaws.com/bucket/deep/shop" in way.program
    assert way.curl.reveal().splitlines()[0] == 'aws-sigv4 = "aws:amz:eu-central-1:s3"'


@pytest.mark.parametrize(
    ("fields", "code"),
    [
        ({}, "backup/schedule-place"),
        ({"to": "gs://bucket"}, "backup/schedule-place"),
        ({"to": "s3://bucket?region=a"}, "backup/schedule-credentials"),
    ],
)
def test_places_that_nodes_cannot_reach_are_named(fields, code):
    with pytest.raises(UsageError) as caught:
        build_upload_settings(spec(**fields))
    assert caught.value.code == code


def test_an_address_that_is_none_is_named():
    with pytest.raises(ConfigError) as caught:
        build_upload_settings(spec(to="s3:///nothing"))
    assert caught.value.code == "backup/place"


@pytest.mark.parametrize("size", [0, 1000, 5 << 20, 11 << 20])
@pytest.mark.needs("curl", "jq")
def test_node_streams_a_volume_to_a_bucket_in_parts(aws, tmp_path, monkeypatch, size):
    monkeypatch.setenv("KEY", "a-key-of-nodes")
    to = f"s3://{BUCKET}/shop?endpoint={aws.url}"
    sending = build_upload_settings(
        ClusterSpec(name="shop", backup=BackupSpec(to=to, access_key={"env": "KEY"}, secret_key={"env": "KEY"}))
    )
    (tmp_path / "curlrc").write_text(sending.curl.reveal())
    script = sending.program.replace(CURL, str(tmp_path / "curlrc")).replace(str(64 << 20), str(5 << 20))  # S3's smallest part
    content = os.urandom(size)
    subprocess.run(["sh", "-c", script, "send", "--stream", "copy", tmp_path], input=content, check=True, timeout=120)
    place = open_location(parse_url(to))
    assert [b"".join(place.pieces(name)) for name in place.names()] == ([content] if size else [])
