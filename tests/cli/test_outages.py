"""Every command that drains names the outage before its first change, or says that it is unknown."""

import pytest

from sloth.kube.wire import Answer
from tests.unit.commands import toy_api

COVERS = (
    "sloth/runtime/predict_workload_outages.py",
    "sloth/cluster/predict_plan_outages.py",
    "sloth/phases/nodes/predict_workload_outages.py",
    "sloth/model/predicted_outage_types.py",
    "sloth/cluster/change/pre_change_safety_review.py",
    "sloth/cluster/change/confirm.py",
)

DOWN = "StatefulSet shop/db is down until its pods start on another node"
STAYS = "StatefulSet shop/db is down and stays down: node selector or affinity"
ASKING = [("up",), ("nodes", "remove", "work-2"), ("nodes", "replace", "work-2")]
ONLY_ASKED = [("up", "--remove-first"), ("nodes", "replace", "work-2", "--add-first")]
DRAINING = [*((*words, "--yes") for words in ASKING), ("nodes", "drain", "work-2"), ("nodes", "reboot", "work-2")]


@pytest.fixture
def shop(world, sloth):
    assert sloth("up").exit_code == 0
    world.host("cp-1").facts["pods"] = [["shop", "db-0", "work-2", "db", "StatefulSet/db"]]
    return world


def shrink(world):
    world.spec.write_text(world.spec.read_text().replace("count: 2", "count: 1"))


def pin_pods(monkeypatch):
    make = toy_api._pod
    monkeypatch.setattr(toy_api, "_pod", lambda row: make(row) | {"spec": {"nodeName": row[2], "nodeSelector": {"a": "b"}}})


def answer(monkeypatch, path, handler):
    monkeypatch.setattr(toy_api, "ROUTES", [("GET", path, handler), *toy_api.ROUTES])


@pytest.mark.parametrize("words", [*ASKING, *ONLY_ASKED], ids=" ".join)
def test_the_question_and_the_dry_run_have_it(shop, sloth, envelope, words):
    if words[0] == "up":
        shrink(shop)
    (error,) = envelope(*words)[1]["errors"]
    assert error["code"] == "usage/no-terminal" and DOWN in error["detail"]
    assert DOWN in sloth(*words, "--dry-run").output


@pytest.mark.parametrize("words", DRAINING, ids=" ".join)
def test_without_a_question_it_is_one_warning_before_the_drain(shop, sloth, words):
    if words[0] == "up":
        shrink(shop)
    done = sloth(*words, "--log-format", "json")
    assert done.exit_code == 0, done.output
    assert done.stderr.count(DOWN) == 1 and done.stderr.index(DOWN) < done.stderr.index("drain work-2")


def test_every_form_of_a_plan_has_it(shop, sloth, envelope, tmp_path):
    shrink(shop)
    assert DOWN in sloth("plan", "--summary", "page.md", "--out", "saved.plan").stdout
    assert DOWN in (tmp_path / "page.md").read_text() and DOWN in (tmp_path / "saved.plan").read_text()
    (row,) = envelope("plan")[1]["data"]["outage"]["workloads"]
    assert (row["name"], row["fate"], row["nodes"]) == ("db", "moves", ["work-2"])


def test_a_saved_plan_is_refused_if_a_workload_would_now_stay_down(shop, sloth, envelope, monkeypatch):
    shrink(shop)
    assert sloth("plan", "--out", "saved.plan").exit_code == 0
    pin_pods(monkeypatch)
    (error,) = envelope("up", "saved.plan")[1]["errors"]
    assert error["code"] == "plan/moved" and f"the plan does not say that {STAYS}" in error["detail"]


def test_it_is_unknown_if_the_pods_cannot_be_listed(shop, sloth, envelope, monkeypatch):
    answer(monkeypatch, "/api/v1/nodes", lambda *_: Answer(403, b'{"kind": "Status", "reason": "Forbidden", "code": 403}'))
    shrink(shop)
    assert "the outage is unknown" in sloth("plan").stdout
    code, document = envelope("nodes", "drain", "work-2")
    assert code == 0 and document["data"]["outage"]["unknown"]


@pytest.mark.parametrize("words", [("nodes", "drain", "work-2"), ("nodes", "remove", "work-2", "--yes")], ids=" ".join)
def test_the_result_names_the_pods_that_are_pending(shop, sloth, monkeypatch, words):
    def list_pods(host, request, match, world):
        if "Pending" not in dict(request.query).get("fieldSelector", ""):
            return toy_api._pods(host, request, match, world)
        status = {"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "False", "message": "0/2 nodes"}]}
        rows = (["shop", f"{name}-0", "", name, f"StatefulSet/{name}"] for name in ("db", "unrelated"))
        return toy_api._list("Pod", [toy_api._pod(row) | {"status": status} for row in rows])

    answer(monkeypatch, "/api/v1/pods", list_pods)
    done = sloth(*words)
    assert "pod shop/db-0 is Pending: 0/2 nodes" in done.stdout and "unrelated" not in done.stdout


def test_pods_are_listed_once_for_the_prediction_and_once_for_each_turn(shop, sloth, monkeypatch):
    selectors = []

    def list_pods(host, request, match, world):
        selectors.append(dict(request.query).get("fieldSelector"))
        return toy_api._pods(host, request, match, world)

    answer(monkeypatch, "/api/v1/pods", list_pods)
    assert sloth("nodes", "reboot", "work-1", "work-2").exit_code == 0
    assert selectors.count(None) == 1 + 2


def test_a_run_that_drains_nothing_lists_no_pods(shop, sloth, monkeypatch):
    asked = []
    answer(monkeypatch, "/api/v1/pods", lambda *_: asked.append(1))
    for words in (("up",), ("plan",), ("nodes", "add", "work"), ("nodes", "cordon", "work-1")):
        assert sloth(*words).exit_code == 0
    assert not asked
