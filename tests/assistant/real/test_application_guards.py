"""Who may change an application's variables or restore its data, and the name that a restore needs."""

import asyncio

import pytest

from sloth.errors import UsageError
from sloth.fleet import ClusterManager
from sloth.fleet.plans import dry_runs
from sloth.fleet.plans.propose import propose
from sloth.fleet.request_scope import open_owner_scope
from sloth.model.change import Mend, RunOperation
from tests.assistant.real.test_application_forms import plan, press
from tests.web.application import serve_shop
from tests.web.real.world import bind
from tests.web.site import code_of, serve
from tests.web.toys import wait_for


@pytest.fixture
def shop(monkeypatch, tmp_path, kube, client):
    with serve_shop(monkeypatch, tmp_path, kube, client) as made:
        yield made


@pytest.fixture
def restorable(monkeypatch):
    """Toy nodes have no backups, so a restore gets the dry run of a real one. Its run then fails."""
    ages = iter(range(2, 100))

    async def run_command(options, command):
        assert command.words[:3] == ["volumes", "restore", "--dry-run"]
        return {"data": {"lines": [f"  db: data of 12:00 ({next(ages)} min old, 4.0 MiB), from old"], "refusal": None}}

    monkeypatch.setattr(dry_runs, "run_sloth_command", run_command)


def test_restore_needs_the_name_and_reaches_only_its_own_claims(shop, restorable):
    name, claims = shop.name, [f"{shop.name}/{shop.name}-db"]
    for body in ({"claims": ["bank/bank-db"], "backup": "old"}, {"claims": claims}, {"claims": claims, "at": "latest"}):
        assert code_of(plan(shop, "restores", **body))[1] == "assistant/bad-change"
    planned = plan(shop, "restores", claims=claims, backup="old")
    assert planned.json()["confirm"] == name
    for body in ({}, {"confirm": "demo"}):
        assert code_of(press(shop, planned, **body))[1] == "usage/not-confirmed"
    assert (
        code_of(shop.toys.http.post(f"/clusters/demo/proposals/{planned.json()['plan']['digest']}/approve"))[1]
        == "assistant/no-plan"
    )
    run = shop.toys.finish({"id": press(shop, planned, confirm=name).json()["run"]})
    assert run["state"] == "failed" and run["title"] == f"Restore the data of {name}"
    for route in ("continue", "confirm", "question"):
        assert code_of(shop.toys.http.post(f"/runs/{run['id']}/{route}")) == (409, "web/run-state")

    async def propose_restore():
        async with open_owner_scope(shop.toys.site.server.clusters.options, "record", "demo") as scope:
            change = RunOperation(verb="app-restore", values={"name": name, "claims": claims, "backup": "old"})
            await propose(scope, Mend(title="Restore", changes=(change,)))

    with pytest.raises(UsageError, match="only a person"):
        asyncio.run(propose_restore())


def test_member_needs_the_rights_and_a_copy_does_not_reach_the_application(shop, client, namespace, restorable):
    name, group = shop.name, f"sloth:{shop.name}"
    restore = {"claims": [f"{name}/{name}-db"], "backup": "old"}
    item = client.get("deployments", name, name)
    client.create({**item, "metadata": {key: item["metadata"][key] for key in ("name", "labels")}}, namespace)
    client.create(bind("system:aggregate-to-view", group, name))
    for role in ("view", "edit"):
        client.create(bind(f"system:aggregate-to-{role}", group, namespace))
    with serve(ClusterManager(shop.toys.site.server.clusters.options), team=True) as team:
        member = team.log_in("ana", name)

        def list_refusals(place):
            answers = [plan(shop, f"settings?namespace={place}", member, variables={"A": "1"})]
            answers.append(plan(shop, f"restores?namespace={place}", member, **restore))
            return [answer.json()["errors"][0]["summary"].partition("ana ")[2] or answer.text for answer in answers]

        wait_for(lambda: list_refusals(namespace) == ["may not create addons", "may not create recoveries"])
        assert member.get(f"/clusters/demo/applications/{name}/settings?namespace={name}").json()["secret_names"] is None
        assert code_of(member.get(f"/clusters/demo/applications/{name}/data?namespace={name}")) == (403, "web/forbidden")
        rules = [{"apiGroups": ["sloth.dev"], "resources": ["addons", "recoveries"], "verbs": ["create"]}]
        client.apply(
            {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": name}, "rules": rules}
        )
        client.create(bind(name, group))
        wait_for(lambda: list_refusals(namespace) == [f"may not change the Deployments in {name}"] * 2)

        client.create(bind("system:aggregate-to-edit", group, name))
        planned = wait_for(lambda: (answer := plan(shop, f"restores?namespace={name}", member, **restore)).is_success and answer)
        assert all("the spec has no application" in summary for summary in list_refusals(namespace))
        shop.write(image="shop:2", env={"DB_PASSWORD": "hunter2hunter2"})
        assert code_of(plan(shop, f"settings?namespace={name}", member, variables={"A": "a guess"}))[1] == "web/spec-field"

        client.delete("rolebindings", f"{group}-system:aggregate-to-edit", name)
        wait_for(lambda: plan(shop, f"restores?namespace={name}", member, **restore).status_code == 403)
        assert code_of(press(shop, planned, member, confirm=name)) == (403, "web/forbidden")
