"""A database server is pinned to the digest of its image, and `sloth outdated` reports a newer minor release."""

from types import SimpleNamespace

import pytest

from sloth.applications.postgres import choose_image
from sloth.cluster.plan_action import show_plan
from sloth.errors import KubernetesError
from sloth.kube import Client
from sloth.operations.addons.app_deploy_and_rollback import deploy_app
from sloth.operations.outdated import actions
from sloth.runtime.list_and_connect_clusters import Fleet
from tests.applications.kube.rollouts import read_image

COVERS = ("sloth/applications/pin_database_image_digest.py", "sloth/operations/outdated/find_postgres_versions.py")
pytestmark = pytest.mark.kube
ONE, TWO = (f"sha256:{digit * 64}" for digit in "12")
DEFAULT, FIRST = choose_image({}), choose_image({"version": "18.1"})


def read_server(app):
    server = app.client.get("statefulsets", f"{app.name}-db", app.name)
    return read_image(server), server["metadata"]["generation"]


def list_planned(app):
    return [each["name"] for addon in show_plan(app.world.options).data["addons"] for each in addon["objects"]]


def test_server_is_pinned_with_a_new_image_and_keeps_that_digest(app):
    # The fixture's server has no digest, like a server of an earlier release.
    app.runner.registry |= {DEFAULT: ONE, FIRST: ONE}
    app.runner.forget_images()
    app.deploy(image="shop:2")
    assert read_server(app) == (DEFAULT, 1)

    app.write(database={"version": "18.1"})
    assert f"{app.name}-db-pull" in list_planned(app)
    app.deploy(database={"version": "18.1"})
    assert read_server(app) == (f"{FIRST}@{ONE}", 2)

    app.runner.registry[FIRST] = TWO
    app.runner.forget_images()
    assert list_planned(app) == []
    app.deploy(database={"version": "18.1"}, env={"A": "b"})
    deploy_app(app.world.options, app.name, "shop:3", yes=True, lose_volumes=False)
    with pytest.raises(KubernetesError, match="the pull of postgres:18-missing"):
        app.deploy(database={"image": "postgres:18-missing"})
    assert read_server(app) == (f"{FIRST}@{ONE}", 2)


def test_sidecar_and_minimum_requests_do_not_disturb_the_pull(app):
    app.runner.registry |= {FIRST: ONE, "exporter:1": TWO}
    limits = {"limits": [{"type": "Container", "min": {"cpu": "10m", "memory": "16Mi"}}]}
    app.client.create({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "least"}, "spec": limits}, app.name)
    template = {"spec": {"containers": [{"name": "exporter", "image": "exporter:1"}]}}
    patch = {"kind": "StatefulSet", "name": f"{app.name}-db", "patch": {"spec": {"template": template}}}
    app.deploy(entry={"patches": [patch]}, database={"version": "18.1"})
    containers = app.client.get("statefulsets", f"{app.name}-db", app.name)["spec"]["template"]["spec"]["containers"]
    assert [each["image"] for each in containers] == ["exporter:1", f"{FIRST}@{ONE}"]


def test_outdated_reports_only_a_newer_release_of_the_same_major(app, monkeypatch):
    def check():
        outcome = actions.list_outdated(app.world.options, everything=False, exit_code=True)
        rows = [(row["name"], row["pinned"], row["newest"]) for row in outcome.data["pins"] if row["kind"] == "database"]
        return rows, outcome.exit, outcome.warnings

    tags = ["18-trixie", "18.1-trixie", "18.2-trixie", "18.10-trixie", "18.11-alpine", "19.0-trixie"]
    monkeypatch.setattr(actions, "fetch_releases", lambda _, project, __: tags if project.endswith("/postgres") else ["0"])
    monkeypatch.setattr(Fleet, "resolve", lambda *_: app.client.connection)
    rows, code, [warning] = check()  # this cluster runs no pods
    assert (rows, code) == ([], 0) and f"{app.name}-db was not checked" in warning

    printed = SimpleNamespace(stdout=b"postgres (PostgreSQL) 18.1 (Debian 18.1-1.pgdg13+2)\n")
    monkeypatch.setattr(Client, "exec", lambda *_, **__: printed)
    assert check() == ([(f"{app.name}-db", "18.1-trixie", "18.10-trixie")], 3, ())

    app.write(database={"version": "18.10"})
    assert check() == ([(f"{app.name}-db", "18.10-trixie", "")], 0, ())
