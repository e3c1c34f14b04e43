"""Parts of an entry of `spec.addons`."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True, kw_only=True)
class IgnoreRule:
    """One entry of `ignore`. Without `name` and `namespace` it covers all objects of the kind."""

    kind: str
    name: str = ""
    namespace: str = ""
    fields: tuple[str, ...]

    def covers(self, kind: str, namespace: str, name: str) -> bool:
        """Return whether the rule applies to the given object."""
        return self.kind == kind and self.namespace in ("", namespace) and self.name in ("", name)


@dataclass(frozen=True, kw_only=True)
class SourceLogin:
    """The `login` field of an addon: the credentials for its source. The password is a secret reference."""

    username: str
    password: Mapping[str, Any]


@dataclass(frozen=True)
class ServiceWait:
    """The Services that an application's migration, jobs and `sloth app run` wait for, each written as `NAME:PORT`."""

    image: str
    services: tuple[str, ...]
