"""Reads the resource usage history from all nodes, in one round trip per node."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from sloth import registry
from sloth.analytics.parse_usage_history import SPAN, History, NodeHistory, parse_histories
from sloth.analytics.resample_usage_for_graphs import Samples, Selection
from sloth.errors import SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Result, run_step
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.node_setup.install_metrics_recorder import ask_history, ask_samples
from sloth.node_setup.labels_taints_kubelet_config import kubelet_settings
from sloth.phases.discovery import connect_phases
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.run_context import run_context

MAX_TOTAL_BYTES, MIN_BYTES_PER_NODE = 8 << 20, 64 << 10  # of samples: from all nodes together, and what each may send anyway
_HISTORY = Command("history", READING)


@dataclass(frozen=True)
class _ReadHistory:
    ask: Callable[[Cluster], Ask]
    answers: dict[str, Result | Exception] = field(default_factory=dict)
    title: str = "Read the history of nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        scripts = {node.name: run_step(self.ask(cluster)) for node in cluster.nodes}
        self.answers.update((yield Each(title=self.title, scripts=scripts, gather=True)))
        return cluster


@dataclass(frozen=True)
class Kept:
    """The resource usage history of all nodes.

    `unread` maps a node to the reason why the node sent no data. `kubelets` maps a node to its non-default kubelet settings.
    """

    history: History
    unread: Mapping[str, str]
    kubelets: Mapping[str, Mapping[str, Any]]


def read_history(options: Options, seconds: int = SPAN) -> Kept:
    """Read the last `seconds` of every node's usage history. Takes no lock and writes no log. Raises SlothError."""
    options, phase = replace(options, log_file=False), _ReadHistory(lambda _: ask_history(seconds))
    with run_context(options, load_selected_spec(options), _HISTORY, lock=False, quiet=True) as context:
        cluster = context.run([*connect_phases(context.tools), phase], context.cluster(as_recorded=True))
    texts = {name: each.out for name, each in phase.answers.items() if isinstance(each, Result)}
    unread = {lease.name: "its machine is not running" for lease in cluster.record.leases if lease.name not in phase.answers}
    unread |= {name: x.summary if isinstance(x, SlothError) else str(x) for name, x in phase.answers.items() if name not in texts}
    pools = {pool.name for pool in cluster.spec.pools}
    history = parse_histories(texts, time.time())
    cluster = replace(cluster, facts={name: _describe_disks(node) for name, node in history.nodes.items()})
    kubelets = {node.name: kubelet_settings(node, cluster, {}) for node in cluster.nodes if node.lease.pool in pools}
    return Kept(history, unread, kubelets)


def _describe_disks(node: NodeHistory) -> Facts:
    """Return the sizes on which the kubelet's thresholds depend, as the inspection would report them."""
    disks = {"fs.nodefs": node.series.get(f"disk:{node.nodefs}"), "fs.imagefs": node.series.get(f"disk:{node.imagefs}")}
    return Facts(values={key: f"{disk.total / 2**20:.0f}" for key, disk in disks.items() if disk})


def read_samples(options: Options, selection: Selection) -> Samples | None:
    """Read samples for graphs; None for a managed cluster. Takes no lock and writes no log. Raises SlothError."""
    options = replace(options, log_file=False)
    known = load_selected_spec(options)
    if registry.managed(known.spec.kubernetes.distribution):
        return None
    asked_at = time.time()

    def ask(cluster: Cluster) -> Ask:
        nonlocal asked_at
        asked_at = time.time()  # the answers count from now, however long a silent node delays the end
        return ask_samples(*selection, most_bytes=max(MIN_BYTES_PER_NODE, MAX_TOTAL_BYTES // len(cluster.nodes)))

    phase = _ReadHistory(ask)
    with run_context(options, known, _HISTORY, lock=False, quiet=True) as context:
        cluster = context.run([*connect_phases(context.tools), phase], context.cluster(as_recorded=True))
    texts = {name: each.out for name, each in phase.answers.items() if isinstance(each, Result)}
    # Members read these reasons, so they hold no addresses.
    unreachable = [lease.name for lease in cluster.record.leases if lease.name not in texts]
    unread = {name: "no response over SSH" if name in phase.answers else "not running" for name in unreachable}
    return Samples(selection, int(asked_at), texts, unread)
