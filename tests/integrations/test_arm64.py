"""What sloth's builder cross-compiles for arm64 runs: under qemu-user, which refuses programs of any other architecture."""

import json
import re
import subprocess
import tarfile
import time

import pytest

from sloth import registry
from sloth.artifacts.build_from_source import debian_layer
from sloth.artifacts.download_or_build_all import ensure_artifacts
from sloth.files.data_and_cache_directories import cache_dir
from sloth.runtime.fetch_node_artifacts import source_dirs
from tests import tools

KUBEADM = registry.distribution("kubeadm")
VERSION = KUBEADM.versions()[0]
NEEDS = {need.name: need for need in KUBEADM.needs(VERSION)}
pytestmark = pytest.mark.timeout(3600)


@pytest.fixture(scope="module")
def qemu():
    return tools.debian("qemu-user-static") / "usr/bin/qemu-aarch64-static"


def compiled(names, mirror):
    where = {"cache": cache_dir() / "test-arm64", "source_dirs": source_dirs(KUBEADM), "directory": mirror}
    return ensure_artifacts([NEEDS[name] for name in names], source="build", arch="arm64", emit=lambda event: None, **where)


@pytest.fixture
def built(tmp_path):
    def program(name):
        """The binary, or the entry point of the image."""
        [artifact] = compiled([name], tmp_path / "mirror")
        path = tmp_path / name
        data = (tmp_path / "mirror" / artifact.file).read_bytes
        path.write_bytes(data() if artifact.kind == "binary" else entry_point(tmp_path / "mirror" / artifact.file))
        path.chmod(0o755)
        return path

    return program


def entry_point(archive):
    with tarfile.open(archive) as image:

        def blob(descriptor):
            return image.extractfile(f"blobs/{descriptor['digest'].replace(':', '/')}")

        manifest = json.load(blob(json.load(image.extractfile("index.json"))["manifests"][0]))
        config = json.load(blob(manifest["config"]))
        assert config["architecture"] == "arm64"
        with tarfile.open(fileobj=blob(manifest["layers"][-1])) as layer:
            return layer.extractfile(config["config"]["Entrypoint"][0].lstrip("/")).read()


def output(*command, **more):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=120, **more).stdout


def test_pause_waits_until_it_is_stopped(qemu, built):
    with subprocess.Popen([qemu, built("pause")]) as process:
        time.sleep(10)
        waiting = process.poll() is None
        process.terminate()
    assert (waiting, process.returncode) == (True, 0)


def test_a_cni_plugin_hands_out_an_address(qemu, built, tmp_path):
    config = {"cniVersion": "1.0.0", "name": "pods", "ipam": {"subnet": "10.244.0.0/24", "dataDir": str(tmp_path)}}
    env = {"CNI_COMMAND": "ADD", "CNI_CONTAINERID": "a", "CNI_NETNS": "/none", "CNI_IFNAME": "eth0", "CNI_PATH": "/none"}
    plugin = built(next(name for name in NEEDS if name.endswith("host-local")))
    assert json.loads(output(qemu, plugin, input=json.dumps(config), env=env))["ips"][0]["address"] == "10.244.0.2/24"


def test_etcd_starts(qemu, built):
    assert "linux/arm64" in output(qemu, built("etcd"), "--version")


def test_kubeadm_knows_its_version(qemu, built):
    about = json.loads(output(qemu, built("kubeadm"), "version", "--output", "json"))["clientVersion"]
    assert (about["gitVersion"], about["platform"]) == (VERSION, "linux/arm64")


@pytest.mark.parametrize("name", ["containerd", "kubelet", "kube-apiserver"])
def test_a_program_of_the_nodes_starts(qemu, built, name):
    assert re.search(r"\d+\.\d+\.\d+", output(qemu, built(name), "--version"))


def test_the_packages_of_kube_proxys_image_find_their_libraries(qemu, tmp_path):
    """The other programs open a netfilter socket first, which qemu-user does not have."""
    with tools.debian_apt():  # Ubuntu's main archive has no packages for arm64
        debian_layer.write_layer(tmp_path / "layer.tar", NEEDS["kube-proxy"].packages, arch="arm64")
    output("tar", "-xf", "layer.tar", cwd=tmp_path)
    assert output(qemu, "-L", tmp_path, tmp_path / "usr/sbin/iptables-legacy", "--version").startswith("iptables v")
