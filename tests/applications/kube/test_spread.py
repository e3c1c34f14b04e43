"""An application's defaults in a cluster with several nodes, at the real API server."""

from dataclasses import replace

import pytest

from sloth.applications.find_workloads_and_pods import has_second_pod
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.plan_action import show_plan
from sloth.health.app_observation_types import Observation
from sloth.health.applications.single_points_of_failure import Dependency
from sloth.operations.addons.app_deploy_and_rollback import deploy_app
from sloth.operations.health import check_site_dns_records
from sloth.operations.health.actions import show_status
from sloth.phases.discovery import connect_phases
from tests.applications.kube.test_image_folders import read_mounts, storage  # noqa: F401
from tests.applications.unit.test_health import view_with
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube
COVERS = ("sloth/applications/pod_placement.py", "sloth/runtime/app_node_dependency_report.py")
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"


@pytest.fixture
def add_worker(app, monkeypatch):
    """Give every later spec a second worker."""
    write = app.world.write
    return lambda: monkeypatch.setattr(app.world, "write", lambda **_: write(control=1, workers=2))


def read_web(app):
    return app.client.get("deployments", app.name, app.name)


def read_pod(app, kind="deployments", suffix=""):
    return app.read()[kind, app.name + suffix]["template"]["spec"]


def list_preferred(pod):
    terms = pod.get("affinity", {}).get("podAffinity", {}).get(PREFERRED, ())
    return [term["podAffinityTerm"]["labelSelector"]["matchLabels"] for term in terms]


def probe_without_nodes(app):
    """The toy machines cannot answer the health probe."""

    def probe(context, **_):
        cluster = context.run(connect_phases(context.tools), context.cluster(as_recorded=True))
        return replace(view_with(Observation(namespace=app.name), name=app.name), record=context.record), cluster

    return probe


def test_second_node_brings_a_second_pod_that_the_plan_announces(app, add_worker):
    before = read_web(app)["spec"]
    add_worker()
    app.write()
    (planned,) = [addon for addon in show_plan(app.world.options).data["addons"] if addon["name"] == app.name]
    assert [loss["text"][:20] for loss in planned["losses"]] == ["it gets a second pod"]
    up(app.world)
    after = read_web(app)["spec"]
    assert (before["replicas"], after["replicas"], after["template"]) == (1, 2, before["template"])
    assert len(app.runner.ran["served"]) == 1 and app.client.list("poddisruptionbudgets", app.name)
    assert up(app.world)["changed_addons"] == []


def test_plan_up_and_status_say_what_the_application_depends_on(app, monkeypatch, capsys):
    found = {app.name: [Dependency("database", "work-1", claim=f"{app.name}/{app.name}-db")]}
    monkeypatch.setattr("sloth.runtime.app_node_dependency_report.read_dependencies", lambda *_: found)
    line = f"{app.name} is down if work-1 fails (database), which loses "
    outcome = bring_up(app.world.options, yes=True)
    assert line in outcome.text and line not in str(outcome.warnings) and not outcome.exit
    show_plan(app.world.options).show(app.world.options)
    assert line in capsys.readouterr().out
    app.write(volume="/uploads")
    show_plan(app.world.options).show(app.world.options)
    assert "if the node of its database or files fails" in capsys.readouterr().out
    app.write()
    monkeypatch.setattr(
        check_site_dns_records, "describe_database_losses", lambda _: [{"claim": found[app.name][0].claim, "loss": 45}]
    )
    monkeypatch.setattr("sloth.operations.health.actions.probe_cluster_health", probe_without_nodes(app))
    outcome = show_status(app.world.options)
    outcome.show(app.world.options)
    assert f"{line}up to 45 s of rows" in capsys.readouterr().out
    assert "is down if" not in str([outcome.data["findings"], outcome.data["risks"]])


def test_written_replicas_a_volume_and_a_patch_keep_one_pod(app, add_worker):
    add_worker()
    patch = {"kind": "Deployment", "name": app.name, "patch": {"metadata": {"annotations": {"own": "yes"}}}}
    for values in ({"replicas": 1}, {"entry": {"patches": [patch]}}, {"volume": "/uploads"}):
        app.deploy(**values)
        assert read_web(app)["spec"]["replicas"] == 1


def test_image_that_declares_a_volume_takes_the_second_pod_away(app, add_worker, storage):  # noqa: F811
    add_worker()
    app.deploy()
    assert has_second_pod(read_web(app))
    app.deploy(image="shop:2")
    assert (read_web(app)["spec"]["replicas"], list(read_mounts(app))) == (1, ["/data"])
    assert "tolerations" not in read_pod(app) and not app.client.list("poddisruptionbudgets", app.name)
    assert up(app.world)["changed_addons"] == []


@pytest.mark.parametrize(("found", "replicas"), [({}, 2), ({"/data": True}, 1), (None, 1)])
def test_site_of_the_last_release_gets_a_second_pod_only_if_it_is_known_to_have_no_data(
    app, add_worker, monkeypatch, found, replicas
):
    app.client.patch("configmaps", f"{app.name}-deployed", {"data": {"volumes": None}}, app.name)
    monkeypatch.setattr("sloth.applications.pod_placement.list_live_pods", lambda *_, **__: [{}])
    monkeypatch.setattr("sloth.applications.pod_placement.inspect_pod_volumes", lambda *_: found)
    add_worker()
    app.deploy()
    assert read_web(app)["spec"]["replicas"] == replicas


def test_only_processes_without_a_volume_leave_a_dead_node_early(app):
    for suffix in ("", "-mail"):
        assert {each["tolerationSeconds"] for each in read_pod(app, suffix=suffix)["tolerations"]} == {10}
    deploy_app(app.world.options, app.name, "shop:3", yes=True, lose_volumes=False)
    assert read_pod(app)["tolerations"] and "tolerations" not in read_pod(app, "statefulsets", "-db")
    assert "tolerations" not in app.read()["cronjobs", f"{app.name}-cleanup"]["jobTemplate"]["spec"]["template"]["spec"]
    app.deploy(volume="/uploads")
    assert "tolerations" not in read_pod(app) and "tolerations" not in read_pod(app, suffix="-mail")


def test_volume_and_database_prefer_each_others_node(app):
    assert not list_preferred(read_pod(app, "statefulsets", "-db"))  # it would keep the site's pods from spreading
    app.client.delete("statefulsets", f"{app.name}-db", app.name)
    app.deploy(volume="/uploads")
    assert list_preferred(read_pod(app)) == [{"sloth.dev/postgres": f"{app.name}-db"}]
    (selected,) = list_preferred(read_pod(app, "statefulsets", "-db"))
    assert selected.items() <= read_web(app)["spec"]["template"]["metadata"]["labels"].items()
