"""Runs the jobs of the maintenance window. Each job is one run under the cluster's lock, and raises SlothError or Busy."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace

from sloth.backup.state_entries import get_installed_schedule
from sloth.contracts.lifecycle import HasEtcd
from sloth.errors import KubernetesError, SlothError
from sloth.model.kubernetes_version_rules import (
    format_minor_version,
    is_minor_version,
    matches_requested_version,
    minor,
    parse_version,
)
from sloth.model.maintenance_settings import get_local_node_name
from sloth.model.os_updates import Updates
from sloth.model.predicted_outage_types import Outages, list_rolling_steps
from sloth.model.spec import ClusterSpec
from sloth.model.text_formatting import format_short_list
from sloth.operations.backup.action_create import create_backup
from sloth.operations.backup.prune_unattended import prune_unattended
from sloth.operations.maintenance.phase_etcd_backup_and_defrag import Defragment, RunScheduledBackup, SaveSnapshot
from sloth.operations.maintenance.phase_repeat_health_check import RepeatCheck
from sloth.operations.maintenance.run import VERB, MaintenanceRun, require_no_manual_update
from sloth.operations.maintenance.send_webhook_notifications import send_heartbeat
from sloth.operations.nodes.update.actions import UPDATE_NODES, find_and_plan_updates
from sloth.operations.nodes.update.options_and_node_selection import Request
from sloth.operations.nodes.update.phase_drain_update_reboot import DownloadUpdates, EndUpdate, UpdateNodes
from sloth.operations.nodes.update.plan import refuse_unsafe_update
from sloth.operations.upgrade import flow as upgrade
from sloth.operations.upgrade.actions import UPGRADE, fetch_version_artifacts
from sloth.operations.upgrade.phase_predict_outage import PredictUpgradeOutages
from sloth.phases.discovery import inspect_phases
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.nodes.rolling.read_cluster_status import SYSTEM
from sloth.phases.nodes.rolling.split_into_batches import RolloutSettings, resolve_rollout_settings
from sloth.runtime.applied_spec import with_applied_pins
from sloth.runtime.find_containerd_runc_patches import describe_patches, find_runtime_patches
from sloth.runtime.find_newest_kubernetes_patch import available_versions, explain_unknown_patches
from sloth.runtime.find_version_lock_file import lock_path
from sloth.runtime.keep_lock_pins_in_state import with_temporary_lock
from sloth.runtime.predict_workload_outages import predict_outages
from sloth.runtime.run_context import RunContext


@dataclass
class Jobs:
    """The jobs of one maintenance run, in a window that ends at `end`."""

    this: MaintenanceRun
    end: float
    node: str = ""  # whose turn has come last

    def run(self, job: str) -> None:
        """Run one job, or continue it."""
        jobs = {
            "backup": self._back_up,
            "prune": self._prune_backups,
            "patches": self._patch_kubernetes,
            "os": self._update_node_os,
        }
        jobs.get(job, self._defragment_etcd)()

    def check(self) -> str:
        """Repeat the health check of the unfinished job, and return the conditions that still fail.

        If the check passes, an update that is no longer due is ended.
        """
        with self.this.open_without_log() as context:
            require_no_manual_update(context.record)
            check = RepeatCheck(context.tools.distribution)
            cluster = context.run([*inspect_phases(context.tools), check], context.cluster(as_recorded=True))
            if not check.awaited and cluster.record.update and self.this.state.jobs[:1] != ["os"]:
                context.run([Connect(context.tools.login_for, rotate=False), EndUpdate(context.tools.distribution)], cluster)
        return check.awaited

    def _can_begin_node(self, node: str) -> bool:
        with suppress(SlothError):  # the end of the round reports it
            send_heartbeat(self.this.loaded.spec)
        self.node = node
        return time.time() < self.end

    @property
    def _pace(self) -> RolloutSettings:
        return replace(
            resolve_rollout_settings(self.this.loaded.spec, batch="1"),
            may_begin=self._can_begin_node,
            tell=self.this.state.results.append,
        )

    def _back_up(self) -> None:
        this, backup = self.this, self.this.loaded.spec.backup
        if backup.to and not get_local_node_name():
            if failure := create_backup(this.options, loaded=this.loaded).failure:
                raise failure
            return
        with this.open() as context:
            if get_installed_schedule(context.record)[1]:  # only that gives nodes a way to the location
                context.run(
                    [*inspect_phases(context.tools), RunScheduledBackup(get_local_node_name())], context.cluster(as_recorded=True)
                )
            elif isinstance(distribution := context.tools.distribution, HasEtcd):
                context.run([*inspect_phases(context.tools), SaveSnapshot(distribution)], context.cluster(as_recorded=True))

    def _prune_backups(self) -> None:
        self.this.state.results += prune_unattended(self.this.options, self.this.loaded).warnings

    def _defragment_etcd(self) -> None:
        with self.this.open() as context:
            if isinstance(distribution := context.tools.distribution, HasEtcd):
                phases = [*inspect_phases(context.tools), Defragment(distribution, self._can_begin_node)]
                context.run(phases, context.cluster(as_recorded=True))

    def _patch_kubernetes(self) -> None:
        with self.this.open(UPGRADE) as context, _ensure_lock_file(context):
            record, asked = context.record, context.loaded.spec.kubernetes.version
            require_no_manual_update(record)
            running = record.kubernetes_version
            offered = [str(record.upgrade["to"])] if record.upgrade else available_versions(context.loaded, record)
            wanted = max(
                [running, *(x for x in offered if minor(x) == minor(running) and matches_requested_version(asked, x))],
                key=parse_version,
            )
            self.this.state.results += [x for x in _describe_missed_patches(context, wanted) if x not in self.this.state.results]
            if wanted == running:
                return
            prediction = PredictUpgradeOutages(self._pace)
            towards = replace(context.cluster(as_recorded=True), version=wanted)
            context.run([*upgrade.plan_phases(context.tools), prediction], towards)
            _require_no_lasting_outage(prediction.outages, "sloth upgrade plan")
            fetch_version_artifacts(context, wanted)
            context.save(with_applied_pins(context.record, context.loaded))
            towards = replace(context.cluster(as_recorded=True), version=wanted)
            context.run(upgrade.apply_phases(context.tools, self._pace, by=VERB), towards)
            context.save(with_applied_pins(context.record, context.loaded))
        self.this.state.results.append(f"Upgraded Kubernetes from {running} to {wanted}.")

    def _update_node_os(self) -> None:
        state, own, pace = self.this.state, get_local_node_name(), self._pace
        with self.this.open(UPDATE_NODES) as context:
            require_no_manual_update(context.record)
            # `updates: [os]` accepts that the API pauses where no other node can serve it.
            request = Request(batch="1", accept_outage=True)
            cluster, plan = find_and_plan_updates(context, request, pace, note_prefix=VERB)
            refuse_unsafe_update(plan, accept_outage=True)
            begun = plan.progress.begun
            _require_no_lasting_outage(
                predict_outages(context, list_rolling_steps([x for x in plan.order if x != begun])),
                "sloth nodes update --dry-run",
            )
            order = sorted(plan.order, key=lambda group: (group != begun, own in group))
            # A host that still asks for a reboot after its own would otherwise never stop.
            plan = replace(plan, order=order, updates={**plan.updates, **dict.fromkeys(state.rebooted, Updates())})
            if not (order or context.record.update):
                return
            own_outages = predict_outages(context, list_rolling_steps([group for group in order if own in group]))
            tools = context.tools
            work = UpdateNodes(tools.distribution, tools.login_for, plan, request, pace, own=own)
            try:
                context.run([Connect(tools.login_for, rotate=False), DownloadUpdates(plan.updates), work], cluster)
            finally:
                state.rebooted |= dict.fromkeys(work.rebooted, int(time.time()))
                state.updated += [f"{x} (rebooted)" if x in state.rebooted else x for x in work.finished]
            if context.record.update:
                state.outbox += _announce_reboot(own, own_outages, context.loaded.spec)
            elif left := [name for group in order for name in group if name not in work.finished]:
                state.results.append(f"The window ended before the turn of {format_short_list(left)}. Next: sloth nodes update")


@contextmanager
def _ensure_lock_file(context: RunContext) -> Iterator[None]:
    """Give a spec that has no file a temporary lock file, so that its pins are checked and new pins are saved in the state."""
    loaded = context.loaded
    with with_temporary_lock(loaded, context.record.pins) as pinned:
        context.loaded = loaded if lock_path(loaded) else pinned
        try:
            yield
        finally:
            context.loaded = loaded


def _describe_missed_patches(context: RunContext, version: str) -> Iterator[str]:
    """Yield notification lines about patches that the maintenance window cannot find, or leaves to a person."""
    loaded = context.loaded
    if is_minor_version(loaded.spec.kubernetes.version) and (
        reason := explain_unknown_patches(loaded, format_minor_version(version))
    ):
        yield f"Could not look for patches of Kubernetes: {reason}. Next: sloth upgrade plan --to {format_minor_version(version)}"
    if patches := find_runtime_patches(loaded, version, context.record):
        yield f"A patch waits for you: {describe_patches(patches)}. Next: sloth upgrade apply"


def _announce_reboot(node: str, outages: Outages, spec: ClusterSpec) -> list[str]:
    """Return the message about workloads that are down while the node reboots.

    If the node does not come back, there may be no later maintenance run to report the workloads.
    """
    waiting = [each for each in outages.workloads if each.fate == "waits-for-node" and each.namespace != SYSTEM]
    applications = {entry.namespace for entry in spec.addons if entry.use}
    titles = [each.title for each in sorted(waiting, key=lambda each: each.namespace not in applications)]
    return [f"{node} reboots now. Down until it is back: {format_short_list(titles)}."] if titles else []


def _require_no_lasting_outage(outages: Outages, hint: str) -> None:
    """Raise KubernetesError unless all workloads are known to come back."""
    if outages.lasting or outages.unknown:
        raise KubernetesError("maintain/outage", f"after a drain, {outages.lines[0]}", detail=outages.text, hint=hint)
