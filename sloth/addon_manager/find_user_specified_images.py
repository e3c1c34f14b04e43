"""Finds the images that the user's values name. Unlike the addon's own images, these stay unchanged, and nodes pull them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

_IMAGE_SETTING = re.compile(r"(?i)(image|tag|digest|sha|override)$")


def find_user_images(values: Mapping[str, Any], objects: Sequence[Mapping[str, Any]]) -> list[str]:
    """Return the strings among `values`, and the images in `objects` whose name, tag or digest occurs in the value `chart`."""
    given = {text for name, text in _walk_named_values(values.get("chart")) if text and _IMAGE_SETTING.search(name)}
    images = [text for name, text in _walk_named_values(objects) if name == "image"] if given else []
    own = [image for image in images if not given.isdisjoint(_list_image_parts(image))]
    return [*own, *(value for value in values.values() if isinstance(value, str))]


def _list_image_parts(image: str) -> set[str]:
    """Return the forms in which a chart's values may have specified `image`. Charts add a `v` or a variant to a tag."""
    name, _, digest = image.partition("@")
    tag = name.rpartition("/")[2].partition(":")[2]
    return {image, name, digest, digest.partition(":")[2], tag, tag.removeprefix("v"), tag.rpartition("-")[0]}


def _walk_named_values(value: Any, name: str = "") -> Iterator[tuple[str, str]]:
    """Yield each text and number with the name of its field."""
    if isinstance(value, Mapping):
        for key, inner in value.items():
            yield from _walk_named_values(inner, key)
    elif isinstance(value, (list, tuple)):
        for inner in value:
            yield from _walk_named_values(inner, name)
    elif isinstance(value, (str, int, float)) and not isinstance(value, bool):
        yield name, str(value)
