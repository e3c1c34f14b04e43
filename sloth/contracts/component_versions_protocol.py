"""Defines an optional interface for distributions whose components sloth installs individually."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Protocol, runtime_checkable

from sloth.model.kubernetes_version_rules import Components
from sloth.model.node_binary_and_image_types import Need


@runtime_checkable
class PinsComponents(Protocol):
    """A distribution that pins a cluster's component versions until an upgrade, even if newer version data lists others."""

    def default_components(self, version: str) -> Components:
        """Return the components for a new cluster with this exact Kubernetes version."""

    def named_components(self, version: str, run: Callable[[Need, Sequence[str]], str]) -> Components:
        """Query a release for its component versions. `run` runs a binary and returns its output. Raises ValueError."""

    def with_etcd(self, components: Components, etcd: str) -> Components:
        """Return the components with etcd set to the given version, such as `3.6.16`."""

    def needs_with(self, version: str, components: Components) -> Sequence[Need]:
        """List the required binaries and images, like `Distribution.needs`, but for the given component versions."""
