"""Reads Helm releases and their revisions from Helm's Secrets."""

from __future__ import annotations

import asyncio
import base64
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from typing import Any

import msgspec

from sloth.addon_manager.decode_helm_release_secrets import DECODE_ERRORS, format_revision_secret_name, unpack_release
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.errors import KubernetesError
from sloth.files.msgspec_thread_safety import prepare
from sloth.kube import AsyncClient
from sloth.kube.applying.extract_and_encrypt_secrets import HIDDEN
from sloth.kube.wire import Object
from sloth.model.redaction import redact

UNREADABLE = "unreadable"
_PAGE = 25  # a revision has up to 1 MiB
_SHORTEST_HIDDEN = 6  # characters; a shorter value is in a message by chance


class _ChartName(msgspec.Struct, frozen=True, rename="camel"):
    name: str = ""
    version: str = ""
    app_version: str = ""


class _Chart(msgspec.Struct, frozen=True):
    metadata: _ChartName = _ChartName()
    values: Object | None = None


class _Info(msgspec.Struct, frozen=True):
    status: str = UNREADABLE
    last_deployed: str = ""
    description: str = ""
    notes: str = ""


class Hook(msgspec.Struct, frozen=True):
    """An object that Helm creates at certain events."""

    manifest: str = ""
    events: list[str] | None = None


class Document(msgspec.Struct, frozen=True):
    """The fields of a stored Helm revision that sloth reads (helm/helm, pkg/release/v1). The document contains secrets."""

    info: _Info = _Info()
    chart: _Chart = _Chart()
    config: Object | None = None
    manifest: str = ""
    hooks: list[Hook] | None = None


@dataclass(frozen=True, kw_only=True)
class HelmRevision:
    """A Helm revision, without the values. `addon` names the sloth addon that created the revision."""

    namespace: str
    name: str
    revision: int
    status: str
    chart: str
    app_version: str
    updated: str
    description: str
    addon: str


@dataclass(frozen=True, repr=False)
class StoredRevision:
    """A Helm revision with its content. `version` changes whenever the revision's Secret changes."""

    summary: HelmRevision
    document: Document
    version: str


async def list_releases(client: AsyncClient, namespace: str) -> list[HelmRevision]:
    """Return the newest revision of each release; those that are not deployed come first. Raises ApiError."""
    found = [each.summary async for each in _read_revisions(client, namespace, "status!=superseded")]
    newest = {(each.namespace, each.name): each for each in sorted(found, key=lambda each: each.revision)}
    return sorted(newest.values(), key=lambda each: (each.status == "deployed", each.namespace, each.name))


async def read_history(client: AsyncClient, namespace: str, name: str) -> list[StoredRevision]:
    """Return the revisions of a release, newest first. Raises SlothError."""
    found = [each async for each in _read_revisions(client, namespace, f"name={name}")]
    if not found:
        raise _build_not_found_error(f"Helm release {namespace}/{name}")
    return sorted(found, key=lambda each: -each.summary.revision)


async def read_revision(client: AsyncClient, namespace: str, name: str, revision: int) -> StoredRevision:
    """Read a revision by its Secret's name, as Helm does, because a copy of the Secret has the same labels. Raises SlothError."""
    found = [
        each
        async for each in _read_revisions(
            client, namespace, f"name={name}", f"metadata.name={format_revision_secret_name(name, revision)}"
        )
    ]
    if not found or found[0].summary.status == UNREADABLE:
        raise _build_not_found_error(f"Helm release {namespace}/{name}: a readable revision {revision}")
    return found[0]


def mask_values(values: Any) -> Any:
    """Return `values` with the keys kept and every value replaced by a mask."""
    if isinstance(values, dict):
        return {key: mask_values(value) for key, value in values.items()}
    return [mask_values(each) for each in values] if isinstance(values, list) else HIDDEN


def redact_values_in_message(message: str, *documents: Document) -> str:
    """Mask the user's chart values in a message from Helm, which may quote a whole object."""
    texts = {text for each in documents for text in _list_texts(each.config) if len(text) >= _SHORTEST_HIDDEN}
    for text in sorted(texts, key=len, reverse=True):
        message = message.replace(base64.b64encode(text.encode(errors="replace")).decode(), HIDDEN).replace(text, HIDDEN)
    return redact(message)


def _list_texts(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from _list_texts(inner)


async def _read_revisions(client: AsyncClient, namespace: str, labels: str, fields: str = "") -> AsyncIterator[StoredRevision]:
    async for secret in client.each("secrets", namespace, labels=f"owner=helm,{labels}", fields=fields, limit=_PAGE):
        found = secret["metadata"]["labels"]
        if found.get("name") and found.get("version", "").isdecimal():
            yield await asyncio.to_thread(decode_revision, secret)


def decode_revision(secret: Object) -> StoredRevision:
    """Decode a revision from its Secret. A damaged revision is marked as unreadable, so that all revisions are still listed."""
    meta, labels = secret["metadata"], secret["metadata"]["labels"]
    try:
        document = msgspec.convert(unpack_release(secret), prepare(Document))
        description = redact_values_in_message(document.info.description, document)
    except (*DECODE_ERRORS, msgspec.ValidationError, RecursionError):
        document, description = Document(), ""
    chart = document.chart.metadata
    summary = HelmRevision(
        namespace=meta["namespace"],
        name=labels["name"],
        revision=int(labels["version"]),
        status=document.info.status,
        chart=f"{chart.name}-{chart.version}" if chart.name else "",
        app_version=chart.app_version,
        updated=document.info.last_deployed,
        description=description,
        addon=labels.get(LABEL, ""),
    )
    return StoredRevision(summary, document, f"{meta['uid']}/{meta.get('resourceVersion')}")


def _build_not_found_error(what: str) -> KubernetesError:
    return KubernetesError("fleet/no-release", f"{what} was not found", hint="open the list of Helm releases")
