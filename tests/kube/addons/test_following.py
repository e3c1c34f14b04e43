"""`up` and `reconcile` uninstall deleted entries, and fail while something that they have changed does not work."""

import json
from dataclasses import replace
from unittest.mock import Mock

import pytest
import yaml

from sloth.cluster.change import check_websites_after_up
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.plan_action import show_plan
from sloth.errors import KubernetesError, SlothError, UsageError
from sloth.gitops.reconcile_loop import has_failed, reconcile_once
from sloth.health.app_observation_types import Observation, Site, Visit
from sloth.model.saved_cluster_state import FIRST_SCHEMA
from sloth.operations.addons.actions import apply_addons
from sloth.operations.nodes.action_add_remove import add_nodes
from sloth.operations.reconcile import preview
from sloth.runtime.load_spec_and_state import load
from tests.applications.kube.application import App
from tests.assistant.repository import Repository, write_spec
from tests.kube.addons.shop import CLAIM, CONFIG, HOOK, RANDOM
from tests.kube.addons.test_changes import config, specify, write
from tests.kube.addons.test_verbs import up

COVERS = (
    "sloth/phases/addons/apply.py",
    "sloth/phases/addons/removal.py",
    "sloth/addon_manager/installer.py",
    "sloth/cluster/change/check_websites_after_up.py",
    "sloth/operations/reconcile",
    "sloth/gitops/reconcile_loop.py",
)


def deployment(image="web:1"):
    pod = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": image}]}}
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": "web"}}, "template": pod}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": spec}


def report_ready(client, count):
    status = dict.fromkeys(("replicas", "updatedReplicas", "availableReplicas", "readyReplicas"), count)
    status["conditions"] = [{"type": "Available", "status": "True"}]
    client.patch("deployments", "web", {"status": status}, "shop", subresource="status")


def list_names(client, kind="configmaps", namespace="shop"):
    return [item["metadata"]["name"] for item in client.list(kind, namespace)]


def run_up(world):
    return bring_up(world.options, yes=True)


@pytest.fixture
def impatient(monkeypatch):
    monkeypatch.setattr("sloth.addon_manager.installer.FAIL_TIMEOUT", 0.0)


@pytest.fixture
def installed(world):
    write(world, config("orders"))
    specify(world, "shop")
    up(world)
    return world


@pytest.fixture
def commit(monkeypatch):
    """`commit(world, client, entries, files)` pushes a spec with these addons, and returns a function that reconciles."""
    repositories = []

    def push(world, client, entries, files=None):
        if not repositories:
            repositories.append(Repository(world, monkeypatch))
            monkeypatch.setattr(
                preview, "open_admin_client", lambda *_: Mock(__enter__=lambda _: client, __exit__=lambda *_: None)
            )
            up(world)
        spec = f"{write_spec()}  addons: {json.dumps(entries)}\n"
        repositories[0].commit({"prod/sloth.yaml": spec, **{f"prod/{name}": text for name, text in (files or {}).items()}})
        return lambda: reconcile_once(world.options)

    return push


def test_deleted_entry_is_announced_and_uninstalled_only_by_up(installed, fake_client, tmp_path):
    specify(installed)
    (installed.directory / "shop.yaml").unlink()
    add_nodes(installed.options, "work", 1, yes=True)
    apply_addons(installed.options, (), yes=True)
    with pytest.raises(UsageError, match="confirmation"):
        bring_up(installed.options, yes=False)
    planned = show_plan(installed.options, exit_code=True, out=tmp_path / "up.plan")
    (addon,) = planned.data["addons"]
    assert planned.exit == 3 and "is uninstalled" in addon["losses"][0]["text"]
    assert [(each["action"], each["name"]) for each in addon["objects"]] == [("delete", "shop"), ("delete", "orders")]
    assert list_names(fake_client) == ["orders"]
    assert "shop: deleted ConfigMap shop/orders" in bring_up(installed.options, yes=False, plan=tmp_path / "up.plan").text
    assert (list_names(fake_client), installed.state.load().addons) == ([], {})
    assert show_plan(installed.options, exit_code=True).exit == 0


def test_renamed_entry_is_refused_without_advice_to_delete_its_objects(installed, fake_client):
    write(installed, config("orders"), name="store")
    specify(installed, "store")
    with pytest.raises(KubernetesError, match="objects of the addon shop") as caught:
        up(installed)
    assert "restore its name" in caught.value.hint and "delete" not in caught.value.hint
    assert list_names(fake_client) == ["orders"]


@pytest.mark.parametrize("has_left_earlier", [True, False])
def test_first_up_after_an_older_release_keeps_what_had_left_the_spec(installed, fake_client, has_left_earlier):
    record = installed.state.load()
    document = {**record.document, "spec": {**record.document["spec"], "addons": []}} if has_left_earlier else record.document
    installed.state.save(replace(record, document=document, specified_addons=()))
    specify(installed)
    for _ in range(2):
        up(installed)
        assert list_names(fake_client) == ["orders"] * has_left_earlier


def test_state_that_an_older_release_may_read_gets_no_new_field(installed):
    record = replace(installed.state.load(), schema=FIRST_SCHEMA)
    assert record.with_unproven(["shop"]) == record


def test_entry_of_a_failed_run_is_uninstalled_after_its_successor_is_applied(world, fake_client):
    write(world, config("orders"))
    specify(world)
    up(world)
    write(world, deployment(), name="web")
    failing = {"name": "web", "path": "web.yaml", "namespace": "shop", "wait": True, "timeout": "1s"}
    for entries in ([{"name": "shop", "path": "shop.yaml", "namespace": "shop"}, failing], [failing]):
        world.addons(json.dumps(entries))
        with pytest.raises(KubernetesError, match="web"):
            up(world)
        assert list_names(fake_client) == ["orders"]
    specify(world)
    up(world)
    assert list_names(fake_client) == list_names(fake_client, "deployments") == []


@pytest.mark.usefixtures("impatient")
def test_up_fails_until_the_changed_addon_is_ready_and_not_for_a_later_outage(installed, fake_client):
    write(installed, deployment())
    for _ in range(2):
        done = run_up(installed)
        assert (done.exit, done.failure.code, done.failure.summary) == (4, "addons/not-ready", "shop has not become ready")
        assert installed.state.load().goal is None
    report_ready(fake_client, 1)
    assert run_up(installed).exit == 0
    report_ready(fake_client, 0)
    assert run_up(installed).exit == 0
    write(installed, deployment("web:2"))
    assert run_up(installed).exit == 4
    installed.addons("[{name: shop, path: shop.yaml, namespace: shop, wait: false}]")
    assert run_up(installed).exit == 0


@pytest.mark.usefixtures("impatient")
def test_reconcile_reports_an_unready_addon_until_it_works_and_uninstalls_without_an_approval(world, fake_client, commit):
    entry = {"name": "shop", "path": "shop.yaml", "namespace": "shop"}
    reconcile = commit(world, fake_client, [entry], {"shop.yaml": json.dumps(deployment())})
    assert [reconcile().exit for _ in range(2)] == [4, 4]
    report_ready(fake_client, 1)
    assert reconcile().exit == 0 and world.state.load().unproven_addons == ()
    commit(world, fake_client, [])
    assert reconcile().exit == 0 and list_names(fake_client, "deployments") == []


def test_reconcile_needs_an_approval_to_uninstall_every_entry(world, fake_client, commit):
    entries = [{"name": name, "path": f"{name}.yaml", "namespace": "shop"} for name in ("one", "two")]
    reconcile = commit(world, fake_client, entries, {f"{name}.yaml": json.dumps(config(name)) for name in ("one", "two")})
    assert reconcile().exit == 0
    world.addons("[]")
    (risk,) = preview.list_spec_risks(preview.dry_run_up(world.options, load(world.options)).plan)
    assert "no addon left" in risk


@pytest.mark.kube
class TestWithTheRealServer:
    def test_application_stops_and_keeps_its_data_and_password(self, app):
        def read_kept():
            return {key: value for key, value in app.read().items() if key[0] in ("persistentvolumeclaims", "secrets")}

        before = read_kept()
        assert {("persistentvolumeclaims", f"{app.name}-db"), ("secrets", f"{app.name}-db")} <= before.keys()
        app.world.addons("[]")
        up(app.world)
        assert {kind for kind, _ in app.read()} == {"persistentvolumeclaims", "secrets"}
        app.deploy()
        assert read_kept() == before

    def test_chart_keeps_its_volume_and_password_and_its_delete_hook_is_a_risk(self, shop, jobs):
        shop.write(RANDOM, CLAIM, CONFIG % "one", HOOK % ("name: wipe", "pre-delete"))
        up(shop.world)
        password = shop.password()
        shop.world.addons("[]")
        (risk,) = preview.list_spec_risks(preview.dry_run_up(shop.world.options, load(shop.world.options)).plan)
        assert "wipe" in risk and jobs() == []
        up(shop.world)
        assert (jobs(), shop.password(), list_names(shop.client, namespace=shop.name)) == (["wipe"], password, [])
        assert "deletionTimestamp" not in shop.get("persistentvolumeclaims", "data")["metadata"]

    def test_removal_that_deletes_a_pvc_needs_the_flag(self, shop):
        shop.write(CONFIG % "one")
        up(shop.world)
        owner = {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "name": "shop",
            "uid": shop.get("configmaps", "shop")["metadata"]["uid"],
        }
        claim = yaml.safe_load(CLAIM)
        shop.client.create({**claim, "metadata": {"name": "data", "namespace": shop.name, "ownerReferences": [owner]}})
        shop.world.addons("[]")
        with pytest.raises(KubernetesError) as caught:
            up(shop.world)
        assert caught.value.code == "addons/data-loss" and shop.get("configmaps", "shop")
        bring_up(shop.world.options, yes=True, lose_volumes=True)
        assert list_names(shop.client, namespace=shop.name) == []

    def test_up_fails_while_a_changed_site_fails_but_not_for_dns(self, app, monkeypatch):
        def run_with(status):
            visit = Visit(status=status, failure="responds with 500" if status == 500 else "")
            seen = Observation(site=Site(domains=["shop.test"], visit=visit))
            monkeypatch.setattr(check_websites_after_up, "observe_applications", lambda *_: {app.name: seen})
            return run_up(app.world).exit

        monkeypatch.setattr(check_websites_after_up, "sleep", lambda _: None)
        monkeypatch.setattr(
            check_websites_after_up,
            "check_public_route",
            lambda site, _: check_websites_after_up.PublicRoute(site.url, problems=["not in DNS yet"]),
        )
        app.write(image="shop:2")
        assert [run_with(status) for status in (500, 500, 200, 500)] == [4, 4, 0, 0]
        app.write(image="shop:3", entry={"wait": False})
        assert run_with(500) == 0

    @pytest.mark.parametrize(("status", "exits"), [(0, [4, 4, 0]), (404, [4, 4, 0]), (504, [4, 4, 0]), (500, [0, 0, 0])])
    def test_up_fails_while_a_changed_ingress_controller_cannot_reach_a_site(self, app, monkeypatch, status, exits):
        def run_with(status):
            seen = Observation(site=Site(domains=["shop.test"], visit=Visit(status=status, failure="fails" * (status != 200))))
            monkeypatch.setattr(check_websites_after_up, "observe_applications", lambda *_: {app.name: seen})
            return run_up(app.world).exit

        monkeypatch.setattr(check_websites_after_up, "sleep", lambda _: None)
        monkeypatch.setattr(
            check_websites_after_up, "check_public_route", lambda site, _: check_websites_after_up.PublicRoute(site.url)
        )
        assert run_with(200) == 0
        router = {"name": f"r{app.name}", "path": "router.yaml", "namespace": app.name}
        monkeypatch.setattr(check_websites_after_up, "list_ingress_addons", lambda _: [router["name"]])
        (app.world.directory / "router.yaml").write_text(json.dumps(config("router")))
        app.write(before=[router])
        assert [run_with(each) for each in (status, status, 200)] == exits

    def test_reconcile_does_not_repeat_a_deploy_that_was_rolled_back(self, real_world, admin, commit, monkeypatch):
        def push(image, *others, **more):
            values = {"image": image, "port": 8000, "user": 1000, "migrate": "bin/migrate"}
            entries = [{"name": app.name, "use": "app", "values": values, **more}, *others]
            return commit(real_world, admin, entries, {"note.yaml": json.dumps(config("note"))})

        def fail_to_deploy():
            before = len(app.runner.ran["served"])
            with pytest.raises(SlothError, match="cannot start"):
                reconcile()
            assert len(app.runner.ran["served"]) == before + 1

        monkeypatch.setattr("sloth.applications.await_and_diagnose_rollout.STUCK_SECONDS", 0)
        app = App(real_world, admin)
        with app.runner:
            reconcile = push("shop:1")
            assert reconcile().exit == 0
            push("stuck:1")
            fail_to_deploy()
            migrations = len(app.runner.ran["served"])
            push("stuck:1", {"name": f"b{app.name}", "path": "note.yaml", "namespace": app.name})
            for done in (reconcile(), reconcile()):
                assert (done.exit, done.data["held"], has_failed(done)) == (4, [app.name], False)
                assert "rolled back" in done.text and "cannot start" in done.text
            assert len(app.runner.ran["served"]) == migrations and admin.get("configmaps", "note", app.name)
            push("stuck:1", timeout="20m")
            fail_to_deploy()
            push("shop:2")
            assert reconcile().exit == 0 and not real_world.state.load().rolled_back_deploys
