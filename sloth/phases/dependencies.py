"""Defines the external dependencies that are injected into phases."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.addon_manager.source import Fetcher
from sloth.backup.node_transfer import NULL_VIEW, TransferView
from sloth.backup.scripts import UploadSettings
from sloth.contracts.distribution import Distribution
from sloth.model.linked_cluster import LinkedCluster
from sloth.model.loaded_image import KeptImage
from sloth.model.node import Login, Node
from sloth.model.phase import Phase
from sloth.model.record import Record
from sloth.model.spec import LinkSpec
from sloth.phases.leases import MakeKey, MakeSeed
from sloth.phases.maintenance.install import Installer
from sloth.phases.volumes.kept_volumes import KeptVolumeStorage

if TYPE_CHECKING:
    from sloth.kube.applying.redact_secrets import Seal


@dataclass(frozen=True, kw_only=True)
class Tools:
    """The dependencies of phases, such as the distribution, key generators and logins."""

    distribution: Distribution
    make_key: MakeKey
    make_seed: MakeSeed
    login_for: Callable[[Node, Record], Login]
    fetcher: Fetcher  # fetches charts, addons that are not in the catalogue, and their secrets
    newest_backup: Callable[[], str] = str  # returns the name of the newest usable backup, or ""
    backup_sending: Callable[[], UploadSettings | None] = lambda: None  # how nodes store scheduled backups; raises SlothError
    kept_images: Callable[[], Sequence[KeptImage]] = tuple
    read_link: Callable[[LinkSpec], LinkedCluster | None] = lambda _: None
    kept_volumes: KeptVolumeStorage | None = None
    transfers: TransferView = NULL_VIEW
    seal: Seal | None = None  # encrypts the Secrets in addon histories; None disables the histories
    installer: Installer | None = None  # None if sloth is neither installed on the nodes nor requested there
    reach: Sequence[Phase] = ()  # if set, these phases connect to the API directly and replace the SSH login phases
