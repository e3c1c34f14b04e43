"""Reads the locks of servers from Nova, because no Pulumi function reports locks."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from sloth.api import CloudReader, Found

from .drift import fetch_auth_scope, find_endpoint

_MICROVERSION = "2.9"  # the first with `locked` (Nova's REST API version history)


def read_protected(items: Sequence[Found], reader: CloudReader) -> Iterator[Found]:
    """Yield the locked servers. Nova would let an administrator delete them. Raises LookupError."""
    servers = [item for item in items if item.kind == "server"]
    if not servers:
        return
    scope = reader.ask(fetch_auth_scope)
    headers = {"X-Auth-Token": scope.token_id, "X-OpenStack-Nova-API-Version": _MICROVERSION}
    for item in servers:
        url = f"{find_endpoint(scope, 'compute')}/servers/{item.id}"
        server = reader.get_json(url, headers, reader.variable("OS_CACERT") or None)["server"]
        if "locked" not in server:
            raise LookupError(f"{url}: the response is older than microversion {_MICROVERSION}")
        if server["locked"]:
            yield replace(item, protection=f"openstack server unlock {item.id}")
