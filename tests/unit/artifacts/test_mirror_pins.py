"""Where nodes download from a mirror, this machine reads its index, and describes the same steps as one that has every file."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from sloth.artifacts.describe_pinned_artifacts import find_pinned_artifacts
from sloth.artifacts.download_or_build_all import ensure_artifacts, find_local_artifacts
from sloth.errors import MachinesError, StateError
from sloth.operations.mirror.serve import serve
from sloth.runtime import fetch_node_artifacts
from tests.unit.artifacts.test_ensure import NEEDS
from tests.unit.artifacts.test_node_download import Cluster

COVERS = (
    "sloth/artifacts/fetch_from_external_mirror.py",
    "sloth/artifacts/download_or_build_all.py",
    "sloth/runtime/fetch_node_artifacts.py",
)


class Site(Cluster):
    """A spec with a served mirror of releases, on a machine with an empty cache."""

    def __init__(self, folder, internet, web):
        super().__init__(folder, internet)
        self.web, self.mirror = web, folder / "mirror"

    def create_mirror(self, **more):
        found = fetch_node_artifacts.fetch_artifacts(self.load(), self.listen, directory=self.mirror, **more)
        publish(self.mirror, self.web)
        shutil.rmtree(self.folder / "cache")
        return found

    def deliver_from_mirror(self, **more):
        self.web.seen.clear()
        return self.deliver(self.load(artifacts={"mirror": self.web.url}), **more)

    def list_downloads(self):
        return {path.removeprefix("/") for _, path, _ in self.web.seen}


def publish(folder, web):
    web.routes.update({f"/{path.relative_to(folder)}": path.read_bytes() for path in folder.rglob("*") if path.is_file()})


@pytest.fixture
def site(tmp_path, internet, web, monkeypatch):
    monkeypatch.setenv("SLOTH_CACHE_DIR", str(tmp_path / "cache"))
    return Site(tmp_path, internet, web)


@pytest.mark.parametrize("has_lock", [True, False])
def test_only_the_index_and_manifests_are_downloaded(site, has_lock):
    whole, pins = site.create_mirror(), site.pins()
    if not has_lock:
        site.lock.unlink()
    delivery = site.deliver_from_mirror()
    assert site.list_downloads() == {"index.json", *(each.file for each in delivery.files)}
    assert {*delivery.artifacts, *delivery.files} == set(whole)
    assert (site.pins(), delivery.base) == (pins, site.web.url)
    assert site.deliver_from_mirror() == site.deliver_from_mirror(fetching=False) == delivery
    assert site.list_downloads() == set()


def test_the_lock_wins_over_the_index(site):
    site.create_mirror()
    lock, index = site.lock.read_text(), json.loads(site.web.routes["/index.json"])
    pause = next(each for each in index["artifacts"] if each["name"] == "pause")

    def deliver_with(**claims):
        entries = [each | claims if each is pause else each for each in index["artifacts"]]
        site.web.routes["/index.json"] = json.dumps(index | {"artifacts": entries}).encode()
        return site.deliver_from_mirror()

    with pytest.raises(StateError, match=r"pause \S+ differs from the pin"):
        deliver_with(sha256="0" * 64)
    with pytest.raises(MachinesError, match=r"pause \S+ not found in the mirror"):
        deliver_with(file="another")
    delivery = deliver_with(digest=f"sha256:{'0' * 64}", size=1)
    assert [(each.digest, each.size) for each in delivery.artifacts if each.name == "pause"] == [(pause["digest"], pause["size"])]
    assert site.lock.read_text() == lock


def test_images_that_are_pinned_by_manifest_are_still_verified_here(site):
    site.deliver()
    whole, lock = site.create_mirror(), site.lock.read_text()
    delivery = site.deliver_from_mirror()
    assert site.list_downloads() == {"index.json", *(each.file for each in whole if each.kind != "binary")}
    assert (set(delivery.artifacts), site.lock.read_text()) == ({each for each in whole if each.kind != "file"}, lock)


def test_a_folder_is_copied_for_uploads(site):
    site.create_mirror()
    delivery = site.deliver(site.load(artifacts={"mirror": str(site.mirror)}))
    assert all(Path(delivery.local_path(each)).is_file() for each in delivery.artifacts)


@pytest.mark.parametrize(
    ("provider", "source", "expected"),
    [("ssh", "mirror", "mirror"), ("local", "mirror", "upload"), ("ssh", "upstream", "upload"), ("ssh", "build", "upload")],
)
def test_a_mirror_spares_the_files_only_if_it_is_the_source_and_no_provider_reads_them(site, provider, source, expected):
    spec = site.load(artifacts={"mirror": site.web.url}).spec
    pools = tuple(replace(pool, provider=provider) for pool in spec.pools)
    assert (
        fetch_node_artifacts.choose_node_source(replace(spec, pools=pools, artifacts=replace(spec.artifacts, source=source)))
        == expected
    )


@pytest.mark.parametrize("takes_ranges", [True, False])
def test_a_built_image_is_described_by_the_start_of_its_archive(go, sources, tmp_path, web, takes_ranges):
    where = {"source_dirs": sources, "lock_path": tmp_path / "sloth.lock", "arch": "amd64"}
    built = ensure_artifacts(NEEDS, source="build", cache=tmp_path / "theirs", emit=[].append, **where)
    assert built[1].digest and built[1].size > 8 << 10
    publish(tmp_path / "theirs/mirror", web)
    where["node_source"] = "mirror"
    with serve(tmp_path / "theirs/mirror") as server:
        url = server.url if takes_ranges else web.url
        assert ensure_artifacts(NEEDS, source="auto", mirror=url, cache=tmp_path / "mine", emit=[].append, **where) == built
        assert (
            tuple(find_pinned_artifacts(NEEDS, mirror=url, authorities="", emit=[].append, cache=tmp_path / "plan", **where))
            == built
        )
    assert find_local_artifacts(NEEDS, cache=tmp_path / "mine", **where) == built
    assert not [*tmp_path.glob("mine/blobs/*/*"), *tmp_path.glob("plan/blobs/*/*")]
