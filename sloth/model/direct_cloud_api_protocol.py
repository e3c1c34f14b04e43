"""Interfaces for cloud plugins that manage a resource directly through the cloud's API.

See docs/decisions/0079-vultr-servers.md.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol

Properties = Mapping[str, Any]  # by the engine's names: `firewallGroupId`


@dataclass(frozen=True, kw_only=True)
class ApiAnswer:
    """The response to an API request, with any status."""

    status: int
    body: bytes = field(repr=False)
    retry_after: str = ""  # the header


class CloudApi(Protocol):
    """A client for the cloud's own API. Failures are raised as LookupError."""

    def variable(self, name: str) -> str:
        """Return a variable of the plugin's environment, such as its token; "" if it is not set."""

    def endpoint(self, default: str, *variables: str) -> str:
        """Return the URL of the API that the plugin uses: the first of `variables` that is set, or else `default`."""

    def send(self, method: str, url: str, headers: Mapping[str, str], body: bytes | None = None) -> ApiAnswer:
        """Send one request, once. After a failure it is unknown whether the cloud has carried it out."""


class DirectResource(Protocol):
    """A kind of resource that the Pulumi plugin cannot manage. Failures are raised as LookupError, whose text the user sees."""

    @property
    def inputs(self) -> Collection[str]:
        """The properties returned by `read` that a Pulumi program declares."""

    @property
    def immutable(self) -> Collection[str]:
        """The properties whose change replaces the resource."""

    def compare(self, known: Properties, wanted: Properties) -> Collection[str]:
        """Return the properties that differ, without sending a request. sloth keeps and reports undeclared properties."""

    def create(self, wanted: Properties) -> Properties:
        """Create the resource, wait until it can be used, and return it as `read` does."""

    def read(self, ident: str) -> Properties | None:
        """Return the resource's properties with its `id`, and no secrets; None only if it does not exist."""

    def update(self, ident: str, changes: Properties) -> Properties:
        """Set these properties and no others, and return the resource as `read` does."""

    def delete(self, ident: str) -> None:
        """Delete the resource. It may be gone already."""
