"""What a step has reported survives a power cut. A copy of a mounted ext4 image has only what had reached the disk."""

import hashlib
import io
import json
import os
import subprocess
import sys
import tarfile
from dataclasses import replace
from importlib.resources import files
from pathlib import Path

import pytest

from sloth.contracts.artifact_install_steps import deliver
from sloth.engine.shell import render_batch
from sloth.k3s_family.render_config_files import render_containerd_config
from sloth.model.node_step_types import Ask, Do, Put, Upload
from sloth.phases.completion_marker import with_stamp
from sloth.phases.hosts.copy_images_to_new_nodes import build_image_import_steps
from sloth.ssh.upload import render_receive_script
from tests.mirrored import find_newest
from tests.tools import missing, system
from tests.unit.distributions.kubeadm.clusters import KUBEADM, cluster

CLUSTER = cluster(1, 0)
IMAGE = "localhost:5000/shop:1"
PROGRAM = b"a program\n" * 100_000
UNPACKED = "containerd/*overlayfs/snapshots/*/fs/program"
# Answers every name with the image whose blobs are in the working directory, and leaves the foreground once it listens.
REGISTRY = """import http.server, os
class Handler(http.server.SimpleHTTPRequestHandler):
    def translate_path(self, path): return path.partition("sha256:")[2].partition("?")[0] or "manifest"
    def guess_type(self, path): return "application/vnd.oci.image.manifest.v1+json"
server = http.server.HTTPServer(("127.0.0.1", 5000), Handler)
os.fork() or server.serve_forever()
"""
# The journal is committed only on request, so that no test passes because it was slow.
SETUP = r"""set -eu
ip link set lo up && "$PYTHON" registry.py 2>/dev/null
export PATH=$PWD/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C
for folder in /mnt /run /opt; do mount -t tmpfs scratch $folder; done
truncate -s 256M /mnt/disk && mkfs.ext4 -q /mnt/disk && mount -o loop,commit=600 /mnt/disk /var/lib
mkdir /run/etc /mnt/after && cp -a /etc/passwd /etc/group /etc/hosts /etc/ld.so.cache /run/etc/ && mount --bind /run/etc /etc
start() { containerd --config config.toml >containerd.log 2>&1 & timeout 120 sh -c 'until ctr version; do sleep 0.1; done'; }
cut_power() { cp /mnt/disk /mnt/copy && mount -o loop /mnt/copy /mnt/after; }
"""


@pytest.fixture
def survives(tmp_path):
    """`survives(SCRIPT, PATH)` checks that the file PATH below /var/lib is complete after a power cut."""
    if os.geteuid() or not Path("/dev/loop-control").exists():
        missing("needs root and loop devices")
    system("mkfs.ext4", "e2fsprogs")
    (tmp_path / "program").write_bytes(PROGRAM)
    (tmp_path / "registry.py").write_text(REGISTRY)

    def check(script, path):
        command = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c"]
        command.append(f"{SETUP}{script}\ncut_power\ncmp program /mnt/after/{path}")
        env = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "PYTHON": sys.executable}
        done = subprocess.run(command, cwd=tmp_path, env=env, input="", text=True, capture_output=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    return check


def pack(contents):
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        for name, data in contents.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(data)
            tar.addfile(entry, io.BytesIO(data))
    return packed.getvalue()


@pytest.fixture
def config(tmp_path):
    """The path of containerd's configuration. The real programs, an image archive and its blobs are beside it."""
    (tmp_path / "bin").mkdir()
    for name in ("containerd", "ctr", "kubeadm"):
        (tmp_path / "bin" / name).symlink_to(find_newest(name) or missing(f"the mirror has no {name}: sloth mirror create"))

    def store(kind, data):
        digest = hashlib.sha256(data).hexdigest()
        (tmp_path / digest).write_bytes(data)
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(data)}

    layer = pack({"program": PROGRAM})
    layers = [store("layer.v1.tar", layer)]
    architecture = find_newest("ctr").parent.name.removeprefix("linux-")
    rootfs = {"type": "layers", "diff_ids": [layers[0]["digest"]]}
    settings = json.dumps({"architecture": architecture, "os": "linux", "rootfs": rootfs}).encode()
    manifest = json.dumps({"schemaVersion": 2, "config": store("config.v1+json", settings), "layers": layers}).encode()
    store("manifest.v1+json", manifest)
    (tmp_path / "manifest").write_bytes(manifest)
    index = json.dumps([{"Config": "config", "RepoTags": [IMAGE], "Layers": ["layer"]}]).encode()
    (tmp_path / "image.tar").write_bytes(pack({"manifest.json": index, "config": settings, "layer": layer}))
    (tmp_path / "config.toml").write_text("version = 3\n")
    return tmp_path / "config.toml"


def list_delivery_steps():
    image = next(each for each in CLUSTER.delivery.artifacts if each.kind == "image")
    return deliver(image, replace(CLUSTER.delivery, base=""))


@pytest.mark.parametrize("steps", [build_image_import_steps("ctr -n k8s.io", "", "0" * 64, [IMAGE]), list_delivery_steps()])
def test_imported_image_survives_with_any_configuration(survives, config, steps):
    upload, step = steps
    survives(f"start; install -D image.tar {upload.path}\n{step.run}", UNPACKED)


def test_image_that_kubernetes_pulls_survives(survives, config):
    written = {step.path: step.content for step in KUBEADM.prepare(CLUSTER.nodes[0], CLUSTER) if isinstance(step, Put)}
    config.write_text(written["/etc/containerd/config.toml"])
    pull = "kubeadm config images pull --image-repository localhost:5000 --kubernetes-version $(kubeadm version -o short)"
    survives(f"start; {pull}", UNPACKED)


def test_image_that_k3s_imports_survives_its_first_use(survives, config):
    config.write_text("version = 3\nimports = ['drop-in.toml']\n")
    config.with_name("drop-in.toml").write_text(render_containerd_config(CLUSTER.nodes[0]))
    survives(f"start; ctr images import --local --no-unpack image.tar; ctr containers create {IMAGE} shop", UNPACKED)


COPY = Do(title="copy", run="cp program /var/lib/file")


@pytest.mark.parametrize(
    "steps",
    [
        [Put(path="/var/lib/file", content=PROGRAM)],
        [COPY],
        [COPY, Ask(title="look", run="false", check=False), Do(title="skip", run="true", unless="true")],
        [COPY, Do(title="fail", run="false"), Do(title="never", run="true")],
    ],
    ids=["put", "command", "unchanged end", "failure"],
)
def test_changes_of_a_batch_survive(survives, tmp_path, steps):
    (tmp_path / "batch").write_bytes(render_batch(steps))
    survives("sh -s <batch", "file")


def test_upload_survives(survives):
    upload = Upload(path="/var/lib/file", source="", sha256=hashlib.sha256(PROGRAM).hexdigest())
    survives(f"({render_receive_script(upload)}) <program", "file")


def test_stamp_does_not_reach_the_disk_before_its_stage(survives):
    commands = "\n".join(step.run for step in with_stamp("stage", [COPY], []))
    survives(f"{commands}\nsync /var/lib/sloth/stamps/stage", "file")


def test_state_replica_survives(survives):
    script = files("sloth.node_setup").joinpath("files/state-copy.sh").read_text()
    receive = script[script.index("receive() {") : script.index("store_files()")]
    variables = f"inventory=/none folder=/var/lib/replica sum={hashlib.sha256(PROGRAM).hexdigest()}"
    survives(f"{variables}\n{receive}receive state <program", "replica/state")
