"""Restarting the clients of a database, at the real API server."""

import pytest

from sloth.applications.restart_database_clients import restart_clients
from sloth.cluster.plan_action import show_plan

pytestmark = pytest.mark.kube
COVERS = ("sloth/applications/restart_database_clients.py",)


def list_restarted(app):
    templates = {item["metadata"]["name"]: item["spec"]["template"] for item in app.client.list("deployments", app.name)}
    return [name for name, template in templates.items() if "restartedAt" in str(template["metadata"])]


def test_site_and_worker_restart_and_up_keeps_the_new_pods(app):
    plan = show_plan(app.world.options).data
    assert restart_clients(app.client, app.name, "another-db") == []
    assert restart_clients(app.client, app.name, f"{app.name}-db") == list_restarted(app) == [app.name, f"{app.name}-mail"]
    restarted = app.read()
    now = show_plan(app.world.options).data
    assert (now["steps"], now["addons"]) == (plan["steps"], plan["addons"])
    app.deploy()
    assert app.read() == restarted


@pytest.mark.parametrize("spec", [{"paused": True}, {"replicas": 0}])
def test_paused_or_stopped_deployment_is_left_alone(app, spec):
    app.client.patch("deployments", app.name, {"spec": spec}, app.name)
    assert restart_clients(app.client, app.name, f"{app.name}-db") == list_restarted(app) == [f"{app.name}-mail"]
