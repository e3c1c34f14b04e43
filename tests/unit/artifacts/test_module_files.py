"""A folder's module file for a version of Kubernetes is used by new builds only: no cluster gets other programs by it."""

import json

import pytest

from sloth import registry
from sloth.addon_manager.definition import load_addon
from sloth.artifacts.blob_store import Store
from sloth.artifacts.build_from_source.go_builder import GoBuilder
from sloth.artifacts.download_or_build_all import ensure_artifacts
from sloth.artifacts.mirror_layout import Variant
from sloth.model.node_binary_and_image_types import Need
from sloth.versions.load_release_data import version_data
from tests.runner.suites import ROOT

COVERS = ("addons/source", "distributions/kubeadm/source")

RUNTIME = Need(name="runtime", version="v1", kind="binary", path="/runtime", source="one", package="x.io/one/runtime")
KUBELET = Need(name="kubelet", version="v1", kind="binary", path="/kubelet", source="two", package="x.io/two/kubelet")
OTHER = Need(name="other", version="v1", kind="binary", path="/other", source="two", package="x.io/two/other")


def list_needs(containerd):
    row = version_data().releases["kubeadm"]["v1.37.2"]
    components = {**row, "etcd-source": "v3.7.3", "containerd": containerd}
    return registry.distribution("kubeadm").needs_with("v1.37.2", components)


@pytest.fixture
def build(tmp_path, sources, go):
    def call(needs=(RUNTIME, KUBELET), cache="cache", lock="sloth.lock"):
        where = {"cache": tmp_path / cache, "lock_path": tmp_path / lock}
        return ensure_artifacts(needs, source="build", source_dirs=sources, emit=lambda event: None, **where)

    return call


def add_module_file(sources):
    (sources / "one/two.mod").write_text("module m/one\n\ngo 1.26.0\n// the libraries of ../two\n")
    (sources / "one/two.sum").write_text("")


def used_module_files(go):
    return [word for words, _, _ in go.calls("build") for word in words if word.startswith("-modfile=")]


@pytest.mark.parametrize(("needs", "used"), [((RUNTIME, KUBELET), ["-modfile=two.mod"]), ((RUNTIME,), [])])
def test_a_new_build_takes_the_module_file_of_the_folder_beside_it(build, sources, go, needs, used):
    add_module_file(sources)
    build(needs)
    assert used_module_files(go) == used


@pytest.mark.parametrize("needs", [(RUNTIME, KUBELET), (RUNTIME, KUBELET, OTHER)])
@pytest.mark.parametrize("changed", [{"cache": "another-laptop"}, {"lock": "lost.lock"}])
def test_an_earlier_lock_or_build_gives_the_same_programs(build, sources, go, changed, needs):
    before = build()
    add_module_file(sources)
    assert build(needs, **changed)[:2] == before
    assert used_module_files(go) == []


def test_a_new_lock_gives_the_same_programs_where_the_earlier_ones_were_built(build, sources):
    build(cache="old-laptop", lock="old.lock")
    add_module_file(sources)
    new = build()
    assert build(cache="old-laptop") == new


def test_the_released_recipes_are_still_known(tmp_path):
    """A changed recipe would give the nodes of existing clusters other programs, and restart them."""
    released = json.loads((ROOT / "tests/compat/source-recipes.json").read_text())
    builder = GoBuilder(Store(tmp_path), ROOT / "distributions/kubeadm/source", lambda event: None)
    needs = {need.name: need for need in list_needs("v2.4.2")}
    assert released
    assert [name for name, recipe in released.items() if recipe not in builder.recipes(needs[name])] == []


@pytest.mark.parametrize(
    ("chosen", "folder", "built"),
    [("v2.4.4", "containerd-2.4.4", ""), ("v2.4.9", "containerd-2.4.4", "v2.4.4"), ("v2.4.2", "containerd", ""),
     ("v2.4.3", "containerd", "v2.4.2"), ("v2.3.8", "containerd", "v2.4.2")],
)  # fmt: skip
def test_a_cluster_keeps_its_containerd_until_it_chooses_a_newer_recipes_version(chosen, folder, built):
    need = next(need for need in list_needs(chosen) if need.name == "containerd")
    assert (need.version, need.source, need.source_version) == (chosen, folder, built)


def test_a_release_without_a_recipe_is_built_as_the_version_that_it_names():
    known = load_addon("cert-manager")
    new, old = (known.needs(known.exactly(version))[0] for version in ("v1.22.0", "v1.21.3"))
    assert (new.source, new.ldflags) == (old.source, old.ldflags)
    assert [Variant(need=new, origin=origin).version for origin in ("upstream", "source")] == ["v1.22.0", "v1.21.3"]
