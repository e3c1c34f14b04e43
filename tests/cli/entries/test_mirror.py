"""Mirrors that lack something, are damaged, or are served where nobody may reach them."""

import hashlib
import re
import socket
from dataclasses import replace
from pathlib import Path

import pytest

from sloth.artifacts.blob_store import Stored
from sloth.artifacts.local_mirror_directory import Mirror
from sloth.artifacts.mirror_layout import Variant
from sloth.model.node_binary_and_image_types import Need
from tests.unit.commands.toy import Toy

COVERS = ("sloth/operations/mirror", "sloth/artifacts/local_mirror_directory.py", "sloth/artifacts/fetch_from_external_mirror.py")

TOOL = Need(name="tool", version="v1", kind="binary", path="/usr/bin/tool")


def publish(mirror, need):
    """Have one file in a mirror."""
    data = need.name.encode()
    path = mirror.parent / f"{need.name}.file"
    path.write_bytes(data)
    sha256 = hashlib.sha256(data).hexdigest()
    artifact = Variant(need=need, origin="upstream", arch="amd64").artifact(sha256=sha256, size=len(data), recipe="")
    Mirror(mirror).publish([(artifact, Stored(sha256=sha256, size=len(data), path=path))])


@pytest.fixture
def tools(demo, place, monkeypatch):
    """Nodes need a tool, which a mirror has."""
    monkeypatch.setattr(Toy, "needs", lambda *_: (TOOL,))
    publish(place / "theirs", TOOL)
    text = re.sub("spec:\n", f"spec:\n  artifacts: {{source: mirror, mirror: {place}/theirs}}\n", demo.world.spec.read_text())
    demo.world.spec.write_text(text)
    return demo


def test_a_mirror_without_what_is_needed(tools, place, monkeypatch):
    """It is what `sloth mirror create` makes on another machine, whose own source has it."""
    spec = tools.world.spec.read_text()
    machine = place / "machine"
    machine.mkdir()
    publish(machine / "mirror", replace(TOOL, version="v0"))
    ours = spec.replace(f"{place}/theirs", f"{machine}/mirror")
    tools.world.spec.write_text(ours)
    tools.fails("sloth up", "artifacts/not-in-mirror")
    with monkeypatch.context() as there:
        there.setenv("SLOTH_CACHE_DIR", str(machine))
        tools.world.spec.write_text(spec)
        tools.follow("artifacts/not-in-mirror")
    tools.world.spec.write_text(ours)
    tools.works("sloth up")


def test_changed_pin_is_updated(tools, place):
    tools.works("sloth mirror create")
    lock = place / "sloth.lock"
    before = lock.read_text()
    lock.write_text(before.replace(hashlib.sha256(b"tool").hexdigest(), "0" * 64))
    tools.fails("sloth mirror create", "artifacts/digest-changed")
    tools.follow("artifacts/digest-changed", NAME="tool")
    assert lock.read_text() == before


def test_an_index_that_cannot_be_read(tools, place):
    tools.works("sloth mirror create")
    index = place / "cache/mirror/index.json"
    index.write_text("<html>")
    tools.fails("sloth mirror create", "artifacts/index-unreadable")
    index.unlink()
    tools.follow("artifacts/index-unreadable")


def test_a_folder_that_is_no_mirror(tools):
    tools.fails("sloth mirror serve", "artifacts/no-index")
    tools.follow("artifacts/no-index", leave=("sloth mirror serve",))
    tools.serves("sloth mirror serve --port 0")


def test_where_a_mirror_is_served(tools):
    tools.works("sloth mirror create")
    tools.fails("sloth mirror serve --bind 0.0.0.0", "artifacts/bind-all")
    [line] = tools.told("artifacts/bind-all")
    tools.serves(f"{line} 127.0.0.1 --port 0")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        tools.fails(f"sloth mirror serve --port {taken.getsockname()[1]}", "artifacts/bind-failed")
        [line] = tools.told("artifacts/bind-failed")
        tools.serves(line)
    [line] = tools.told("artifacts/mirror-unreachable")
    tools.serves(f"{line} --port 0".replace("ADDRESS", "127.0.0.1"))
    assert Path("sloth.lock").exists()
