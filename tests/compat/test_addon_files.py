"""Locks, mirrors and records of commit 47d5082, whose addons took their files from elsewhere."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from sloth.addon_manager.definition import load_addon
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.artifacts.artifact_list_json_format import parse_index
from sloth.artifacts.blob_store import Store
from sloth.artifacts.download_or_build_all import ensure_artifacts
from sloth.artifacts.http_download import Http
from sloth.artifacts.lock_file import read_lock
from sloth.config.default_addons import with_defaults
from sloth.errors import StateError
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import AddonSpec, ClusterSpec
from tests import release_files
from tests.unit.artifacts.test_addon_file import CHART, archive
from tests.unit.artifacts.web import running

COVERS = (
    "sloth/artifacts/download_addon_manifests.py",
    "sloth/artifacts/artifact_list_json_format.py",
    "sloth/artifacts/lock_file.py",
)

SAMPLES = Path(__file__).parent / "47d5082" / "addon-files"
RELEASED = {
    "argocd": ["v3.6.6", "v3.6.5"],
    "cert-manager": ["v1.21.3", "v1.20.2"],
    "cilium": ["v1.20.5"],
    "descheduler": ["v0.36.0"],
    "envoy-gateway": ["v1.9.1"],
    "external-secrets": ["v1.3.2"],
    "flux": ["v1.10.3", "v1.10.2"],
    "gatekeeper": ["v3.23.1"],
    "kyverno": ["v1.19.1"],
    "metallb": ["v0.16.2"],
    "sealed-secrets": ["v0.40.0", "v0.39.0"],
    "traefik": ["v3.7.15", "v3.7.1"],
    "velero": ["v1.18.3", "v1.18.1"],
}
VERSIONS = [(name, version) for name, versions in RELEASED.items() for version in versions]


def files(name, version):
    return [need for need in load_addon(name).needs(load_addon(name).exactly(version)) if need.kind == "file"]


class Old:
    """The lock, and a mirror, with the files of all these versions."""

    def __init__(self, folder, origin):
        self.folder, self.lock, self.mirror, self.events = folder, folder / "sloth.lock", folder / "mirror", []
        shutil.copy(SAMPLES / f"{origin}.lock", self.lock)
        self.pins = parse_index(self.lock.read_text())
        for each in self.pins:
            (self.mirror / each.file).parent.mkdir(parents=True)
            shutil.copy(SAMPLES / ("chart.json" if each.name.endswith("-chart") else "objects.json"), self.mirror / each.file)
        shutil.copy(self.lock, self.mirror / "index.json")

    def ensure(self, needs, **more):
        where = {"cache": self.folder / "cache", "source_dirs": self.folder, "lock_path": self.lock}
        return ensure_artifacts(needs, source="auto", emit=self.events.append, **where, **more)


@pytest.fixture(params=["upstream", "source"])
def old(request, tmp_path):
    return Old(tmp_path, request.param)


@pytest.fixture
def web(monkeypatch):
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    monkeypatch.setattr(Http, "check", lambda *_: None)  # allows plain http
    with running() as server:
        yield server


@pytest.mark.parametrize("locked", [True, False], ids=["lock", "no lock"])
@pytest.mark.parametrize("place", ["mirror", "cache"])
def test_old_files_are_used_without_a_download(old, place, locked, monkeypatch):
    monkeypatch.setattr(Http, "open", lambda _, url, *__, **___: pytest.fail(f"asked {url}"))
    if not locked:
        old.lock.unlink()
    if place == "cache":
        for name in ("chart.json", "objects.json"):
            Store(old.folder / "cache").put([(SAMPLES / name).read_bytes()])
        shutil.copytree(old.mirror, old.folder / "cache" / "mirror")
    needs = list(dict.fromkeys(need for each in VERSIONS for need in files(*each)))
    found = old.ensure(needs, mirror=str(old.mirror) if place == "mirror" else "")
    assert len(found) == len(needs)
    assert set(read_lock(old.lock).entries) <= set(old.pins)


def test_old_chart_and_manifest_are_rendered(old):
    (made,) = chosen(ClusterSpec(name="demo", addons=(AddonSpec(name="external-secrets", version="v1.3.2"),)), "1.36")
    found = old.ensure(files("external-secrets", "v1.3.2"), mirror=str(old.mirror))
    delivery = Delivery(files=found, store=str(old.folder / "cache" / "mirror"))
    objects = made.objects(delivery, chart=lambda addon_spec: [{"kind": "Chart", "metadata": {"name": min(addon_spec.files)}}])
    assert [each["metadata"]["name"] for each in objects] == ["from-file", "Chart.yaml"]


def test_pin_of_a_chart_is_replaced_once(old, web):
    """The released chart has other bytes than the folder in the project's repository."""
    (chart,) = files("cilium", "v1.20.5")
    chart = replace(chart, url=f"{web.url}/cilium.tgz")
    web.routes["/cilium.tgz"] = archive(CHART)
    (found,) = old.ensure([chart])
    assert [each.sha256 for each in read_lock(old.lock).entries] == [found.sha256]
    assert [event for event in old.events if event.kind == "note" and "cilium-chart" in event.title]
    shutil.rmtree(old.folder / "cache")
    web.routes["/cilium.tgz"] = archive({**CHART, "shop/more": b""})
    with pytest.raises(StateError, match="cilium-chart"):
        old.ensure([chart])


def test_pin_of_a_manifest_still_holds(old, web):
    (manifest,) = files("argocd", "v3.6.6")
    manifest = replace(manifest, url=f"{web.url}/install.yaml")
    web.routes["/install.yaml"] = b"kind: Other\n"
    with pytest.raises(StateError, match="argocd-manifests"):
        old.ensure([manifest])
    web.routes["/install.yaml"] = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: from-file}\ndata: {text: grün}\n".encode()
    (found,) = old.ensure([manifest])
    assert found.sha256 in {each.sha256 for each in old.pins}


@pytest.mark.parametrize(("name", "version"), [("traefik", "v3.7.15"), ("descheduler", "v0.36.0"), ("velero", "v1.18.1")])
def test_official_files_have_the_old_digests(name, version):
    found = {artifact.file: artifact.sha256 for artifact, _ in release_files.fetch(files(name, version))}
    assert len(found) == 2
    assert found.items() <= json.loads((SAMPLES / "digests.json").read_text()).items()


@pytest.mark.parametrize(("name", "version"), VERSIONS)
def test_installed_version_stays(name, version):
    spec = with_defaults(ClusterSpec(name="demo", addons=(AddonSpec(name=name),)), Record(cluster="demo", addons={name: version}))
    for minor in ("1.35", "1.36") if (name, version) not in {("cert-manager", "v1.20.2"), ("kyverno", "v1.19.1")} else ("1.35",):
        assert f"{name} {version}" in {each.title for each in chosen(spec, minor)}
