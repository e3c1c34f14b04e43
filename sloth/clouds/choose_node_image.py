"""Chooses the image of a new node: the spec's image or the first available default, with the id that sloth.lock pins."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from sloth.clouds.match_pool_to_catalogue import Placement, image_key, images_for_architecture
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.cloud_plugin_types import Catalogue
from sloth.model.spec import ClusterSpec


@dataclass(frozen=True)
class Image:
    """An image at a cloud."""

    key: str  # in sloth.lock: `NAME[+arm64][@REGION]`
    id: str


@dataclass(frozen=True)
class Images:
    """One cloud's images, with the pins of sloth.lock."""

    cloud: Cloud
    spec: ClusterSpec
    pinned: Mapping[str, str]  # key -> id

    def ids_to_check(self, names: Collection[str]) -> list[str]:
        """List the pinned ids of these images, for the cloud to confirm."""
        if not self.cloud.finds_image_ids:
            return []
        return [ident for key, ident in self.pinned.items() if _image_name_from_key(key) in names]

    def find(self, catalogue: Catalogue, names: Sequence[str], location: str, architecture: str) -> Image | None:
        """Return the first of these images that is on offer.

        Pinned names come first, so that a cluster grows with the system that its nodes run.
        """
        in_use = {_image_name_from_key(key) for key in self.pinned}
        for name in sorted(names, key=lambda name: name not in in_use):
            image = self._resolve(catalogue, name, location, architecture)
            if image.id:
                return image
        return None

    def mark_withdrawn(self, placement: Placement) -> Placement:
        """Note in the placement the pinned image id that its image replaces, if any.

        sloth.lock is updated once the node is in the record.
        """
        pin = self.pinned.get(placement["image_name"], placement["image"])
        return placement if pin == placement["image"] else {**placement, "withdrawn_image": pin}

    def _resolve(self, catalogue: Catalogue, name: str, location: str, architecture: str) -> Image:
        """Resolve an image name to an image. The ID is empty if the cloud does not offer the image."""
        offered = images_for_architecture(catalogue, architecture).values()
        plain_key = image_key(catalogue, name, location, architecture)
        current = name if name in offered else catalogue.images.get(plain_key, "")
        region = self.cloud.image_region(self.spec)
        key = f"{plain_key}@{region}" if region else plain_key
        # A pin without a region may be of any region. It counts where the cloud knows its id.
        pin = self.pinned.get(key) or self.pinned.get(plain_key)
        if pin and (pin in offered or not self.cloud.finds_image_ids):
            return Image(key, pin)
        return Image(key, current)


def describe_withdrawn(placements: Iterable[Placement]) -> list[str]:
    """Return a message for each withdrawn pinned image that these placements replace."""
    return sorted(
        {
            f"the pinned image {placement['withdrawn_image']} is withdrawn, so new nodes and sloth.lock get {placement['image']} "
            f"for {placement['image_name']}; existing nodes keep their image"
            for placement in placements
            if "withdrawn_image" in placement
        }
    )


def _image_name_from_key(key: str) -> str:
    return key.partition("@")[0].removesuffix("+arm64")
