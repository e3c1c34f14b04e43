# Written by `make sync` from sloth/kube/_async/schemas.py: change that file.
"""Checking manifests against the schemas that the server publishes (OpenAPI v3), without sending the manifests."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from sloth.errors import KubernetesError
from sloth.kube.applying.openapi_schemas import (
    Schema,
    SchemaCache,
    Schemas,
    build_schema_requests,
    index_schemas_by_kind,
    strip_descriptions,
)
from sloth.kube.applying.parse_manifests import Manifest
from sloth.kube.applying.report_schema_violations import Checked, checked, collect_crd_schemas
from sloth.kube.resource import Resource
from sloth.kube.wire import Request, document

if TYPE_CHECKING:
    from sloth.kube._sync.core import Core


def check_all(client: Core, manifests: Sequence[Manifest], cache: SchemaCache | None = None) -> Checked:
    """Validate every manifest. Only schemas and kinds are requested from the server. Raises ApiError."""
    served = fetch(client, [str(each.object["apiVersion"]) for each in manifests], cache)
    schemas = {**(served or {}), **collect_crd_schemas(manifests)}  # what comes with this very apply is what counts
    listed = () if all(each.kind in schemas for each in manifests) else client.resources(fresh=False)
    return checked(manifests, schemas, listed)


def schema_of(client: Core, resource: Resource) -> Schema:
    """The schema of one kind. Raises KubernetesError, ApiError."""
    found = (fetch(client, [resource.api_version]) or {}).get(f"{resource.api_version}/{resource.kind}")
    if found is None:
        summary = f"the cluster publishes no schema for {resource.full_name}"
        raise KubernetesError("kube/explain", summary, hint="let the server check the object: dry_run=True")
    return found


def fetch(client: Core, api_versions: Iterable[str], cache: SchemaCache | None = None) -> Schemas | None:
    """The schemas of all kinds of these group versions; None if the server has no OpenAPI v3. Raises ApiError."""
    request = Request("GET", "/openapi/v3", what="read which schemas there are")
    answer = client.send(request)
    if answer.status == 404:
        return None
    found: Schemas = {}
    missing: list[tuple[str, Request]] = []
    for digest, wanted in build_schema_requests(document(answer, request), api_versions):
        kept = cache.load(digest) if cache and digest else None
        if kept is None:
            missing.append((digest, wanted))
        else:
            found |= index_schemas_by_kind(kept)
    for (digest, asked), got in zip(missing, client.send_all([asked for _, asked in missing]), strict=True):
        small = strip_descriptions((document(got, asked).get("components") or {}).get("schemas") or {})
        if cache and digest:
            cache.save(digest, small)
        found |= index_schemas_by_kind(small)
    return found
