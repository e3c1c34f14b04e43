"""An agent plans, and repairs only what the spec allows."""

import json
from dataclasses import asdict, replace
from importlib.metadata import EntryPoint

import pytest

from sloth import registry
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.demo.fake_api_server import DemoKube
from sloth.errors import ConfigError, UsageError
from sloth.fleet import ClusterManager, Health, KubernetesAgent
from sloth.model.common_command_options import Options
from tests.unit.commands import toy
from tests.unit.commands.world import World
from tests.unit.fleet.world import add_node, in_loop

PROGRAM = "/usr/bin/toy"


@pytest.fixture
def create_world(tmp_path, monkeypatch):
    """A cluster of toy machines whose service runs as long as its program exists, and which has lost that on work-1."""
    report = toy._kube
    monkeypatch.setattr(toy, "_kube", lambda host: [*report(host), f"unit.toy={'active' if host.has(PROGRAM) else 'failed'}"])

    async def answer(*_, **__):
        return Health()

    monkeypatch.setattr(ClusterManager, "check_health", answer)  # toy machines have no API server
    monkeypatch.setattr("sloth.fleet.cluster_repair_agent.find_workload_remedies", lambda *_: nothing())

    async def nothing():
        return []

    def create(allowed):
        world = World(tmp_path).install(monkeypatch)
        world.spec.write_text(world.spec.read_text() + (f"  selfHeal: {allowed}\n" if allowed else ""))
        bring_up(world.options, yes=True)
        del world.host("work-1").files[PROGRAM]
        return world

    return create


async def heal(world, kube, monkeypatch, **settings):
    monkeypatch.setattr("sloth.fleet.cluster_sources.connect_to_record", lambda _: kube.connection)
    async with ClusterManager(Options(state_dir=world.options.state_dir)) as manager:
        remedies = await (await manager.agent("demo")).self_heal(**settings)
        assert all(json.dumps(asdict(each)) and each.finding.severity.word != "healthy" for each in remedies)
    return {(each.kind, each.target): (each.allowed, each.done) for each in remedies}


@in_loop
async def test_nothing_is_repaired_by_default(create_world, kube, monkeypatch):
    world = create_world("")
    before = world.snapshot()
    assert await heal(world, kube, monkeypatch) == {("service-stopped", "work-1"): (False, False)}
    assert world.snapshot() == before


@in_loop
async def test_only_allowed_repairs_are_carried_out(create_world, kube, monkeypatch):
    world = create_world("[services]")
    world.machines.stop("work-2")
    untouched = {("machine-stopped", "work-2"): (False, False)}
    assert await heal(world, kube, monkeypatch, dry_run=True) == {("service-stopped", "work-1"): (True, False), **untouched}
    assert not world.host("work-1").has(PROGRAM)
    assert await heal(world, kube, monkeypatch) == {("service-stopped", "work-1"): (True, True), **untouched}
    assert world.host("work-1").has(PROGRAM)
    assert "work-2" not in {machine.name for machine in world.machines.survey() if machine.running}


@in_loop
async def test_nothing_is_repaired_during_a_restore(create_world, kube, monkeypatch):
    world = create_world("[services]")
    state = world.state
    state.lock("restore")
    state.save(replace(state.load(), backup={"restoring": {"name": "nightly", "begun": 1, "node": "cp-1"}}))
    state.unlock()
    assert await heal(world, kube, monkeypatch) == {("service-stopped", "work-1"): (False, False)}


def test_spec_cannot_allow_repairs_that_lose_data(create_world):
    with pytest.raises(ConfigError):
        create_world("[replace]")


@in_loop
async def test_problems_in_the_api_are_only_plans(options):
    with DemoKube() as demo:
        add_node(demo, "work-9", ready=False)
        async with ClusterManager(options) as manager:
            await manager.store("demo", demo.connection)
            remedies = {each.kind: each for each in await (await manager.agent()).self_heal()}
    assert remedies["node-not-ready"].command == "sloth kube describe node/work-9 --cluster demo"
    assert remedies["rollout-failed"].target == "shop/recommender"
    assert remedies["pod-failing"].command.endswith("--container recommender --previous --namespace shop --cluster demo")
    assert not any(each.allowed or each.done for each in remedies.values())


class CountingAgent(KubernetesAgent):
    calls = ()

    async def initialize(self):
        self.calls += ("initialize",)

    async def shutdown(self):
        self.calls += ("shutdown",)


@in_loop
async def test_other_kinds_come_from_the_registry(options, kube, monkeypatch, request):
    point = EntryPoint("counting", f"{__name__}:CountingAgent", "sloth.agents")
    monkeypatch.setattr(registry, "_list_entry_points", lambda kind: [point] if f"sloth.{kind}" == point.group else [])
    registry.names.cache_clear()
    request.addfinalizer(registry.names.cache_clear)
    async with ClusterManager(options) as manager:
        manager.register("one", kube.connection)
        agent = await manager.agent("one", "counting")
        assert await manager.agent("one", "counting") is agent
        assert (await agent.health_check()).healthy
        with pytest.raises(UsageError) as failure:
            await manager.agent("one", "other")
        assert failure.value.hint == "use one of: counting, kubernetes"
    assert agent.calls == ("initialize", "shutdown")
