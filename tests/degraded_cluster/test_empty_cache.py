"""On a computer with an empty cache, a run that prepares nodes has their artifacts before its first change."""

import shutil
from dataclasses import replace

import pytest

from sloth.artifacts.download_upstream_releases import Upstream
from sloth.contracts.artifact_install_steps import deliver
from sloth.engine.operation_log import NullOperationLog
from sloth.engine.script_runner import run_script
from sloth.errors import StepError
from sloth.model.node_binary_and_image_types import Artifact, Delivery, Need
from sloth.model.node_step_types import Put, script_from_steps
from sloth.runtime.run_context import RunContext
from sloth.testing import FakeHost
from tests.degraded_cluster import toy
from tests.degraded_cluster.maintenance import override
from tests.degraded_cluster.world import DegradedCluster

COVERS = (
    "sloth/runtime/fetch_node_artifacts.py",
    "sloth/runtime/run_context.py",
    "sloth/contracts/artifact_install_steps.py",
    "sloth/engine/script_runner.py",
    "sloth/model/node_binary_and_image_types.py",
    "sloth/model/command_preconditions.py",
    "sloth/cluster/up_and_plan_requirements.py",
    "sloth/operations/recover/actions.py",
    "sloth/operations/maintenance/repairs.py",
)

BINARY = "/usr/bin/toylet"
RECOVER = "recover --replace work-1 --yes --allow-data-loss"


@pytest.fixture
def world(tmp_path, monkeypatch):
    """A cluster whose nodes have one binary from a mirror, seen from a computer that has not fetched it."""

    def prepare(self, node, cluster, prepare_toy=toy.Able.prepare):
        steps = [step for each in cluster.delivery.artifacts if each.path == BINARY for step in deliver(each, cluster.delivery)]
        return [*prepare_toy(self, node, cluster), *steps]

    monkeypatch.setattr("tests.degraded_cluster.world.AT_HOME", "")
    world = DegradedCluster(tmp_path, control=1).install(monkeypatch)
    monkeypatch.setattr(toy.Able, "needs", lambda _, version: [Need(name="toylet", version=version, kind="binary", path=BINARY)])
    monkeypatch.setattr(toy.Able, "prepare", prepare)
    monkeypatch.setattr(Upstream, "outage", lambda *_: [])
    monkeypatch.setattr(Upstream, "_file", lambda upstream, variant: upstream._store.put([variant.file.encode()]))
    world.write(control=1)
    world.edit("kubernetes: {", "kubernetes: {encryption: {enabled: false}, ")
    world.must(f"mirror create --directory {tmp_path / 'mirror'}")
    world.edit("  pools:", f"  artifacts: {{mirror: {tmp_path / 'mirror'}}}\n  pools:")
    world.must("up")
    shutil.rmtree(tmp_path / "cache")
    yield world
    world.api.close()


def list_machines(world):
    return {machine.name: machine.id for machine in world.machines.survey()}


def kill_worker(world):
    world.dead.add(list_machines(world)["work-1"])


def delete_worker(world):
    world.machines.delete(["work-1"])


CASES = [
    (RECOVER, kill_worker),
    (f"{RECOVER} --cluster shop", kill_worker),
    ("recover --yes --allow-data-loss", delete_worker),
    ("up --yes --allow-data-loss", delete_worker),
    ("nodes replace work-1 --yes --allow-data-loss", kill_worker),
]


@pytest.mark.parametrize(("line", "damage"), CASES)
def test_nothing_changes_until_the_artifacts_are_fetched_and_then_the_new_node_has_them(world, line, damage):
    pinned = world.host("work-1").text(BINARY)
    lock = world.spec.with_name("sloth.lock").read_text()
    damage(world)
    before = list_machines(world)

    away = (world.directory / "mirror").rename(world.directory / "away")
    refused = world.sloth(line)
    assert refused.exit_code and "artifacts/" in refused.output
    assert list_machines(world) == before

    away.rename(world.directory / "mirror")
    world.must(line)
    assert list_machines(world) != before
    assert [host.text(BINARY) for host in world.living().values()] == [pinned] * 3
    assert world.spec.with_name("sloth.lock").read_text() == lock


def test_a_diagnosis_and_other_work_on_nodes_need_no_download(world):
    shutil.rmtree(world.directory / "mirror")
    for line in ("recover --yes", "certs rotate --yes", "certs rotate --yes --mesh-keys", "nodes reboot work-2"):
        world.must(line)
    kill_worker(world)
    assert world.sloth("recover --dry-run").exit_code == 3


@pytest.mark.parametrize("is_damaged", [False, True])
def test_a_stopped_service_needs_a_download_only_if_it_does_not_start(world, rounds, is_damaged):
    def start(host, _match):
        host.facts["stopped"] = False
        return "active" if host.has(BINARY) else "failed"

    host = world.host("work-1")
    host.facts["stopped"] = True
    override(host, r"systemctl reset-failed .*", start)
    if is_damaged:
        del host.files[BINARY]
    else:
        shutil.rmtree(world.directory / "mirror")
    world.must("recover --yes")
    assert host.has(BINARY) and not host.facts["stopped"]


def test_a_command_that_forgets_to_fetch_installs_no_placeholder(world, monkeypatch):
    monkeypatch.setattr(RunContext, "require_artifacts", lambda _: None)
    kill_worker(world)
    assert "artifacts/not-fetched" in world.sloth(RECOVER).output
    world.must("mirror create")
    world.must(RECOVER)
    assert all(host.has(BINARY) for host in world.living().values())


@pytest.mark.parametrize("kind", ["binary", "image"])
@pytest.mark.parametrize(("base", "baked"), [("", False), ("", True), ("https://mirror.example.com", False)])
def test_a_placeholder_stops_its_batch_before_the_first_step(kind, base, baked):
    placeholder = Artifact(name="toylet", version="v1", kind=kind, sha256="", size=0, file="", path=BINARY, ref="toylet:v1")
    steps = deliver(placeholder, Delivery(base=base), baked=baked)
    with pytest.raises(StepError) as caught:
        run_script(
            script_from_steps([Put(path="/etc/first", content=""), *steps]),
            None,
            node="a",
            phase="",
            emit=[].append,
            journal=NullOperationLog(),
        )
    assert caught.value.code == "artifacts/not-fetched"
    assert not FakeHost("a").run([replace(steps[0], unless="") if base or baked else steps[0]])[0].ok
