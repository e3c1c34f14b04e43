"""Preserves the keys that a proposed Secret manifest omits, because its author cannot read their values to repeat them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.fleet.changes.apply_uploaded_manifests import Upload
from sloth.fleet.changes.draft import Draft, Step
from sloth.fleet.changes.parse_manifests import read_manifests
from sloth.kube import AsyncClient
from sloth.kube.applying.field_diff import is_secret
from sloth.kube.wire import Object, dumps


async def dry_run_keeping_secret_keys(client: AsyncClient, upload: Upload) -> Draft:
    """Compare an upload with the cluster, letting its Secrets only add and change keys. Raises SlothError, ManyErrors."""
    draft = await upload.compare(client)
    dropped = _find_dropped_keys(draft.steps)
    if not dropped:
        return draft
    files = []
    for manifest in await read_manifests(upload.files):
        item = manifest.object
        namespace = manifest.namespace or upload.namespace or client.namespace
        values = dropped.get((namespace, manifest.name))
        if values and is_secret(item):
            item = {**item, "data": {**(item.get("data") or {}), **values}}
        files.append((manifest.where, dumps(item)))
    return await replace(upload, files=files).compare(client)


def _find_dropped_keys(steps: Sequence[Step]) -> dict[tuple[str, str], Object]:
    """Return the Secret data that the steps would remove, by the Secret's namespace and name."""
    found = {}
    for step in steps:
        if step.live and step.result and is_secret(step.live):
            remaining = step.result.get("data") or {}
            values = {key: value for key, value in (step.live.get("data") or {}).items() if key not in remaining}
            if values:
                found[step.entry.namespace, step.entry.name] = values
    return found
