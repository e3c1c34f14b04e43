"""What a run's page says holds a step, from the events of the real drain and the real engine."""

import pytest

from sloth.engine.operation_log import NullOperationLog
from sloth.engine.script_runner import run_script
from sloth.fleet.unified_plan_view import build_plan_view
from sloth.model.addon_plan import AddonLoss, AddonPlan
from sloth.model.node_step_types import Result, Wait
from sloth.model.progress_event_types import Event
from sloth.runtime.transfer_progress import show_transfer
from sloth.web.runs.progress_board import ProgressBoard, parse_event_line


@pytest.fixture
def board():
    made = ProgressBoard()
    made.fold(Event(kind="phase-started", phase="Workers", title="Workers"))
    return made


def test_phases_of_a_rehearsal_make_room_for_the_real_ones(board):
    board.fold(Event(kind="phase-finished", phase="Workers", title="Workers"))
    board.fold(Event(kind="run-finished", title="plan"))
    board.fold(Event(kind="phase-started", phase="Workers", title="Workers"))
    assert [each["state"] for each in board.describe()["phases"]] == ["working"]


def test_running_copy_of_a_volume_is_named_between_phases(board):
    board.fold(Event(kind="phase-finished", phase="Workers", title="Workers"))
    with show_transfer(board.fold, "copy shop/shop-db", "cp-1", clock=iter(range(0, 100, 5)).__next__) as report:
        report(1, 10)
        report(4, 10)
        running = board.describe()["phases"][-1]
    assert (running["state"], [item["name"] for item in running["items"]]) == ("working", ["cp-1: copy shop/shop-db"])
    assert [each["state"] for each in board.describe()["phases"]] == ["done"]


def test_wait_is_named_with_its_limit_until_it_ends(board):
    during = []

    class Session:
        def run(self, steps):
            during.extend(board.describe()["nodes"])
            return [Result()]

    def script():
        yield Wait(title="wait for the kubelet", until="false", timeout=90)

    run_script(script(), Session(), node="work-1", phase="Workers", emit=board.fold, journal=NullOperationLog())
    assert [(node["state"], node["waits"]) for node in during] == [("working", {"wait for the kubelet": 90})]
    assert [(node["state"], node["waits"]) for node in board.describe()["nodes"]] == [("done", {})]


def test_line_that_is_no_event_becomes_a_note(board):
    board.fold(parse_event_line(b"Traceback \xff\n"))
    assert board.describe()["notes"] == [{"kind": "note", "node": "", "text": "Traceback \ufffd"}]


@pytest.mark.parametrize(("last", "price"), [({"price": 3.49, "currency": "EUR"}, "6.98 EUR"), ({}, "")])
def test_plan_has_a_price_only_if_every_new_machine_has_one(last, price):
    machine = {"kind": "server", "action": "create", "provider": "hcloud", "name": "", "cause": []}
    machines = [
        {**machine, "node": "a-1", "price": 3.49, "currency": "EUR"},
        {**machine, "node": "a-2", **last},
    ]
    summary = dict.fromkeys(("create", "import", "start", "replace", "delete", "change", "unchanged"), 0)
    items = [{"name": each["node"], "provider": "hcloud", "price": each.get("price"), "currency": "EUR"} for each in machines]
    bill = {"before": {"items": []}, "after": {"items": items}}
    data = {"machines": machines, "steps": [], "leases": [], "objects": [], "summary": summary, "bill": bill}
    plan = build_plan_view({"kind": "Plan", "data": {**data, "mesh": {"new": [], "gone": [], "peers": []}}})
    assert plan.price == price


@pytest.mark.parametrize("needs", ["", "yes", "lose-volumes"])
def test_plans_begin_with_what_an_addon_loses(needs):
    loss = {"kind": "Secret", "name": "db", "text": "Secret db has the key a removed", "needs": needs}
    summary = dict.fromkeys(("create", "import", "start", "replace", "delete", "change", "unchanged"), 0)
    up = {
        "machines": [],
        "steps": [],
        "leases": [],
        "objects": [],
        "summary": summary,
        "mesh": {"new": [], "gone": [], "peers": []},
    }
    up["addons"] = [AddonPlan(name="shop", version="1", losses=(AddonLoss(**loss),)).as_dict()]
    addons = {"changes": [], "not_compared": [], "losses": [{"addon": "shop", **loss}]}
    for kind, data in (("Plan", up), ("AddonsPlan", addons)):
        plan = build_plan_view({"kind": kind, "data": data})
        assert [(row.what, row.on) for row in plan.sections["What is lost"]] == [(loss["text"], "shop")]
        assert plan.loses_volumes == (needs == "lose-volumes")
