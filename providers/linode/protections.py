"""Reads Linode's locks, which only its API `v4beta` reports (linode/linodego: instances.go, volumes.go, nodebalancer.go)."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from sloth.api import CloudReader, Found

from .drift import list_all_pages

_PATHS = {"Instance": "linode/instances", "Volume": "volumes", "NodeBalancer": "nodebalancers"}


def read_protected(items: Sequence[Found], reader: CloudReader) -> Iterator[Found]:
    """Yield the resources in `items` that are locked. Raises LookupError."""
    for kind, path in _PATHS.items():
        wanted = {item.id: item for item in items if item.token.endswith(f":{kind}")}
        for row in list_all_pages(reader, path, version="v4beta") if wanted else ():
            if row.get("locks") and (item := wanted.get(str(row["id"]))):
                yield replace(item, protection=f"remove the lock of {item.name} in Linode's Cloud Manager")
