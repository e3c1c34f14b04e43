"""A mixed cluster of existing hosts: `a` and `b` reach the lab's release servers, `c` does not. The tests build on each other."""

import json
import re

import pytest

from sloth.contracts.artifact_install_steps import FOLDER
from tests.e2e.online_hosts import online_hosts
from tests.e2e.release_servers import read_ssh_bytes
from tests.internet import HUB

CONTROL_PLANE = {"kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd"}
LOCAL_PATH = {"local-path-provisioner", "busybox"}
FEW_ADDONS = [{"name": name, "enabled": False} for name in ("metrics-server", "network-policy")]
NO_ADDONS = [*FEW_ADDONS, {"name": "local-path", "enabled": False}]


@pytest.fixture(scope="module")
def hosts(bed):
    with online_hosts(bed, "abc") as made:
        made.servers.cut_off(made.containers["c"])
        made.write("b", addons=NO_ADDONS)
        yield made


def list_pulled(hosts, client):
    """Return the images of which that client has asked for layers."""
    paths = (request.path for request in hosts.servers.internet.requests if hosts.name_client(request.client) == client)
    return {found[1] for path in paths if (found := re.search(r"([^/]+)/blobs/", path))}


def list_pinned_images(hosts, name):
    """Return the images in a node's containerd, each of which must have its pinned digest."""
    rows = [line.split() for line in hosts.inside(name, "ctr -n k8s.io images ls").splitlines()[1:]]
    found = {row[0].rpartition("/")[2].partition(":")[0]: row[2] for row in rows if "sha256:" not in row[0]}
    pins = json.loads((hosts.bed.folder / "sloth.lock").read_text())["artifacts"]
    assert found.items() <= {pin["name"]: pin.get("digest") for pin in pins}.items()
    return set(found)


def up(hosts, nodes):
    answer = hosts.sloth("up", "--yes")
    assert answer["ok"], answer["errors"]
    assert [row["ready"] for row in hosts.sloth("status")["data"]["nodes"]] == ["Ready"] * nodes


def test_an_altered_program_is_not_installed(hosts):
    internet = hosts.servers.internet
    internet.altered = {hosts.addresses[name]: "/kubelet" for name in "ab"}
    answer = hosts.sloth("up", "--yes")
    internet.altered = {}
    assert {error["code"] for error in answer["errors"]} == {"artifacts/wrong-download"}, answer["errors"]
    assert hosts.inside("a", "ls /usr/local/bin | grep kubelet; true") == ""


def test_nodes_download_what_was_pinned_before_the_tags_moved(hosts):
    hosts.servers.internet.pushes = {"pause": 1, "kube-proxy": 1}
    up(hosts, 2)
    assert list_pinned_images(hosts, "a") == list_pinned_images(hosts, "b") | CONTROL_PLANE
    assert list_pulled(hosts, "b") == {"pause", "kube-proxy", "coredns"}
    assert list_pulled(hosts, "operator") == set()
    assert max(read_ssh_bytes(hosts.containers[name]) for name in "ab") < 5e6


def test_a_node_without_internet_gets_uploads(hosts):
    hosts.write("b", "c", addons=NO_ADDONS)
    up(hosts, 3)
    assert list_pinned_images(hosts, "c") == list_pulled(hosts, "operator") == {"pause", "kube-proxy", "coredns"}


def test_an_addon_reaches_all_nodes_despite_a_rate_limit(hosts):
    internet = hosts.servers.internet
    internet.limited = {hosts.addresses["b"]: HUB}
    hosts.write("b", "c", addons=FEW_ADDONS)
    up(hosts, 3)
    assert all(list_pinned_images(hosts, name) >= LOCAL_PATH for name in "abc")
    assert [bool(list_pulled(hosts, name) & LOCAL_PATH) for name in "abc"] == [True, False, False]


def test_no_archive_is_left_and_a_second_run_changes_nothing(hosts):
    assert [hosts.inside(name, f"find {FOLDER} -type f -size +1k") for name in "abc"] == [""] * 3
    hosts.servers.internet.requests.clear()
    assert hosts.sloth("up", "--yes")["data"]["changed"] == []
    assert hosts.servers.internet.requests == []
    drift = hosts.sloth("status", "--drift")
    assert drift["ok"], drift
