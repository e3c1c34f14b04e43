"""Defines the protocol of `RunContext` for its helper modules, which cannot import `RunContext` without an import cycle."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Protocol

from sloth.contracts.provider import Machines
from sloth.contracts.state_backend_protocols import ChangeGuard
from sloth.engine.adapters import Adapters
from sloth.engine.dry_run import DryRunAdapters
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import Command
from sloth.model.common_command_options import Options
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.phase_and_request_types import Phase
from sloth.model.saved_cluster_state import Record
from sloth.phases.injected_tools import Tools
from sloth.runtime.count_round_trips import CountingTransport

if TYPE_CHECKING:
    from sloth.config.load import Loaded
    from sloth.manifests.addon_source_cache import ExternalAddons
    from sloth.pulumi.managed_cluster import PulumiManagedService


class OpenRun(Protocol):
    """The interface of a run in progress. `RunContext` implements it and documents each member."""

    command: Command
    options: Options
    loaded: Loaded
    adapters: Adapters
    record: Record
    delivery: Delivery
    transport: CountingTransport
    rehearsal: DryRunAdapters | None

    @property
    def guard(self) -> ChangeGuard: ...

    @property
    def is_managed(self) -> bool: ...

    @property
    def tools(self) -> Tools: ...

    @property
    def elapsed(self) -> float: ...

    @property
    def fetcher(self) -> ExternalAddons: ...

    @property
    def service(self) -> PulumiManagedService: ...

    def machines(self, provider: str) -> Machines: ...

    def make_machines(self, provider: str) -> Machines: ...

    def cluster(self, *, as_recorded: bool = False) -> Cluster: ...

    def attempt(self, phases: Sequence[Phase], cluster: Cluster) -> Cluster: ...

    def forget_machines(self) -> None: ...

    def is_switched_off(self) -> bool: ...

    def warn(self, text: str) -> None: ...
