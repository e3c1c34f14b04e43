"""A cluster stays while Crossplane manages something at a cloud."""

from unittest.mock import Mock

import pytest

from sloth.errors import KubernetesError
from sloth.model.phase_and_request_types import Api
from sloth.phases.addons.crossplane_removal_guard import CrossplaneGuard
from tests.unit.guards.refusal import refused
from tests.unit.phases.orders import Player, cluster

COVERS = ("sloth/phases/addons/crossplane_removal_guard.py",)


def guard(answer):
    client = Mock()
    client.category.return_value = [Mock(plural="buckets", group="example.com")]
    client.each.side_effect = [answer]
    Player({Api: lambda order: order.work(client, None)}).play(CrossplaneGuard(), cluster("cp-1", joined=("cp-1",)))


def bucket(**spec):
    return {"metadata": {"name": "orders"}, "spec": spec}


@pytest.mark.parametrize("policies", [None, [], ["*"], ["Observe", "Delete"]])
def test_only_resources_that_crossplane_would_delete_are_refused(policies):
    staying = [bucket(deletionPolicy="Orphan"), bucket(managementPolicies=["Observe"])]
    guard(staying)
    with refused("addons/crossplane-in-use"):
        guard([*staying, bucket(managementPolicies=policies)])


def test_kind_that_cannot_be_listed_is_refused():
    with refused("addons/crossplane-in-use"):
        guard(KubernetesError("kube/unreachable", "timed out", hint="sloth status"))
