"""A rollback, an image or a scaling of one workload acts on its whole application, by sloth's own commands."""

import asyncio
import json

import pytest

from sloth.assistant.tools.definitions import TOOLS
from sloth.assistant.tools.wrap_function_as_tool import ToolContext
from sloth.fleet import ClusterManager
from sloth.fleet.request_scope import open_owner_scope
from tests.assistant.real.test_operations import approve, ask
from tests.web.application import serve_shop
from tests.web.real.world import bind
from tests.web.site import code_of, manage, serve
from tests.web.toys import wait_for


@pytest.fixture
def shop(monkeypatch, tmp_path, kube, client):
    with serve_shop(monkeypatch, tmp_path, kube, client) as made:
        yield made


def call(shop, tool, **arguments):
    """The plan of a model's or an MCP client's call."""

    async def work():
        async with open_owner_scope(shop.toys.site.server.clusters.options, "record", "demo") as scope:
            return await TOOLS[tool].call(ToolContext(scope=scope), {"namespace": shop.name, **arguments})

    return asyncio.run(work()).plans[0]


def refusal(http, cluster, text):
    [error] = http.post(f"/clusters/{cluster}/ask", json={"text": text}).json()["errors"]
    return error["code"], error["hint"]


def test_rollback_and_update_of_any_part_move_all_parts_and_outlast_the_spec(shop):
    name = shop.name
    plan = ask(shop.toys, f"roll back {name}-bill")
    assert plan["title"] == f"Roll back {name}" and shop.list_images() == ["shop:2"] * 3
    assert approve(shop.toys, plan)["errors"] == []
    shop.apply()
    assert shop.list_images() == ["shop:1"] * 3

    shop.runner.ran.clear()
    assert approve(shop.toys, ask(shop.toys, f"update {name}-mail to shop:3"))["errors"] == []
    assert f"{name}-migration" in [job for job, _ in shop.runner.ran[name]]
    shop.apply()
    assert shop.list_images() == ["shop:3"] * 3


def test_scaling_edits_the_spec_and_names_its_other_edits(shop):
    plan = ask(shop.toys, f"scale {shop.name}-mail to 3")
    shop.write(image="shop:2", memory="256Mi")
    assert [each["code"] for each in approve(shop.toys, plan)["errors"]] == ["assistant/stale-plan"]
    plan = ask(shop.toys, f"scale {shop.name}-mail to 3")
    assert "values.memory was edited" in plan["lines"][0]
    assert approve(shop.toys, plan)["errors"] == []
    shop.apply()
    assert shop.count_replicas() == [1, 3]


def test_stop_lost_address_and_deleted_database_are_risks(shop):
    shop.write(image="shop:2", volume="/data", domain="other.example.com")
    plan = ask(shop.toys, f"update {shop.name} to shop:3")
    assert all(any(words in risk for risk in plan["risks"]) for words in ("down during the deploy", "no longer served")), plan
    assert not plan["confirm"]
    shop.write(image="shop:2", database="")
    assert any("database server" in risk for risk in ask(shop.toys, f"update {shop.name} to shop:3")["risks"])


def test_tools_reach_the_application_and_other_patches_carry_the_risk(shop):
    name, place = shop.name, {"kind": "deploy", "name": shop.name}
    image = [{"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": "shop:3"}]
    assert call(shop, "propose_patch", **place, patch=json.dumps(image)).title == f"Deploy shop:3 to {name}"
    assert call(shop, "propose_patch", **place, patch="spec: {replicas: 2}").title == f"Scale {name}: replicas=2"
    assert call(shop, "propose_operation", verb="rollout-undo", **place).title == f"Roll back {name}"

    container = {"name": "app", "image": "shop:3", "args": ["other"]}
    for spec in ({"replicas": 2, "paused": True}, {"template": {"spec": {"containers": [container]}}}):
        plan = call(shop, "propose_patch", **place, patch=json.dumps({"spec": spec}))
        assert any("only one part of the application" in risk and "`sloth up` may undo" in risk for risk in plan.risks)
    assert any("`sloth up` may undo" in risk for risk in ask(shop.toys, f"scale {name}-db to 0")["risks"])
    assert not any("sloth up" in risk for risk in ask(shop.toys, f"restart {name}-mail")["risks"])


def test_copy_in_another_namespace_does_not_stand_for_the_application(shop, client, namespace):
    item = client.get("deployments", shop.name, shop.name)
    client.create({**item, "metadata": {key: item["metadata"][key] for key in ("name", "labels")}}, namespace)
    plan = ask(shop.toys, f"scale {namespace}/{shop.name} to 0")
    assert plan["lines"] == [f"Deployment {namespace}/{shop.name}: spec.replicas 1 → 0"]


def test_without_the_state_or_the_spec_the_command_is_named(shop, kube, tmp_path):
    name = shop.name
    with serve(manage(tmp_path / "other", test=kube.connection)) as site:
        assert refusal(site.http, "test", f"update {name}-mail to shop:3") == (
            "assistant/no-record",
            f"sloth app deploy {name} shop:3",
        )
    shop.toys.world.spec.unlink()
    assert refusal(shop.toys.http, "demo", f"roll back {name}-mail") == ("web/spec-unknown", f"sloth app rollback {name}")


def test_member_needs_the_right_to_addons_and_to_the_workloads_also_at_the_approval(shop, client):
    name, group = shop.name, f"sloth:{shop.name}"
    rules = [{"apiGroups": ["sloth.dev"], "resources": ["addons", "runs"], "verbs": ["create", "get"]}]
    client.apply(
        {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": name}, "rules": rules}
    )
    client.create(bind("system:aggregate-to-view", group, name))
    order, refused = f"update {name}/{name} to shop:3", ("web/forbidden", f"sloth app deploy {name} shop:3")
    with serve(ClusterManager(shop.toys.site.server.clusters.options), team=True) as team:
        member = team.log_in("ana", name)

        def may(words):
            return member.post("/clusters/demo/ask", json={"text": f"can i {words} in {name}"}).json()["data"]["allowed"]

        client.create(bind("system:aggregate-to-edit", group, name))
        wait_for(lambda: may("patch deployments"))
        assert refusal(member, "demo", order) == refused
        client.create(bind(name, group))
        [plan] = wait_for(lambda: member.post("/clusters/demo/ask", json={"text": order}).json().get("plans"))

        client.delete("rolebindings", f"{group}-system:aggregate-to-edit", name)
        wait_for(lambda: not may("patch deployments"))
        assert refusal(member, "demo", order) == refused
        assert code_of(member.post(f"/clusters/demo/proposals/{plan['digest']}/approve")) == (403, "web/forbidden")
    assert shop.list_images() == ["shop:2"] * 3


def test_right_to_addons_does_not_reach_an_application_in_another_namespace(shop, client):
    role = f"{shop.name}-addons"
    rules = [{"apiGroups": ["sloth.dev"], "resources": ["addons", "runs"], "verbs": ["create", "get"]}]
    client.apply(
        {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": role}, "rules": rules}
    )
    client.create(bind(role, f"sloth:{role}"))
    with serve(ClusterManager(shop.toys.site.server.clusters.options), team=True) as team:
        member = team.log_in("bob", role)
        for verb in ("addons-install", "addons-rollback", "addons-remove"):
            answer = member.post("/clusters/demo/runs", json={"verb": verb, "name": shop.name})
            assert answer.status_code == 403 and f"may not change the Deployments in {shop.name}" in answer.text
