"""An `up` with nothing to do compares its addons while it inspects the nodes."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from sloth.addon_manager.select_and_order_addons import list_default_addons
from sloth.cluster.up_phases import list_up_phases
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.model.secret import Secret
from sloth.model.spec import AddonSpec
from sloth.phases.addons.apply import Addons, PrefetchAddons
from tests.unit.phases.orders import cluster

COVERS = ("sloth/cluster/up_phases.py",)


def running(*more, joined=("cp-1", "cp-2", "work-1")):
    made = cluster("cp-1", "cp-2", "work-1", joined=joined, states=dict.fromkeys(joined, "joined"))
    spec = replace(made.spec, addons=(*(AddonSpec(name=name) for name in list_default_addons("kubeadm")), *more))
    return replace(made, spec=spec, record=replace(made.record, kubeconfig=Secret("clusters: []")))


def test_it_begins_before_the_inspection():
    names = [type(phase).__name__ for phase in list_up_phases(Mock())]
    assert names.index("Connect") < names.index("PrefetchAddons") < names.index("Inspect")


def test_it_orders_what_addons_will_ask():
    (early,) = PrefetchAddons(ExternalAddons(None)).run(replace(running(), facts={}))
    late = next(Addons(None, ExternalAddons(None)).run(running()))
    assert late.inputs
    assert replace(early.order, work=late.work) == late


@pytest.mark.parametrize(
    "made",
    [
        replace(running(), changed=frozenset({"work-1"})),
        running(joined=("cp-1", "cp-2")),
        running(AddonSpec(name="cert-manager")),
    ],
    ids=["started machine", "missing member", "chart"],
)
def test_it_is_left_out(made):
    assert list(PrefetchAddons(ExternalAddons(None)).run(made)) == []
