"""The autoscaler with the real engine at two fake clouds, whose servers are toy hosts. It shares only the state with the user."""

import os
from contextlib import ExitStack
from dataclasses import replace

import pytest

from sloth import registry
from sloth.files.data_and_cache_directories import cache_dir
from sloth.model.node import Machine
from sloth.operations.autoscaler import background_scaling_loop
from sloth.operations.autoscaler.grpc_messages import get_message_class
from sloth.pulumi.install import install_pulumi_cli
from tests.clouds.fakes import aws, hcloud
from tests.clouds.runs.bed import CREDENTIALS, STRANGERS
from tests.unit.autoscaler.conftest import Scaled
from tests.unit.autoscaler.test_clouds import SPEC
from tests.unit.commands.world import ToySession, World, _Locked

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning", "ignore::ResourceWarning")


class CloudWorld(World):
    def __init__(self, directory):
        super().__init__(directory)
        self.fakes, self.machines = {"hcloud": hcloud.Fake(), "aws": aws.Fake()}, self

    @property
    def options(self):
        return replace(super().options, state=f"file://{self.directory}/shared")

    def survey(self):
        found = [(key, item) for fake in self.fakes.values() for key, item in fake.items.items() if fake.rules[key[0]].server]
        return [Machine(name=item.name, id=key[1], address="") for key, item in found]

    def open(self, login):
        with self.lock:
            return ToySession(_Locked(self.host(login.node), self.lock))


@pytest.fixture
def scaled(tmp_path, monkeypatch):
    install_pulumi_cli()
    providers, cache = registry.provider, cache_dir()
    for name in [name for name in os.environ if name.startswith(STRANGERS)]:
        monkeypatch.delenv(name)
    world = CloudWorld(tmp_path).install(monkeypatch)
    monkeypatch.setattr(registry, "provider", providers)
    monkeypatch.setattr(background_scaling_loop, "RETRY", 0.0)
    (tmp_path / "cache").mkdir()
    (tmp_path / "cache" / "engine").symlink_to(cache / "engine")
    with ExitStack() as clouds, ExitStack() as stack:
        ports = ",".join(clouds.enter_context(fake.serve()) for fake in world.fakes.values())
        for name, value in {**CREDENTIALS, "PULUMI_DEBUG_PROVIDERS": ports, "SLOTH_PASSPHRASE": "of the whole team"}.items():
            monkeypatch.setenv(name, value)
        yield Scaled(world, stack, SPEC, replace(world.options, files=(), state_dir=tmp_path / "pod"))


def test_from_zero_at_two_clouds_through_a_quota_and_a_reclaimed_machine_to_zero(scaled):
    near, far = scaled.world.fakes.values()
    scaled.worker.step()
    nodes = {name: get_message_class("Node").FromString(raw) for name, raw in scaled.caller.loop().templates.items()}
    memory = {name: x.value.string for name, node in nodes.items() for x in node.status.capacity if x.key == "memory"}
    assert memory == {"near": "3284Mi", "far": "7052Mi"}, scaled.said

    near.faults.quota = 2
    assert scaled.scale({"near": 2, "far": 2}) == ["far-1", "far-2"], scaled.said
    assert scaled.caller.loop().errors == [("cloud/quota", 1)] * 2
    assert scaled.scale({"near": 1}) == ["far-1", "far-2", "near-1"], scaled.said
    assert scaled.up() == []

    del far.items[next(key for key, item in far.items.items() if item.name == "far-1")]
    scaled.restart()
    assert scaled.scale() == ["far-2", "near-1"], scaled.said
    assert scaled.caller.loop().targets == {"near": 1, "far": 1}, scaled.said
    assert [line for line in scaled.said if not line.startswith("cloud/quota")] == []

    assert scaled.scale(remove=["far-2", "near-1"]) == [], scaled.said
    assert (far.items, scaled.up()) == ({}, [])
