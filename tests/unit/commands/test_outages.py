"""Rolling operations name their outage in the plan, in the question and in the result."""

import pytest

from sloth.errors import UsageError
from sloth.fleet.unified_plan_view import OUTAGE, build_plan_view
from sloth.operations.certificates.actions import rotate_keys
from sloth.operations.nodes.update.actions import update_nodes
from sloth.operations.nodes.update.options_and_node_selection import Request
from sloth.operations.upgrade.actions import apply_upgrade, show_plan
from tests.unit.commands import toy_api
from tests.unit.commands.toy_update import create
from tests.unit.commands.upgrade_flow import world_at_old

COVERS = (
    "sloth/runtime/predict_workload_outages.py",
    "sloth/operations/upgrade/phase_predict_outage.py",
    "sloth/operations/certificates/phase_predict_rotation_outage.py",
    "sloth/model/predicted_outage_types.py",
)

PODS = [["shop", "db-0", "work-2", "db", "StatefulSet/db"]]
DOWN = "StatefulSet shop/db is down until its pods start on another node"


def list_texts(outcome):
    return [row["text"] for row in outcome.data["outage"]["workloads"]]


def test_an_upgrade(tmp_path, monkeypatch):
    world = world_at_old(tmp_path, monkeypatch, control=1, workers=2)
    world.host("cp-1").facts["pods"] = list(PODS)
    plan = show_plan(world.options)
    assert list_texts(plan) == [DOWN]
    assert [row.what for row in build_plan_view({"kind": plan.kind, "data": plan.data}).sections[OUTAGE]] == [DOWN]
    assert list_texts(apply_upgrade(world.options, to="1.36", resume=False, canary=None, batch="", yes=True)) == [DOWN]


def test_an_update_and_a_rotation_of_authorities(tmp_path, monkeypatch):
    world = create(tmp_path, control=1, workers=2).install(monkeypatch)
    world.host("cp-1").facts["pods"] = list(PODS)
    assert DOWN in update_nodes(world.options, Request(role="worker", dry_run=True)).text
    with pytest.raises(UsageError) as question:
        update_nodes(world.options, Request(role="worker"))
    assert DOWN in question.value.detail

    single = {"metadata": {"namespace": "shop", "name": "db"}, "spec": {"replicas": 1}, "status": {"readyReplicas": 1}}
    route = ("GET", "/apis/apps/v1/statefulsets", lambda *_: toy_api._list("StatefulSet", [single]))
    monkeypatch.setattr(toy_api, "ROUTES", [route, *toy_api.ROUTES])
    with pytest.raises(UsageError) as question:
        rotate_keys(world.options, ["ca"], yes=False)
    assert "StatefulSet shop/db is down while its pods restart" in question.value.detail
