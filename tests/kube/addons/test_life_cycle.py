"""Patches, packages on nodes, stored versions of custom kinds, and webhooks that an addon's pods have registered."""

import subprocess
from dataclasses import replace

import pytest

from sloth.addon_manager.desired_installation_types import Installation
from sloth.addon_manager.installer import Installer, compare_addons
from sloth.addon_manager.removal import remove
from sloth.addon_manager.render_manifest_templates import with_addon_labels
from sloth.errors import KubernetesError
from sloth.health import addons
from sloth.health.rule_input_types import ADDONS
from sloth.kube import Client
from sloth.managed import collect_health_data as managed_health
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.model.node_inspection_facts import Facts
from sloth.model.spec import AddonSpec
from sloth.operations.addons.actions import plan_addons, show_addon
from sloth.phases.addons.apply import Addons
from sloth.phases.completion_marker import digest_steps
from tests.kube.addons.test_bundled import definition
from tests.kube.addons.test_verbs import text, up
from tests.unit.distributions.kubeadm.clusters import cluster
from tests.unit.health.views import healthy_view, told_by_all

COVERS = (
    "sloth/operations/addons",
    "sloth/phases/addons/apply.py",
    "sloth/health/addons.py",
    "sloth/managed/collect_health_data.py",
)


def test_the_users_patches_come_last_and_are_shown_apart(world, hello, fake_client, capsys):
    with (hello / "addon.yaml").open("a") as stream:
        stream.write('patches: [{kind: ConfigMap, name: hello, patch: {data: {text: theirs, mtu: "${cluster.mtu} bytes"}}}]\n')
    world.addons("[{name: hello, patches: [{kind: ConfigMap, name: hello, patch: {data: {text: '[mine]'}}}]}]")
    up(world)
    assert text(fake_client) == "[mine]"
    assert fake_client.get("configmaps", "hello", "kube-system")["data"]["mtu"] == "1420 bytes"
    for outcome in (plan_addons(world.options, []), show_addon(world.options, "hello", manifests=False)):
        outcome.show(world.options)
        assert 'hello: the spec patches ConfigMap hello: {"data": {"text": "[mine]"}}' in capsys.readouterr().out


def test_nodes_get_an_addons_packages_once():
    def scripts(**seen):
        made = cluster(1, 1, spec={"addons": (AddonSpec(name="longhorn"),)})
        facts = {made.nodes[0].name: Facts(values={"kube.state": "joined", **seen})}
        return list(next(Addons(None, ExternalAddons(None)).run(replace(made, facts=facts))).scripts.values())

    first, _ = scripts()
    steps = next(first)[1:-1]  # between those of the stamp
    assert {"install packages", "start iscsid"} <= {step.title for step in steps}
    assert len(scripts(**{"stamp.addons": f"{digest_steps(steps)} ok"})) == 1


@pytest.mark.kube
def test_health_names_a_workload_that_was_deleted_or_scaled_to_zero(real_server, admin_kubeconfig, kubectl_path, tmp_path):
    def deployment(name, replicas):
        pod = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "a", "image": "i"}]}}
        spec = {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": pod}
        meta = {"name": name, "namespace": "kube-system"}
        return with_addon_labels({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": meta, "spec": spec}, "counted")

    objects = [deployment("deleted", 1), deployment("scaled", 1), deployment("idle", 0)]
    kubectl = f"{kubectl_path} --kubeconfig {admin_kubeconfig} --cache-dir {tmp_path}/cache"
    with Client(real_server.connection) as client:
        Installer(None).start([Installation(name="counted", objects=lambda _: objects)], client, print)
        for change in ("delete deployment deleted", "scale deployment scaled --replicas 0"):
            subprocess.run(f"{kubectl} -n kube-system {change}".split(), check=True)
        rows = managed_health._list_addon_workloads(client, None)
    said = subprocess.check_output(["sh", "-c", addons.build_addons_query(kubectl)], text=True)
    view = replace(healthy_view(), addons={"counted": "v1"})
    for answer in (said, "\n".join(map("\t".join, rows))):
        found = [each.summary for each in addons.check_addons(told_by_all(view, ADDONS, answer))]
        assert found == ["Deployment deleted does not exist", "Deployment scaled was scaled to 0"]


@pytest.mark.kube
def test_a_version_that_is_still_stored_is_not_dropped(real_server):
    def at(version):
        return [Installation(name="stored", objects=lambda _: [definition("stored.test", version, "Thing", True)])]

    with Client(real_server.connection) as client:
        Installer(None, insist=True).install(at("v1"), client, print)
        with pytest.raises(KubernetesError) as caught:
            compare_addons(at("v2"), client, print)
    assert caught.value.code == "addons/stored-version"
    assert "v1" in caught.value.detail


@pytest.mark.kube
@pytest.mark.parametrize(
    ("kind", "field", "other"), [("Deployment", "strategy", "Recreate"), ("StatefulSet", "updateStrategy", "OnDelete")]
)
def test_strategy_that_was_changed_by_hand_goes_back(real_server, kind, field, other):
    name, resource = f"strategy-{kind.lower()}", f"{kind.lower()}s"
    pod = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "c", "image": "sloth.test/none"}]}}
    rolling = {"maxUnavailable": 0} if kind == "Deployment" else {"partition": 1}
    spec = {"replicas": 0, "selector": {"matchLabels": {"app": name}}, "template": pod, field: {"rollingUpdate": rolling}}
    item = {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name, "namespace": "kube-system"}, "spec": spec}
    wanted, said = [Installation(name=name, objects=lambda _: [item])], []
    with Client(real_server.connection) as client:
        Installer(None).start(wanted, client, print)
        client.patch(resource, name, {"spec": {field: {"type": other, "rollingUpdate": None}}}, "kube-system")
        Installer(None).start(wanted, client, said.append)
        strategy = client.get(resource, name, "kube-system")["spec"][field]
        remove(name, [], client, print)
    assert strategy["type"] == "RollingUpdate" and rolling.items() <= strategy["rollingUpdate"].items()
    assert f"{field}.type" in "".join(said)


def test_a_removal_deletes_webhooks_that_would_call_its_service_in_vain(client, space):
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "own", "namespace": space}}
    Installer(None, insist=True).install(
        [Installation(name=space, objects=lambda _: [{**service, "spec": {"ports": [{"port": 443}]}}])], client, print
    )
    for name in ("own", "other"):
        hook = {"name": "a.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"]}
        client.create(
            {
                "apiVersion": "admissionregistration.k8s.io/v1",
                "kind": "ValidatingWebhookConfiguration",
                "metadata": {"name": f"{space}-{name}", "labels": {"test": space}},
                "webhooks": [{**hook, "clientConfig": {"service": {"namespace": space, "name": name}}}],
            }
        )
    remove(space, [], client, print)
    left = client.list("validatingwebhookconfigurations", labels=f"test={space}")
    assert [each["metadata"]["name"] for each in left] == [f"{space}-other"]
    client.delete("validatingwebhookconfigurations", f"{space}-other")
