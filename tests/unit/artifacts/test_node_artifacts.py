"""What a node gets: no image that its taints keep away, nothing anew after an earlier release, and only what its disk holds."""

import subprocess
from dataclasses import replace

import pytest

from sloth.addon_manager.select_and_order_addons import chosen, list_untainted_images
from sloth.contracts.artifact_install_steps import deliver
from sloth.errors import StepError
from sloth.k3s_family.node_membership_steps import compute_start_timeout
from sloth.model.node_binary_and_image_types import Artifact, Delivery
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Result, Upload
from sloth.model.spec import AddonSpec, ClusterSpec
from sloth.phases.completion_marker import digest_steps
from sloth.phases.hosts.disk_space import build_disk_space_query, estimate_missing_artifact_size, require_disk_space
from sloth.phases.prepare_hosts_for_kubernetes import build_prepare_scripts, mark_prepared
from tests.unit.distributions.kubeadm import clusters as kubeadm
from tests.unit.k3s_family import clusters as k3s_family

COVERS = ("sloth/phases/hosts/disk_space.py",)

MIB = 2**20
PLUGINS = pytest.mark.parametrize("plugin", [kubeadm.KUBEADM, *k3s_family.BOTH], ids=lambda plugin: plugin.name)
PROGRAM = Artifact(name="tool", version="v1", kind="binary", sha256="a" * 64, size=100 * MIB, file="tool", path="/opt/tool")
PROGRAM = replace(PROGRAM, origin="upstream")
IMAGE = replace(PROGRAM, name="shop", kind="image", path="", ref="example.com/shop:v1", digest="sha256:" + "b" * 64)
BUNDLE = replace(PROGRAM, name="k3s-images", path="/var/lib/rancher/k3s/agent/images/k3s.tar.zst")


def cluster_of(plugin, *, existing=False, **delivery):
    """One control-plane node, which is tainted, and one worker."""
    cluster = kubeadm.cluster(1, 1) if plugin is kubeadm.KUBEADM else k3s_family.cluster(plugin, 1, 1)
    released = [replace(each, origin="upstream", url="https://example.com/file") for each in cluster.delivery.artifacts]
    nodes = tuple(replace(node, machine=replace(node.machine, existing=existing)) for node in cluster.nodes)
    return replace(cluster, nodes=nodes, delivery=Delivery(artifacts=(*released, IMAGE), store="/mirror", **delivery))


def stamp_all(plugin, cluster):
    for node in cluster.nodes:
        cluster = mark_prepared(plugin, node, cluster)
    return cluster.facts


def list_prepared_again(plugin, cluster):
    scripts = build_prepare_scripts(plugin, cluster.nodes, cluster)
    return [name for name, script in scripts.items() if "stamp prepare" in [step.title for step in next(script)]]


@pytest.mark.parametrize("nodes_download", [False, True])
def test_stamp_does_not_depend_on_how_files_arrive(nodes_download):
    delivery = Delivery(store="/mirror", nodes_download=nodes_download)
    wanted = [replace(PROGRAM, url="https://example.com/tool"), IMAGE, replace(IMAGE, kind="binary", path="/images/shop.tar")]
    steps = [step for artifact in wanted for step in deliver(artifact, delivery)]
    assert [bool(step.download) for step in steps if isinstance(step, Upload)] == [nodes_download] * 3
    assert digest_steps(steps) == digest_steps(
        [step for artifact in wanted for step in deliver(artifact, Delivery(store="/mirror"))]
    )


@PLUGINS
@pytest.mark.parametrize("existing", [False, True])
def test_nodes_that_got_everything_by_upload_stay_prepared(plugin, existing):
    facts = stamp_all(plugin, cluster_of(plugin, existing=existing))
    today = cluster_of(plugin, existing=existing, nodes_download=True, untainted_images=frozenset({"shop"}))
    assert list_prepared_again(plugin, replace(today, facts=facts)) == []


@PLUGINS
def test_a_node_gets_an_untainted_image_only_while_it_has_no_taint(plugin):
    cluster = cluster_of(plugin, untainted_images=frozenset({"shop"}))
    server, worker = cluster.nodes
    nodes = (server, worker, replace(worker, taints=("gpu:NoSchedule",)), replace(worker, taints=("gpu:PreferNoSchedule",)))
    has_image = [f"import {IMAGE.ref}" in [step.title for step in plugin.prepare(node, cluster)] for node in nodes]
    assert has_image == [False, True, False, True]
    cluster = replace(cluster, facts=stamp_all(plugin, cluster))
    assert list_prepared_again(plugin, cluster) == []
    assert list_prepared_again(plugin, replace(cluster, delivery=cluster_of(plugin).delivery)) == [server.name]


@pytest.mark.parametrize(
    ("addon", "untainted"),
    [
        (AddonSpec(name="monitoring"), {"prometheus", "alertmanager", "kube-state-metrics"}),
        (AddonSpec(name="crossplane"), {"crossplane"}),
        (AddonSpec(name="crossplane", values={"chart": {"tolerations": [{"operator": "Exists"}]}}), set()),
        (AddonSpec(name="monitoring", patches=({"kind": "Deployment", "name": "prometheus", "patch": {}},)), set()),
    ],
)
def test_a_customized_addon_may_run_anywhere(addon, untainted):
    assert list_untainted_images(chosen(ClusterSpec(name="shop", addons=(addon,)), "1.36")) == untainted


def worker_with(artifacts, facts):
    cluster = kubeadm.cluster(1, 1, delivery=Delivery(artifacts=tuple(artifacts)), facts={"work-1": Facts(values=facts)})
    return cluster.node("work-1"), cluster


@pytest.mark.parametrize(
    ("artifacts", "facts", "mebibytes"),
    [
        ([PROGRAM, IMAGE], {}, 450),
        ([replace(IMAGE, origin="source")], {}, 200),
        ([replace(IMAGE, roles=("control-plane",))], {}, 0),
        ([BUNDLE, IMAGE], {}, 1050),
        ([BUNDLE, IMAGE], {"delivered": f"{BUNDLE.path} /var/lib/rancher/k3s/agent/images/shop.tar"}, 0),
        ([PROGRAM, IMAGE], {"kube.state": "joined"}, 350),
        ([PROGRAM, IMAGE], {"kube.state": "joined", "delivered": "/var/lib/sloth/artifacts/shop.image"}, 0),
    ],
)
def test_only_what_the_node_lacks_counts(artifacts, facts, mebibytes):
    assert estimate_missing_artifact_size(*worker_with(artifacts, facts)) == mebibytes


@pytest.mark.parametrize(
    "describe",
    [
        lambda free: {"disk_free": str(free)},
        lambda free: {"disk_free": "2100", "mount./var/lib/containerd": f"ext4 {free * MIB} rw /var/lib/containerd"},
        lambda free: {"disk_free": "2100", "image_disk": f"{free * 256} 4096", "kube.state": "joined"},
    ],
    ids=["/var", "own disk of a new host", "own disk of a member"],
)
def test_a_disk_that_would_fill_up_is_refused(describe):
    large = [replace(IMAGE, size=1000 * MIB)]
    node, cluster = worker_with(large, describe(4524))
    require_disk_space([node], cluster)
    node, cluster = worker_with(large, describe(4523))
    with pytest.raises(StepError, match="work-1: only 4523 MiB free for /var/lib/containerd; 4524 needed"):
        require_disk_space([node], cluster)


def test_the_question_finds_images_and_free_space(tmp_path):
    (tmp_path / "containerd").mkdir()
    (tmp_path / "sloth/artifacts").mkdir(parents=True)
    (tmp_path / "sloth/artifacts/shop.image").touch()
    question = build_disk_space_query(kubeadm.cluster()).replace("/var/lib", str(tmp_path))
    facts = Facts.parse(subprocess.run(["sh", "-c", question], capture_output=True, text=True, check=True).stdout)
    assert estimate_missing_artifact_size(*worker_with([IMAGE], facts.values)) == 0
    node, cluster = worker_with([replace(IMAGE, name="other", size=2**60)], facts.values)
    with pytest.raises(StepError, match="MiB free"):
        require_disk_space([node], cluster)


def test_the_wait_for_a_start_grows_with_the_archives():
    plugin, info = k3s_family.K3S, k3s_family.INFO
    node, cluster = worker_with([PROGRAM, replace(BUNDLE, size=800_000_000), replace(IMAGE, size=200_000_000)], {})
    assert compute_start_timeout(node, cluster, k3s_family.variant_of(plugin)) == 1420
    script = plugin.join(node, cluster, info)
    next(script)
    assert 1420 in [step.timeout for step in script.send(Result())]
