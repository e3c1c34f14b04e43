"""What phases need from outside."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.catalogue.source import Fetcher
from sloth.contracts.distribution import Distribution
from sloth.model.kept_image import KeptImage
from sloth.model.node import Login, Node
from sloth.model.record import Record
from sloth.phases.leases import MakeKey, MakeSeed

if TYPE_CHECKING:
    from sloth.kube.applying.redact_secrets import Seal


@dataclass(frozen=True, kw_only=True)
class Tools:
    """External parts for phases: a distribution, a source of keys, and logins."""

    distribution: Distribution
    make_key: MakeKey
    make_seed: MakeSeed
    login_for: Callable[[Node, Record], Login]
    fetcher: Fetcher  # of charts, of addons that are not in the catalogue, and of their secrets
    newest_backup: Callable[[], str] = str  # its name, "" for none that can be used
    kept_images: Callable[[], Sequence[KeptImage]] = tuple
    seal: Seal | None = None  # encrypts Secrets in the histories of addons; None = no histories
