"""Which nodes reserve memory and wait for their pods at a shutdown, and what follows from that."""

import subprocess
from dataclasses import replace

import pytest
import yaml

from sloth import registry
from sloth.health import disk_clock_kernel_checks
from sloth.health.latent_risk_checks import SHUTDOWN_PROBE, check_graceful_shutdown
from sloth.kube.workloads.object_health import read_state
from sloth.model.cloud_plugin_types import Catalogue, Size
from sloth.model.node import Profile
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Put
from sloth.model.secret import Secret
from sloth.node_setup.kubelet_defaults import LOGIND_FILE, SHUTDOWN, advise_memory_reserve
from sloth.node_setup.labels_taints_kubelet_config import kubelet_file, kubelet_settings
from sloth.operations.autoscaler.node_template import build_node_template
from sloth.phases.assign_node_names_and_addresses import Leases
from sloth.phases.collect_health_data import build_health_view
from sloth.phases.hosts.disk_space import build_disk_space_query
from sloth.phases.hosts.record_changes_for_undo import build_prepare_inventory_steps
from tests.unit.distributions.kubeadm.clusters import KUBEADM, cluster, kubernetes
from tests.unit.phases.driving import Driver

COVERS = (
    "sloth/operations/autoscaler/node_template.py",
    "sloth/phases/hosts/record_changes_for_undo.py",
    "sloth/phases/collect_health_data.py",
    "sloth/health/latent_risk_checks.py",
)

DISKS = {"nodefs.available": "5%", "imagefs.available": "5%"}
EVICTION = {"memory.available": "100Mi", **DISKS}
COLLECTION = {"imageGCHighThresholdPercent": 80, "imageGCLowThresholdPercent": 75}


def make(memory=3900, *, new=True, profile=None, **fields):
    made = cluster(1, 1, profile, spec=kubernetes(**fields))
    record = made.record if new else made.record.with_node("control-1", joined=True)
    made = replace(made, record=record, facts={node.name: Facts(values={"memory": str(memory)}) for node in made.nodes})
    return Driver(record).follow(Leases(lambda _: (Secret("private-key"), "public"), lambda: Secret("seed-of-shop")).run(made))


def read_file(made, name):
    plugin = registry.distribution(made.spec.kubernetes.distribution)
    steps = plugin.prepare(made.node(name), replace(made, version=plugin.versions()[0]))
    (file,) = (x for x in steps if isinstance(x, Put) and "kubelet" in x.path and x.path.endswith("/10-sloth.conf"))
    return yaml.safe_load(file.content)


@pytest.mark.parametrize(("name", "server"), [("kubeadm", "512Mi"), ("k3s", "1536Mi"), ("rke2", "512Mi")])
def test_only_new_clusters_on_real_machines_get_the_defaults(name, server):
    for node, memory in (("control-1", server), ("work-1", "384Mi")):
        before = read_file(make(new=False, distribution=name), node)
        assert not before.keys() & {"systemReserved", *SHUTDOWN}
        eviction = {} if name == "kubeadm" else {"evictionHard": EVICTION}
        assert read_file(make(distribution=name), node) == before | SHUTDOWN | eviction | {
            "systemReserved": {"cpu": "100m", "memory": memory}
        }
        assert (
            read_file(make(profile=Profile(shared_kernel=True), distribution=name), node) | COLLECTION | {"evictionHard": DISKS}
            == before
        )


@pytest.mark.parametrize("memory", [450, 950, 1900, 2900, 64000])
def test_reserve_is_at_most_a_quarter_and_outlasts_another_kernel(memory):
    for node in make().nodes:
        (reserve,) = {kubelet_settings(node, make(memory + more), {})["systemReserved"]["memory"] for more in (-30, 0, 30)}
        assert int(reserve.removesuffix("Mi")) <= memory / 4


@pytest.mark.parametrize(
    ("given", "memory", "periods"),
    [
        ({"systemReserved": {"memory": "1Gi"}}, "1Gi", set(SHUTDOWN)),
        ({"kubeReserved": {"memory": "1Gi"}}, None, set(SHUTDOWN)),
        ({"reservedMemory": [{"numaNode": 0}]}, None, set(SHUTDOWN)),
        ({"shutdownGracePeriod": "0s"}, "384Mi", {"shutdownGracePeriod"}),
        ({"shutdownGracePeriodByPodPriority": [{"priority": 0}]}, "384Mi", set()),
        ({"featureGates": {"GracefulNodeShutdown": False}}, "384Mi", set()),
    ],
)
def test_defaults_do_not_mix_with_the_users_settings(given, memory, periods):
    found = read_file(make(kubelet=given), "work-1")
    assert (found["systemReserved"].get("memory"), found.keys() & SHUTDOWN) == (memory, periods)


@pytest.mark.parametrize(("memory", "reserve"), [(1900, "768Mi"), (2900, "1024Mi"), (3700, "1536Mi"), (64000, "1536Mi")])
def test_k3s_server_reserves_at_most_half(memory, reserve):
    assert read_file(make(memory, distribution="k3s"), "control-1")["systemReserved"]["memory"] == reserve


@pytest.mark.parametrize(("name", "reserve"), [("k3s", "768Mi"), ("rke2", "512Mi")])
def test_cluster_with_only_the_earlier_reserve_keeps_it(name, reserve):
    made = make(distribution=name)
    record = replace(made.record.with_node("control-1", joined=True), evicts_for_memory=False)
    found = read_file(Driver(record).follow(Leases(None, None).run(replace(made, record=record))), "control-1")
    assert (found["systemReserved"]["memory"], found.get("evictionHard")) == (reserve, DISKS)


@pytest.mark.parametrize(
    ("given", "thresholds"),
    [
        ({"evictionHard": {"memory.available": "0%"}}, EVICTION | {"memory.available": "0%"}),
        ({"evictionHard": {"nodefs.available": "20%"}}, EVICTION | {"nodefs.available": "20%"}),
        ({"reservedMemory": [{"numaNode": 0}]}, DISKS),
    ],
)
def test_users_thresholds_win(given, thresholds):
    assert read_file(make(distribution="k3s", kubelet=given), "work-1").get("evictionHard") == thresholds


@pytest.mark.parametrize("name", ["kubeadm", "k3s", "rke2"])
@pytest.mark.parametrize("new", [True, False])
def test_each_large_disk_keeps_5_gib_free(name, new):
    made = make(new=new, distribution=name)
    facts = Facts(values={"fs.nodefs": "40000 /", "fs.imagefs": "2000000 /var/lib/containerd"})
    found = read_file(replace(made, facts={"work-1": facts}), "work-1")
    assert found["evictionHard"].items() >= {"nodefs.available": "5%", "imagefs.available": "5120Mi"}.items()
    assert found["evictionMinimumReclaim"] == {"imagefs.available": "1Gi"}
    assert [found[field] for field in COLLECTION] == [98, 97]


def test_one_threshold_of_image_collection_replaces_both():
    found = read_file(make(kubelet={"imageGCLowThresholdPercent": 82}), "work-1")
    assert "imageGCHighThresholdPercent" not in found  # the kubelet does not start if it is the lower one


def test_containers_get_no_disk_limits():
    assert not read_file(make(profile=Profile(shared_kernel=True)), "work-1").keys() & {"evictionHard", *COLLECTION}


def test_node_reports_its_disks_and_the_thresholds_in_its_kubelets_file(tmp_path):
    made = make(kubelet={"evictionSoft": {"nodefs.available": "2000000"}, "evictionSoftGracePeriod": {"nodefs.available": "1m"}})
    (tmp_path / "10-sloth.conf").write_text(kubelet_file(kubelet_settings(made.node("work-1"), made, {})))
    script = build_disk_space_query(made) + disk_clock_kernel_checks.PROBE.replace("/etc/sloth/kubelet.d", str(tmp_path))
    facts = Facts.parse(subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout)
    assert (facts.below("evictionHard."), facts.below("evictionSoft.")) == (DISKS, {"nodefs.available": "2000000"})
    for role in ("nodefs", "imagefs"):
        size, mount = facts.get(f"fs.{role}").split(" ", 1)
        assert facts.get(f"disk.{mount}").split()[0] == size


def test_advice_gives_an_older_cluster_the_same_and_then_ends():
    old = make(new=False)
    followed = make(new=False, kubelet=yaml.safe_load(advise_memory_reserve(old.spec, old.record).partition("config: ")[2]))
    assert read_file(followed, "work-1") == read_file(make(), "work-1")
    assert [advise_memory_reserve(each.spec, each.record) for each in (followed, make())] == ["", ""]


@pytest.mark.parametrize("new", [True, False])
def test_api_servers_request_and_the_note_of_loginds_file_come_with_the_reserve(new):
    made = make(new=new)
    node = replace(made.nodes[0], machine=replace(made.nodes[0].machine, existing=True))
    steps = KUBEADM.prepare(node, made)
    assert any('"requests"' in str(step.content) for step in steps if isinstance(step, Put)) == new
    assert (LOGIND_FILE in build_prepare_inventory_steps(KUBEADM, node, made, steps)[-1].run) == new


def test_autoscaler_subtracts_the_reserve():
    spec = make().spec
    pool = replace(spec.pool("work"), provider="hcloud", options={"size": "cx23", "location": "fsn1"})
    catalogue = Catalogue(locations=frozenset(), images={}, sizes={"cx23": Size(name="cx23", cpus=2, memory=4096)})
    for reserves, left in ((False, {"2000m", "3668Mi"}), (True, {"1900m", "3284Mi"})):
        amounts = build_node_template(spec, pool, catalogue, reserves=reserves)["status"]["allocatable"]
        assert left <= {each["value"]["string"] for each in amounts}


DISRUPTED = {"type": "DisruptionTarget", "status": "True", "message": "Pod was terminated in response to imminent node shutdown."}


@pytest.mark.parametrize(
    ("status", "tone"),
    [
        ({"reason": "Terminated"}, "neutral"),
        ({"reason": "NodeShutdown"}, "neutral"),
        ({"conditions": [DISRUPTED]}, "neutral"),
        ({"conditions": [DISRUPTED], "phase": "Running"}, "bad"),
        ({"reason": "Evicted"}, "bad"),
        ({}, "bad"),
    ],
)
def test_pod_that_a_shutdown_ended_is_no_failure(status, tone):
    ended = [{"name": "a", "state": {"terminated": {"exitCode": 137, "reason": "Error"}}}]
    pod = {"apiVersion": "v1", "kind": "Pod", "status": {"phase": "Failed", "containerStatuses": ended, **status}}
    assert read_state(pod).tone == tone


@pytest.mark.parametrize(
    ("period", "answer", "risks"), [("30s", "exit 1", 1), ("30s", "echo kubelet 0 root", 0), ("0s", "exit 1", 0)]
)
def test_kubelet_without_a_lock_at_logind_is_one_risk(tmp_path, period, answer, risks):
    (tmp_path / "10-sloth.conf").write_text(f"shutdownGracePeriod: {period}\n")
    (tmp_path / "systemd-inhibit").write_text(f"#!/bin/sh\n{answer}\n")
    (tmp_path / "systemd-inhibit").chmod(0o755)
    script = SHUTDOWN_PROBE.replace("/etc/sloth/kubelet.d", str(tmp_path)).replace("/var/lib", str(tmp_path))
    said = subprocess.check_output(["sh", "-c", script], env={"PATH": f"{tmp_path}:/usr/bin:/bin"}, text=True)
    made = replace(make(), facts=dict.fromkeys(("control-1", "work-1"), Facts.parse(said)))
    assert len(list(check_graceful_shutdown(build_health_view(made, KUBEADM, 0)))) == risks
