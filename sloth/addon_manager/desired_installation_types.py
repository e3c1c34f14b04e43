"""Describes the desired installation of an addon in one cluster."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.manifest_source_protocols import Fetcher, Object
from sloth.model.addon_plan import AddonLoss
from sloth.model.redaction import find_secrets
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal


@dataclass(frozen=True, kw_only=True)
class Installation:
    """A catalogue addon to install. `objects` may query the cluster, because a chart depends on its version and kinds."""

    name: str
    objects: Callable[[Client], Sequence[Object]]
    notes: Sequence[str] = ()  # what `objects` has left out, once it was called
    warnings: Sequence[str] = ()  # like `notes`, but also said when nothing changes
    losses: Sequence[AddonLoss] = ()  # what `objects` has found beyond the losses of any addon
    version: str = ""
    probes: Sequence[Mapping[str, Any]] = ()
    key: str = ""  # for digests; without it, `objects` may be random and get none
    confidential: bool = False  # the spec gives it secrets
    again: Callable[[Client], Sequence[Object]] | None = None  # a second rendering, if `objects` may be random
    values: Mapping[str, Any] | None = None  # those of the spec for its chart
    spec: AddonSpec = field(default_factory=lambda: AddonSpec(name=""))  # for `wait`, `timeout` and `ignore`
    seal: Seal | None = None  # opens its history


@dataclass(frozen=True, kw_only=True)
class ExternalInstallation:
    """An addon to install that is not in the catalogue."""

    spec: AddonSpec
    version: str
    fetcher: Fetcher
    key: str
    neighbours: Sequence[AddonSpec] = ()  # of an application: the applications and databases of its namespace, including itself
    wait_image: str = ""  # with which its pods wait for their Services
    dns_targets: Sequence[str] = ()  # of a site, for external-dns
    entries: Sequence[AddonSpec] = ()  # all enabled entries of the spec, if this entry is isolated

    @property
    def name(self) -> str:
        return self.spec.name


@dataclass(frozen=True, kw_only=True)
class PrecedingAddons:
    """Describes the addons that are installed before the current addon. During a plan, they are not installed yet."""

    changing: bool = False
    definitions: Sequence[Object] = ()


def has_inline_secrets(spec: AddonSpec) -> bool:
    """Return whether the addon's values or patches contain a secret itself instead of a reference."""
    return any(find_secrets([spec.values, *spec.patches]))
