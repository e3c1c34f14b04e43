"""The node image as an arm64 engine bakes it. This machine's engine does that here, with qemu-user behind binfmt_misc."""

import os
import subprocess
from dataclasses import dataclass

import pytest

from tests import tools
from tests.integrations.test_arm64 import compiled
from tests.unit.providers.local.conftest import part

bake, packages, run_options = part("bake"), part("packages"), part("profile").run_options
BASE, IMAGE = "sloth-test-arm64:packages", "sloth-test-arm64:node"
pytestmark = [pytest.mark.timeout(3600), pytest.mark.skipif(os.geteuid() != 0, reason="only root registers an emulator")]


@dataclass(frozen=True)
class Arm64Engine(part("docker").Docker):
    def architecture(self):
        return "arm64"


@pytest.fixture
def emulator(tmp_path):
    """Debian's own rule for arm64 programs, under another name and for this test only."""
    qemu, rules = tools.debian("qemu-user-static"), tmp_path / "binfmt"
    rule = (qemu / "usr/lib/binfmt.d/qemu-aarch64.conf").read_text().strip().split(":")
    rule[1], rule[6] = "sloth-test", f"{qemu}{rule[6]}"
    rules.mkdir()
    if subprocess.run(["mount", "-t", "binfmt_misc", "none", rules], check=False).returncode:
        pytest.skip("this kernel offers no binfmt_misc")
    try:
        (rules / "register").write_text(":".join(rule))
        yield
        (rules / "sloth-test").write_text("-1")
    finally:
        subprocess.run(["umount", rules], check=True)


@pytest.mark.usefixtures("emulator")
def test_the_image_has_arm64_packages_programs_and_unpacked_images(tmp_path, monkeypatch):
    monkeypatch.setattr(packages, "registry_reachable", lambda docker: False)
    docker = Arm64Engine()
    goods = [(artifact, tmp_path / artifact.file) for artifact in compiled(["containerd", "ctr", "pause"], tmp_path)]
    look = """dpkg --print-architecture; runc --version; wg --version; cloud-init --version
        containerd 2>/dev/null & until ctr version >/dev/null 2>&1; do sleep 1; done; ctr -n k8s.io images ls
        ls /usr/share/sloth/snapshots/*/fs/pause"""
    try:
        packages.build(docker, BASE, tmp_path, lambda *_: None)
        bake.bake(docker, BASE, IMAGE, goods, key="test", report=lambda *_: None)
        options = [*run_options(bake.probe_mode(docker, IMAGE)), "--network", "none", "--volume", "/var/lib/containerd"]
        said = docker.call("run", "--rm", *options, "--entrypoint", "timeout", IMAGE, "100", "sh", "-ec", look)
    finally:
        docker.attempt("image", "rm", "--force", IMAGE, BASE)
    assert said.startswith("arm64\n")
    assert any(goods[-1][0].ref in line and "linux/arm64" in line for line in said.splitlines()), said
