"""cluster-autoscaler is told which nodes and pods must stay, and the node with the sites' address is never scaled away."""

import json
import re
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from sloth.addon_manager import locate_ingress_controller
from sloth.applications.render import render_cron_job
from sloth.applications.run_migration_job import JobRunner
from sloth.cluster.dry_run import dry_run_up
from sloth.kube import Client
from sloth.model.cloud_plugin_types import Found
from sloth.model.local_volume_types import Volume
from sloth.model.spec import AddonSpec, AutoscaleSpec
from sloth.operations.autoscaler import phase_annotate_no_scale_down
from sloth.operations.autoscaler.phase_annotate_no_scale_down import KEEP_REASON_ANNOTATION, SCALE_DOWN_DISABLED, annotate_nodes
from sloth.phases.volumes import guard
from sloth.runtime.load_spec_and_state import load
from sloth.testing.kube import FakeKube
from tests.unit.autoscaler.conftest import Scaled
from tests.unit.autoscaler.standin import list_objects
from tests.unit.autoscaler.test_clouds import SPEC, clouds  # noqa: F401  fixture
from tests.unit.commands import toy_api
from tests.unit.distributions.kubeadm.clusters import cluster

COVERS = (
    "addons/autoscaler",
    "sloth/applications/run_migration_job.py",
    "sloth/addon_manager/locate_ingress_controller.py",
    "sloth/addon_manager/choose_nodes_for_dns_records.py",
    "sloth/cluster/change/keep_dns_target_node.py",
    "sloth/phases/plan_node_changes.py",
)


@pytest.fixture
def reasons(monkeypatch):
    """What the last survey wanted to annotate."""
    seen = {}
    monkeypatch.setattr(phase_annotate_no_scale_down, "annotate_nodes", lambda reasons, *_: seen.update(reasons))
    return seen


def test_flags_spare_daemon_sets_and_the_stand_in_knows_them():
    (deployment,) = [each for each in list_objects(cluster(1, 1).spec, "") if each["kind"] == "Deployment"]
    arguments = deployment["spec"]["template"]["spec"]["containers"][0]["args"]
    assert "--daemonset-eviction-for-occupied-nodes=false" in arguments
    source = (Path(__file__).parents[2] / "realistic_lab/cluster_autoscaler/main.go").read_text()
    assert {word[2:].partition("=")[0] for word in arguments} <= set(re.findall(r'"([a-z-]+)"', source))


def test_migrations_and_scheduled_jobs_are_not_evicted(monkeypatch):
    template, created = {"metadata": {"annotations": {"own": "1"}}, "spec": {}}, []
    monkeypatch.setattr(JobRunner, "await_end", lambda *_: {"status": {"conditions": [{"type": "Complete", "status": "True"}]}})
    JobRunner(SimpleNamespace(create=created.append), 1, print, None).run({"metadata": {}, "spec": {"template": template}})
    scheduled = render_cron_job("shop-mail", "shop", {}, template, schedule="@daily")["spec"]["jobTemplate"]
    for job in (*created, scheduled):
        annotations = job["spec"]["template"]["metadata"]["annotations"]
        assert annotations == {"own": "1", "cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}
    assert created and template["metadata"]["annotations"] == {"own": "1"}


def test_annotations_follow_their_reasons_and_leave_those_of_users():
    own = {SCALE_DOWN_DISABLED: "true"}
    with FakeKube() as fake, Client(fake.connection) as client:

        def read():
            return {each["metadata"]["name"]: each["metadata"].get("annotations") or {} for each in client.list("nodes")}

        for name in ("a", "db", "fixed", "user"):
            client.create(
                {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "annotations": own if name == "user" else {}}}
            )
        for name in ("db", "fixed"):
            meta = {"name": name, "namespace": "default", "labels": {"sloth.dev/postgres": name}}
            spec = {"nodeName": name, "containers": [{"name": "c", "image": "c"}]}
            client.create({"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec})
            client.patch("pods", name, {"status": {"phase": "Running"}}, "default", subresource="status")
        wanted = {"a": "local volume", "db": "", "user": "local volume"}
        assert (annotate_nodes(wanted, client), annotate_nodes(wanted, client)) == (True, False)
        assert read() == {
            "a": {**own, KEEP_REASON_ANNOTATION: "local volume"},
            "db": {**own, KEEP_REASON_ANNOTATION: "database"},
            "fixed": {},
            "user": own,
        }
        client.delete("pods", "db", "default", grace=0)
        annotate_nodes(dict.fromkeys(wanted, ""), client)
        assert read() == {"a": {}, "db": {}, "fixed": {}, "user": own}


def test_survey_finds_volumes_and_protections(clouds, reasons, monkeypatch):  # noqa: F811
    with ExitStack() as stack:
        scaled = Scaled(clouds, stack, SPEC)
        scaled.scale({"near": 3})
        single, replicated = (Volume(name="pv", claim="a/b", bound=True, nodes=x) for x in (("near-1",), ("near-2", "near-3")))
        monkeypatch.setattr(guard, "list_volumes", lambda *_, **__: [single, replicated])
        clouds.machines.protected = lambda _: [Found(kind="server", id="1", name="s", node="near-2", protection="unlock it")]
        scaled.worker.step()
        assert reasons == {"near-1": "local volume", "near-2": "deletion protection", "near-3": ""}


def test_node_with_the_address_stays_and_no_new_node_takes_its_place(scaled, reasons, monkeypatch, capsys):
    scaled.scale({"work": 1})
    assert scaled.scale(remove=["work-1"]) == ["work-2"]
    monkeypatch.setattr(
        locate_ingress_controller, "_list_dns_record_pools", lambda spec: list(spec.pools)
    )  # toys run no ingress controller
    assert scaled.scale({"work": 1, "batch": 1}) == ["batch-1", "work-2", "work-3"]
    assert scaled.scale(remove=["work-2", "batch-1"]) == ["work-2", "work-3"]
    assert "work-2 is not removed: the sites' DNS records name its address" in capsys.readouterr().err
    assert {name: why for name, why in reasons.items() if why} == {"work-2": "address of the sites"}
    assert (scaled.caller.loop().targets, scaled.up()) == ({"work": 2, "batch": 0}, [])


FIXED_POOL = ("    - {name: work,", "    - {name: web, role: worker, count: 1}\n    - {name: work,")


@pytest.fixture
def patches(monkeypatch):
    """The annotations that were patched into the toy's nodes, which do not store them."""
    seen, answer = [], toy_api.answered

    def record_patch(host, request, world):
        if request.method == "PATCH" and SCALE_DOWN_DISABLED.encode() in request.body:
            seen.append((request.path.rpartition("/")[2], json.loads(request.body)))
        return answer(host, request, world)

    monkeypatch.setattr(toy_api, "answered", record_patch)
    monkeypatch.setattr(
        locate_ingress_controller, "_list_dns_record_pools", lambda spec: list(spec.pools)
    )  # toys run no ingress controller
    return seen


def test_node_with_the_former_address_stays_when_a_fixed_pool_is_added(scaled, patches, capsys):
    scaled.up("max: 3", "max: 4")
    scaled.world.spec.write_text(scaled.world.spec.read_text().replace(*FIXED_POOL))
    dry_run_up(scaled.world.options, load(scaled.world.options))
    assert not patches and capsys.readouterr().err.count("work-1 stays until you have changed the records") == 1
    scaled.up()
    assert f"annotate node work-1 {SCALE_DOWN_DISABLED}-" in capsys.readouterr().err
    scaled.up()
    [(name, patch)] = patches
    with FakeKube() as fake, Client(fake.connection) as client:
        client.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "work-1"}})
        annotate_nodes({"work-1": "address of the sites"}, client)
        client.patch("nodes", name, patch)
        annotate_nodes({"work-1": ""}, client)
        assert client.get("nodes", "work-1")["metadata"]["annotations"] == {SCALE_DOWN_DISABLED: "true"}


def test_up_starts_a_stopped_cluster_and_warns_that_the_former_address_is_not_kept(scaled, patches, capsys):
    scaled.world.machines.stop("cp-1")
    assert "web-1" in scaled.up(*FIXED_POOL)
    assert not patches and "work-1 can be scaled away" in capsys.readouterr().err


def make_cluster(*pools, **values):
    """Return a cluster with Traefik, and one worker at 192.0.2.N in each pool pN. `pools` has the fields of these pools."""
    base = cluster(1, len(pools))
    control, work = base.spec.pools
    nodes = [
        replace(node, lease=replace(node.lease, pool=f"p{n}"), machine=replace(node.machine, address=f"192.0.2.{n}"))
        for n, node in enumerate(base.workers, 1)
    ]
    specs = [replace(work, name=f"p{n}", **fields) for n, fields in enumerate(pools, 1)]
    spec = replace(base.spec, pools=(control, *specs), addons=(AddonSpec(name="traefik", values=values),))
    return replace(base, spec=spec, nodes=(*base.control_plane, *nodes))


SPOT, EMPTY, SCALED = {"options": {"spot": True}}, *({"autoscale": AutoscaleSpec(min=n, max=3)} for n in (0, 1))


@pytest.mark.parametrize(
    ("pools", "address", "warning"),
    [
        ([SPOT, EMPTY, SCALED, {}], "192.0.2.4", ""),
        ([SPOT, EMPTY, SCALED, SCALED], "192.0.2.3", ""),
        ([SPOT, EMPTY], "192.0.2.2", "pool p2 can be empty"),
        ([SPOT], "192.0.2.1", "pool p1 has spot machines"),
    ],
)
def test_published_address_is_the_most_lasting_and_its_node_is_kept(pools, address, warning):
    made = make_cluster(*pools)
    assert locate_ingress_controller.build_ingress_facts(made.spec.addons[0], made) == {"ingress.ip": address}
    node = made.node(locate_ingress_controller.find_address_node(made))
    assert (node.machine.address, node.lease.pool) == (address, locate_ingress_controller.find_address_pool(made.spec).name)
    assert address not in locate_ingress_controller.list_transient_addresses(made)
    text = locate_ingress_controller.short_lived_address_warning(made.spec)
    assert warning in text and bool(text) == bool(warning)


@pytest.mark.parametrize(
    ("values", "transient"),
    [({}, ["192.0.2.2"]), ({"address": "192.0.2.2"}, ["192.0.2.1"]), ({"loadBalancer": True}, ["192.0.2.1", "192.0.2.2"])],
)
def test_only_a_node_whose_address_is_published_is_kept(values, transient):
    assert list(locate_ingress_controller.list_transient_addresses(make_cluster(SCALED, SCALED, **values))) == transient
