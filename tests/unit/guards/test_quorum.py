"""The quorum guard before a restart. Those before a removal and a pause are tested in tests/unit/phases/test_quorum.py."""

from types import SimpleNamespace

import pytest

from sloth.model.phase_and_request_types import Say
from sloth.phases.kubernetes.etcd_quorum_guard import guard_restart
from tests.unit.guards.refusal import refused
from tests.unit.phases.orders import cluster
from tests.unit.phases.test_quorum import Group, WithEtcd

COVERS = ("sloth/phases/kubernetes/etcd_quorum_guard.py", "sloth/etcd/quorum.py")


def restart_first(states):
    def run(start):
        yield from guard_restart(WithEtcd(), start, start.nodes[0], start.nodes[0], then="sloth up")
        return start

    player = Group(dict(enumerate(states.split(), 1)))
    player.play(SimpleNamespace(run=run), cluster("cp-1"))
    [said] = player.of(Say)
    return said.text


@pytest.mark.parametrize("states", ["well ill", "well well ill", "well well well ill", "well well well ill ill"])
def test_restart_that_risks_the_quorum_is_refused(states):
    with refused("etcd/quorum"):
        restart_first(states)


@pytest.mark.parametrize("states", ["well well well", "ill well well", "well well well well ill"])
def test_restart_that_keeps_the_quorum_is_allowed(states):
    assert restart_first(states).endswith("quorum stays")


@pytest.mark.parametrize("states", ["well", "well well", "ill well", "well learner"])
def test_one_or_two_members_restart_with_an_announced_outage(states):
    assert "API is down" in restart_first(states)
