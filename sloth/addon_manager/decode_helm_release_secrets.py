"""Reads the revisions in Helm's Secrets, whoever wrote them. Source: helm/helm, pkg/storage/driver."""

from __future__ import annotations

import base64
import gzip
import io
import json
import re
import zlib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from sloth.addon_manager.helm_release_ownership import ReleaseIdentity
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import Identity, assign_namespaces, get_object_identity, name_of
from sloth.addon_manager.render_manifest_templates import LABEL

if TYPE_CHECKING:
    from sloth.kube import Client

DECODE_ERRORS = (KeyError, TypeError, ValueError, AttributeError, OSError, EOFError, zlib.error)
_MAX_BYTES = 64 << 20  # a Secret of 1 MiB can unpack to a thousand times that


def format_revision_secret_name(release: str, revision: int) -> str:
    """Return the name of the Secret in which Helm stores a revision."""
    return f"sh.helm.release.v1.{release}.v{revision}"


def unpack_release(secret: Object) -> Object:
    """Return Helm's document of a revision. Raises one of `DECODE_ERRORS`."""
    packed = base64.b64decode(base64.b64decode(secret["data"]["release"]))
    with gzip.open(io.BytesIO(packed)) as file:
        return dict(json.loads(file.read(_MAX_BYTES)))


def find_other_hook_owners(own: ReleaseIdentity, hooks: Sequence[Object], client: Client) -> dict[Identity, str]:
    """Return, for each hook that another release also has, that release's `namespace/name`.

    Hooks carry no mark of their release.
    """
    if not hooks:
        return {}
    names = set(map(name_of, hooks))
    found = {}
    for secret in client.list("secrets", "*", labels=f"owner=helm,{LABEL}!={own.addon}"):
        namespace = secret["metadata"]["namespace"]
        if (namespace, secret["metadata"]["labels"].get("name")) == (own.namespace, own.name):
            continue
        with suppress(*DECODE_ERRORS):
            release = unpack_release(secret)
            manifests = [hook["manifest"] for hook in release.get("hooks") or () if hook["name"] in names]
            listed = [item for manifest in manifests for item in parse_manifest_objects(manifest)]
            for item in assign_namespaces(listed, namespace, client):
                found[get_object_identity(item)] = f"{namespace}/{release['name']}"
    return found


def parse_manifest_objects(manifest: str) -> Iterator[Object]:
    """Yield the named objects of a stored manifest, with all values as strings."""
    import yaml  # slow to import, and most releases have only sloth's revisions

    for text in re.split(r"^---\s*$", manifest, flags=re.MULTILINE):
        try:
            document = yaml.load(text, getattr(yaml, "CBaseLoader", yaml.BaseLoader))  # noqa: S506  it makes only texts
        except yaml.YAMLError:
            continue  # Helm cannot have applied it
        is_list = isinstance(document, dict) and isinstance(document.get("items"), list)
        for item in document["items"] if is_list else [document]:
            match item:
                case {"apiVersion": str(), "kind": str(), "metadata": {"name": str()}}:
                    yield item
