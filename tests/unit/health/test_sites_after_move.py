"""`up` waits for the sites whose volumes it has migrated, so that it does not report their start as an outage."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from sloth.cluster.change import check_websites_after_up
from sloth.health.app_observation_types import Observation, Site, Visit
from sloth.model.local_volume_types import Volume, VolumeMove
from sloth.model.spec import AddonSpec
from tests.unit.distributions.kubeadm.clusters import cluster

COVERS = ("sloth/cluster/change/check_websites_after_up.py",)

MOVE = VolumeMove(volume=Volume(name="orders", nodes=("control-1",)), receiver="control-2", size=1, group="orders")


def observe(monkeypatch, statuses, *, moves=(MOVE,), deployed=(), replicas=1):
    """Return the status that `up` reports for a site that responds with these statuses in turn."""
    visits = (Visit(status=status, failure="" if status == 200 else f"responds with {status}") for status in statuses)
    seen = ({"shop": Observation(site=Site(domains=["shop.test"], visit=visit))} for visit in visits)
    monkeypatch.setattr(check_websites_after_up, "observe_applications", lambda *_: next(seen))
    monkeypatch.setattr(check_websites_after_up, "list_applications", lambda *_: ["shop"])
    monkeypatch.setattr(check_websites_after_up, "sleep", lambda _seconds: None)
    made = cluster(1, 0)
    spec = replace(made.spec, addons=(AddonSpec(name="shop", use="app", values={"replicas": replicas}),))
    return check_websites_after_up._observe_until_settled(Mock(), replace(made, spec=spec, moved_volumes=moves), deployed)[
        "shop"
    ].site.visit.status


def test_site_is_reported_once_its_pod_has_started(monkeypatch):
    assert observe(monkeypatch, [*[503] * 10, 502, 200]) == 200


@pytest.mark.parametrize(
    ("statuses", "case"),
    [
        ([503] * 61, {}),
        ([500], {}),
        ([503], {"moves": ()}),
        ([503], {"replicas": 0}),
        ([500] * 4, {"moves": (), "deployed": ["shop"]}),
        ([503] * 61, {"moves": (), "deployed": ["shop"]}),
    ],
)
def test_wait_is_bounded_and_only_for_sites_that_may_be_starting(monkeypatch, statuses, case):
    assert observe(monkeypatch, [*statuses, 200], **case) == statuses[-1]
