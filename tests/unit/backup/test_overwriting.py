"""Nodes overwrite no backup, and find out whether their key could."""

import subprocess
from fnmatch import fnmatchcase

import pytest

from sloth.backup.catalogue import build_node_key_policy, build_upload_settings
from sloth.backup.names import ARCHIVE, DAMAGED, MANIFEST, MARK, VERIFIED, build_volume_filename
from sloth.backup.remove_systemd_timer import CURL
from sloth.backup.storage import open_location
from sloth.errors import UsageError
from sloth.model.spec import BackupSpec, ClusterSpec
from sloth.object_store.parse_state_url import parse_url
from tests.unit.state.aws_server import BUCKET

pytestmark = pytest.mark.needs("curl", "jq")
NAME = "shop-20261125T172030Z"
PART = 5 << 20  # S3's smallest


def make_spec(to):
    keys = {"access_key": "OWN", "secret_key": "OWN", "node_access_key": "NODES", "node_secret_key": "NODES"}
    return ClusterSpec(name="shop", backup=BackupSpec(to=to, **{field: {"env": name} for field, name in keys.items()}))


@pytest.fixture
def bucket(aws):
    return f"s3://{BUCKET}/shop?endpoint={aws.url}"


@pytest.fixture
def send(tmp_path, monkeypatch):
    """Run the node's script for a place, with that content for every file."""
    monkeypatch.setenv("OWN", "key-of-the-operator")
    monkeypatch.setenv("NODES", "key-of-the-nodes")

    def run(to, content, *words):
        sending = build_upload_settings(make_spec(to))
        (tmp_path / "curlrc").write_text(sending.curl.reveal() if sending.curl else "")
        for suffix in (ARCHIVE, MANIFEST):
            (tmp_path / (NAME + suffix)).write_bytes(content)
        script = sending.program.replace(CURL, str(tmp_path / "curlrc")).replace(str(64 << 20), str(PART)).replace("sleep 2", ":")
        command = ["sh", "-c", script, "send", *words, tmp_path]
        return subprocess.run(command, input=content, capture_output=True, check=False, timeout=120)

    return run


@pytest.mark.parametrize("is_folder", [True, False])
@pytest.mark.parametrize(("words", "size"), [([NAME], 9), (["--stream", "copy"], 9), (["--stream", "copy"], PART + 9)])
def test_existing_file_stays(send, bucket, tmp_path, is_folder, words, size):
    to = f"file://{tmp_path}/place" if is_folder else bucket
    place = open_location(parse_url(to))
    place.write(MARK, b"a")
    assert send(to, b"a" * size, *words).returncode == 0
    before = {name: place.version(name) for name in place.names()}
    refused = send(to, b"b" * size, *words)
    assert refused.returncode and b"never overwrites" in refused.stderr
    assert {name: place.version(name) for name in place.names()} == before
    assert not any(b"b" in place.read(name) for name in before)
    place.write(max(before), b"b" * size)
    assert place.version(place.names()[-1]) != before[max(before)]


def test_lost_answer_fails_no_backup(send, bucket, aws):
    faults = iter(["lost"])
    aws.faults.append(lambda *_: next(faults, None))
    assert send(bucket, b"a", NAME).returncode == 0
    assert len(aws.objects()) == 2
    assert all("Credential=key-of-the-nodes/" in text for text in aws.authorizations)


def test_store_that_refuses_the_header_gets_backups_too(send, bucket, aws):
    aws.has_conditions = False
    assert send(bucket, b"a", NAME).returncode == 0
    assert len(aws.objects()) == 2


def test_node_finds_out_what_protects_its_backups(send, bucket, aws):
    from moto.s3.models import s3_backends

    def probe():
        return send(bucket, b"a", "--probe", NAME).stdout.strip()

    assert probe() == b"open"
    s3_backends["123456789012"]["aws"].put_bucket_versioning(BUCKET, "Enabled")
    assert probe() == b"versioned"
    aws.faults.append(lambda *_: "refused")
    assert probe() == b"refused"


@pytest.mark.parametrize(("folder", "found"), [("a.r2.cloudflarestorage.com/shop", b"refused"), ("shop", b"unknown")])
def test_conflict_is_a_lock_only_at_r2(send, aws, folder, found):
    aws.faults.append(lambda *_: "locked")
    assert send(f"s3://{BUCKET}/{folder}?endpoint={aws.url}", b"a", "--probe", NAME).stdout.strip() == found


@pytest.mark.parametrize(("query", "effects"), [("region=eu-west-1", ["Allow", "Deny"]), ("endpoint=https://a.test", ["Allow"])])
def test_policy_covers_what_nodes_send_and_nothing_else(query, effects):
    statements = build_node_key_policy(make_spec(f"s3://b/deep?{query}"))["Statement"]
    assert [statement["Effect"] for statement in statements] == effects
    sent = [NAME + ARCHIVE, NAME + MANIFEST, build_volume_filename(NAME, 12)]
    others = [NAME + VERIFIED, NAME + DAMAGED, "shop.inventory", "shop-0.lineage", f"kept-shop-0{ARCHIVE}", f"x{NAME}{MANIFEST}"]
    for statement in statements:
        patterns = statement["Resource"]
        assert [
            file for file in sent + others if any(fnmatchcase(f"arn:aws:s3:::b/deep/{file}", each) for each in patterns)
        ] == sent


def test_folder_has_no_policy():
    with pytest.raises(UsageError, match="no S3 bucket"):
        build_node_key_policy(make_spec("file:///mnt"))
