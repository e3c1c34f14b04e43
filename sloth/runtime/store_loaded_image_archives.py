"""Stores the archives of loaded images in the cluster's data directory. `sloth down` deletes them with that directory."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Collection, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

from sloth.errors import StateError
from sloth.files.atomic_write import explain_write_errors, replace_file
from sloth.files.data_and_cache_directories import cluster_dir
from sloth.files.directory_helpers import private
from sloth.model.loaded_image import KeptImage


@dataclass(frozen=True)
class KeptImages:
    """The store of a cluster's image archives. Change it only under the cluster's lock. Every method can raise StateError."""

    root: Path
    cluster: str

    @property
    def _folder(self) -> Path:
        return cluster_dir(self.root, self.cluster) / "images"

    def read(self) -> list[KeptImage]:
        """Return the images, oldest first. Omit an image whose archive was deleted to free space, or whose parent is gone."""
        index = self._folder / "index.json"
        try:
            entries = json.loads(index.read_text(encoding="utf-8"))
            images = [_parse_index_entry(entry) for entry in entries]
        except FileNotFoundError:
            return []
        except (OSError, ValueError, TypeError, AttributeError) as error:
            raise StateError("images/index", f"cannot read {index}", detail=str(error), hint=f"rm -r {self._folder}") from None
        usable: list[KeptImage] = []
        for image in images:
            if self._archive_path(image).is_file() and image.parent in ("", *(each.name for each in usable)):
                usable.append(replace(image, path=str(self._archive_path(image))))
        return usable

    def add(self, images: Sequence[KeptImage]) -> None:
        """Store the images' archives. Each image replaces earlier images of the same name on the nodes that it targets."""
        for image in images:
            with explain_write_errors(self._folder):
                if not (target := self._archive_path(image)).is_file():
                    incoming = shutil.copyfile(image.path, private(self._folder) / "incoming")
                    with incoming.open("rb") as stream:
                        os.fsync(stream.fileno())
                    incoming.replace(target)
            self._write([*_exclude_image(self.read(), image.name, image.nodes), image])

    def remove(self, name: str, nodes: Collection[str]) -> None:
        """Remove an image from the store. With `nodes`, remove only those nodes from entries that target specific nodes."""
        if images := self.read():
            self._write(_exclude_image(images, name, nodes))

    def _archive_path(self, image: KeptImage) -> Path:
        return self._folder / f"{image.sha256}.tar"

    def _write(self, images: Sequence[KeptImage]) -> None:
        with explain_write_errors(self._folder):
            replace_file(self._folder / "index.json", json.dumps([asdict(replace(each, path="")) for each in images]).encode())
            for unused in set(self._folder.glob("*.tar")) - {self._archive_path(image) for image in images}:
                unused.unlink()


def _parse_index_entry(entry: dict[str, Any]) -> KeptImage:
    lists: dict[str, Any] = {key: tuple(value) for key, value in entry.items() if isinstance(value, list)}
    return KeptImage(**(entry | lists))


def _exclude_image(images: Sequence[KeptImage], name: str, nodes: Collection[str]) -> list[KeptImage]:
    kept = []
    for image in images:
        if image.name != name or (nodes and not image.nodes):
            kept.append(image)
        elif nodes and (others := tuple(node for node in image.nodes if node not in nodes)):
            kept.append(replace(image, nodes=others))
    return kept
