"""Reads and writes the JSON list of artifacts in `sloth.lock` and in a mirror's `index.json`, one artifact per line."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from types import MappingProxyType
from typing import Any

from sloth.artifacts.write_oci_archive import DIGEST
from sloth.model.node_binary_and_image_types import Artifact

SCHEMA = 1
_FIELDS = ("name", "version", "kind", "file", "size", "sha256", "origin", "recipe", "digest")
Images = Mapping[str, Mapping[str, str]]  # cloud -> image name -> id
NO_IMAGES: Images = MappingProxyType({})
_NOTHING: Mapping[str, Any] = MappingProxyType({})
_SHA256 = re.compile(r"[0-9a-f]{64}\Z")


@dataclass(frozen=True, kw_only=True)
class Entry:
    """One pinned artifact, without the distribution's settings."""

    name: str
    version: str
    kind: str
    file: str  # path below a mirror's root
    size: int  # bytes
    sha256: str
    origin: str
    recipe: str = ""
    digest: str = ""  # of the manifest of an image from a registry, by which it is pulled again
    more: Mapping[str, Any] = field(default_factory=dict, compare=False)  # fields of a newer sloth, kept


def is_pinned_by_manifest(image: Entry | Artifact) -> bool:
    """Return whether the image was pinned without a download. `sha256` is then the manifest's digest, not an archive's."""
    return image.digest == f"sha256:{image.sha256}"


def to_index_entry(artifact: Artifact) -> Entry:
    """Convert an artifact to an entry."""
    whole = Entry(**{name: getattr(artifact, name) for name in _FIELDS})
    return whole if artifact.origin == "upstream" else replace(whole, digest="")


def keep_unknown_fields(new: Entry, known: Iterable[Entry]) -> Entry:
    """Return `new` with the unknown fields of the entry in `known` that has the same content."""
    return next((replace(new, more=each.more) for each in known if replace(each, digest=new.digest) == new), new)


def dump_index(entries: Iterable[Entry], images: Images = NO_IMAGES, more: Mapping[str, Any] = _NOTHING) -> str:
    """Serialize the entries, sorted and one per line, so that a changed artifact is one changed line.

    The cloud images follow, if there are any.

    `more`: fields that a newer sloth added (`parse_unknown_fields`).
    """
    ordered = sorted(entries, key=lambda each: (each.name, each.kind, each.file))
    lines = ",\n".join("    " + json.dumps(_as_dict(each)) for each in ordered)
    rest = {**({"images": images} if images else {}), **more}
    tail = "".join(f",\n{json.dumps(key)}: {json.dumps(rest[key], indent=2, sort_keys=True)}" for key in rest)
    tail = tail.replace("\n", "\n  ")
    return f'{{\n  "schema": {SCHEMA},\n  "artifacts": [\n{lines}\n  ]{tail}\n}}\n'


def _as_dict(each: Entry) -> dict[str, Any]:
    return {name: value for name in _FIELDS if (value := getattr(each, name)) != ""} | dict(each.more)


def parse_index(text: str) -> list[Entry]:
    """Parse a JSON list of artifacts. Raises ValueError with a readable message if the text is not such a list."""
    document = json.loads(text)
    if not isinstance(document, dict) or not isinstance(document.get("artifacts"), list):
        raise ValueError("not a list of artifacts")
    if document.get("schema") != SCHEMA:
        raise ValueError(f"schema {document.get('schema')!r} is not supported; this sloth reads schema {SCHEMA}")
    return [_parse_entry(raw) for raw in document["artifacts"]]


def parse_cloud_images(text: str) -> Images:
    """Return the cloud images that a JSON list of artifacts pins. Raises ValueError with a readable message."""
    found = json.loads(text).get("images", {})
    clouds = found.values() if isinstance(found, dict) else (None,)
    if not all(isinstance(pins, dict) and all(isinstance(pin, str) for pin in pins.values()) for pins in clouds):
        raise ValueError("`images` must map clouds to image names and ids")
    return dict(found)


def parse_unknown_fields(text: str) -> Mapping[str, Any]:
    """Return the top-level fields that a newer sloth has added to a JSON list of artifacts."""
    return {key: value for key, value in json.loads(text).items() if key not in ("schema", "artifacts", "images")}


def _parse_entry(raw: Any) -> Entry:
    if not isinstance(raw, dict):
        raise ValueError("an entry is not an object")
    try:
        more = {name: value for name, value in raw.items() if name not in _FIELDS}
        found = Entry(**{name: raw[name] for name in _FIELDS if name in raw}, more=more)
    except TypeError:
        missing = [name for name in _FIELDS if name not in raw and name not in ("recipe", "digest")]
        raise ValueError(f"{raw.get('name', 'an entry')} has no {', '.join(missing)}") from None
    texts = [getattr(found, name) for name in _FIELDS if name != "size"]
    if not all(isinstance(text, str) for text in texts) or type(found.size) is not int or found.size < 0:
        raise ValueError(f"{found.name}: a value has the wrong type")
    if not _SHA256.match(found.sha256):
        raise ValueError(f"{found.name}: {found.sha256!r} is not a SHA-256")
    if found.digest and not DIGEST.match(found.digest):
        raise ValueError(f"{found.name}: {found.digest!r} is not the digest of a manifest")
    return found
