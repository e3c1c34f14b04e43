"""Pools at two clouds, with machines in memory in place of the engine."""

from contextlib import ExitStack

import pytest

from sloth import registry
from sloth.model.cloud_plugin_types import Catalogue, Found, Size
from sloth.operations.autoscaler import background_scaling_loop
from sloth.registry import provider
from sloth.runtime import create_provider_adapter
from tests.unit.autoscaler.conftest import Scaled
from tests.unit.autoscaler.standin import ADDON

COVERS = ("sloth/runtime/create_provider_adapter.py",)

SPEC = f"""apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: demo}}
spec:
  access: {{ssh: [198.51.100.7/32], api: [198.51.100.7/32]}}
  addons: [{ADDON}]
  providers:
    hcloud: {{size: cx23, location: fsn1}}
    aws: {{size: m7i.large, location: eu-central-1a}}
  pools:
    - {{name: cp, role: control-plane, provider: hcloud}}
    - {{name: near, role: worker, provider: hcloud, autoscale: {{min: 0, max: 3}}}}
    - {{name: far, role: worker, provider: aws, spot: true, autoscale: {{min: 0, max: 3}}}}
"""


@pytest.fixture
def clouds(world, monkeypatch):
    offer = Catalogue(locations=frozenset(), images={}, sizes={"cx23": Size(name="cx23", cpus=2, memory=4096)})
    world.machines.preflight = lambda new, *_: {name: {"size": "any", "location": "fsn1"} for name in new}
    monkeypatch.setattr(registry, "provider", provider)
    monkeypatch.setattr(create_provider_adapter, "cloud_machines", lambda *_, **__: world.machines)
    replaced = {"query_catalogue": lambda *_: offer, "ensure_pulumi_installed": lambda _: None, "SURVEY": 0.0, "RETRY": 0.0}
    for name, value in replaced.items():
        monkeypatch.setattr(background_scaling_loop, name, value)
    return world


def test_a_reclaimed_machine_leaves_and_a_missing_one_stops_nothing(clouds):
    with ExitStack() as stack:
        scaled = Scaled(clouds, stack, SPEC + "    - {name: db, role: worker, provider: hcloud}\n")
        scaled.worker.step()
        assert list(scaled.caller.loop().templates) == ["near"], "a pool of an unknown size is skipped"
        assert scaled.scale({"near": 1, "far": 2}) == ["db-1", "far-1", "far-2", "near-1"]
        clouds.machines.delete(["far-1", "db-1"])
        scaled.worker.step()
        assert scaled.caller.loop().targets == {"near": 1, "far": 1}
        assert scaled.scale({"near": 1, "far": 1}) == ["far-1", "far-2", "near-1", "near-2"]
        assert scaled.scale(remove=["near-1"]) == ["far-1", "far-2", "near-2"]
        assert scaled.caller.loop().errors == [] and clouds.state.load().node("db-1").joined


def test_plan_says_which_token_goes_into_the_cluster(clouds, sloth):
    clouds.spec.write_text(SPEC.replace(ADDON, ADDON + ", {name: hcloud-csi, values: {token: {env: CSI_TOKEN}}}"))
    done = sloth("plan", env={"CSI_TOKEN": "hunter2hunter2"})
    assert "addon hcloud-csi store token from env CSI_TOKEN" in " ".join(done.stdout.split()), done.output
    assert "hunter2" not in done.output


def test_a_protected_node_stays_until_its_protection_is_lifted(clouds):
    locks = [Found(kind="server", id="1", name="demo-near-1", node="near-1", protection="unlock it")]
    clouds.machines.protected = lambda names: [item for item in locks if item.node in names]
    with ExitStack() as stack:
        scaled = Scaled(clouds, stack, SPEC)
        scaled.worker.step()
        assert scaled.scale({"near": 2}) == ["near-1", "near-2"]
        assert scaled.scale(remove=["near-1", "near-2"]) == ["near-1"]
        assert not clouds.state.load().node("near-1").leaving
        locks.clear()
        assert scaled.scale(remove=["near-1"]) == []
