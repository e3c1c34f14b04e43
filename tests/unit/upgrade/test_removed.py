"""What Kubernetes 1.37 and etcd 3.7 no longer accept is found before that upgrade, and before `up` applies it."""

import subprocess
from dataclasses import replace

import pytest

from sloth.cluster.delete_cluster import DOWN
from sloth.cluster.up_and_plan_requirements import PLAN, UP
from sloth.config.load import load_recorded_spec
from sloth.errors import ConfigError
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import NodeRecord, Record
from sloth.operations.upgrade.inspect import build_dropped_api_query
from sloth.operations.upgrade.phase_check_snapshot_and_begin import check_cluster_for_upgrade
from sloth.operations.upgrade.phase_inspect import INSPECTION_FACT
from sloth.phases.nodes.rolling.build_preflight_findings import get_severity_label
from sloth.registry import distribution
from sloth.runtime.spec_preflight import collect_spec_warnings
from sloth.versions.removed_apis import DROPPED
from tests.unit.upgrade.etcd_world import EtcdWorld

COVERS = ("sloth/runtime/spec_preflight.py", "sloth/versions/removed_apis.py")

EMPTY = "= nodes\n= servers\n= budgets\n= workloads\n= snapshot\n= apis\nread\n"
REFUSED = [
    {"etcd": {"args": {"experimental-compaction-batch-limit": "500"}}},
    {"apiServer": {"args": {"runtime-config": "api/beta=true,scheduling.k8s.io/v1alpha2=true"}}},
    {"scheduler": {"args": {"feature-gates": "GenericWorkload=true, GangScheduling=true"}}},
    {"controllerManager": {"args": {"concurrent-service-syncs": "2"}}},
    {"kubelet": {"config": {"featureGates": {"HostnameOverride": False}}}},
]


def document(kubernetes, **pool):
    spec = {"kubernetes": kubernetes, "pools": [{"name": "control", "role": "control-plane", "count": 1, **pool}]}
    return {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": spec}


def levels(name, topic, *, wanted=None, applied=None, facts=None, target="1.37.2"):
    plugin = distribution(name)
    facts = {INSPECTION_FACT: EMPTY, **(facts or {})}
    versions = plugin.release("1.36.3"), plugin.release(target)
    cluster = EtcdWorld("3.6.14").inspected(*versions, images=False, facts=facts, document=applied or {})
    cluster = replace(cluster, spec=load_recorded_spec(wanted).spec) if wanted else cluster
    return [get_severity_label(finding) for finding in check_cluster_for_upgrade(plugin, cluster, 0) if finding.code == topic]


@pytest.mark.parametrize("name", ["kubeadm", "k3s", "rke2"])
@pytest.mark.parametrize("setting", REFUSED, ids=lambda setting: next(iter(setting)))
def test_a_removed_setting_blocks_while_the_spec_or_the_nodes_have_it(name, setting):
    spec = document(setting)
    assert levels(name, "settings", wanted=spec, applied=spec) == ["blocks"]
    assert levels(name, "settings", applied=spec) == ["blocks"]
    assert levels(name, "settings", wanted=spec, applied=spec, target="1.36.4") == []


@pytest.mark.parametrize("verb", [UP, PLAN])
@pytest.mark.parametrize("setting", REFUSED, ids=lambda setting: next(iter(setting)))
def test_a_removed_setting_is_refused_by_the_version_that_would_get_it(verb, setting):
    def start(asked, running="", verb=verb):
        record = Record(cluster="shop", nodes={"control-1": NodeRecord(joined=bool(running))}, kubernetes_version=running)
        collect_spec_warnings(Options(), load_recorded_spec(document({**setting, "version": asked})), record, verb)

    for asked, running in (("1.37", ""), ("1.38.1", ""), ("1.37", "v1.37.2")):
        with pytest.raises(ConfigError) as caught:
            start(asked, running)
        assert caught.value.code == "kubernetes/removed-setting"
    start("1.36")
    start("1.37", "v1.36.3")
    start("1.37", "v1.37.2", verb=DOWN)


@pytest.mark.parametrize("count", [1, 3])
def test_upgrading_the_only_node_is_announced(count):
    cluster = EtcdWorld(*["3.6.14"] * count).inspected("v1.36.3", "v1.37.2", images=False, facts={INSPECTION_FACT: EMPTY})
    texts = [finding.summary for finding in check_cluster_for_upgrade(distribution("kubeadm"), cluster, 0)]
    assert any("keeps its pods" in text for text in texts) == (count == 1)


def test_a_flag_that_was_added_to_the_manifest_by_hand_blocks():
    assert levels("kubeadm", "settings", facts={"kube.flags.etcd": "--name=a --experimental-memory-mlock"}) == ["blocks"]


@pytest.mark.parametrize(("limit", "found"), [(0, ["warns", "warns"]), (50, [])])
def test_events_without_a_limit_are_a_warning(limit, found):
    kubelet = {"eventRecordQPS": limit, "featureGates": {"HostnameOverride": True}}
    assert levels("kubeadm", "settings", wanted=document({"kubelet": {"config": kubelet}}, kubelet=kubelet)) == found


@pytest.mark.parametrize(
    ("answer", "blocked"),
    [
        ('{"kind":"WorkloadList","items":[{"spec":{"items":[]}}]}', True),
        ('{"kind":"WorkloadList","items":[]}', False),
        ("Error from server (NotFound): the server could not find the requested resource", False),
        ("Error from server (Timeout)", True),
        ("", True),
    ],
)
def test_objects_of_a_dropped_api_block_and_so_does_no_answer(answer, blocked):
    script = f"kubectl() {{ echo '{answer}'; }}\n{build_dropped_api_query('kubectl', DROPPED)}"
    facts = {INSPECTION_FACT: subprocess.check_output(["sh", "-c", script], text=True) + EMPTY}
    assert levels("kubeadm", "apis", facts=facts) == ["blocks"] * len(DROPPED) * blocked
    assert levels("kubeadm", "apis", facts=facts, target="1.36.4") == []


def test_ingress_nginx_blocks_the_rke2_that_ends_its_support():
    facts = {"kube.ingress": "ingress-nginx"}
    assert levels("rke2", "distribution", facts=facts) == ["blocks"]
    assert levels("rke2", "distribution", facts=facts, target="1.36.4") == ["warns"]
    assert levels("rke2", "distribution") == []
