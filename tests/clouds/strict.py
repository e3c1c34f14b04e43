"""Programs of a cloud plugin run against its strict fake, without the engine: what is declared is made, or changed, at once."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from sloth import registry
from sloth.model.cloud_plugin_types import CloudPlan
from sloth.model.spec import ClusterSpec
from tests.clouds import fakes, graph, specs
from tests.clouds.fakes import wire
from tests.clouds.fakes.rules import Refused


class _Cloud(graph._Mocks):
    """The mock engine, with the strict fake behind it."""

    def __init__(self, fake: Any) -> None:
        self.fake = fake

    def new_resource(self, args: Any) -> Any:
        inputs = wire._plain(args.inputs)
        item = next((item for item in self.fake.all(args.typ) if item.name == args.name), None)
        if item is None:
            item = self.fake.create(args.typ, args.name, inputs)
        elif self.fake.replaces(args.typ, item.inputs, inputs)[0]:
            item = self.fake.update(args.typ, item.id, inputs)
        return item.id, item.outputs

    def call(self, args: Any) -> Any:
        try:
            return self.fake.invoke(args.token, wire._plain(args.args)), []
        except Refused as refusal:
            raise graph.Refusal(str(refusal)) from None


def run(fake: Any, question: Callable[[], Any]) -> Any:
    """What a program answers."""
    answers: dict[str, Any] = {}
    monitor = graph._Monitor(None, show_secrets=False)
    monitor.mocks = _Cloud(fake)
    graph._run(lambda: answers.update(answer=[question()]), {}, monitor)
    fake.assert_strangers_unchanged()
    return answers["answer"][0]


def plan_of(name: str, which: str) -> CloudPlan:
    """A standard plan with an image that the fake has."""
    plan, fake = specs.plan(registry.provider(name), which), fakes.find(name)
    return replace(plan, servers=tuple(replace(server, image=fake.image or server.image) for server in plan.servers))


def spec_of(name: str, plan: CloudPlan, **options: Any) -> ClusterSpec:
    """The spec that a plan could come from."""
    return replace(specs.spec(registry.provider(name), plan), providers={name: options})


def made(name: str, plan: CloudPlan, fake: Any = None) -> Any:
    """A fake that has what the plan wants; one that has something already is changed, but nothing of it is deleted."""
    cloud, fake = registry.provider(name), fake or fakes.find(name)()

    def program() -> None:
        shared = cloud.network(plan)
        servers = {server.name: cloud.server(plan, server, shared) for server in plan.servers}
        if plan.balance:
            cloud.balancer(plan, shared, {node: servers[node] for node in plan.balance})

    run(fake, program)
    return fake
