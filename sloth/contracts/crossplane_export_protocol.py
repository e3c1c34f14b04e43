"""Defines the interface of a managed service's `crossplane.py` module, which `sloth export crossplane` uses.

Pulumi and Crossplane providers are generated from the same Terraform schemas, so their resources differ only in a few names.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Protocol

from sloth.model.managed_cluster_types import ManagedPlan


@dataclass(frozen=True)
class Output:
    """A placeholder for a resource's output, such as its ID, which only the cloud knows. `resource` is the logical name."""

    resource: str


@dataclass(frozen=True, kw_only=True)
class Declared:
    """A resource that a Pulumi program declares. `pinned` lists the paths of properties that apply only at creation."""

    token: str
    name: str
    properties: Mapping[str, Any]
    pinned: tuple[str, ...] = ()


@dataclass(frozen=True)
class CrossplaneKind:
    """A Crossplane resource kind. `name` is the property that becomes the external name, or "" if the cloud assigns the ID."""

    group: str
    kind: str
    name: str = ""
    version: str = "v1beta1"


class ExportsToCrossplane(Protocol):
    """The interface of `crossplane.py`. Its functions raise ConfigError if the spec omits a value that only the cloud knows."""

    KINDS: Mapping[str, CrossplaneKind]  # by type token

    def answer(self, plan: ManagedPlan, token: str) -> Mapping[str, Any]:
        """Return the result of a provider function that the Pulumi program calls, without contacting the cloud."""

    def convert(self, plan: ManagedPlan, region: str, resource: Declared) -> Iterable[Declared]:
        """Convert a resource to Crossplane's property names.

        The result contains several resources if Crossplane models a part of the resource as a separate kind.
        """
