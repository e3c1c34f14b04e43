"""Bundles the adapters that the runner needs. A normal run uses real adapters, and a plan uses dry-run adapters."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from sloth.contracts.kubernetes_api_protocol import ApiTransport
from sloth.contracts.managed_service_plugin_base import Service
from sloth.contracts.provider import DnsProvider, Machines
from sloth.contracts.state_backend_protocols import ChangeGuard, LockLender, State
from sloth.contracts.transport import Transport
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.engine.operation_log import NullOperationLog, Recorder
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.progress_event_types import Event


@dataclass(frozen=True, kw_only=True)
class Adapters:
    """The objects through which a run reaches the nodes, the providers and the state."""

    transport: Transport
    state: State
    machines: Callable[[str], Machines]  # provider name -> the cluster's machines at that provider
    emit: Callable[[Event], None]
    api: ApiTransport | None = None  # for phases that talk to the Kubernetes API
    service: Callable[[], Service] | None = None  # only for managed clusters
    supply: Callable[[Sequence[str], Mapping[str, str]], Mapping[str, Delivery]] | None = None  # fetches artifacts
    dns: Callable[[str, Mapping[str, Any]], DnsProvider] | None = None  # creates an octoDNS provider from its name and options
    guard: ChangeGuard | None = None
    lender: LockLender | None = None  # only if the run holds the lock of a cluster with an autoscaled pool
    journal: Recorder = field(default_factory=NullOperationLog)
    stop: Stop = field(default_factory=Stop)
    verb: str = "up"
    rehearsing: bool = False  # true in a dry run, which changes nothing
    is_predicted: Callable[[str], bool] | None = None  # whether a node's results are predicted without connecting to the node
