"""The template `app` at the real API server: the order of a deploy, and what failures and removals leave."""

import json

import pytest

from sloth.applications.run_migration_job import JobRunner
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.plan_action import show_plan
from sloth.errors import SlothError
from sloth.operations.addons.actions import plan_addons, remove_addon
from sloth.operations.addons.upgrade_and_rollback_actions import roll_back
from tests.applications.kube.rollouts import read_image
from tests.kube.addons.shop import refusal
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube
OTHER = {"port": 9000, "domain": "new.example.com", "workers": {"fax": "bin/fax"}, "jobs": {}, "replicas": 2}


def test_migration_precedes_the_pods_and_a_second_run_changes_nothing(app):
    before = app.read()
    app.write(image="shop:2", token="second-token", **OTHER)
    assert "-token" not in json.dumps([plan_addons(app.world.options, ()).data, up(app.world)])
    assert up(app.world)["changed_addons"] == show_plan(app.world.options).data["steps"] == []
    assert app.runner.ran["served"] == [set(), {"shop:1"}]
    assert {read_image(item) for item in app.client.list("deployments", app.name)} == {"shop:2"}
    variables = ("secrets", f"{app.name}-env")
    before[variables] = app.read()[variables]  # a rollback keeps the newer secret
    roll_back(app.world.options, app.name, yes=True)
    assert app.read() == before


def test_up_ends_with_the_balancer_and_the_record_to_create(app):
    spec = {"type": "LoadBalancer", "ports": [{"port": 443}]}
    status = {"status": {"loadBalancer": {"ingress": [{"hostname": "balancer.test"}]}}}
    app.client.apply(
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "traefik", "namespace": "kube-system"}, "spec": spec}
    )
    try:
        app.client.patch("services", "traefik", status, "kube-system", subresource="status")
        outcome = bring_up(app.world.options, yes=True)
    finally:
        app.client.delete("services", "traefik", "kube-system")
    domain = f"{app.name}.example.com"
    assert outcome.text.splitlines()[-3:] == [
        "load balancer: balancer.test",
        f"{app.name}: https://{domain}",
        f"{app.name}: {domain} is not in DNS yet; create the record {domain} CNAME balancer.test (ALIAS at the apex of a zone)",
    ]
    assert (outcome.exit, outcome.data["sites"][0]["records"]) == (0, [f"{domain} CNAME balancer.test"])


def test_failed_deploy_changes_nothing(app):
    before = app.read()
    for image in ("missing", "fail", "stuck"):
        with pytest.raises(SlothError) as caught:
            app.deploy(image=image, token="second-token", **OTHER)
        assert caught.value.code == "addons/not-ready"
        assert app.read() == before
        assert app.world.state.load().addons[app.name] == "1"
    assert app.deploy()["changed_addons"] == []


def test_data_and_password_outlast_a_removal_and_are_not_left_behind(app):
    app.deploy(volume="/data")
    assert app.runner.ran["served"][-1] == set()  # nothing else has the files during the migration
    assert app.read()["deployments", app.name]["replicas"] == 1
    assert up(app.world)["changed_addons"] == []
    data = {key: value for key, value in app.read().items() if key[0] in ("secrets", "persistentvolumeclaims")}
    app.write(volume="/data", entry={"name": "renamed"})
    with pytest.raises(SlothError, match="is served already"):
        up(app.world)
    app.write(volume="/data", domain="example.org", entry={"namespace": f"{app.name}-new"})
    assert refusal(up, app.world).count("starts empty") == 2
    app.write(volume="/data")
    remove_addon(app.world.options, app.name, yes=True)
    assert app.read() == data
    app.deploy(volume={"path": "/data", "shared": True})
    assert data.items() <= app.read().items()


def test_only_a_volume_that_is_not_shared_warns_of_a_second_writer(app, capsys):
    for shared in (False, True):
        app.write(volume={"path": "/data", "shared": shared})
        assert ("second writer" in json.dumps(plan_addons(app.world.options, ()).data)) != shared
    capsys.readouterr()
    up(app.world)
    app.deploy(volume={"path": "/data", "shared": True}, image="shop:2")
    roll_back(app.world.options, app.name, yes=True)
    said = capsys.readouterr().err
    assert "running the migration" in said and "second writer" not in said


def test_database_that_starts_empty_gets_the_migration(app):
    claim = ("persistentvolumeclaims", f"{app.name}-db")
    app.client.patch(*claim, {"metadata": {"finalizers": None}}, app.name)
    app.client.delete(*claim, app.name)
    up(app.world)
    assert len(app.runner.ran["served"]) == 2


def test_rollback_to_a_database_that_was_left_is_refused(app):
    app.deploy(database=f"{app.name}-new", before=[{"name": f"{app.name}-new", "use": "postgres", "namespace": app.name}])
    assert "lacks what was written" in refusal(lambda: roll_back(app.world.options, app.name, yes=True))


def test_old_pods_stay_off_a_volume_that_a_late_migration_has(app, monkeypatch):
    monkeypatch.setattr(JobRunner, "is_running", lambda *_: True)
    with pytest.raises(SlothError) as caught:
        app.deploy(image="fail", volume="/data")
    assert "stays stopped" in caught.value.detail
    assert app.read()["deployments", app.name]["replicas"] == 0


def test_pods_with_a_user_are_restricted(app):
    app.client.patch("namespaces", app.name, {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
    app.client.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default", "namespace": app.name}})
    for workload in app.client.list("deployments", app.name):
        meta = {"name": workload["metadata"]["name"], "namespace": app.name}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": workload["spec"]["template"]["spec"]}
        assert app.client.create(pod)["metadata"]["uid"]
