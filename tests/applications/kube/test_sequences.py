"""Deploys, rollbacks and revocations that follow or overlap each other."""

import base64
from contextlib import suppress
from dataclasses import replace

import pytest

from sloth.applications.application import Application
from sloth.applications.issue_and_revoke_access_tokens import issue_token, revoke_tokens
from sloth.applications.stop_unshared_volume_users import pause_jobs
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.errors import KubernetesError, ManyErrors, SlothError
from sloth.kube import Client
from sloth.operations.addons import deploy_app_image_only
from sloth.operations.addons.app_deploy_and_rollback import roll_back_app
from tests.applications.kube.test_access import read_variables
from tests.applications.kube.test_deploys import deploy, read_images
from tests.applications.kube.test_switches import _short_waits, deploy_image, roll_back_image  # noqa: F401
from tests.cli.test_older_spec import git
from tests.kube.addons import toy

COVERS = ("sloth/applications", "sloth/operations/addons/deploy_app_image_only.py")
pytestmark = pytest.mark.kube


def roll_back(app, to=0, **more):
    return roll_back_app(app.world.options, "", to=to, yes=True, lose_volumes=False, **more)


def read_deployments(app):
    return {name: spec for (kind, name), spec in app.read().items() if kind == "deployments"}


def test_restored_secrets_restart_the_pods_after_a_plain_rollback(app):
    app.deploy(image="shop:2", token="second-token")
    roll_back(app)
    before = read_deployments(app)[app.name]["template"]
    roll_back(app, 1, secrets=True)
    assert read_variables(app) == {"TOKEN": "first-token"}
    assert read_deployments(app)[app.name]["template"] != before


def test_deploy_applies_again_what_a_rollback_has_removed(app):
    key, variables = app.world.directory / "key.json", app.world.directory / "production.env"
    key.write_text("leaked-key")
    app.deploy(files={"/etc/key.json": "key.json"})
    key.write_text("rotated-key")
    variables.write_text("TOKEN=first-token\nMAIL=mail-key\n")
    deploy(app, "shop:2")
    roll_back(app)
    deploy(app, "shop:3")
    assert "MAIL" in read_variables(app)
    assert list(map(base64.b64decode, app.read()["secrets", f"{app.name}-files"].values())) == [b"rotated-key"]


def test_up_keeps_newer_secrets_unless_one_is_restored_on_purpose(app):
    file = app.world.directory / "production.env"
    file.write_text("TOKEN=second-token\nMAIL=mail-key\n")
    bring_up(app.world.options, yes=True)
    app.deploy()
    assert read_variables(app) == {"TOKEN": "second-token", "MAIL": "mail-key"}
    bring_up(replace(app.world.options, restored_secrets=frozenset([f"{app.name}/TOKEN"])), yes=True)
    assert read_variables(app) == {"TOKEN": "first-token"}
    file.write_text("TOKEN=first-token\nMAIL=mail-key\n")
    bring_up(app.world.options, yes=True)
    assert read_variables(app) == {"TOKEN": "first-token", "MAIL": "mail-key"}


@pytest.mark.parametrize("is_committed", [False, True])
def test_only_a_file_in_git_gets_its_earlier_content_back(app, is_committed):
    folder = app.world.directory
    for content in ("first", "second", "first"):
        (folder / "shop.ini").write_text(content)
        for words in ("init -q", "add shop.ini", "commit -qm Edit") if is_committed else ():
            git(folder, *words.split())
        app.deploy(files={"/etc/shop.ini": "shop.ini"})
    (stored,) = app.read()["secrets", f"{app.name}-files"].values()
    assert base64.b64decode(stored) == (b"first" if is_committed else b"second")


def test_waiting_deploy_without_an_image_keeps_the_newer_image(app, monkeypatch):
    real = deploy_app_image_only._Deploy.run

    def after_pipeline(*arguments, **more):
        deploy_image(app, "shop:2")
        return real(*arguments, **more)

    monkeypatch.setattr(deploy_app_image_only._Deploy, "run", after_pipeline)
    deploy(app)
    assert read_images(app) == {"shop:2"}


def test_stopped_pods_start_again_although_their_count_is_ignored(app):
    app.deploy(volume="/data", entry={"ignore": [{"kind": "Deployment", "fields": ["spec.replicas"]}]})
    deploy_image(app, "shop:2")
    assert [spec["replicas"] for spec in read_deployments(app).values()] == [1, 1]


class KillAfterNewWorker:
    """An observer of the client that fails every write once the worker `extra` exists."""

    def __init__(self, app):
        self.app, self.is_dead = app, False

    def waits(self, about):
        return False

    def flush(self):
        pass

    def begin(self, about):
        self.is_dead = self.is_dead or f"{self.app.name}-extra" in read_deployments(self.app)
        if self.is_dead:
            raise KubernetesError("kube/test", "killed", hint="")


def test_rollback_with_a_kubeconfig_stops_the_new_worker_of_a_killed_up(app, monkeypatch):
    kill = KillAfterNewWorker(app)

    def connect(session, connection, dry_run):
        session.client = Client(connection, dry_run=dry_run, observers=[kill])

    with monkeypatch.context() as patch, suppress(SlothError, ManyErrors):
        patch.setattr(toy.Session, "__init__", connect)
        app.deploy(image="shop:2", workers={"mail": "bin/worker", "extra": "bin/extra"})
    assert kill.is_dead
    roll_back_image(app)
    running = [spec["template"]["spec"] for spec in read_deployments(app).values() if spec["replicas"]]
    assert {pod["containers"][0]["image"] for pod in running} == {"shop:1"}


def test_revocation_names_another_credential_for_the_same_namespace(app):
    for name in (app.name, f"{app.name}-api"):
        issue_token(Application(name=name, namespace=app.name), "ci", 600, app.client)
    assert revoke_tokens(app.name, "ci", app.client) == [f"{app.name}-api"]
    assert revoke_tokens(f"{app.name}-api", "ci", app.client) == []
    with pytest.raises(SlothError, match="has no credential"):
        revoke_tokens(app.name, "ci", app.client)


def test_rollback_of_an_edit_names_what_it_changes_and_that_the_image_stays(app):
    app.deploy(path="/shop")
    (warning,) = [text for text in roll_back(app).warnings if "the image stays" in text]
    assert "shop:1" in warning and f"Ingress {app.name}" in warning


def test_no_credential_is_issued_if_a_service_account_of_the_namespace_has_a_role(app):
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "admin"}
    binding = {"metadata": {"name": "old"}, "roleRef": role, "subjects": [{"kind": "ServiceAccount", "name": "default"}]}
    app.client.create(binding, app.name, kind="rolebindings")
    with pytest.raises(KubernetesError, match="none was issued"):
        issue_token(Application(name=app.name, namespace=app.name), "ci", 600, app.client)


def test_credential_cannot_watch_secrets_beyond_its_revocation(app):
    issue_token(Application(name=app.name, namespace=app.name), "ci", 600, app.client)
    rules = app.client.get("roles", "sloth-app-operator", app.name)["rules"]
    assert {verb for rule in rules if "secrets" in rule["resources"] for verb in rule["verbs"]} == {"get", "list"}


def test_scheduled_job_without_a_pod_does_not_start_beside_the_new_version(app):
    template = app.client.get("cronjobs", f"{app.name}-cleanup", app.name)["spec"]["jobTemplate"]
    app.runner.__exit__()  # otherwise the runner would complete the Job
    job = {**template, "metadata": {**template.get("metadata", {}), "name": "due"}}
    app.client.create(job, app.name, kind="jobs")
    pause_jobs(Application(name=app.name, namespace=app.name), app.client, lambda _: None)
    assert "due" not in [each["metadata"]["name"] for each in app.client.list("jobs", app.name)]
