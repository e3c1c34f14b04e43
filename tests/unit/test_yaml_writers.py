"""Files that sloth writes for Kubernetes' programs: what a user typed in quotes in the spec is a text there, too."""

from dataclasses import replace

import pytest

from sloth.cli.kube.formats.json_yaml import format_documents
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.k3s_family.render_config_files import render_config_yaml
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec, KubernetesSpec, NetworkSpec
from sloth.node_setup.labels_taints_kubelet_config import kubelet_file
from sloth.node_setup.registry_mirrors_and_logins import render_registries_yaml
from sloth.phases.kubernetes.save_admin_kubeconfig import build_named_kubeconfig
from tests.unit.distributions.kubeadm import clusters
from tests.unit.k3s_family.clusters import K3S
from tests.unit.k3s_family.clusters import cluster as k3s_cluster

COVERS = (
    "sloth/files/go_safe_yaml_writer.py",
    "sloth/k3s_family/render_config_files.py",
    "sloth/node_setup/labels_taints_kubelet_config.py",
    "sloth/node_setup/registry_mirrors_and_logins.py",
)

WORDS = ["098765432109", "1e3", "y", "off", "0o17", "2026-01-31", "12:30", "~", "1.10"]


def k3s(word):
    made = k3s_cluster(K3S)
    made = replace(made, spec=replace(made.spec, network=NetworkSpec(dns_domain=word)))
    return render_config_yaml(made.nodes[0], made, K3S.variant, {"own": word})


def kubeadm(word):
    made = clusters.cluster(1, 0)
    made = replace(made, spec=replace(made.spec, kubernetes=KubernetesSpec(args={"apiServer": {"event-ttl": word}})))
    steps = clusters.KUBEADM.prepare(made.nodes[0], made)
    return next(each.content for each in steps if getattr(each, "path", "") == "/etc/kubernetes/sloth-kubeadm.yaml").split(
        "\n---\n"
    )[1]


def kubeconfig(word):
    old = {"clusters": [{"name": "x", "cluster": {"server": ""}}], "users": [{"name": "x", "user": {"token": word}}]}
    return build_named_kubeconfig(Secret(yaml_text(old)), word, "10.0.0.1:6443").reveal()


WRITERS = {
    "K3s": (k3s, lambda it: (it["cluster-domain"], it["own"])),
    "kubeadm": (kubeadm, lambda it: [each["value"] for each in it["apiServer"]["extraArgs"] if each["name"] == "event-ttl"]),
    "kubeconfig": (kubeconfig, lambda it: (it["current-context"], it["clusters"][0]["name"], it["users"][0]["user"]["token"])),
    "kubelet": (lambda word: kubelet_file({"clusterDomain": word}), lambda it: [it["clusterDomain"]]),
    "registries": (
        lambda word: render_registries_yaml(ClusterSpec(name="a", kubernetes=KubernetesSpec(registries={word: (word,)}))),
        lambda it: [*it["mirrors"], *next(iter(it["mirrors"].values()))["endpoint"]],
    ),
    "kube get": (
        lambda word: format_documents([{"data": {word: word}}], "yaml", single=True),
        lambda it: [*it["data"], *it["data"].values()],
    ),
}


@pytest.mark.parametrize("writer", WRITERS)
def test_a_text_of_the_user_s_is_a_text_for_kubernetes(go_yaml, writer):
    write, look = WRITERS[writer]
    for word in WORDS:
        (found, *_), why = go_yaml.read(write(word))
        assert set(look(found)) == {word}, why
