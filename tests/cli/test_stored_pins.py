"""The state has the pins of sloth.lock, so every checkout and `--cluster` compare the nodes with the same digests."""

import hashlib
import shutil
from dataclasses import replace

import pytest

from sloth.artifacts.artifact_list_json_format import parse_index
from sloth.artifacts.blob_store import Store
from sloth.artifacts.local_mirror_directory import Mirror
from sloth.artifacts.mirror_layout import Variant
from sloth.config.load import load as load_spec
from sloth.contracts.artifact_install_steps import deliver
from sloth.model.node_binary_and_image_types import Need
from sloth.runtime.applied_spec import with_applied_addons
from tests.unit.commands import toy

COVERS = ("sloth/runtime/keep_lock_pins_in_state.py", "sloth/operations/health/phase_drift.py")

NEEDS = tuple(
    Need(name=name, version=toy.VERSION, kind="binary", path=f"/usr/local/bin/{name}", url=f"http://127.0.0.1:1/{name}")
    for name in ("kubelet", "runc")
)


def has_digest(host, match):
    return 0 if host.has(match[2]) and hashlib.sha256(host.text(match[2]).encode()).hexdigest() == match[1] else 1


@pytest.fixture
def cluster(world, sloth, tmp_path, monkeypatch):
    """A cluster with two programs, which this computer's cache lacks."""
    published = []
    for need in NEEDS:
        (tmp_path / need.name).write_text(need.name)
        blob = Store(tmp_path / "store").adopt(tmp_path / need.name)
        published.append((Variant(need=need, origin="upstream").artifact(sha256=blob.sha256, size=blob.size), blob))
    Mirror(tmp_path / "mirror").publish(published)
    prepare = toy.Toy.prepare

    def prepare_with_programs(self, node, cluster):
        steps = [step for each in cluster.delivery.artifacts for step in deliver(each, cluster.delivery)]
        return [*prepare(self, node, cluster), *steps]

    monkeypatch.setattr(toy.Toy, "needs", lambda *_: NEEDS)
    monkeypatch.setattr(toy.Toy, "prepare", prepare_with_programs)
    monkeypatch.setattr(toy, "HANDLERS", [(r"test .* printf %s '(\w*)  (\S+)' \| sha256sum -c .*", has_digest), *toy.HANDLERS])
    monkeypatch.setenv("SLOTH_CACHE_DIR", str(tmp_path / "own-cache"))
    world.spec.write_text(f"{world.spec.read_text()}  artifacts: {{source: mirror, mirror: {tmp_path / 'mirror'}}}\n")
    assert sloth("up").exit_code == 0
    shutil.rmtree(tmp_path / "own-cache")
    return world


def drop_pin(world, name):
    lock = world.directory / "sloth.lock"
    lines = [line for line in lock.read_text().splitlines() if f'"name": "{name}"' not in line]
    lock.write_text("\n".join(lines).replace("},\n  ]", "}\n  ]"))
    return lock


def test_checkout_without_the_newest_pins_shows_no_drift_and_gets_them_from_up(cluster, sloth):
    whole = (cluster.directory / "sloth.lock").read_text()
    lock = drop_pin(cluster, "runc")
    older = lock.read_text()
    for words in ("plan --exit-code", "status --drift", "status --drift --cluster demo"):
        assert sloth(*words.split()).exit_code == 0, words
    assert lock.read_text() == older
    assert (sloth("up").exit_code, lock.read_text()) == (0, whole)
    lock.unlink()
    assert sloth("plan", "--exit-code").exit_code == 0


def test_stored_pin_refuses_other_content(cluster, envelope, tmp_path):
    drop_pin(cluster, "runc")
    (tmp_path / "other").write_text("another program")
    blob = Store(tmp_path / "store").adopt(tmp_path / "other")
    Mirror(tmp_path / "mirror").publish([(Variant(need=NEEDS[1], origin="upstream").artifact(sha256=blob.sha256, size=15), blob)])
    assert envelope("up")[1]["errors"][0]["code"] == "artifacts/digest-changed"


def test_partial_run_from_an_older_checkout_keeps_the_other_pins(cluster):
    drop_pin(cluster, "runc")
    record = with_applied_addons(cluster.state.load(), load_spec([cluster.spec]), ["shop"])
    assert [pin.name for pin in parse_index(record.pins)] == ["kubelet", "runc"]


def test_unknown_digest_is_not_compared(cluster, envelope):
    cluster.state.save(replace(cluster.state.load(), pins=""))  # as 0.4.0 has left it
    code, document = envelope("status", "--drift", "--cluster", "demo")
    rows = document["data"]["drift"]
    assert code == 5 and rows
    assert all(row["unread"] and row["what"].startswith("not compared") for row in rows)
    assert envelope("up")[0] == 0
    assert envelope("status", "--drift", "--cluster", "demo")[0] == 0
