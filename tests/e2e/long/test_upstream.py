"""The whole path `source: upstream` up to a Ready node, from servers on loopback that offer the programs built here.

The newest minor is taken out of the version data, so sloth meets it as it will meet the next one.
"""

import json
import shutil

import pytest

from sloth import registry
from sloth.contracts.artifact_install_steps import FOLDER
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.spec import ClusterSpec
from tests.e2e.cluster import docker
from tests.e2e.release_servers import built_releases
from tests.internet import serving
from tests.version_data import MINOR, NEWEST, OWN, without_newest_minor

RUNC = "/usr/local/lib/sloth/runc"


@pytest.fixture(scope="module")
def internet(bed):
    """Serves the bed, which has a cache of its own: the local mirror must not take these files for releases."""
    # The base of node images needs Debian's servers, which the proxy does not pass on to.
    registry.provider("local").machines(ClusterSpec(name=bed.name), lambda event: None, Delivery()).image.base()
    with serving(built_releases(), bed.folder / "internet") as served:
        bed.env |= {**served.env, "SLOTH_CACHE_DIR": str(bed.folder / "cache")}
        yield served
    container = bed.container("control-1")
    node_image = docker("inspect", "--format", "{{.Image}}", container) if container else ""
    bed.destroy()
    if node_image:
        docker("image", "rm", node_image)
    shutil.rmtree(bed.folder / "cache", ignore_errors=True)


@pytest.fixture(scope="module")
def cluster(bed, internet):
    (bed.folder / "versions.toml").write_text(without_newest_minor())
    bed.env["SLOTH_VERSIONS"] = str(bed.folder / "versions.toml")
    bed.write(workers=0, extra=f"  artifacts: {{source: upstream}}\n  kubernetes: {{version: {NEWEST}}}\n")
    assert f"kubeadm {MINOR} is untested" in bed.sloth("up", "--yes", timeout=1200).stderr
    return bed


def test_an_unlisted_minor_runs_with_the_images_that_its_kubeadm_names(cluster):
    assert cluster.kubectl("get", "nodes", "-o", "jsonpath={.items[*].status.nodeInfo.kubeletVersion}") == NEWEST
    named = cluster.inside("control-1", f"kubeadm config images list --kubernetes-version {NEWEST}").split()
    running = cluster.kubectl("get", "pods", "-n", "kube-system", "-o", "jsonpath={.items[*].spec.containers[*].image}").split()
    assert set(named) - set(running) == {f"registry.k8s.io/pause:{OWN.releases['kubeadm'][NEWEST]['pause']}"}


def test_node_is_ready_with_the_pinned_images_and_runc(cluster):
    ready = '{.items[*].status.conditions[?(@.type=="Ready")].status}'
    assert cluster.kubectl("get", "nodes", "-o", f"jsonpath={ready}") == "True"
    pins = json.loads((cluster.folder / "sloth.lock").read_text())["artifacts"]
    assert {pin["origin"] for pin in pins} == {"upstream"}
    listed = cluster.inside("control-1", "ctr -n k8s.io images ls").split()
    assert {pin["digest"] for pin in pins if pin["kind"] == "image"} <= set(listed)
    runtimes = cluster.inside("control-1", "grep -h . /run/containerd/io.containerd.runtime.v2.task/k8s.io/*/runtime")
    assert set(runtimes.split()) == {RUNC}


def test_second_run_asks_no_server(cluster, internet):
    internet.requests.clear()
    assert not cluster.up()["changed"]
    assert internet.requests == []


def test_version_stays_without_lock_and_spec_while_upstream_has_a_newer_patch(cluster, internet):
    internet.announced = [f"v{MINOR}.99"]
    pins = (cluster.folder / "sloth.lock").read_text()
    (cluster.folder / "sloth.lock").unlink()
    cluster.write(workers=0, extra="  artifacts: {source: upstream}\n")
    assert not cluster.up()["changed"]
    assert (cluster.folder / "sloth.lock").read_text() == pins
    assert cluster.json("upgrade", "plan")["data"]["to"] == f"v{MINOR}.99"


def test_node_of_an_older_image_gets_only_the_image_that_changed(cluster, internet):
    """Released versions left no stamps of images, and a new pin makes the node's image an older one."""
    cluster.inside("control-1", f"rm {FOLDER}/*.image")
    internet.pushes["library/busybox"] = 1
    cluster.sloth("mirror", "create", "--update", "busybox")
    cluster.up()
    assert cluster.inside("control-1", f"cd {FOLDER} && ls *.image") == "busybox.image"


def test_outdated_names_the_newer_patch(cluster, internet):
    """These servers list only Kubernetes' releases, so the other pins stay unchecked and the command fails."""
    internet.announced = [f"v{MINOR}.99"]
    [row] = [row for row in cluster.json("outdated", code=None)["data"]["pins"] if row["name"] == "kubernetes"]
    assert (row["pinned"], row["patch"], row["error"]) == (NEWEST, f"v{MINOR}.99", "")
