"""Mirrors for clusters of K3s and RKE2: with the real thing where its path is given, else with the stand-in of tests/standins.

SLOTH_E2E_K3S=/path/to/k3s      its images beside it, under upstream's name (k3s-airgap-images-amd64.tar.zst)
SLOTH_E2E_RKE2=/path/to/rke2    the same (rke2-images.linux-amd64.tar.zst, rke2-images-ingress-nginx.linux-amd64.tar.zst)
SLOTH_E2E_K3S_OLD, SLOTH_E2E_RKE2_OLD   of the minor before, for upgrades
"""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import subprocess
from pathlib import Path

from sloth import registry
from sloth.addon_manager.definition import load_addon
from sloth.addon_manager.select_and_order_addons import list_default_addons
from sloth.artifacts.artifact_list_json_format import dump_index, parse_index, to_index_entry
from sloth.artifacts.blob_store import Store
from sloth.artifacts.build_from_source.go_builder import GoBuilder
from sloth.artifacts.local_mirror_directory import INDEX
from sloth.artifacts.mirror_layout import Variant
from sloth.files.data_and_cache_directories import cache_dir
from sloth.model.node_binary_and_image_types import Artifact, Need
from sloth.runtime.fetch_node_artifacts import source_dirs
from tests.standins.build import StandIn, build, build_etcd


def release(distro: str, *, old: bool = False) -> str:
    """The exact version under test: the real binary's, else the newest (`old`: of the minor before) that the plugin knows."""
    real = os.environ.get(_variable(distro, old))
    if real:
        said = subprocess.run([real, "--version"], capture_output=True, text=True, check=True).stdout
        found = re.search(r"version (v\S+)", said)
        assert found, said
        return found[1]
    versions = registry.distribution(distro).versions()
    minors = list(dict.fromkeys(_minor(each) for each in versions))
    return next(each for each in versions if _minor(each) == minors[1 if old else 0])


def _minor(version: str) -> str:
    return ".".join(version.split(".")[:2])


def _variable(distro: str, old: bool) -> str:
    return f"SLOTH_E2E_{distro.upper()}{'_OLD' if old else ''}"


def mirror(distro: str, root: Path, *, old: bool = False) -> str:
    """Put everything that nodes of that release need into the mirror at `root`; returns the version."""
    version = release(distro, old=old)
    real = os.environ.get(_variable(distro, old))
    made = StandIn(Path(real), Path(real), None) if real else build(distro, version)
    found = {each.file: each for each in parse_index((root / INDEX).read_text())} if (root / INDEX).exists() else {}
    plugin = registry.distribution(distro)
    files = _default_addon_images(distro)
    for need in (*plugin.needs(version), *plugin.older_needs(version)):
        source = _source(need, distro, made, real=bool(real))
        with source.open("rb") as stream:
            digest = hashlib.file_digest(stream, "sha256").hexdigest()
        artifact = Variant(need=need, origin="upstream").artifact(sha256=digest, size=source.stat().st_size)
        files.append((artifact, source))
    for artifact, source in files:
        target = root / artifact.file
        target.parent.mkdir(parents=True, exist_ok=True)
        if not target.exists():
            _have(source, target)
        found[artifact.file] = to_index_entry(artifact)
    (root / INDEX).write_text(dump_index(found.values()))
    return version


def _default_addon_images(distro: str) -> list[tuple[Artifact, Path]]:
    """Build the images of the addons that its new clusters get, once on each machine."""
    needs = [need for declared in map(load_addon, list_default_addons(distro)) for need in declared.needs(declared.releases[0])]
    builder = GoBuilder(Store(cache_dir()), source_dirs(registry.distribution("kubeadm")), lambda _event: None)
    return [(artifact, stored.path) for artifact, stored in builder.build(needs)]


def _have(source: Path, target: Path) -> None:
    try:
        os.link(source, target)
    except OSError:
        shutil.copy2(source, target)


def _source(need: Need, distro: str, made: StandIn, *, real: bool) -> Path:
    if need.name == distro:
        return made.program
    if need.name == f"{distro}-images":
        return made.program.parent / Path(need.path.format(arch="amd64")).name if real else made.images
    if need.name.startswith(f"{distro}-images-"):
        return made.program.parent / Path(need.path.format(arch="amd64")).name
    if need.name in ("etcd", "etcdctl", "etcdutl"):
        return build_etcd(need.version)
    return next((cache_dir() / "mirror" / need.name / need.version / "linux-amd64").iterdir())
