"""`ecr` at AWS: what nodes get, and that nothing else changes."""

from dataclasses import replace

import pytest
import yaml

from sloth import registry
from sloth.artifacts.mirror_layout import Variant
from sloth.clouds.track_node_cloud_permissions import roles_by_pool
from sloth.model.node_step_types import Put
from sloth.node_setup.kubelet_credential_provider import credential_provider_needs
from sloth.runtime.fetch_node_artifacts import _list_version_needs
from tests.unit.autoscaler.test_spec import problems, spec_of
from tests.unit.clouds.test_company_account import POLICY, eks, keyless, nodes
from tests.unit.distributions.kubeadm.clusters import cluster as kubeadm_cluster
from tests.unit.k3s_family.clusters import cluster as supervised_cluster

COVERS = ("sloth/model/kubelet_credential_provider.py",)

DISTRIBUTIONS = ["kubeadm", "k3s", "rke2"]
FLAGS = ("image-credential-provider-bin-dir", "image-credential-provider-config")
PULL = "arn:aws:iam::aws:policy/AmazonEC2ContainerRegistryPullOnly"
WITH_ECR = spec_of(nodes({"ecr": True}))
[NEED] = credential_provider_needs(WITH_ECR)


def prepare(distribution, *, ecr, provider="aws", index=0):
    """List the steps of one node at that provider."""
    plugin = registry.distribution(distribution)
    cluster = kubeadm_cluster(1, 1) if distribution == "kubeadm" else supervised_cluster(plugin, 1, 1)
    node = cluster.nodes[index]
    node = replace(node, lease=replace(node.lease, provider=provider))
    programs = [Variant(need=NEED, origin="upstream").artifact(sha256="0" * 64, size=1)] if ecr else []
    delivery = replace(cluster.delivery, artifacts=(*cluster.delivery.artifacts, *programs))
    spec = replace(cluster.spec, providers={"aws": {"ecr": ecr}})
    return list(plugin.prepare(node, replace(cluster, spec=spec, delivery=delivery)))


def read_flags(steps):
    """Return the flags for the provider in the kubelet's unit or in config.yaml, and the position of that step."""
    [(position, step)] = [(index, step) for index, step in enumerate(steps) if FLAGS[0] in str(getattr(step, "content", ""))]
    if step.path.endswith(".yaml"):
        given = yaml.safe_load(step.content)
    else:
        given = dict(word[2:].split("=", 1) for word in step.content.split() if word.startswith("--image-"))
    return {flag: given[flag] for flag in FLAGS}, position


@pytest.mark.parametrize("index", [0, 1])
@pytest.mark.parametrize("distribution", DISTRIBUTIONS)
def test_the_kubelet_finds_what_its_flags_name_and_restarts_for_a_new_configuration(distribution, index):
    steps = prepare(distribution, ecr=True, index=index)
    flags, position = read_flags(steps)
    folder, path = flags.values()
    earlier = {getattr(step, "installs", "") or getattr(step, "path", ""): step for step in steps[:position]}
    [provider] = yaml.safe_load(earlier[path].content)["providers"]
    assert f"{folder}/{provider['name']}" in earlier
    units = [step.content for step in steps if isinstance(step, Put) and step.path.endswith(".service")]
    assert len([unit for unit in units if path in unit]) == 1


@pytest.mark.parametrize("distribution", DISTRIBUTIONS)
def test_no_other_node_changes(distribution):
    assert "credential-provider" not in repr(prepare(distribution, ecr=False))
    assert prepare(distribution, ecr=True, provider="hcloud") == prepare(distribution, ecr=False, provider="hcloud")


def test_only_a_spec_that_asks_gets_the_program_and_the_right():
    cloud, plain = registry.provider("aws"), spec_of(nodes())
    version = registry.distribution("kubeadm").versions()[0]
    assert set(_list_version_needs(WITH_ECR, version)) - set(_list_version_needs(plain, version)) == {NEED}
    assert roles_by_pool(cloud, plain, {}) == {"work": [POLICY]}
    assert roles_by_pool(cloud, WITH_ECR, {}) == {"control": [PULL], "work": [POLICY, PULL]}


def test_the_policy_is_that_of_the_partition():
    spec = spec_of(nodes({"ecr": True, "location": "us-gov-west-1a"}))
    assert roles_by_pool(registry.provider("aws"), spec, {})["control"] == [PULL.replace("arn:aws:", "arn:aws-us-gov:")]


REFUSED = {
    "always pull from ECR": eks(aws={"ecr": True}),
    "one file of credential providers": nodes({"ecr": True}, kubernetes={"distribution": "k3s", "config": {FLAGS[1]: "/own"}}),
    "which has none": nodes({"ecr": True}, addons=keyless(pool="control")),  # pulls are no role for a controller
}


@pytest.mark.parametrize("why", REFUSED)
def test_a_spec_that_cannot_work_is_refused(why):
    assert why in problems(REFUSED[why])
