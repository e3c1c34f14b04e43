"""Resolves the object that a request or a feed refers to."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Annotated, Any

import msgspec
from fastapi import Depends, Path, Query, Response

from sloth.fleet.changes.parse_manifests import check_path_segments
from sloth.kube import AsyncClient, Resource
from sloth.kube.selectors_patches_and_pages import resolve_single_namespace
from sloth.kube.wire import Object
from sloth.model.text_formatting import make_printable
from sloth.web.route_dependencies import ClientDep

_MOST_WARNINGS, _LONGEST_WARNING = 20, 1000  # clients and proxies refuse larger headers
_TEXT = {"schema": {"type": "string"}}
MANIFEST_BODY: dict[str, Any] = {
    "requestBody": {"required": True, "content": {"application/yaml": _TEXT, "application/json": {"schema": {"type": "object"}}}}
}

Kind = Annotated[str, Path(max_length=512, description="As kubectl takes it: `pods`, `deploy`, `deployments.apps`.")]
Namespace = Annotated[str, Query(max_length=253, description="Default: the namespace of the cluster's context.")]
DryRun = Annotated[bool, Query(description="Validate the change on the API server without storing it.")]


@dataclass(frozen=True)
class Target:
    """An object, and the caller's client. `namespace` is empty for kinds without namespaces."""

    client: AsyncClient
    resource: Resource
    name: str
    namespace: str

    async def read(self) -> Object:
        """Fetch the object from the cluster. Raises ApiError."""
        return await self.client.get(self.resource, self.name, self.namespace)


class TargetMessage(msgspec.Struct):
    """The fields with which a feed's message identifies an object."""

    cluster: str
    kind: str
    name: str
    namespace: str = ""


async def find_target(client: AsyncClient, kind: str, name: str, namespace: str) -> Target:
    """Resolve the kind and name in a request. Raises SlothError if the kind is unknown or the name is invalid."""
    check_path_segments(name, namespace)
    resource = await client.resource(kind)
    return Target(client, resource, name, resolve_single_namespace(client, resource, namespace))


def add_warning(response: Response, text: str) -> None:
    """Add a `Warning` header. A long text is cut."""
    line = make_printable(text[:_LONGEST_WARNING])
    quoted = line.replace("\\", "\\\\").replace('"', '\\"')
    response.headers.append("warning", f'299 - "{quoted.encode().decode("latin-1")}"')


async def forward_warnings(client: ClientDep, response: Response) -> AsyncClient:
    """Return the caller's client, which adds the cluster's warnings to the response as `Warning` headers, like Kubernetes."""

    def add_header(text: str) -> None:
        if len(response.headers.getlist("warning")) < _MOST_WARNINGS:
            add_warning(response, text)

    return client.with_warnings(add_header)


WarningClientDep = Annotated[AsyncClient, Depends(forward_warnings)]


async def _find_requested_target(
    client: WarningClientDep, kind: Kind, name: Annotated[str, Path(max_length=1024)], namespace: Namespace = ""
) -> Target:
    return await find_target(client, kind, name, namespace)


TargetDep = Annotated[Target, Depends(_find_requested_target)]
