"""Nodes download for themselves: a real shell, curl and tar against servers in upstream's forms. A folder plays a node."""

import json
import shutil
import subprocess
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from sloth.artifacts.http_download import Http
from sloth.artifacts.write_oci_archive import read_archive_digest
from sloth.config.load import load
from sloth.contracts.artifact_install_steps import FOLDER, deliver
from sloth.engine import shell
from sloth.engine.operation_log import NullOperationLog
from sloth.engine.script_runner import run_script
from sloth.errors import MachinesError, StateError, StepError
from sloth.model.node import Login
from sloth.model.node_step_types import Result, Upload, script_from_steps
from sloth.runtime import fetch_node_artifacts
from sloth.ssh.upload import is_upload_needed, render_receive_script, to_batch_step
from tests.internet import HUB, HUB_AUTH, HUB_BLOBS, MIRROR, basic

COVERS = ("sloth/ssh/upload.py",)

pytestmark = pytest.mark.needs("curl")
FILES = ("kubelet", "ctr", "containerd", "cni-bridge", "pause", "busybox")  # plain, in archives, and images of two registries
PASSWORD = 'it\'s $(a) "password"'


class Node:
    """A session and its transport. Only the spec's proxy leads to the servers: the node's own one refuses all connections."""

    def __init__(self, root, authority):
        self.root, self.uploaded, self.programs = root, [], []
        self.env = {"PATH": "/usr/bin:/bin", "CURL_CA_BUNDLE": authority, "https_proxy": "http://127.0.0.1:0"}

    def open(self, login):
        return self

    def run(self, steps):
        results = []
        while len(results) < len(steps):
            batch = [to_batch_step(step) for step in steps[len(results) :]]
            self.programs.append(shell.render_batch(batch).replace(FOLDER.encode(), f"{self.root}/artifacts".encode()))
            done = subprocess.run(["sh"], input=self.programs[-1], env=self.env, capture_output=True, check=True)
            results += shell.parse_batch_output(batch, done.stdout)
            last = steps[len(results) - 1]
            if not isinstance(last, Upload) or not is_upload_needed(results[-1]):
                break
            subprocess.run(["sh", "-c", render_receive_script(last)], input=Path(last.source).read_bytes(), check=True)
            self.uploaded.append(Path(last.path).name)
            results[-1] = Result(changed=True)
        return results

    def files(self):
        return sorted(path.name for path in self.root.rglob("*") if path.is_file())


class Cluster:
    """A spec with existing hosts, and a new node for each `install`."""

    def __init__(self, folder, internet):
        self.folder, self.internet, self.notes = folder, internet, []
        self.lock = folder / "sloth.lock"

    def load(self, *, online=True, **fields):
        pools = [{"name": "c", "role": "control-plane", "provider": "ssh", "hosts": [{"name": "a", "address": "192.0.2.1"}]}]
        network = {"proxy": {"url": self.internet.env["https_proxy"]}} if online else {}
        spec = {"pools": pools, "network": network, **fields}
        (self.folder / "sloth.yaml").write_text(json.dumps({"metadata": {"name": "shop"}, "spec": spec}))
        return fetch_node_artifacts.with_default_addons(load([self.folder / "sloth.yaml"]), None)

    def deliver(self, loaded=None, *, fetching=True):
        loaded = loaded or self.load()
        return fetch_node_artifacts.prepare_delivery(
            loaded, fetch_node_artifacts.choose_cluster_version(loaded.spec), self.listen, fetching=fetching
        )

    def listen(self, event):
        self.notes += [event.title] if event.kind == "note" else []

    def new_node(self, name="node"):
        return Node(self.folder / name, self.internet.env["SSL_CERT_FILE"])

    def install(self, node, names=FILES, **fields):
        """Install files, and images as K3s gets them. Returns whether a step changed something."""
        loaded = self.load(**fields)
        delivery = self.deliver(loaded)
        by_name = {each.name: each for each in delivery.artifacts}
        wanted = [replace(by_name[name], kind="binary", path=f"{node.root}/a folder/{name}") for name in names]
        session = fetch_node_artifacts.with_node_downloads(node, loaded.spec, self.listen).open(
            Login(node="c-a", address="192.0.2.1")
        )
        self.internet.requests.clear()
        events = []
        steps = [step for each in wanted for step in deliver(each, delivery)]
        run_script(script_from_steps(steps), session, node="c-a", phase="", emit=events.append, journal=NullOperationLog())
        return events[-1].changed

    def pins(self):
        return {each["name"]: each for each in json.loads(self.lock.read_text())["artifacts"]}

    def assert_installed(self, node, names=FILES):
        assert node.files() == sorted(names)
        for name in names:
            path, digest = node.root / "a folder" / name, self.pins()[name].get("digest")
            assert read_archive_digest(path) == digest if digest else path.read_text() == name


@pytest.fixture
def cluster(tmp_path, internet, monkeypatch):
    monkeypatch.setenv("SLOTH_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setenv("REGISTRY_PASSWORD", PASSWORD)
    monkeypatch.setattr("sloth.artifacts.http_download.Http", partial(Http, pause=0))
    return Cluster(tmp_path, internet)


def test_a_node_downloads_what_is_pinned_though_the_tags_have_moved(cluster, internet):
    cluster.deliver()
    internet.pushes = {"pause": 1, "library/busybox": 1}
    node = cluster.new_node()
    assert cluster.install(node)
    cluster.assert_installed(node)
    assert node.uploaded == []
    paths = [request.path for request in internet.requests]
    assert not [path for path in paths if "/manifests/" in path and "/manifests/sha256:" not in path]
    archives = [each.path for each in internet.requests if each.host == "github.com" and "containerd-static" in each.path]
    assert len(archives) == 1
    assert not cluster.install(node)
    assert internet.requests == []


def test_an_archive_of_the_same_image_under_another_name_is_replaced(cluster):
    """Projects move images to other repositories, and give one image several tags."""
    node = cluster.new_node()
    cluster.install(node, ["pause"])
    archive = node.root / "a folder" / "pause"
    archive.write_bytes(archive.read_bytes().replace(b"/pause:", b"/other:"))
    assert cluster.install(node, ["pause"])
    assert b"/other:" not in archive.read_bytes()


def test_this_machine_downloads_only_the_archives_that_a_new_lock_needs(cluster, internet):
    first = cluster.deliver()
    assert not [request for request in internet.requests if "/blobs/" in request.path]
    stored = {path.read_bytes() for path in (cluster.folder / "cache/blobs").glob("*/*")}
    assert b"ctr" in stored
    assert b"kubelet" not in stored
    shutil.rmtree(cluster.folder / "cache")
    internet.requests.clear()
    assert cluster.deliver(fetching=False) == cluster.deliver() == first
    assert internet.requests == []


def test_a_node_without_internet_is_probed_once_and_gets_only_what_it_lacks(cluster, internet):
    node = cluster.new_node()
    cluster.install(node, ["pause"])
    shutil.rmtree(cluster.folder / "cache")
    lock = cluster.lock.read_text()
    assert cluster.install(node, online=False)
    cluster.assert_installed(node)
    assert node.uploaded == [name for name in FILES if name != "pause"]
    assert internet.pulled() == {"busybox"}
    (note,) = cluster.notes
    assert note.startswith(f"cannot reach dl.k8s.io, github.com, {HUB}, registry.k8s.io (curl:")
    assert not cluster.install(node, online=False)
    assert cluster.lock.read_text() == lock


@pytest.mark.parametrize("status", [403, 404, 429, 503])
def test_a_registry_that_refuses_the_node_leads_to_an_upload(cluster, internet, status):
    fetch_node_artifacts.fetch_artifacts(cluster.load(), cluster.listen)
    internet.refusals[f"{HUB}/v2/library"] = status, {"Retry-After": "21600"}
    node = cluster.new_node()
    cluster.install(node, ["busybox", "pause"])
    cluster.assert_installed(node, ["busybox", "pause"])
    assert node.uploaded == ["busybox"]
    assert cluster.notes == [f"cannot download busybox from {HUB} (HTTP status {status}); uploading instead"]


def test_a_rate_limited_registry_is_not_asked_for_the_next_image(cluster, internet):
    fetch_node_artifacts.fetch_artifacts(cluster.load(), cluster.listen)
    internet.refusals["registry.k8s.io/v2/pause"] = 429
    node = cluster.new_node()
    cluster.install(node, ["pause", "coredns"])
    assert node.uploaded == ["pause", "coredns"]
    assert internet.pulled() == {"pause"}


@pytest.mark.parametrize(("pulls_left", "is_uploaded"), [(100, False), (3, True)])
def test_nodes_leave_this_machine_the_pulls_for_an_upload(cluster, internet, pulls_left, is_uploaded):
    """Behind one router, the nodes and this machine share Docker Hub's limit."""
    cluster.deliver()
    internet.hub_pulls_left = pulls_left
    names = ["busybox", "local-path-provisioner"]
    for node in (cluster.new_node("first"), cluster.new_node("second")):
        cluster.install(node, names)
        cluster.assert_installed(node, names)
        assert node.uploaded == (names if is_uploaded else [])


def spoil(internet, cluster, what):
    if what in ("kubelet", "ctr"):
        name = next(name for name in internet.assets if name.startswith("containerd" if what == "ctr" else what))
        internet.assets[name] = b"other content"
        return
    digest = cluster.pins()["pause"]["digest"]
    if what == "layer":
        digest = json.loads(internet.blobs[digest][1])["layers"][-1]["digest"]
    kind, content = internet.blobs[digest]
    internet.blobs[digest] = kind, content + b" "


@pytest.mark.parametrize(("what", "name"), [("kubelet", "kubelet"), ("ctr", "ctr"), ("manifest", "pause"), ("layer", "pause")])
@pytest.mark.parametrize("online", [True, False])
def test_a_wrong_digest_is_an_error_and_installs_nothing(cluster, internet, what, name, online):
    cluster.deliver()
    shutil.rmtree(cluster.folder / "cache")
    spoil(internet, cluster, what)
    node = cluster.new_node()
    with pytest.raises(StepError if online else MachinesError) as caught:
        cluster.install(node, [name, "runc"], online=online)
    assert (caught.value.code == "artifacts/wrong-download") == online
    assert name in caught.value.summary
    assert node.files() == []


def test_mirrors_come_first_and_each_server_gets_only_its_own_login(cluster, internet):
    internet.mirror_login = basic("mirror", PASSWORD)
    internet.accounts[basic("hub", PASSWORD)] = "hub"
    password = {"env": "REGISTRY_PASSWORD"}
    logins = {MIRROR: {"username": "mirror", "password": password}, "docker.io": {"username": "hub", "password": password}}
    registries = {"mirrors": {"docker.io": [f"https://{MIRROR}"]}, "logins": logins}
    cluster.deliver()
    internet.refusals[f"{MIRROR}/v2/library/busybox"] = 404
    node, names = cluster.new_node(), ["busybox", "local-path-provisioner"]
    spy = cluster.folder / "spy/curl"
    spy.parent.mkdir()
    spy.write_text(f'#!/bin/sh\necho "$*" >>{spy}.log\nexec {shutil.which("curl")} "$@"\n')
    spy.chmod(0o755)
    node.env["PATH"] = f"{spy.parent}:{node.env['PATH']}"
    cluster.install(node, names, kubernetes={"registries": registries})
    cluster.assert_installed(node, names)
    assert (node.uploaded, internet.pulled(HUB)) == ([], {"busybox"})
    sent = {(request.host, request.authorization) for request in internet.requests if request.authorization}
    assert sent == {(MIRROR, internet.mirror_login), (HUB_AUTH, basic("hub", PASSWORD)), (HUB, "Bearer hub")}
    assert HUB_BLOBS in {request.host for request in internet.requests}
    shown = spy.with_suffix(".log").read_text() + str(cluster.notes)
    assert not [word for word in (PASSWORD, "Basic", "Bearer", internet.env["https_proxy"]) if word in shown]


def test_mirror_create_gets_everything_and_leaves_the_pins(cluster, internet):
    first = cluster.deliver()
    lock = cluster.lock.read_text()
    internet.pushes["pause"] = 1
    found = fetch_node_artifacts.fetch_artifacts(cluster.load(), cluster.listen, directory=cluster.folder / "mirror")
    assert all((cluster.folder / "mirror" / each.file).stat().st_size == each.size for each in found)
    assert [each.digest for each in found if each.kind != "file"] == [each.digest for each in first.artifacts]
    assert cluster.lock.read_text() == lock
    assert cluster.deliver() == first


def test_a_mirror_is_held_to_pins_by_manifest(cluster, internet):
    cluster.deliver()
    lock, mirror = cluster.lock.read_text(), cluster.folder / "mirror"
    from_mirror = partial(cluster.load, artifacts={"mirror": str(mirror)})
    fetch_node_artifacts.fetch_artifacts(cluster.load(), cluster.listen, directory=mirror)
    shutil.rmtree(cluster.folder / "cache")
    assert not cluster.deliver(from_mirror()).nodes_download
    assert cluster.lock.read_text() == lock
    internet.pushes["pause"] = 1
    fetch_node_artifacts.fetch_artifacts(cluster.load(), cluster.listen, directory=mirror, update=["pause"])
    cluster.lock.write_text(lock)
    shutil.rmtree(cluster.folder / "cache")
    with pytest.raises(StateError, match=r"pause \S+ differs from the pin"):
        cluster.deliver(from_mirror())


def test_a_lock_with_digests_of_archives_needs_no_download_here(cluster, internet):
    """Released versions wrote such locks, and so does `mirror create`."""
    complete = fetch_node_artifacts.fetch_artifacts(cluster.load(), cluster.listen)
    shutil.rmtree(cluster.folder / "cache")
    internet.requests.clear()
    assert cluster.deliver().artifacts == tuple(each for each in complete if each.kind != "file")
    assert internet.requests == []
