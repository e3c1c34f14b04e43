"""What a deploy may change, and `sloth app` with only a namespace's credential, at the real API server."""

import base64
import json
import time

import pytest
from typer.testing import CliRunner

from sloth.applications.application import Application
from sloth.applications.deploy_lock_and_history_store import read_journal
from sloth.applications.issue_and_revoke_access_tokens import issue_token
from sloth.cli.app.grant_and_revoke_kubeconfig import _list_control_plane_hosts
from sloth.cli.main import app as command
from sloth.cluster.plan_action import show_plan
from sloth.contracts.state_backend_protocols import hold_lock
from sloth.errors import SlothError
from sloth.kube import ApiError, Client
from sloth.kube.audit.reading import entries
from sloth.kube.kubeconfig import Overrides, load
from sloth.operations.addons.app_deploy_and_rollback import roll_back_app
from sloth.operations.addons.upgrade_and_rollback_actions import show_history
from tests.applications.kube.test_deploys import deploy, read_images
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube
COVERS = ("sloth/cli/app",)


def sloth(*words, code=0):
    done = CliRunner().invoke(command, ["app", *map(str, words)], prog_name="sloth")
    assert done.exit_code == code, done.output
    return done


@pytest.fixture
def kubeconfig(app, monkeypatch, tmp_path):
    """The credential of `ci`, as `sloth app grant` prints it."""
    monkeypatch.setattr("sloth.runtime.connect_kubernetes_client.connection", lambda *_, **__: app.client.connection)
    monkeypatch.chdir(app.world.directory)
    path = tmp_path / "ci.kubeconfig"
    path.write_text(sloth("grant", "--user", "ci", "--state-dir", app.world.options.state_dir).stdout)
    return path


def read_variables(app):
    return {name: base64.b64decode(value).decode() for name, value in app.read()["secrets", f"{app.name}-env"].items()}


def test_credential_deploys_rolls_back_and_restarts_and_up_keeps_the_result(app, kubeconfig):
    access = ("--kubeconfig", kubeconfig)
    for image in ("shop:2", "shop:3"):
        assert json.loads(sloth("deploy", image, "--json", *access).stdout)["data"]["changed"]
    assert "runs as before" in sloth("deploy", "stuck:1", *access, code=15).output
    assert "cannot start" in sloth("logs", "--failed", *access).stdout
    sloth("rollback", "--yes", *access)
    sloth("restart", *access)
    migrations = len(app.runner.ran["served"])
    assert read_images(app) == {"shop:2"} and migrations == 4
    assert up(app.world)["changed_addons"] == [] and app.world.state.load().deployed_images[app.name].image == "shop:2"
    with pytest.raises(SlothError):
        app.deploy(image="stuck")
    app.deploy(replicas=2)
    assert read_images(app) == {"shop:2"}
    sloth("deploy", "shop:4", *access)
    roll_back_app(app.world.options, "", to=0, yes=True, lose_volumes=False)
    assert read_images(app) == {"shop:2"} and app.read()["deployments", app.name]["replicas"] == 2


@pytest.mark.parametrize("has_state", [True, False])
def test_yes_does_not_delete_files_that_no_volume_keeps(app, kubeconfig, monkeypatch, has_state):
    access = ("--yes", *(("--state-dir", app.world.options.state_dir) if has_state else ("--kubeconfig", kubeconfig)))
    is_written = {"/var/cache/nginx": True, "/var/logbook": False}
    monkeypatch.setattr("sloth.applications.predict_downtime_and_data_loss.find_unpersisted_volumes", lambda *_: is_written)
    sloth("deploy", "shop:2", *access)
    is_written["/var/logbook"] = True
    for words in (("deploy", "shop:3", *access), ("rollback", *access), ("restart", *access[1:])):
        said = sloth(*words, code=15).output
        assert "addons/data-loss" in said and "/var/logbook" in said
    assert "/var/logbook" in sloth("deploy", "shop:3", "--dry-run", *access).output
    with pytest.raises(SlothError, match="destroys data"):
        app.deploy(env={"EDITED": "yes"})
    assert read_images(app) == {"shop:2"}
    sloth("deploy", "shop:3", "--allow-data-loss", *access)
    sloth("rollback", "--allow-data-loss", *access)
    app.deploy(volume="none")
    sloth("restart", *access[1:])
    assert read_images(app) == {"shop:2"}


def test_credential_reaches_no_other_namespace_and_can_be_revoked(app, kubeconfig):
    with Client(load(kubeconfig).connection()) as client:
        assert client.can_i("patch", "deployments", app.name) and not client.can_i("create", "ingresses", app.name)
        assert not any(
            client.can_i("list", kind, other) for kind in ("secrets", "configmaps") for other in ("default", "kube-system")
        )
        assert app.client.get("namespaces", app.name)["metadata"]["labels"]["pod-security.kubernetes.io/enforce"] == "baseline"
        state = ("--state-dir", app.world.options.state_dir)
        sloth("revoke", app.name, "--user", "other", *state, code=2)
        sloth("revoke", app.name, "--user", "ci", *state)
        with pytest.raises(ApiError):
            for _ in range(50):  # the API server's authorizer follows with a delay
                client.list("pods", app.name)
                time.sleep(0.1)


def test_namespace_with_a_way_out_gets_no_credential(app):
    subjects = [{"kind": "ServiceAccount", "name": "default", "namespace": app.name}]
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"}
    app.client.create({"metadata": {"name": app.name}, "roleRef": role, "subjects": subjects}, "default", kind="rolebindings")
    for namespace in (app.name, "kube-system"):
        with pytest.raises(SlothError) as caught:
            issue_token(Application(name=app.name, namespace=namespace), "ci", 600, app.client)
        assert caught.value.code == "addons/not-confined"


def test_edited_revision_is_not_applied_with_more_permissions(app, kubeconfig, admin_kubeconfig):
    def edit(change):
        stored = json.loads(app.client.get("configmaps", f"{app.name}-deployed", app.name)["data"]["configuration"])
        change(next(item for item in stored["workloads"] if item["kind"] == "Deployment"))
        app.client.patch("configmaps", f"{app.name}-deployed", {"data": {"configuration": json.dumps(stored)}}, app.name)

    edit(lambda item: item["metadata"].update(namespace="default"))
    assert "no usable revision" in sloth("deploy", "shop:2", "--kubeconfig", kubeconfig, code=15).output
    sloth("deploy", app.name, "shop:2", "--kubeconfig", admin_kubeconfig)
    edit(lambda item: item["spec"].update(replicas=9))
    deploy(app, "shop:3")
    assert read_images(app) == {"shop:3"} and app.read()["deployments", app.name]["replicas"] == 1


def test_deploy_applies_only_secret_values_that_are_new_to_the_cluster(app):
    file = app.world.directory / "production.env"
    file.write_text("TOKEN=second-token\nMAIL=mail-key\n")
    deploy(app, "shop:2")
    file.write_text("TOKEN=first-token\n")
    deploy(app, "shop:3")
    assert read_variables(app) == {"TOKEN": "second-token", "MAIL": "mail-key"} and read_images(app) == {"shop:3"}
    file.write_text("TOKEN=third-token\n")
    deploy(app, "shop:4")
    assert read_variables(app) == {"TOKEN": "third-token", "MAIL": "mail-key"}
    roll_back_app(app.world.options, "", to=0, yes=True, lose_volumes=False, secrets=True)
    assert read_variables(app) == {"TOKEN": "second-token", "MAIL": "mail-key"} and read_images(app) == {"shop:3"}


def test_older_checkout_deploys_only_the_image_even_while_the_cluster_is_locked(app):
    app.deploy(replicas=2)
    app.write()
    with hold_lock(app.world.state, "up"):
        deploy(app, "shop:2")
    assert read_images(app) == {"shop:2"} and app.read()["deployments", app.name]["replicas"] == 2
    app.write(replicas=3)
    deploy(app)
    assert read_images(app) == {"shop:2"} and app.read()["deployments", app.name]["replicas"] == 3


def test_deploy_leaves_a_plan_as_it_was_reviewed(app, kubeconfig):
    app.write(env={"LEVEL": "new"})
    reviewed = show_plan(app.world.options).data
    sloth("deploy", "shop:2", "--kubeconfig", kubeconfig)
    now = show_plan(app.world.options).data
    assert now["steps"] == reviewed["steps"] and [{**each, "version": "1"} for each in now["addons"]] == reviewed["addons"]


def test_revisions_and_the_audit_log_name_the_author_of_each_deploy(app, kubeconfig, monkeypatch):
    monkeypatch.setenv("SLOTH_AUDIT_USER", "Zoë B")
    deploy(app, "shop:2")
    monkeypatch.setenv("SLOTH_AUDIT_USER", "pipeline")
    state = ("--state-dir", app.world.options.state_dir)
    sloth("deploy", "shop:3", "--kubeconfig", kubeconfig, *state)
    rows = show_history(app.world.options, app.name).data["revisions"]
    assert [(row["revision"], row["status"], row["author"]) for row in rows[-2:]] == [
        (2, "superseded", "Zoë B"),
        (0, "deployed", "pipeline"),
    ]
    journal = read_journal(Application(name=app.name, namespace=app.name), app.client)
    assert [each["author"] for each in journal.deploys[-2:]] == ["Zoë B", "pipeline"]
    calls = [call for call in entries(app.world.options.state_dir / "audit") if call["by"] == "pipeline"]
    assert {"app deploy shop:3", app.name} <= {call["name"] for call in calls}
    assert f"{app.name}-deploys" not in {call["name"] for call in calls}


def test_pipeline_deploys_although_its_audit_log_cannot_be_written(app, kubeconfig, tmp_path):
    (tmp_path / "runner").mkdir()
    (tmp_path / "runner" / "audit").touch()
    sloth("deploy", "shop:2", "--kubeconfig", kubeconfig, "--state-dir", tmp_path / "runner")
    assert read_images(app) == {"shop:2"}


def test_credential_uses_another_control_plane_node_while_the_first_is_off(app, monkeypatch, tmp_path):
    connection, off = app.client.connection, "127.0.0.2"  # the server listens only on 127.0.0.1
    monkeypatch.setattr("sloth.runtime.connect_kubernetes_client.connection", lambda *_, **__: connection)
    monkeypatch.setattr("sloth.cli.app.grant_and_revoke_kubeconfig._list_control_plane_hosts", lambda _: [off, "127.0.0.1"])
    monkeypatch.chdir(app.world.directory)
    text = sloth("grant", "--user", "ci", "--state-dir", app.world.options.state_dir).stdout
    path = tmp_path / "ci.kubeconfig"
    path.write_text(text.replace("https://127.0.0.1", f"https://{off}"))
    sloth("deploy", "shop:2", "--kubeconfig", path)
    assert read_images(app) == {"shop:2"}
    assert load(path).connection(overrides=Overrides({"server": "https://127.0.0.3"})).route is None


def test_control_plane_hosts_come_from_the_state(app):
    machines = {each.name: each.address for each in app.world.machines.survey()}
    assert _list_control_plane_hosts(app.world.state.load()) == [machines["cp-1"]]
