"""A file of a newer sloth with an unknown field is not treated as empty, and the field is not lost."""

import hashlib
import json
from dataclasses import fields, replace
from pathlib import Path

import pytest

from sloth.artifacts.blob_store import Stored
from sloth.artifacts.local_mirror_directory import Mirror
from sloth.artifacts.lock_file import read_lock
from sloth.model.node_binary_and_image_types import Artifact
from sloth.state.lock_owner import make_current_owner
from tests.compat.conftest import RELEASES
from tests.compat.stores import cluster_with

COVERS = ("sloth/state/record_json.py", "sloth/state/lock_owner.py", "sloth/model/saved_cluster_state.py")

PLANS = ("--context", "shop")
NOTE = "sloth.dev/note"


@pytest.fixture
def release():
    """One release is enough: these tests add the unknown fields themselves."""
    return RELEASES[-1]


def rewrite(path, change):
    """Change the document in a file."""
    path.write_text(json.dumps(change(json.loads(path.read_text()))))


def more_in_each(document):
    """A list of artifacts as a newer sloth may write it."""
    document["artifacts"] = [{**each, "signature": "abc"} for each in document["artifacts"]]
    return {**document, "made-by": "later"}


def later_notes(item):
    """The inventory and history of a set, with one more field in each entry."""
    if text := item.get("data", {}).get("members"):
        item["data"]["members"] = json.dumps([{**each, "since": "v2"} for each in json.loads(text)])
    notes = item["metadata"].get("annotations", {})
    if NOTE in notes:
        notes[NOTE] = json.dumps({**json.loads(notes[NOTE]), "ticket": 7})


def test_the_history_of_a_set(free, server, sloth):
    cluster_with(server, Path("cluster.json"), later_notes)
    assert sloth("kube", "history", "shop", *PLANS).stdout.count("complete") == 2
    assert sloth("kube", "rollback", "shop", "--yes", *PLANS).exit == 0


def test_a_member_that_left_a_set_is_still_deleted(free, server, sloth):
    cluster_with(server, Path("cluster.json"), later_notes)
    text = Path("set.yaml").read_text().partition("---")[0]
    Path("less.yaml").write_text(text)
    assert sloth("kube", "apply", "-f", "less.yaml", "--set", "shop", "--prune", "--yes", *PLANS).exit == 0
    assert "db" not in sloth("kube", "get", "secrets", "-o", "name", *PLANS).stdout


@pytest.mark.parametrize(
    "change",
    [
        lambda said: {**said, "run": "7"},
        lambda said: {("command" if key == "verb" else key): value for key, value in said.items()},
        lambda said: {**said, "since": "2026-12-18T16:52:59Z"},
        lambda said: {**said, "pid": "29814"},
    ],
    ids=["more", "renamed", "another-type", "pid-as-text"],
)
def test_the_lock_of_a_run_that_goes_on(free, sloth, change):
    """On another machine, where only the heartbeat shows that it is alive."""
    lock = free.directory / "data/clusters/shop/lock"
    lock.write_text(json.dumps(change(json.loads(replace(make_current_owner("up"), host="elsewhere").as_json()))))
    refused = sloth("up", "--yes", "--output", "json")
    assert [error["code"] for error in json.loads(refused.stdout)["errors"]] == ["state/locked"]
    assert lock.exists()


def test_pins(free):
    path = free.directory / "pins/sloth.lock"
    rewrite(path, more_in_each)
    read_lock(path).pin_images("aws", {"debian-13": "ami-1"})
    found = json.loads(path.read_text())
    assert found["artifacts"][0]["signature"] == "abc" and found["made-by"] == "later"
    assert set(found["images"]) == {"aws", "hcloud"}


def test_the_index_of_a_mirror(free, tmp_path):
    mirror = Mirror(free.directory / "mirror")
    rewrite(mirror.root / "index.json", more_in_each)
    (tmp_path / "another").write_bytes(b"world")
    sha256 = hashlib.sha256(b"world").hexdigest()
    [etcd] = mirror.entries()
    known = Artifact(**{each.name: getattr(etcd, each.name) for each in fields(Artifact) if hasattr(etcd, each.name)})
    new = replace(known, name="runc", file="runc/v1/linux-amd64/runc", sha256=sha256)
    blobs = [(known, mirror.root / etcd.file), (new, tmp_path / "another")]
    mirror.publish([(each, Stored(sha256=each.sha256, size=5, path=path)) for each, path in blobs])
    found = json.loads((mirror.root / "index.json").read_text())
    assert [each.get("signature") for each in found["artifacts"]] == ["abc", None]
    assert found["made-by"] == "later"
