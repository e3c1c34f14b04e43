"""`spec.isolateApplications` and the wait for Services, at the real API server. Real nodes are in `long/app-isolation`."""

import json
import socket
import subprocess
from dataclasses import replace

import pytest

from sloth.addon_manager.select_and_order_addons import chosen
from sloth.addon_manager.spec_warnings import list_addon_warnings
from sloth.applications.application import Application
from sloth.applications.complete_network_policies import find_wait
from sloth.applications.enforce_baseline_pod_security import plan_security_level
from sloth.applications.issue_and_revoke_access_tokens import issue_token
from sloth.applications.make_jobs_wait_for_services import CONTAINER, SCRIPT
from sloth.applications.render import render_entry
from sloth.artifacts.artifact_list_json_format import dump_index as entries_text
from sloth.artifacts.artifact_list_json_format import to_index_entry as lock_entry
from sloth.cli.app.one_off_job import _render_job
from sloth.cluster.plan_action import show_plan
from sloth.config.default_addons import with_defaults
from sloth.config.load import load
from sloth.errors import SlothError
from sloth.kube import Client
from sloth.kube.pod_security_violations import ENFORCE, list_pod_violations
from sloth.model.addon_settings import ServiceWait
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_binary_and_image_types import Artifact, Delivery
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import AddonSpec
from sloth.operations.addons.app_deploy_and_rollback import deploy_app, roll_back_app
from sloth.operations.scan.network_isolation_checks import check_isolation, list_isolatable_applications
from tests import tools
from tests.applications.kube.application import App
from tests.kube.addons.test_verbs import up

pytestmark = pytest.mark.kube
COVERS = (
    "sloth/operations/scan/network_isolation_checks.py",
    "sloth/config/rules/applications.py",
    "sloth/cli/app/one_off_job.py",
)
BUSYBOX = Artifact(
    name="busybox", version="debian", kind="image", sha256="0" * 64, size=1, file="", ref="docker.io/library/busybox:debian"
)
SITE = {"port": 80, "domain": "shop.example.com"}


def isolate(app, **values):
    app.write(**{"allowFrom": ["blog", "10.90.0.7/16"], **values})
    with app.world.spec.open("a") as spec:
        spec.write("  isolateApplications: true\n")


def deploy_open(app):
    app.write(user=None)
    with app.world.spec.open("a") as spec:
        spec.write("  isolateApplications: false\n")
    up(app.world)


def read_level(app):
    return app.client.get("namespaces", app.name)["metadata"]["labels"].get(ENFORCE)


def read_job_pod(app):
    return app.read()["cronjobs", f"{app.name}-cleanup"]["jobTemplate"]["spec"]["template"]


def list_open(app, is_enforced, **pod):
    workloads = [*app.client.list("deployments", app.name), *app.client.list("statefulsets", app.name)]
    pods = [{"metadata": {**item["spec"]["template"]["metadata"], "namespace": app.name}, "spec": pod} for item in workloads]
    found = check_isolation(list_isolatable_applications(pods), app.client.list("networkpolicies", app.name), is_enforced)
    return [getattr(each, "subject", "not checked").removeprefix(f"{app.name}/") for each in found]


def test_true_isolates_at_once_and_false_undoes_that(real_world, admin):
    app = App(real_world, admin)
    names = [app.name, f"{app.name}-db"]
    with app.runner:
        deploy_open(app)
        before = app.read()
        assert list_open(app, True) == names and read_level(app) is None
        isolate(app, user=None)
        [planned] = [each for each in show_plan(app.world.options).data["addons"] if each["name"] == app.name]
        assert f"the pods of {app.name} are replaced, because they drop the capability NET_RAW" in json.dumps(planned)
        assert ENFORCE in json.dumps(planned) and read_level(app) is None
        up(app.world)
        site, database = (each["spec"]["ingress"][0]["from"] for each in admin.list("networkpolicies", app.name))
        assert {"ipBlock": {"cidr": "10.90.0.0/16"}} in site and "blog" in str(site) and "traefik" in str(site)
        assert "blog" not in str(database) and "traefik" not in str(database)
        assert read_job_pod(app)["spec"]["containers"][0]["securityContext"] == {"capabilities": {"drop": ["NET_RAW"]}}
        assert [list_open(app, each) for each in (True, False, None)] == [[], names, ["not checked"]]
        assert list_open(app, True, hostNetwork=True) == names
        assert read_level(app) == "baseline" and up(app.world)["changed_addons"] == []
        deploy_open(app)
    assert app.read() == before and read_level(app) is None and admin.list("networkpolicies", app.name) == []


def test_a_rollback_keeps_the_present_policies(app):
    def read_policies():
        return {each["metadata"]["name"]: each["spec"] for each in app.client.list("networkpolicies", app.name)}

    for version, allowed in (("shop:2", ["blog"]), ("shop:3", [])):
        isolate(app, image=version, allowFrom=allowed)
        up(app.world)
    present = read_policies()
    for revision, version in ((2, "shop:2"), (1, "shop:1")):
        roll_back_app(app.world.options, app.name, to=revision, yes=True, lose_volumes=False)
        assert app.read()["deployments", app.name]["template"]["spec"]["containers"][0]["image"].startswith(version)
        assert read_policies() == present != {}


def test_the_wait_restarts_nothing_and_survives_a_deploy(app, monkeypatch):
    before, migrations = app.read(), len(app.runner.ran["served"])
    monkeypatch.setattr("sloth.addon_manager.select_and_order_addons._find_wait_image", lambda *_: BUSYBOX.ref)
    app.deploy()
    assert [key for key, spec in app.read().items() if spec != before[key]] == [("cronjobs", f"{app.name}-cleanup")]
    assert len(app.runner.ran["served"]) == migrations
    deploy_app(app.world.options, app.name, "shop:2", yes=True, lose_volumes=False)
    with Client(replace(app.client.connection, namespace=app.name)) as client:
        run = _render_job(Application(name=app.name, namespace=app.name), ["true"], client, tty=False)["spec"]["template"]
    for pod in (read_job_pod(app), run):
        [wait] = pod["spec"]["initContainers"]
        assert wait["command"][-2:] == [f"{app.name}-db:5432", f"{app.name}:8000"] and wait["image"] == BUSYBOX.ref
        assert list_pod_violations(pod, "v1.37") == []
    assert up(app.world)["changed_addons"] == []


def test_a_deploy_without_secret_variables_leaves_nothing_to_plan(real_world, admin):
    app = App(real_world, admin)
    with app.runner:
        app.deploy(envFile=None)
        deploy_app(app.world.options, app.name, "shop:2", yes=True, lose_volumes=False)
    assert show_plan(app.world.options).data["addons"] == []


@pytest.mark.parametrize(
    ("labels", "pod", "needs", "obstacle"),
    [
        ({ENFORCE: "restricted"}, {}, {}, ""),
        ({ENFORCE: "privileged"}, {}, {}, "allows privileged pods"),
        ({}, {"hostNetwork": True}, {}, "neighbour"),
        ({}, {}, {"hostPID": True}, "shop needs hostPID"),
    ],
)
def test_no_level_is_weakened_or_set_against_pods_that_need_the_node(admin, real_world, labels, pod, needs, obstacle):
    name = App(real_world, admin).name
    admin.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}})
    admin.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default"}}, name)
    if pod:
        spec = {"containers": [{"name": "a", "image": "a"}], **pod}
        admin.create({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "neighbour"}, "spec": spec}, name)
    objects = [{"kind": "Deployment", "metadata": {"name": "shop"}, "spec": {"template": {"spec": needs}}}]
    entry = AddonSpec(name="shop", namespace=name, is_isolated=True)
    change = plan_security_level(entry, objects, admin)
    assert change.describe() == [] and obstacle in change.obstacle and bool(change.obstacle) == bool(obstacle)
    assert plan_security_level(replace(entry, is_isolated=False), objects, admin).describe() == []
    assert plan_security_level(replace(entry, namespace="kube-system"), [], admin).obstacle


def test_the_isolation_spares_a_scheduled_job_and_a_policy_of_the_user(app):
    deploy_open(app)
    pod = {"restartPolicy": "Never", "hostNetwork": True, "containers": [{"name": "a", "image": "a"}]}
    nightly = {"schedule": "0 3 * * *", "jobTemplate": {"spec": {"template": {"spec": pod}}}}
    closed = {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]}
    app.client.create({"metadata": {"name": "nightly"}, "spec": nightly}, app.name, kind="cronjobs")
    app.client.create({"metadata": {"name": app.name}, "spec": closed}, app.name, kind="networkpolicies")
    isolate(app)
    with pytest.raises(SlothError, match="would take over objects of others"):
        up(app.world)
    assert app.client.get("networkpolicies", app.name, app.name)["spec"] == closed
    app.client.delete("networkpolicies", app.name, app.name)
    up(app.world)
    assert read_level(app) is None and len(app.client.list("networkpolicies", app.name)) == 2


def test_the_level_stays_for_a_credential_and_under_a_stricter_default(admin, real_world, monkeypatch):
    name = App(real_world, admin).name
    admin.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
    isolated, opened = (AddonSpec(name="shop", namespace=name, is_isolated=each) for each in (True, False))
    with monkeypatch.context() as strict:
        strict.setattr("sloth.applications.enforce_baseline_pod_security.rejects_privileged_pods", lambda *_: True)
        assert plan_security_level(isolated, [], admin).describe() == []
    plan_security_level(isolated, [], admin).apply(admin)
    assert plan_security_level(opened, [], admin).describe()
    issue_token(Application(name=name, namespace=name), "ci", 600, admin)
    assert plan_security_level(opened, [], admin).describe() == []


@pytest.fixture
def read(tmp_path):
    def read(*addons, **fields):
        spec = {"pools": [{"name": "node", "role": "control-plane"}], "addons": addons, "isolateApplications": True, **fields}
        spec = {key: value for key, value in spec.items() if value is not None}
        path = tmp_path / "sloth.yaml"
        path.write_text(json.dumps({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "a"}, "spec": spec}))
        return with_defaults(load([path]).spec, None)

    return read


def entry(name="shop", namespace="shop", **values):
    return {"name": name, "use": "app", "namespace": namespace, "values": {"image": "shop:1", **values}}


ON_HOST = {
    "name": "traefik",
    "patches": [{"kind": "DaemonSet", "name": "traefik", "patch": {"spec": {"template": {"spec": {"hostNetwork": True}}}}}],
}


@pytest.mark.parametrize(("before", "values"), [([], {"ingressClass": "haproxy"}), ([ON_HOST], {})])
def test_a_site_whose_controller_would_be_refused_is_invalid(read, before, values):
    with pytest.raises(SlothError, match="would refuse the requests of the ingress controller"):
        read(*before, entry(**SITE, **values))
    read(*before, entry(**SITE, **values, allowFrom=["10.90.0.0/16"]))
    read(*before, entry(**SITE, **values), isolateApplications=False)
    by_default = read(*before, entry(**SITE, **values, database="postgres"), isolateApplications=None)
    assert any(text.startswith("shop is not isolated") for text in list_addon_warnings(by_default, "1.37"))
    objects = render_entry(by_default.addons[len(before)], {})
    assert [item["metadata"]["name"] for item in objects if item["kind"] == "NetworkPolicy"] == ["shop-db"]


@pytest.mark.parametrize(
    ("addons", "fields", "warning"),
    [
        ([], {}, ""),
        ([], {"kubernetes": {"distribution": "k3s"}}, ""),
        ([], {"kubernetes": {"distribution": "rke2"}}, ""),
        ([{"name": "network-policy", "enabled": False}], {}, "applications are not isolated"),
        ([], {"network": {"cni": "none"}}, "applications are isolated only if"),
    ],
)
def test_a_cluster_that_enforces_no_policy_is_not_called_isolated(read, addons, fields, warning):
    found = [text for text in list_addon_warnings(read(*addons, entry(**SITE), **fields), "1.37") if "isolated" in text]
    assert [text[: len(warning)] for text in found] == ([warning] if warning else [])


def test_every_application_brings_busybox_and_every_command_chooses_the_same_one(read):
    entries = [
        entry("cache", port=6379),
        entry("idle", port=1, replicas=0),
        entry("far", "far", port=2),
        entry(database="postgres"),
    ]
    for isolates in (True, False):
        spec = read(*entries, isolateApplications=isolates, kubernetes={"distribution": "k3s"})
        (shop,) = [each for each in chosen(spec, "1.37") if each.name == "shop"]
        assert [need.name for need in shop.needs()] == ["busybox"]
        bare = Cluster(spec=spec, record=Record(cluster="a"), plan=Plan(leases=()))
        pinned = Record(cluster="a", pins=entries_text([lock_entry(BUSYBOX)]))
        placeholder = replace(BUSYBOX, sha256="", ref="docker.io/library/busybox:1.37.0")
        for artifacts in ((BUSYBOX,), (placeholder,), ()):
            placed = shop.at(replace(bare, delivery=Delivery(artifacts=artifacts), record=pinned))
            assert find_wait(placed.neighbours, placed.wait_image) == ServiceWait(BUSYBOX.ref, ("cache:6379", "shop-db:5432"))
        assert shop.at(bare).wait_image


def test_the_script_waits_for_a_late_service_and_gives_up_on_a_dead_one():
    folder = next(tools.debian("busybox-static").rglob("bin/busybox")).parent

    def start(seconds, address):
        words = [folder / "busybox", "sh", "-c", SCRIPT, CONTAINER, seconds, address]
        return subprocess.Popen(words, env={"PATH": str(folder)}, stdout=subprocess.PIPE, text=True)

    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{server.getsockname()[1]}"
        with start("600", address) as patient, start("1", address) as hasty:
            assert address in hasty.communicate()[0] and hasty.returncode == 0
            assert patient.poll() is None
            server.listen()
            assert patient.communicate() == ("", None) and patient.returncode == 0
