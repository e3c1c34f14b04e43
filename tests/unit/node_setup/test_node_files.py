"""A file of the node that the list lacks would stay on a host as the owner's, and may be a key."""

import re
from fnmatch import fnmatchcase
from pathlib import Path, PurePosixPath

import pytest

from sloth.node_setup.file_templates import HOSTING

TESTS = Path(__file__).parents[2]


def is_listed(path, *, on_disks=False):
    lines = HOSTING.text("node-files.txt").replace("\\\n", "").splitlines()
    if on_disks:
        lines = [line.removeprefix("disk:") for line in lines]
    rules = [line.split() for line in lines if line.startswith("/")]
    return all(
        any(fnmatchcase(entry.name.removesuffix(".new"), name) for name in (*names, ".sloth-*"))
        for entry in (path, *path.parents)
        for folder, *names in rules
        if entry.parent.match(folder)
    )


@pytest.mark.parametrize("distribution", ["kubeadm", "k3s", "rke2"])
def test_the_files_that_scripts_and_scans_name_are_listed(distribution):
    sources = [*TESTS.glob(f"golden/{distribution}/*.md"), *TESTS.glob(f"security/answers/{distribution}*")]
    sources.append(TESTS / "golden/scripts.md")
    text = "\n".join(source.read_text() for source in sources)
    paths = set(re.findall(r"/(?:etc/(?:kubernetes|rancher)|var/lib/(?:kubelet|rancher))/[\w./-]*\w(?=[\s\"';,])", text))
    assert paths and not is_listed(PurePosixPath("/etc/kubernetes/pki/mine.key"))
    assert sorted(path for path in paths if not is_listed(PurePosixPath(path))) == []


@pytest.mark.parametrize(
    "path",
    [
        "/var/lib/rancher/rke2/force-restart",  # rancher/rke2 pkg/rke2/rke2_linux.go
        "/var/lib/rancher/k3s/agent/tls-1790000000/client-kubelet.key",  # k3s-io/k3s pkg/cli/cert/cert.go
        "/var/lib/rancher/k3s/server/.rotate-ca-tmp-1/tls/server-ca.key",  # k3s-io/k3s pkg/server/handlers/cert.go
        "/var/lib/rancher/k3s/server/sloth-authorities/tls/server-ca.key",
    ],
)
def test_the_files_of_rotations_and_restores_are_listed(path):
    assert is_listed(PurePosixPath(path), on_disks=True)


def test_a_bundled_manifest_stays_only_on_a_disk_that_may_be_shared():
    path = PurePosixPath("/var/lib/rancher/rke2/server/manifests/rke2-ovirt-csi-driver.yaml")
    assert is_listed(path)
    assert not is_listed(path, on_disks=True)
