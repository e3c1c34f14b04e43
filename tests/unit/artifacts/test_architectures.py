"""Artifacts of two architectures: their addresses, their common origin, and programs for this machine."""

import json
import os
from dataclasses import replace

import pytest

from sloth import registry
from sloth.artifacts import write_oci_archive
from sloth.artifacts.download_or_build_all import ensure_artifacts, ensure_for_architectures, keep_pinned_version
from sloth.artifacts.download_upstream_releases import Upstream
from sloth.artifacts.http_download import Http
from sloth.artifacts.lock_file import read_lock
from sloth.artifacts.mirror_layout import Variant
from sloth.artifacts.registry_pull import pull_image_archive
from sloth.errors import ConfigError, MachinesError
from sloth.pulumi import cli_binary, plugins
from sloth.runtime.detect_cpu_architectures import refuse_mixed_image_tags
from tests.unit.artifacts.test_ensure import IMAGE, NEEDS, TOOL

COVERS = ("sloth/runtime/detect_cpu_architectures.py",)


@pytest.fixture
def where(tmp_path, sources, events):
    return {"cache": tmp_path / "cache", "source_dirs": sources, "emit": events.append}


@pytest.mark.parametrize("name", ["kubeadm", "k3s", "rke2"])
def test_every_download_is_that_of_the_architecture(name):
    plugin = registry.distribution(name)
    version = plugin.versions()[0]
    for need in (*plugin.needs(version), *plugin.older_needs(version)):
        arm = Variant(need=need, origin="upstream", arch="arm64")
        assert need.kind == "image" or "arm64" in arm.fill(need.url)
        texts = " ".join([arm.file, arm.artifact(sha256="", size=0).path, arm.fill(need.member), arm.fill(need.checksum_url)])
        assert "amd64" not in texts and "{" not in texts


def test_k3s_has_no_suffix_for_amd64_and_its_files_keep_their_names():
    """k3s-io/k3s install.sh, `setup_verify_arch`."""
    binary, images, *_ = (Variant(need=need, origin="upstream") for need in registry.distribution("k3s").needs("v1.36.4+k3s1"))
    assert binary.fill(binary.need.url).endswith("/k3s")
    assert replace(binary, arch="arm64").fill(binary.need.url).endswith("/k3s-arm64")
    assert images.file == "k3s-images/v1.36.4+k3s1/linux-amd64/k3s-airgap-images-amd64.tar.zst"


@pytest.mark.parametrize("locked", [True, False])
def test_a_second_architecture_gets_the_origin_of_the_first(go, where, tmp_path, monkeypatch, locked):
    lock = tmp_path / "sloth.lock" if locked else None
    ensure_artifacts([TOOL], source="build", lock_path=lock, **where)
    monkeypatch.setattr(Upstream, "outage", lambda self, needs: pytest.fail("upstream was asked"))
    *_, arm = ensure_for_architectures(
        ["arm64"] if locked else ["amd64", "arm64"], [TOOL], source="auto", lock_path=lock, **where
    )
    assert (arm.architecture, arm.origin) == ("arm64", "source")
    assert [env["GOARCH"] for _, _, env in go.calls("build")] == ["amd64", "arm64"]


def test_images_with_different_tags_are_refused():
    built = [Variant(need=need, origin="source").artifact(sha256="", size=0) for need in NEEDS]
    refuse_mixed_image_tags([*built, Variant(need=IMAGE, origin="source", arch="arm64").artifact(sha256="", size=0)])
    with pytest.raises(ConfigError, match="their tags differ"):
        refuse_mixed_image_tags([*built, Variant(need=IMAGE, origin="upstream", arch="arm64").artifact(sha256="", size=0)])


def test_a_tag_with_only_another_platform_is_refused(web, tmp_path):
    data = b'{"architecture": "amd64"}'
    digest = f"sha256:{write_oci_archive.bytes_blob(write_oci_archive.CONFIG, data).sha256}"
    config = {"mediaType": write_oci_archive.CONFIG, "digest": digest, "size": len(data)}
    web.routes = {"/v2/a/manifests/1": json.dumps({"config": config, "layers": []}).encode(), f"/v2/a/blobs/{digest}": data}
    ref, http = f"{web.url.removeprefix('http://')}/a:1", Http(schemes=frozenset({"http"}))
    pull_image_archive(ref, tmp_path / "a.tar", http=http, arch="amd64")
    with pytest.raises(MachinesError, match="no image for linux/arm64"):
        pull_image_archive(ref, tmp_path / "a.tar", http=http, arch="arm64")


def test_the_engine_on_a_mac_is_for_a_mac(monkeypatch, go, where):
    monkeypatch.setattr(os, "uname", lambda: os.uname_result(("Darwin", "mac", "24.0.0", "", "arm64")))
    for need in (cli_binary.build_cli_need(), plugins.build_plugin_need(registry.provider("hcloud").sdk)):
        variant = Variant(need=need, origin="upstream", arch="arm64")
        assert variant.fill(need.url).endswith("-darwin-arm64.tar.gz") and "/darwin-arm64/" in variant.file
    for system in ("linux", "darwin"):
        ensure_artifacts([replace(TOOL, system=system)], source="build", arch="arm64", **where)
    assert [env["GOOS"] for _, _, env in go.calls("build")] == ["linux", "darwin"]


def test_need_of_one_architecture_is_not_fetched_for_another(go, where, tmp_path):
    needs = [TOOL, replace(TOOL, name="other", architectures=("amd64",))]
    found = ensure_for_architectures(["amd64", "arm64"], needs, source="build", lock_path=tmp_path / "sloth.lock", **where)
    assert [each.architecture for each in found if each.name == "other"] == ["amd64"]
    assert read_lock(tmp_path / "sloth.lock").pin(Variant(need=needs[1], origin="source"))


def test_lock_keeps_an_earlier_version(go, where, tmp_path):
    newer = replace(TOOL, version="v9.9.9", earlier=(TOOL.version,))
    assert keep_pinned_version(newer, read_lock(tmp_path / "sloth.lock")) == newer
    ensure_artifacts([TOOL], source="build", lock_path=tmp_path / "sloth.lock", **where)
    assert keep_pinned_version(newer, read_lock(tmp_path / "sloth.lock")).version == TOOL.version
