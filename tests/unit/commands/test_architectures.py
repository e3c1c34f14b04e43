"""Whole runs on toy machines of two architectures: every node gets its own artifacts, and nothing else is fetched."""

import json
import os
import re
import shutil

import pytest

from sloth.artifacts.download_upstream_releases import Upstream
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.plan_action import show_plan
from sloth.errors import MachinesError, UsageError
from sloth.model.node_binary_and_image_types import Need
from sloth.model.node_step_types import Put
from sloth.operations.mirror.actions import create_mirror
from sloth.operations.upgrade.actions import apply_upgrade
from sloth.state import record_json
from tests.unit.commands import toy
from tests.unit.commands.test_placements import Choosing
from tests.unit.commands.toy_upgrade import NEW, OLD, UpgradableToy, UpgradeWorld
from tests.unit.commands.world import ToyProvider

COVERS = (
    "sloth/phases/machines/fetch_artifacts_for_cpu_arch.py",
    "sloth/runtime/detect_cpu_architectures.py",
    "sloth/runtime/fetch_node_artifacts.py",
    "sloth/model/architecture.py",
)


@pytest.fixture
def world(tmp_path, monkeypatch):
    """`arm`: pattern of the nodes that are arm64. `fetched`: what was downloaded. Nodes write down which file they were given."""
    world = UpgradeWorld(tmp_path, workers=1).install(monkeypatch)
    world.arm, world.fetched = "work", []
    probe = toy._kube

    def download(upstream, variant):
        world.fetched.append((variant.version, variant.arch))
        return upstream._store.put([variant.file.encode()])

    def noting(name):
        real = getattr(UpgradableToy, name)
        return lambda self, node, cluster: [
            *real(self, node, cluster),
            Put(path=f"/etc/toy.{name}", content=cluster.delivery.artifacts[0].file),
        ]

    monkeypatch.setattr(
        toy, "_kube", lambda host: [*probe(host), f"arch={'arm64' if re.match(world.arm, host.name) else 'amd64'}"]
    )
    monkeypatch.setattr(UpgradableToy, "needs", lambda self, version: [Need(name="toy", version=version, kind="binary")])
    for name in ("prepare", "preload"):
        monkeypatch.setattr(UpgradableToy, name, noting(name))
    monkeypatch.setattr(Upstream, "outage", lambda self, needs: [])
    monkeypatch.setattr(Upstream, "_file", download)
    return world


def up(world):
    return bring_up(world.options, yes=True).data


def given(world, by="prepare"):
    return {name: host.text(f"/etc/toy.{by}") for name, host in world.living().items()}


def pinned(world):
    return [each["file"] for each in json.loads((world.directory / "sloth.lock").read_text())["artifacts"]]


def both(version):
    return {"cp-1": f"toy/{version}/linux-amd64/toy", "work-1": f"toy/{version}/linux-arm64/toy"}


def mirror(world, *architectures):
    create_mirror(world.options, from_source=False, directory=world.directory / "mirror", architectures=architectures)


def use_mirror(world):
    shutil.rmtree(world.directory / "cache")
    world.spec.write_text(f"{world.spec.read_text()}  artifacts: {{mirror: {world.directory / 'mirror'}}}\n")


def test_a_mixed_cluster_is_created_left_alone_and_upgraded(world):
    up(world)
    assert given(world) == both(OLD)
    assert pinned(world) == list(both(OLD).values())
    revision = world.state.load().revision
    assert not up(world)["changed"]
    assert world.state.load().revision == revision
    world.write(workers=1, version="1.36")
    apply_upgrade(world.options, to="", resume=False, canary=False, batch="", yes=True)
    assert given(world) == given(world, "preload") == both(NEW)
    assert not up(world)["changed"]
    assert world.fetched == [(OLD, "amd64"), (OLD, "arm64"), (NEW, "amd64"), (NEW, "arm64")]


def test_existing_arm_hosts_need_nothing_of_amd64(world, monkeypatch):
    monkeypatch.setattr(ToyProvider, "architecture", lambda *_: "")
    world.arm = "cp|work"
    show_plan(world.options)
    assert world.fetched == []
    mirror(world, "arm64")
    use_mirror(world)
    up(world)
    assert not up(world)["changed"]
    assert set(given(world).values()) == set(pinned(world)) == {both(OLD)["work-1"]}


def test_a_mirror_without_arm64_is_found_out_before_a_machine_is_paid_for(world, monkeypatch):
    world.machines = Choosing(world.directory, after=world.tick)
    monkeypatch.setattr(Choosing, "preflight", lambda self, new, *_: {name: {"architecture": "arm64"} for name in new})
    mirror(world)
    use_mirror(world)
    with pytest.raises(MachinesError) as caught:
        up(world)
    assert "`sloth mirror create --arch arm64`" in caught.value.hint
    assert not world.machines.survey()


def test_an_amd64_cluster_keeps_a_colleagues_pins_and_a_record_that_earlier_versions_read(world):
    world.arm = "none"
    mirror(world, "arm64")
    up(world)
    assert pinned(world) == list(both(OLD).values())
    assert b"architecture" not in record_json.dump_record(world.state.load())


def test_an_unknown_architecture_is_refused(world):
    with pytest.raises(UsageError, match="unknown architecture: aarch64"):
        mirror(world, "amd64", "aarch64")
    assert world.fetched == []


def test_up_needs_no_function_that_macos_lacks(world, monkeypatch):
    """Python's documentation of `os` says for each of them that macOS does not have it."""
    from sloth.artifacts.build_progress import count_cpu_cores

    for name in ("fdatasync", "sched_getaffinity", "memfd_create", "pipe2", "posix_fallocate"):
        monkeypatch.delattr(os, name, raising=False)
    assert up(world)["changed"]
    assert count_cpu_cores() == os.cpu_count()
