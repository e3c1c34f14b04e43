"""A supervisor reports its start only once the API is ready (k3s-io/k3s pkg/agent/run.go), so a restore must not wait for it."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from sloth.model.node_inspection_facts import Facts
from sloth.model.phase_and_request_types import Each
from sloth.operations.backup import restore_flow
from sloth.phases.prepare_hosts_for_kubernetes import Prepare

from .clusters import BOTH, NAMES, cluster, files, variant_of

COVERS = ("sloth/operations/backup/restore_flow.py",)

both = pytest.mark.parametrize("plugin", BOTH, ids=NAMES)


def steps_by_title(phase, of):
    script = phase.run(of)
    order = next(script)
    while not isinstance(order, Each):
        order = script.send(of.record)
    return {name: {step.title: step for step in next(steps)} for name, steps in order.scripts.items()}


@both
@pytest.mark.parametrize("apis", [("ok", "ok"), ("down", "down"), ("ok", "down"), ("", "")])
@pytest.mark.parametrize("is_restore", [True, False])
def test_members_of_a_damaged_cluster_are_not_awaited_before_a_restore(plugin, apis, is_restore):
    of = cluster(plugin, 2, 1)
    answers = zip(of.nodes, (*apis, ""), strict=True)
    of = replace(of, facts={node.name: Facts(values={"kube.state": "joined", "kube.api": api}) for node, api in answers})
    phases = restore_flow.restore_phases(Mock(distribution=plugin), Mock(), None) if is_restore else [Prepare(plugin)]
    steps = steps_by_title(next(phase for phase in phases if isinstance(phase, Prepare)), of)
    waits = not is_restore or apis == ("ok", "ok")
    for node in of.nodes:
        start = steps[node.name][f"start {plugin.kubelet_unit(node.role)}"]
        assert ("--no-block" not in start.run) == waits
        assert ("stamp prepare" in steps[node.name]) == waits
        assert f"write {variant_of(plugin).config}" in steps[node.name]


@both
def test_an_agent_counts_as_started_only_when_it_says_so(plugin):
    of = cluster(plugin, 1, 1)
    assert "Type=notify" in files(plugin, of, of.workers[0])[f"/etc/systemd/system/{variant_of(plugin).agent_unit}.service"]
