"""A mirror with all that the template `home` needs, for machines that reach no image registry."""

from dataclasses import replace
from pathlib import Path

from sloth import registry
from sloth.addon_manager.definition import load_addon
from sloth.artifacts.blob_store import Store
from sloth.artifacts.build_from_source.go_builder import GoBuilder
from sloth.artifacts.local_mirror_directory import Mirror
from sloth.artifacts.mirror_layout import Variant
from sloth.files.data_and_cache_directories import cache_dir
from sloth.model.node_binary_and_image_types import Need
from tests import release_files
from tests.e2e.long.addons.images import IMAGES

_SOURCES = Path(__file__).resolve().parents[2] / "distributions/kubeadm/source"
_DEFINITIONS = (
    *(f"cert-manager.io_{kind}.yaml" for kind in ("certificaterequests", "certificates", "clusterissuers", "issuers")),
    *(f"acme.cert-manager.io_{kind}.yaml" for kind in ("challenges", "orders")),
)
# Name of a file -> path and members of an earlier patch release's, which is among the release files.
_STAND_INS = {
    "cert-manager-crds": ("cert-manager/cert-manager/v1.21.1/deploy/crds/", _DEFINITIONS),
    "metallb-manifests": ("metallb/metallb/v0.16.1/config/manifests/metallb-native.yaml", ()),
}


def fill_mirror(
    folder: Path,
    versions: list[str],
    addons: tuple[str, ...] = ("metallb", "cert-manager", "traefik"),
    releases: int = 1,
) -> None:
    """Add the addons' newest releases and these versions of Kubernetes. Skips the test if an addon's files cannot be had."""
    mirror, store = Mirror(folder), Store(cache_dir())
    needs = [need for found in map(load_addon, addons) for each in found.releases[:releases] for need in found.needs(each)]
    mirror.publish(release_files.fetch(map(_choose_file, needs)))
    builder = GoBuilder(store, _SOURCES, lambda _event: None)
    for wanted in (*map(registry.distribution("kubeadm").needs, versions), needs):
        mirror.publish(builder.build([need for need in wanted if need.source or (need.packages and need.name not in IMAGES)]))
    for variant in (Variant(need=need, origin="upstream") for need in needs if need.name in IMAGES):
        with store.scratch() as scratch:
            blob = store.adopt(IMAGES[variant.need.name](variant.version).write(variant.ref, scratch))
        mirror.publish([(variant.artifact(sha256=blob.sha256, size=blob.size), blob)])


def _choose_file(need: Need) -> Need:
    """Return the need, with the address of its stand-in if the file itself cannot be had."""
    if need.name not in _STAND_INS or release_files.available([need]):
        return need
    path, members = _STAND_INS[need.name]
    return replace(need, url=f"{release_files.RAW}{path}", members=members, sha256="")
