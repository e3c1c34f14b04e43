"""Defines the external dependencies that are injected into phases."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Fetcher
from sloth.backup.copy_volume_between_nodes import NULL_VIEW, TransferView
from sloth.backup.scripts import UploadSettings
from sloth.contracts.distribution import Distribution
from sloth.model.linked_cluster import LinkedCluster
from sloth.model.loaded_image import KeptImage
from sloth.model.node import Login, Node
from sloth.model.phase_and_request_types import Phase
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import LinkSpec
from sloth.phases.assign_node_names_and_addresses import MakeKey, MakeSeed
from sloth.phases.maintenance.install import Installer
from sloth.phases.volumes.restore_on_replacement_nodes import KeptVolumeStorage

if TYPE_CHECKING:
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal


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
