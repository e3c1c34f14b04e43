"""Applies the plan of a deploy or rollback in stages, and puts the old version back if its pods do not get ready."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Sequence
from dataclasses import replace

from sloth.errors import KubernetesError, SlothError
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.plan_types import Change, build_inventory_entry
from sloth.kube.wire import Object
from sloth.model.timeout_factor import stretched
from sloth.operations.micro.deployment import plan
from sloth.operations.micro.deployment.broker_objects import event_mover_name, jetstream_name
from sloth.operations.micro.deployment.common_workload_objects import GATEWAY
from sloth.operations.micro.deployment.field_ownership import preserve_autoscaled_replicas, strip_controller_fields
from sloth.operations.micro.deployment.order_changes_into_stages import split_into_stages
from sloth.operations.micro.deployment.store_rollback_versions import (
    History,
    read_history,
    select_versioned_objects,
    to_restorable_manifest,
    write_history,
)
from sloth.operations.micro.deployment.target_cluster import Target
from sloth.operations.micro.deployment.wait_for_pods import wait_ready

_GATEWAY_KINDS = ("ConfigMap", "Deployment", "Service", "NetworkPolicy")  # which follow its settings


class Rollout:
    """Applies one plan. `wait` is the seconds to wait for the pods of each stage; with 0, everything is applied at once."""

    def __init__(
        self, target: Target, project: str, namespace: str, proposal: Proposal, *, wait: float, say: Callable[[str], None]
    ) -> None:
        self._target, self._project, self._namespace, self._proposal = target, project, namespace, proposal
        self._wait, self._say = wait, say
        self._members = {each.key: each for each in proposal.plan.before}
        self._old = select_versioned_objects(each.live for each in proposal.changes if each.live)
        new = select_versioned_objects(each.object for each in proposal.changes if each.object)
        self._versioned = {build_inventory_entry(each).key for each in (*self._old, *new)}
        self._changed = [each for each in proposal.changes if each.action not in ("same", "keep")]
        self._run = ""

    def run(self, *, gateway_last: bool = False, is_final: bool = False, is_rollback: bool = False) -> None:
        """Apply all changes. `is_final` means that the old version cannot run again, as after a broker move.

        Raises SlothError.
        """
        history = self._record_start_in_history(is_final=is_final, is_rollback=is_rollback)
        remaining = list(self._proposal.changes)
        if self._wait:
            try:
                for stage in split_into_stages(remaining, gateway_last=gateway_last):
                    self._apply(stage)
                    self._wait_for_pods(stage)
            except (SlothError, KeyboardInterrupt) as error:
                # Nobody wants the version back that they are rolling back.
                if not (is_final or is_rollback):
                    self._restore_old_version(error)
                raise
            remaining = [each for each in remaining if each.action == "delete"]
        self._apply(remaining)
        if self._run:
            write_history(self._target, self._project, self._namespace, history)

    def _record_start_in_history(self, *, is_final: bool, is_rollback: bool) -> History:
        """Save the history that a rollback needs if this run is killed. Return the history to save when the run has finished."""
        history = read_history(self._target, self._project, self._namespace)
        if not (self._changed or history.stable):
            return history
        if is_final or not self._old:
            history = History()
        is_new = any(each.entry.key in self._versioned for each in self._changed)
        running = (
            [to_restorable_manifest(each) for each in self._old]
            if is_new and not (is_final or any(map(_is_rollout_stuck, self._old)))
            else []
        )
        if is_rollback:
            stable, previous = history.stable, history.previous if history.stable else running
        else:
            stable = history.stable or running
            previous = stable if is_new or stable != [to_restorable_manifest(each) for each in self._old] else []
        self._run = secrets.token_hex(8)
        write_history(self._target, self._project, self._namespace, History(history.previous, stable, self._run))
        return History(previous or history.previous, [], self._run)

    def _apply(self, changes: Sequence[Change]) -> None:
        if not self._run:
            return
        if read_history(self._target, self._project, self._namespace).run != self._run:
            summary = f"another deploy or rollback of {self._project} has begun, so this one stops"
            raise KubernetesError("micro/taken", summary, hint="sloth micro deploy --dry-run")
        part = replace(
            self._proposal.plan, changes=tuple(map(self._refresh_replica_count, changes)), before=tuple(self._members.values())
        )
        self._members |= {each.entry.key: each.entry for each in changes}  # also if only some of them are applied
        self._members |= {each.key: each for each in self._target.client.manifests.apply(replace(self._proposal, plan=part))}

    def _refresh_replica_count(self, change: Change) -> Change:
        """Update a Deployment's change with the replica count that an autoscaler has set since the plan was computed."""
        if change.action != "change" or change.entry.kind != "Deployment" or not change.object:
            return change
        live = self._target.find("deployments", change.entry.name, self._namespace)
        return replace(change, object=preserve_autoscaled_replicas(self._target, change.object, live))

    def _wait_for_pods(self, stage: Sequence[Change]) -> None:
        names = [each.entry.name for each in stage if each.entry.kind in ("Deployment", "StatefulSet")]
        # A timeout blames the first, and the others wait for the broker and the mover.
        names.sort(key=lambda name: (name != jetstream_name(self._project), name != event_mover_name(self._project)))
        if names:
            wait_ready(self._target.client, self._project, self._namespace, names, seconds=stretched(self._wait), say=self._say)

    def _restore_old_version(self, error: BaseException) -> None:
        """Restore the old version, if it had available pods.

        Otherwise services whose new pods became ready would stay ahead of the others.
        """
        if not any(each.get("status", {}).get("availableReplicas") for each in self._old):
            return
        try:
            if not (changes := self._list_rollback_changes()):
                return
            self._apply(changes)
        except SlothError as failure:
            self._say(f"the old version was not put back: {failure.summary}")
            return
        self._say(f"{self._project} goes back to the version that ran before")
        if isinstance(error, SlothError) and error.code in ("micro/crashed", "micro/not-ready"):
            error.hint = f"sloth kube events --namespace {self._namespace}"  # the pod that it named is being deleted

    def _list_rollback_changes(self) -> list[Change]:
        has_new_settings = plan.changes_gateway_settings(self._proposal)
        found = []
        for change in self._changed:
            entry = change.entry
            is_setting = has_new_settings and entry.name == GATEWAY and entry.kind in _GATEWAY_KINDS
            if change.action == "delete" or not (entry.key in self._versioned or is_setting):
                continue
            live = self._target.find(entry.resource, entry.name, entry.namespace)
            if live and change.live:
                found.append(Change("change", entry, object=strip_controller_fields(to_restorable_manifest(change.live), live)))
            elif live and plan.is_labelled_member(live, self._project, self._namespace):
                found.append(Change("delete", build_inventory_entry(live, live)))
        return found


def _is_rollout_stuck(item: Object) -> bool:
    """Return whether a Deployment has not yet replaced all old pods, or has no available pod."""
    status = item.get("status", {})
    pods = status.get("replicas", 0)
    return bool(pods and (pods > status.get("updatedReplicas", 0) or not status.get("availableReplicas")))
