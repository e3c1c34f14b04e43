"""`spec.network.cni`: which addons follow from it, what is refused, and what nodes get."""

import json
import subprocess
from dataclasses import replace

import pytest

from sloth import registry
from sloth.addon_manager.render_manifest_templates import substitute_references
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.config.default_addons import with_defaults
from sloth.errors import ConfigError, KubernetesError
from sloth.k3s_family.node_membership_steps import build_ready_condition
from sloth.model.node_inspection_facts import Facts
from sloth.model.spec import NetworkSpec
from sloth.node_setup.pod_network import get_cni_config_path
from sloth.phases.gather_node_facts import Inspect
from sloth.runtime.load_spec_and_state import load
from sloth.testing import rehearse
from tests.kube.addons.test_verbs import up
from tests.kube.addons.toy import AddonWorld
from tests.unit.commands.world import World
from tests.unit.k3s_family.clusters import BOTH, INFO, K3S, NAMES, cluster, files

COVERS = ("sloth/phases/kubernetes/pod_network.py",)


def names(folder, cni, addons="[]", kubernetes="{}"):
    (folder / "sloth.yaml").write_text(
        "apiVersion: sloth.dev/v1\nkind: Cluster\nmetadata: {name: demo}\nspec:\n  pools: [{name: a, role: control-plane}]\n"
        f"  network: {{cni: {cni}}}\n  addons: {addons}\n  kubernetes: {kubernetes}\n"
    )
    return [each.name for each in chosen(with_defaults(load(World(folder).options).spec, None), "1.36")]


@pytest.mark.parametrize(
    ("cni", "addons", "first"),
    [
        ("mesh", "[]", ["network-policy"]),
        ("calico", "[]", ["calico"]),
        ("cilium", "[{name: cilium, values: {replicas: 2}}]", ["cilium"]),
        ("none", "[]", []),
        ("none", "[network-policy, {name: cni, path: flannel}]", ["cni", "network-policy"]),
    ],
)
def test_the_pod_network_comes_first_and_replaces_the_default_for_policies(tmp_path, cni, addons, first):
    assert names(tmp_path, cni, addons) == [*first, "local-path", "metrics-server"]


@pytest.mark.parametrize(
    ("cni", "addons", "words"),
    [
        ("mesh", "[cilium]", "cilium is a pod network"),
        ("cilium", "[calico]", "calico is a pod network"),
        ("mesh", "[{name: cni, path: flannel}]", "cni is a pod network"),
        ("calico", "[{name: calico, enabled: false}]", "cannot be switched off"),
        ("cilium", "[network-policy]", "does what network-policy does"),
    ],
)
def test_a_cluster_has_one_pod_network(tmp_path, cni, addons, words):
    with pytest.raises(ConfigError, match=words):
        names(tmp_path, cni, addons)


def test_only_what_a_distribution_really_runs_counts_as_included(tmp_path):
    both = "[network-policy, traefik]"
    assert names(tmp_path, "mesh", both, "{distribution: k3s}") == []
    assert names(tmp_path, "none", both, "{distribution: k3s, disable: [traefik]}") == ["network-policy", "traefik"]
    assert "network-policy" in names(tmp_path, "mesh", both, "{distribution: rke2}")


def test_it_is_immutable(world):
    world.addons("[]")
    up(world)
    world.addons("[]\n  network: {cni: none}")
    with pytest.raises(ConfigError, match="cni is immutable"):
        up(world)


@pytest.mark.parametrize("name", ["kubeadm", *NAMES])
def test_nodes_get_no_second_cni_configuration(name):
    plugin = registry.distribution(name)
    own, other = (files(plugin, cluster(plugin, spec={"network": NetworkSpec(cni=cni)})) for cni in ("mesh", "cilium"))
    assert own.keys() - other.keys() == {get_cni_config_path()}
    assert ("disable-network-policy: true" in "".join(other.values())) is (name == "k3s")


@pytest.mark.parametrize("plugin", BOTH, ids=NAMES)
def test_k3s_and_rke2_join_before_there_is_a_pod_network(plugin):
    made = cluster(plugin, 1, 1, spec={"network": NetworkSpec(cni="calico")})
    waits = [getattr(step, "until", "") for step in rehearse(plugin.join(made.nodes[1], made, INFO))]
    assert build_ready_condition(made.nodes[1], plugin.variant, "calico") in waits


@pytest.mark.parametrize(
    ("condition", "member"),
    [
        ("KubeletReady", True),
        ("KubeletNotReady reason:NetworkPluginNotReady", True),
        ("KubeletNotReady PLEG", False),
        ("", False),
    ],
)
def test_only_the_missing_network_is_excused(condition, member):
    check = build_ready_condition(cluster(K3S, 1, 1).nodes[1], K3S.variant, "none")
    script = f"systemctl() {{ :; }}; kubectl() {{ echo {condition}; }}; {check}"
    assert (subprocess.run(["sh", "-c", script], check=False).returncode == 0) is member


def test_the_smallest_link_of_a_node_decides_calicos_mtu(monkeypatch):
    monkeypatch.setattr("sloth.phases.gather_node_facts.list_host_problems", lambda *_: [])
    made = cluster(K3S, spec={"network": NetworkSpec(cni="calico")})
    run = Inspect(K3S).run(replace(made, spec=with_defaults(made.spec, None)))
    next(run)
    with pytest.raises(StopIteration) as end:
        run.send({made.nodes[0].name: Facts(values={"link.ens4": "1460"})})
    calico = chosen(end.value.value.spec, "1.36")[0]
    patch = substitute_references(calico.addon.patches[0], {"cluster.mtu": calico.cluster["mtu"]})["patch"]
    plugin = json.loads(patch["data"]["cni_network_config"])["plugins"][0]
    assert (plugin["mtu"], plugin["ipam"]["subnet"]) == (1380, "usePodCidr")


def test_a_missing_helm_is_reported_before_machines_exist(tmp_path, monkeypatch):
    world = AddonWorld(tmp_path).install(monkeypatch)
    world.addons("[]\n  network: {cni: cilium}")
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("SLOTH_ENGINE_MIRROR", str(tmp_path))
    with pytest.raises(KubernetesError, match="charts need Helm"):
        up(world)
    assert not world.machines.survey()
