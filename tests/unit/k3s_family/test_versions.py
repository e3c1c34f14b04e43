"""Versions as K3s and RKE2 write them: with a `+`, or without what follows it."""

from __future__ import annotations

from pathlib import Path

import pytest

from sloth import registry
from sloth.artifacts.http_download import Http, Refused
from sloth.artifacts.lock_file import read_lock
from sloth.artifacts.mirror_layout import Variant
from sloth.config.load import Loaded, load
from sloth.errors import ConfigError, SlothError
from sloth.runtime import fetch_node_artifacts as supply
from sloth.runtime.kubernetes_version import resolve_version
from tests.version_data import MINOR

SPEC = """
metadata: {{name: shop}}
spec:
  kubernetes: {{distribution: {name}, version: "{version}"}}
  pools:
    - {{name: control, role: control-plane, count: 1}}
"""


def version(folder: Path, name: str, asked: str) -> str:
    path = folder / "sloth.yaml"
    path.write_text(SPEC.format(name=name, version=asked))
    spec = load([path]).spec
    return resolve_version(spec, spec.kubernetes.version)


@pytest.mark.parametrize("name", ["k3s", "rke2"])
def test_every_way_to_write_a_known_version(name: str, tmp_path: Path) -> None:
    for known in registry.distribution(name).versions():
        number = known.removeprefix("v")
        assert version(tmp_path, name, number) == version(tmp_path, name, known) == known
        assert version(tmp_path, name, number.partition("+")[0]).partition("+")[0] == known.partition("+")[0]
    assert version(tmp_path, name, MINOR) == registry.distribution(name).versions()[0]


@pytest.mark.parametrize(
    ("name", "asked", "means"),
    [
        ("k3s", "1.36.99", "v1.36.99+k3s1"),
        ("k3s", "1.36.2+k3s9", "v1.36.2+k3s9"),
        ("k3s", "v1.35.7+k3s1", "v1.35.7+k3s1"),
        ("rke2", "1.36.99", "v1.36.99+rke2r1"),
        ("rke2", "1.35.9+rke2r2", "v1.35.9+rke2r2"),
    ],
)
def test_a_later_release_of_a_known_minor_can_be_had(name: str, asked: str, means: str, tmp_path: Path) -> None:
    assert version(tmp_path, name, asked) == means
    plugin = registry.distribution(name)
    needs = {need.name: need for need in plugin.needs(means)}
    assert needs[name].version == needs[f"{name}-images"].version == means
    near = next(each for each in plugin.versions() if each[:5] == means[:5])
    assert needs["etcdctl"].version == next(need for need in plugin.needs(near) if need.name == "etcdctl").version


@pytest.mark.parametrize(
    "asked",
    ["2.0.1", "1.99", "1.34.9+k3s1", "1.36.2+rke2r1", "1.36.2+k3s0", "1.36.2+", "1.36+k3s1", "1.36.2+k3s1 ", "1.36.09+k3s1"],
)
def test_unknown_and_misspelt_ones(asked: str, tmp_path: Path) -> None:
    with pytest.raises(ConfigError):
        version(tmp_path, "k3s", asked)


@pytest.mark.parametrize(
    ("name", "asked", "means"),
    [
        ("k3s", "1.34.0+k3s1", "1.37.2+k3s1"),
        ("k3s", "1.36.3+k3s0", "1.36.3+k3s1"),
        ("k3s", "1.36.9+rke2r1", "1.36.4+k3s1"),
        ("rke2", "1.34", MINOR),
        ("kubeadm", "1.36.03", "1.36.3"),
    ],
)
def test_what_is_named_instead_can_be_had(name: str, asked: str, means: str, tmp_path: Path) -> None:
    with pytest.raises(ConfigError) as caught:
        version(tmp_path, name, asked)
    assert caught.value.code == "config/version" and caught.value.hint == f'write "{means}"'
    assert version(tmp_path, name, means)


@pytest.mark.parametrize(
    ("asked", "code", "hint"),
    [
        ("1.36.99+k3s1", "config/unknown-version", "set spec.kubernetes.version to 1.36.4+k3s1"),
        ("1.36.4+k3s1", "artifacts/not-upstream", ""),
    ],
)
def test_a_release_that_does_not_exist_is_named_as_such(
    asked: str, code: str, hint: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its patch is taken on trust; upstream answers 404. K3s cannot be built instead."""

    def nothing_there(*_: object, **__: object) -> None:
        raise Refused(404, {})

    monkeypatch.setattr(Http, "open", nothing_there)
    monkeypatch.setenv("SLOTH_CACHE_DIR", str(tmp_path / "cache"))
    path = tmp_path / "sloth.yaml"
    path.write_text(SPEC.format(name="k3s", version=asked))
    with pytest.raises(SlothError) as caught:
        supply.fetch_artifacts(load([path]), lambda event: None)
    assert caught.value.code == code and hint in caught.value.hint and asked in caught.value.summary


def names(loaded: Loaded, version: str, *, older: bool = False) -> set[str]:
    return {need.name for need in supply._list_all_needs(loaded, version, older=older)}


def test_images_for_older_clusters_are_had_where_one_comes_from_before_and_from_then_on(tmp_path: Path) -> None:
    """And nowhere else: a new cluster neither fetches them nor misses them in its mirror."""
    path, version = tmp_path / "sloth.yaml", "v1.36.3+rke2r1"
    path.write_text(SPEC.format(name="rke2", version="1.36"))
    loaded, more = load([path]), "rke2-images-ingress-nginx"
    assert more not in names(loaded, version) and more in names(loaded, version, older=True)
    (need,) = registry.distribution("rke2").older_needs(version)
    artifact = Variant(need=need, origin="upstream").artifact(sha256="ab" * 32, size=1)
    read_lock(tmp_path / "sloth.lock").write([artifact], [])
    assert more in names(loaded, version) and more not in names(loaded, "v1.36.4+rke2r1")
