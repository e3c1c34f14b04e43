"""Versions with a `+`: how they map to minors, where they are fetched, and that a mirror in a folder serves them."""

from __future__ import annotations

import hashlib
import io
import os
import subprocess
import tarfile
from dataclasses import replace
from pathlib import Path

import pytest

from sloth.artifacts.blob_store import Store
from sloth.artifacts.download_or_build_all import ensure_artifacts
from sloth.artifacts.download_upstream_releases import parse_published_checksum
from sloth.artifacts.local_mirror_directory import Mirror
from sloth.artifacts.mirror_layout import Variant
from sloth.contracts.artifact_install_steps import deliver
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import Advises, Preloads
from sloth.errors import MachinesError
from sloth.k3s_family.releases import Release
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Do
from sloth.model.spec import ClusterSpec, KubernetesSpec
from sloth.runtime.kubernetes_version import resolve_version
from tests.unit.distributions.kubeadm.clusters import KUBEADM
from tests.unit.distributions.kubeadm.run import run

from .clusters import BOTH, K3S, NAMES, RKE2, cluster

both = pytest.mark.parametrize("plugin", BOTH, ids=NAMES)


def spec(plugin: Distribution, version: str) -> ClusterSpec:
    return ClusterSpec(name="shop", kubernetes=KubernetesSpec(distribution=plugin.name, version=version))


@both
def test_a_minor_means_its_newest_release_and_a_number_its_own(plugin: Distribution) -> None:
    newest = {minor: next(each for each in plugin.versions() if each.startswith(f"v{minor}.")) for minor in ("1.35", "1.36")}
    assert {minor: resolve_version(spec(plugin, minor), minor) for minor in newest} == newest
    for version in plugin.versions():
        assert resolve_version(spec(plugin, version), version.removeprefix("v")) == version
        number = version.removeprefix("v").partition("+")[0]
        assert resolve_version(spec(plugin, number), number).partition("+")[0] == f"v{number}"


@both
def test_versions_are_in_order_and_carry_the_variants_name(plugin: Distribution) -> None:
    def key(version: str) -> list[int]:
        number, _, build = version.removeprefix("v").partition(f"+{plugin.name}r" if plugin is RKE2 else f"+{plugin.name}")
        return [*map(int, number.split(".")), int(build)]

    assert list(plugin.versions()) == sorted(plugin.versions(), key=key, reverse=True)
    assert len(set(plugin.versions())) == len(plugin.versions())


def test_addresses() -> None:
    k3s = {need.name: Variant(need=need, origin="upstream") for need in K3S.needs("v1.36.2+k3s1")}
    base = "https://github.com/k3s-io/k3s/releases/download/v1.36.2+k3s1/"
    assert k3s["k3s"].fill(k3s["k3s"].need.url) == f"{base}k3s"
    assert k3s["k3s-images"].fill(k3s["k3s-images"].need.url) == f"{base}k3s-airgap-images-amd64.tar.zst"
    assert k3s["k3s"].fill(k3s["k3s"].need.checksum_url) == f"{base}sha256sum-amd64.txt"
    assert k3s["k3s"].file == "k3s/v1.36.2+k3s1/linux-amd64/k3s"
    rke2 = {need.name: Variant(need=need, origin="upstream") for need in RKE2.needs("v1.36.3+rke2r1")}
    base = "https://github.com/rancher/rke2/releases/download/v1.36.3+rke2r1/"
    assert rke2["rke2"].fill(rke2["rke2"].need.url) == f"{base}rke2.linux-amd64.tar.gz" and rke2["rke2"].need.member == "bin/rke2"
    assert (
        rke2["rke2-images"].need.path.format(arch="amd64") == "/var/lib/rancher/rke2/agent/images/rke2-images.linux-amd64.tar.zst"
    )


def test_images_that_only_older_clusters_need_come_where_they_are_used() -> None:
    """From 1.36 on RKE2 has those of ingress-nginx in an archive of their own, and clusters of before keep it."""
    archive = "/var/lib/rancher/rke2/agent/images/rke2-images-ingress-nginx.linux-amd64.tar.zst"
    assert [need.path.format(arch="amd64") for need in RKE2.older_needs("v1.36.3+rke2r1")] == [archive]
    assert archive not in {need.path.format(arch="amd64") for need in RKE2.needs("v1.36.3+rke2r1")} and not RKE2.older_needs(
        "v1.35.7+rke2r1"
    )
    of = cluster(RKE2, 3, 1, version="v1.36.3+rke2r1")
    old = replace(of, facts={"control-2": Facts(values={"kube.ingress": "ingress-nginx"}, asked_at=0.0)})
    for node in of.nodes:
        for steps, wanted in (
            (run(RKE2.upgrade(node, old, first=False)).titles, True),
            (run(RKE2.upgrade(node, of, first=False)).titles, False),
        ):
            assert (f"install {archive}" in steps) == wanted
    assert isinstance(RKE2, Advises)
    assert "1.37" in RKE2.advice(old)[0][0] and RKE2.advice(of) == ()


@both
def test_images_come_to_every_node_before_the_first_one_is_upgraded(plugin: Distribution) -> None:
    """The first server makes DNS, metrics and ingress new everywhere, also where no registry can be reached."""
    assert isinstance(plugin, Preloads)
    of = cluster(plugin, 3, 1)
    archive = next(need.path.format(arch="amd64") for need in plugin.needs(of.version) if need.name == f"{plugin.name}-images")
    for node in of.nodes:
        assert [step.title for step in plugin.preload(node, of)] == [f"install {archive}", f"round the time of {archive}"]


@both
def test_an_archive_gets_the_whole_second_that_the_cache_of_imports_stores(plugin: Distribution, tmp_path: Path) -> None:
    of, archive = cluster(plugin, 1, 0), tmp_path / "images.tar"
    step = plugin.preload(of.nodes[0], of)[-1]
    archive.touch()
    os.utime(archive, ns=(0, 1_800_000_000_750_000_000))

    def succeeds(text: str) -> bool:
        return subprocess.run(["sh", "-c", text.replace(step.title.split()[-1], str(archive))], check=False).returncode == 0

    assert [succeeds(text) for text in (step.unless, step.run, step.unless)] == [False, True, True]
    assert archive.stat().st_mtime_ns == 1_800_000_000_000_000_000


def test_a_checksum_is_found_among_those_of_a_whole_release() -> None:
    lines = {"k3s": "a", "k3s-airgap-images-amd64.tar.zst": "b", "k3s-arm64": "c"}
    text = "".join(f"{digit * 64}  {name}\n" for name, digit in lines.items())
    for name, digit in lines.items():
        assert parse_published_checksum(text, f"https://example.com/v1.36.2+k3s1/{name}") == digit * 64


@both
@pytest.mark.parametrize("source", ["mirror", "auto"])
def test_a_folder_serves_as_a_mirror(plugin: Distribution, source: str, tmp_path: Path) -> None:
    """What the guide says: files from elsewhere, laid out and listed, are what nodes get."""
    needs = plugin.needs(plugin.versions()[0])
    shelf, store = tmp_path / "shelf", Store(tmp_path / "theirs")
    found = []
    for need in needs:
        blob = store.put([f"content of {need.name}".encode()])
        found.append((Variant(need=need, origin="upstream").artifact(sha256=blob.sha256, size=blob.size), blob))
    Mirror(shelf).publish(found)
    artifacts = ensure_artifacts(
        needs,
        source=source,  # type: ignore[arg-type]
        mirror=str(shelf),
        cache=tmp_path / "cache",
        source_dirs=tmp_path / "none",
        lock_path=tmp_path / "sloth.lock",
        emit=lambda event: None,
    )
    assert [each.name for each in artifacts] == [need.name for need in needs]
    binary = artifacts[0]
    assert (tmp_path / "cache/mirror" / binary.file).read_bytes() == f"content of {plugin.name}".encode()
    assert plugin.versions()[0] in (tmp_path / "sloth.lock").read_text()
    (step,) = deliver(binary, Delivery(base="http://192.0.2.1:1"))
    assert isinstance(step, Do) and f"http://192.0.2.1:1/{plugin.name}/{plugin.versions()[0]}/" in step.run


@both
def test_it_is_not_built_from_source(plugin: Distribution, tmp_path: Path) -> None:
    with pytest.raises(MachinesError) as caught:
        ensure_artifacts(
            plugin.needs(plugin.versions()[0]),
            source="build",
            cache=tmp_path,
            source_dirs=tmp_path / "source",
            emit=lambda event: None,
        )
    assert caught.value.code == "artifacts/no-recipe" and plugin.name in caught.value.summary


def test_the_binary_is_taken_out_of_rke2s_archive() -> None:
    from sloth.artifacts.blob_store import Stored
    from sloth.artifacts.download_upstream_releases import _extract_member

    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w:gz") as tar:
        for name, content in {"lib/systemd/system/rke2-server.service": b"unit", "bin/rke2": b"program"}.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))
    path = Path("/dev/null")
    data = buffer.getvalue()
    import tempfile

    with tempfile.NamedTemporaryFile(suffix=".tar.gz") as file:
        file.write(data)
        file.flush()
        path = Path(file.name)
        blob = Stored(path=path, sha256=hashlib.sha256(data).hexdigest(), size=len(data))
        assert b"".join(_extract_member(blob, "bin/rke2", "https://example.com/rke2.linux-amd64.tar.gz")) == b"program"


def test_kubeadm_has_no_release_of_the_variants() -> None:
    assert not [version for version in KUBEADM.versions() if "+" in version]
    assert Release(version="v1.36.2+k3s1", etcd="v3.6.12").kubernetes == "v1.36.2"
