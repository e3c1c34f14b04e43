"""`sloth app deploy` and `rollback` at the real API server, and what a deploy of an entry stops, keeps and asks."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.applications.deployed_revision_configmap import render_marker
from sloth.applications.image_pull import Build
from sloth.applications.postgres import render_database
from sloth.applications.stop_unshared_volume_users import stop_pods
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.plan_action import show_plan
from sloth.errors import SlothError
from sloth.health.applications.site_and_deploy_checks import check_last_deploy
from sloth.health.unfinished_operations import describe_pending_change
from sloth.model.user_interaction import User
from sloth.operations.addons.actions import add_addons, plan_addons, remove_addon
from sloth.operations.addons.app_deploy_and_rollback import deploy_app, roll_back_app
from sloth.runtime.destructive_command_dry_run import run_destructive
from tests.applications.kube.application import VALUES
from tests.kube.addons.test_verbs import up

COVERS = ("sloth/applications", "sloth/operations/addons/app_deploy_and_rollback.py")
pytestmark = pytest.mark.kube
ONE, TWO = (f"sha256:{digit * 64}" for digit in "12")
STOP = "is down during the deploy"


def deploy(app, image="", *, dry_run=False):
    def work(options):
        return deploy_app(options, "", image, yes=False, lose_volumes=False)

    return run_destructive(app.world.options, work, dry_run=dry_run)


def list_pods(app):
    specs = [spec for (kind, _), spec in app.read().items() if kind in ("deployments", "cronjobs")]
    return [spec.get("jobTemplate", {"spec": spec})["spec"]["template"]["spec"] for spec in specs]


def read_images(app):
    return {each["image"] for pod in list_pods(app) for each in (*pod.get("initContainers", ()), *pod["containers"])}


@pytest.fixture
def stops(monkeypatch):
    found = []

    def stop(*arguments, **more):
        found.append(arguments)
        stop_pods(*arguments, **more)

    monkeypatch.setattr("sloth.applications.version_switch.stop_pods", stop)
    return found


def test_pods_stop_and_migrate_only_as_the_plan_says(app, stops):
    values = {"volume": "/data"}
    app.deploy(**values)
    for edit, is_stopped, is_migrated in [
        ({"jobs": {"cleanup": {"schedule": "0 4 * * *", "command": "bin/cleanup"}}}, False, False),
        ({"workers": {"mail": {"command": "bin/worker", "memory": "1Gi", "env": {"A": "b"}}, "fax": "bin/fax"}}, False, False),
        ({"path": "/shop"}, False, False),
        ({"health": "/up"}, True, False),
        ({"migrate": "bin/other"}, True, True),
        ({"token": "second-token"}, True, True),
        ({"image": "shop:2"}, True, True),
        ({"volume": {"path": "/data", "shared": True}, "image": "shop:3"}, False, True),
    ]:
        values |= edit
        app.write(**values)
        planned = json.dumps(plan_addons(app.world.options, ()).data)
        before = len(stops), len(app.runner.ran["served"])
        up(app.world)
        done = len(stops) > before[0], len(app.runner.ran["served"]) > before[1]
        assert (STOP in planned, f"{app.name}-migration" in planned) == done == (is_stopped, is_migrated), edit


def test_injected_sidecar_neither_holds_the_pull_nor_gives_its_digest(app):
    digest = app.runner.registry["meshed:1"] = f"sha256:{'1' * 64}"
    app.deploy(image="meshed:1")
    [container] = app.client.get("deployments", app.name, app.name)["spec"]["template"]["spec"]["containers"]
    assert container["image"] == f"meshed:1@{digest}"


def test_failed_deploy_is_reported_with_its_outage_until_the_next_good_one(app, stops):
    app.deploy(volume="/data")
    stops.clear()
    for image, words in [("missing", "it stopped no pod"), ("fail", "it was down for")]:
        with pytest.raises(SlothError):
            app.deploy(volume="/data", image=image)
        assert len(stops) == (image == "fail")
        record = app.world.state.load()
        [finding] = check_last_deploy(app.name, record, record.failed_deploys[app.name].at)
        assert words in finding.summary and not describe_pending_change(record)
    app.deploy(volume="/data")
    assert not app.world.state.load().failed_deploys


def test_deployed_image_is_kept_until_the_spec_has_another(app):
    spec = app.world.spec.read_bytes()
    assert "change Deployment" in deploy(app, "shop:2", dry_run=True).text and read_images(app) == {"shop:1"}
    deploy(app, "shop:2")
    with pytest.raises(SlothError):
        deploy(app, "shop:3 --privileged")
    with pytest.raises(SlothError, match="only a name or a tag"):
        deploy_app(app.world.options, app.name, "v3", yes=True, lose_volumes=False)
    assert app.world.spec.read_bytes() == spec
    planned = show_plan(app.world.options)
    assert not planned.data["steps"] and sum("keeps shop:2" in line for line in planned.warnings) == 1
    for image, running in [("shop:1", "shop:2"), ("shop:3", "shop:3"), ("shop:1", "shop:1")]:
        app.deploy(image=image, env={"A": image})
        assert read_images(app) == {running}
    deploy(app, "shop:4")
    remove_addon(app.world.options, app.name, yes=True)
    assert not app.world.state.load().deployed_images


def test_rollback_pulls_first_and_up_keeps_its_image(app, stops, capsys):
    app.runner.registry |= {"shop:2": ONE, "shop:3": TWO}
    for image in ("shop:2", "shop:3"):
        app.deploy(image=image, volume="/data", token=f"token-of-{image}")
    stops.clear()
    assert "loses" not in deploy(app, "shop:4", dry_run=True).text
    capsys.readouterr()
    rotated = app.read()["secrets", f"{app.name}-env"]
    roll_back_app(app.world.options, "", to=0, yes=True, lose_volumes=False)
    assert app.read()["secrets", f"{app.name}-env"] == rotated and len(stops) == 1
    assert "second writer" not in capsys.readouterr().err
    up(app.world)
    assert read_images(app) == {f"shop:2@{ONE}"}


def test_all_pods_have_one_digest_and_only_deploy_follows_a_tag(app):
    app.runner.registry["shop:latest"] = ONE
    app.deploy(image="shop:latest")
    migrations = len(app.runner.ran["served"])
    assert not deploy(app).data["changed"]
    app.runner.registry["shop:latest"] = TWO
    assert up(app.world)["changed_addons"] == [] and read_images(app) == {f"shop:latest@{ONE}"}
    assert deploy(app).data["changed"]
    assert up(app.world)["changed_addons"] == [] and read_images(app) == {f"shop:latest@{TWO}"}
    assert len(app.runner.ran["served"]) == migrations + 1


def test_secrets_that_this_computer_lacks_keep_their_values(app, monkeypatch):
    folder, entry = app.world.directory, {"secrets": {"KEY": {"env": "SHOP_KEY"}}}
    app.write(entry=entry)
    with pytest.raises(SlothError, match="SHOP_KEY"):
        up(app.world)
    monkeypatch.setenv("SHOP_KEY", "first-key")
    (folder / "shop.ini").write_bytes(b"\xff\r\n")
    app.deploy(entry=entry, files={"/etc/shop.ini": "shop.ini"})
    before = app.read()
    monkeypatch.setenv("SHOP_KEY", "")
    for name in ("production.env", "shop.ini"):
        (folder / name).unlink()
    assert up(app.world)["changed_addons"] == [] and app.read() == before
    assert "Secret" not in deploy(app, "shop:2", dry_run=True).text
    deploy(app, "shop:2")
    assert all(value == before[key] for key, value in app.read().items() if key[0] == "secrets")
    app.deploy()
    assert ("secrets", f"{app.name}-files") not in app.read()


@pytest.mark.parametrize("kind", ["link", "folder", "large"])
def test_file_that_cannot_be_published_is_refused(app, kind):
    path = app.world.directory / "shop.ini"
    {"link": lambda: path.symlink_to("/etc/passwd"), "folder": path.mkdir, "large": lambda: path.write_text("a" * 300_000)}[
        kind
    ]()
    with pytest.raises(SlothError) as caught:
        app.deploy(files={"/etc/shop.ini": "shop.ini"})
    assert caught.value.code == "addons/no-path"


def test_no_edit_of_the_list_moves_a_folder(app):
    places = {}
    for folders in ["/a", ["/b", "/a"], "/b", ["/c", "/b/", "/a"], None, ["/b", "/a"]]:
        if folders is None:
            remove_addon(app.world.options, app.name, yes=True)
            continue
        app.deploy(volume=folders)
        for mount in (mount for pod in list_pods(app) for mount in pod["containers"][0]["volumeMounts"]):
            assert places.setdefault(mount["mountPath"].rstrip("/"), mount.get("subPath")) == mount.get("subPath")
    assert places["/a"] is None and len(set(places.values())) == len(places) == 4


def test_volume_is_opened_only_by_an_image_with_a_shell_and_no_user(app, monkeypatch):
    monkeypatch.delitem(VALUES, "user")
    patch = {"spec": {"template": {"spec": {"securityContext": {"runAsNonRoot": True}}}}}
    patches = {"patches": [{"kind": "Deployment", "name": app.name, "patch": patch}]}
    for values, count in [({}, 3), ({"entry": patches}, 2), ({"user": 7}, 0), ({"image": "distroless:1"}, 0)]:
        app.deploy(volume="/data", **values)
        assert sum("initContainers" in pod for pod in list_pods(app)) == count


def test_plan_names_a_domain_and_a_database_that_go_and_nobody_is_asked(app):
    class Refusing(User):
        can_answer = True

    app.write(domain="example.org", database="")
    app.world.spec.write_text(app.world.spec.read_text().replace('"database": "", ', ""))
    options = replace(app.world.options, user=Refusing())
    plan = json.dumps(show_plan(options).data, default=str)
    assert "example.com is no longer served" in plan and f"{app.name}-db is deleted" in plan
    bring_up(options, yes=False)
    assert ("statefulsets", f"{app.name}-db") not in app.read()


def test_pods_of_an_earlier_release_stay_until_their_next_image(app, monkeypatch):
    monkeypatch.delitem(VALUES, "user")
    with monkeypatch.context() as released:  # as 0.3.0: no pull, and a marker with only the digest

        def render_old(entry, data):
            return render_marker(entry, {"digest": data["digest"]})

        released.setattr("sloth.applications.deploy.render_marker", render_old)
        released.setattr("sloth.applications.version_switch.pull_image", lambda *_, **__: Build())
        app.deploy(volume="/data", image="shop:2")
    app.runner.registry["shop:2"] = ONE
    before, migrations = app.read(), len(app.runner.ran["served"])
    up(app.world)  # stores the configuration in the marker
    assert (app.read(), len(app.runner.ran["served"]), up(app.world)["changed_addons"]) == (before, migrations, [])
    deploy(app)
    assert read_images(app) == {f"shop:2@{ONE}"}


def test_extensions_are_created_before_the_migration_and_restart_no_database(app, monkeypatch):
    app.deploy()
    server, migrations = app.read()["statefulsets", f"{app.name}-db"], len(app.runner.ran["served"])
    seen = []

    def execute(_client, pod, command, namespace, *, container):
        seen.append((pod, namespace, len(app.runner.ran["served"])))
        return SimpleNamespace(code=int("vektor" in command[-1]), stderr=b"ERROR: not available")

    monkeypatch.setattr(type(app.client), "exec", execute)
    with pytest.raises(SlothError, match="cannot create its extensions"):
        app.deploy(image="shop:2", database={"extensions": ["vektor"]})
    assert "extensions" not in app.client.get("configmaps", f"{app.name}-db", app.name)["data"]
    app.deploy(image="shop:2", database={"extensions": ["vector"]})
    assert seen == [(f"statefulset/{app.name}-db", app.name, migrations)] * 2
    assert (app.read()["statefulsets", f"{app.name}-db"], len(app.runner.ran["served"])) == (server, migrations + 1)


def test_new_scripts_and_another_superuser_restart_no_database(app, monkeypatch):
    def render_released(*arguments):
        return json.loads(json.dumps(render_database(*arguments)).replace("sloth_admin", "postgres"))

    with monkeypatch.context() as released:
        released.setattr("sloth.applications.render.render_database", render_released)
        released.setattr("sloth.applications.postgres.read_scripts", lambda: {"start": "exec postgres"})
        app.deploy(volume="/data")
    before = app.read()
    assert up(app.world)["changed_addons"] == [app.name]
    assert app.read() == before
    assert "replay" in app.client.get("configmaps", f"{app.name}-db", app.name)["data"]
    assert up(app.world)["changed_addons"] == []


def test_only_a_tag_that_the_node_had_is_pulled_twice(app):
    app.deploy()
    app.runner.registry["shop:2"] = ONE
    for policies in (["IfNotPresent"], ["IfNotPresent", "Always"]):
        app.runner.pulls.clear()
        deploy(app, "shop:2")
        assert app.runner.pulls == policies


def test_worker_is_scaled_through_the_spec(app):
    add_addons(app.world.options, [app.name], ["workers.mail.replicas=3"], yes=True, lose_volumes=False)
    worker = app.read()["deployments", f"{app.name}-mail"]
    assert (worker["replicas"], worker["template"]["spec"]["containers"][0]["args"]) == (3, ["bin/worker"])


def test_volume_that_cannot_grow_is_named_as_the_reason(app):
    [claim] = app.client.list("persistentvolumeclaims", app.name)
    app.client.patch(
        "persistentvolumeclaims",
        claim["metadata"]["name"],
        {"status": {"phase": "Bound"}},
        namespace=app.name,
        subresource="status",
    )
    with pytest.raises(SlothError, match="its storage class cannot enlarge a volume") as caught:
        app.deploy(database={"size": "20Gi"})
    assert "can-i" not in caught.value.hint
