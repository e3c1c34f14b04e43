"""The calls that a spec shows, and the first `up` of a cluster whose applications were open."""

import json
import secrets
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace

import pytest

from sloth.addon_manager.manifest_source_protocols import AppSecrets
from sloth.applications.build_network_policies import list_allowed_namespaces
from sloth.cluster.plan_action import show_plan
from sloth.manifests.find_referenced_services import read_entry_calls
from sloth.model.spec import AddonSpec
from sloth.operations.addons.actions import apply_addons, remove_addon, show_addon
from sloth.operations.addons.app_deploy_and_rollback import deploy_app, roll_back_app
from tests.applications.kube.application import App
from tests.applications.kube.rollouts import RolloutRunner
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube
COVERS = (
    "sloth/applications/complete_network_policies.py",
    "sloth/phases/allow_calls_between_addons.py",
    "sloth/manifests/find_referenced_services.py",
)


@pytest.fixture
def names(admin):
    """The names of two applications whose workloads become ready."""
    found = [f"{name}-{secrets.token_hex(3)}" for name in ("shop", "blog")]
    with ExitStack() as stack:
        for name in found:
            stack.enter_context(RolloutRunner(admin, name))
        yield found


def entry(name, **values):
    return {"name": name, "use": "app", "values": {"image": "shop:1", "port": 8000, **values}}


def read_allowed(client, name):
    return list_allowed_namespaces(client.get("networkpolicies", name, name))


def test_every_command_keeps_the_policy_in_step_with_a_secret_call(real_world, admin, names):
    world, (shop, blog) = real_world, names
    env_file = world.directory / "blog.env"
    env_file.write_text(f"SHOP=http://blog:hidden-password@{shop}.{shop}:8000/hidden-path\n")
    world.addons(json.dumps([entry(shop)]))
    up(world)
    assert read_allowed(admin, shop) == set()

    world.addons(json.dumps([entry(shop, env={"EDIT": "pending"}), entry(blog, envFile="blog.env")]))
    planned = json.dumps(show_plan(world.options).data["addons"])
    assert "NetworkPolicy" in planned and "hidden-" not in planned
    apply_addons(world.options, [blog], yes=True)
    assert (read_allowed(admin, shop), read_allowed(admin, blog)) == ({blog}, set())
    assert "pending" not in str(admin.get("deployments", shop, shop))
    [exported] = [item for item in show_addon(world.options, shop, manifests=True).data["objects"] if "Policy" in item["kind"]]
    assert exported["spec"] == admin.get("networkpolicies", shop, shop)["spec"]

    world.addons(json.dumps([entry(shop), entry(blog, envFile="blog.env")]))
    env_file.unlink()  # as on a colleague's computer
    deploy_app(world.options, shop, "shop:2", yes=True, lose_volumes=False)
    roll_back_app(world.options, shop, to=0, yes=True, lose_volumes=False)
    assert read_allowed(admin, shop) == {blog} and show_plan(world.options).data["addons"] == []

    env_file.write_text("SHOP=none\n")
    assert f"lose access to {shop}, unless you list them in `allowFrom`: {blog}" in json.dumps(show_plan(world.options).data)
    remove_addon(world.options, blog, yes=True)
    assert read_allowed(admin, shop) == set() and show_plan(world.options).data["addons"] == []


def test_address_with_a_reference_is_a_call_and_a_rollback_allows_it_again(real_world, admin, names):
    world, (shop, blog) = real_world, names
    world.addons(json.dumps([entry(shop), entry(blog, env={"NS": shop, "API": f"http://{shop}.${{NS}}:8000"})]))
    up(world)
    assert read_allowed(admin, shop) == {blog}
    world.addons(json.dumps([entry(shop), entry(blog)]))
    up(world)
    assert read_allowed(admin, shop) == set()
    roll_back_app(world.options, blog, to=0, yes=True, lose_volumes=False)
    assert read_allowed(admin, shop) == {blog}
    up(world)
    assert read_allowed(admin, shop) == set() and show_plan(world.options).data["addons"] == []


@pytest.mark.parametrize(
    "values",
    [
        {"env": {"API": "http://api.${HIDDEN}"}},
        {"command": "migrate && serve --api=api.$HIDDEN"},
        {"entrypoint": ["serve", "api.${UNSET:-shop}"]},
        {"workers": {"mail": {"command": "work api.${NS}", "env": {"NS": "shop"}}}},
    ],
)
def test_every_text_is_searched_after_its_references_are_resolved(values):
    caller = AddonSpec(name="blog", use="app", namespace="blog", values={"image": "blog:1", **values})
    source = SimpleNamespace(app_secrets=AppSecrets(variables={"HIDDEN": "shop"}))
    assert ("blog", "api.shop") in read_entry_calls(caller, lambda _: source, Path, str).shown


def test_the_first_up_names_the_losers_and_restarts_nothing(real_world, admin, names):
    world, (_, blog) = real_world, names
    app = App(world, admin)
    shop, env_file = app.name, world.directory / "blog.env"
    env_file.write_text(f"SHOP=http://{shop}.{shop}.svc.cluster.local\n")
    values = {"database": "postgres", "migrate": "bin/migrate", "volume": "/data"}
    entries = [entry(shop, **values), entry(blog, envFile="blog.env")]
    with app.runner:
        world.addons(json.dumps(entries) + "\n  isolateApplications: false")
        up(world)
        published = {"type": "NodePort", "selector": {"app.kubernetes.io/name": shop}, "ports": [{"port": 1, "targetPort": 22}]}
        admin.create({"metadata": {"name": "ssh"}, "spec": published}, shop, kind="services")
        before, migrations = app.read(), len(app.runner.ran["served"])
        world.addons(json.dumps(entries))
        env_file.unlink()
        [plan] = [each for each in show_plan(world.options).data["addons"] if each["name"] == shop]
        losers = {loss["name"]: loss["text"].rpartition(": ")[2].split(", ") for loss in plan["losses"]}
        assert losers.keys() == {shop, f"{shop}-db"} and "default" in losers[shop]
        assert blog not in losers[shop] and blog in losers[f"{shop}-db"]
        up(world)
        assert app.read() == before and len(app.runner.ran["served"]) == migrations
        site, database = (item["spec"]["ingress"] for item in admin.list("networkpolicies", shop))
        assert {"ports": [{"port": 22, "protocol": "TCP"}]} in site and len(database) == 1
        assert read_allowed(admin, shop) == {blog} and show_plan(world.options).data["addons"] == []
        world.addons(json.dumps([entry(shop, **values, env={"EDIT": "1"}), entries[1]]))
        up(world)
        assert "NET_RAW" in str(app.read()["deployments", shop]) and show_plan(world.options).data["addons"] == []


def test_a_deploy_does_not_begin_the_isolation(real_world, admin, names, monkeypatch):
    shop = names[0]
    real_world.addons(json.dumps([entry(shop)]))
    with monkeypatch.context() as release:  # 0.5.0 stored the same spec, and did not isolate it
        release.setattr("sloth.applications.render._AppRenderer._render_context", lambda _: {})
        release.setattr(
            "sloth.applications.complete_network_policies.Isolation.with_policies", lambda _, objects: without_policies(objects)
        )
        up(real_world)
    real_world.addons(json.dumps([entry(shop, env={"EDIT": "1"})]))
    deploy_app(real_world.options, shop, "shop:2", yes=True, lose_volumes=False)
    assert "EDIT" in str(admin.get("deployments", shop, shop)) and admin.list("networkpolicies", shop) == []
    assert "lose access" in json.dumps(show_plan(real_world.options).data["addons"])


def without_policies(objects):
    return [item for item in objects if item["kind"] != "NetworkPolicy"]
