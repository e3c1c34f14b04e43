"""Waits until the objects of addons are ready and their probes pass."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.run_readiness_probes import run_probe
from sloth.errors import KubernetesError
from sloth.model.withhold_program_output import quote_output

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.apply_set_members import Entry

_EVERY = 1.0  # seconds between two looks
_SETTLING = ("Deployment", "DaemonSet", "StatefulSet", "Job", "CustomResourceDefinition")
_WITH_PODS = ("Deployment", "DaemonSet", "StatefulSet")
_CONDITIONS = {"APIService": "Available"}  # kinds that are ready with a condition of their own


def await_objects_ready(entries: Sequence[Entry], seconds: float, client: Client, *, silent: Sequence[str] = ()) -> None:
    """Wait until the objects of all `entries` are ready. Raises KubernetesError."""
    from sloth.kube.threads import together

    together([partial(await_object, entry, seconds, client, silent=silent) for entry in entries])


def await_all_kinds(addon: str, entries: Sequence[Entry], seconds: float, client: Client, *, silent: Sequence[str] = ()) -> None:
    """Wait as `helm --wait` does: also for Pods, claims, load balancers and custom objects. Raises KubernetesError."""
    end = time.monotonic() + seconds
    try:
        for entry in entries:
            await_object(entry, max(1, round(end - time.monotonic())), client, any_kind=True, silent=silent)
    except KubernetesError as error:
        if error.code != "kube/not-healthy":
            raise
        raise KubernetesError(error.code, f"{addon}: {error.summary}", detail=error.detail, hint=error.hint) from error


def await_object(
    entry: Entry, seconds: float, client: Client, *, any_kind: bool = False, every: float = _EVERY, silent: Sequence[str] = ()
) -> None:
    """Wait until an object is ready, except for its pods on the unreachable nodes in `silent`. Raises KubernetesError."""
    if silent and entry.kind in _WITH_PODS:
        is_ready = partial(_is_ready_on_reachable_nodes, silent, client)
        client.wait(entry.resource, entry.name, entry.namespace or None, until=is_ready, seconds=seconds, every=every)
        return
    if entry.resource == "batch/v1/Job" and _await_expiring_job(entry, seconds, client):
        return
    condition = _CONDITIONS.get(entry.kind, "")
    if any_kind or condition or entry.kind in _SETTLING:
        try:
            client.wait(entry.resource, entry.name, entry.namespace or None, until=condition, seconds=seconds, every=every)
        except KubernetesError as error:
            error.detail = quote_output(error.detail)  # a status can have the last words of a container
            raise


def _is_ready_on_reachable_nodes(unreachable: Sequence[str], client: Client, workload: Mapping[str, Any]) -> bool:
    """Return whether a workload is ready except for its pods on unreachable nodes.

    No rollout finishes while such a pod exists.
    """
    from sloth.kube.object_readiness import health
    from sloth.kube.selectors_patches_and_pages import format_label_selector

    if health(workload).word == "Current":
        return True
    metadata, status = workload["metadata"], workload.get("status") or {}
    if status.get("observedGeneration") != metadata.get("generation"):
        return False
    pods = client.list("pods", metadata["namespace"], labels=format_label_selector(workload["spec"]["selector"]))
    others = [pod for pod in pods if pod["spec"].get("nodeName") not in unreachable]
    wanted = status.get("desiredNumberScheduled", workload["spec"].get("replicas", 1))
    return len(pods) > len(others) and len(pods) >= wanted and all(health(pod).word == "Current" for pod in others)


def describe_blocked_rollouts(entries: Sequence[Entry], unreachable: Sequence[str], client: Client) -> list[str]:
    """Describe the workloads that count as ready, although pods on reachable nodes may still run the earlier version."""
    workloads = [entry for entry in entries if entry.kind in _WITH_PODS] if unreachable else []
    found = client.look_up([(client.resource(entry.resource), entry.namespace, entry.name) for entry in workloads])
    described = [_describe_blocked_rollout(workload, unreachable) for workload in found if workload]
    return [text for text in described if text]


def _describe_blocked_rollout(workload: Mapping[str, Any], unreachable: Sequence[str]) -> str:
    # A pod that is not available counts against maxUnavailable, so one silent node can stop the rollout on all others.
    metadata, status = workload["metadata"], workload.get("status") or {}
    wanted = status.get("desiredNumberScheduled", workload["spec"].get("replicas", 1))
    updated = status.get("updatedNumberScheduled", status.get("updatedReplicas", 0))
    if updated >= wanted:
        return ""
    name = f"{workload['kind']} {metadata['namespace']}/{metadata['name']}"
    return f"{name}: only {updated} of {wanted} pods are updated; the rollout cannot end without {', '.join(unreachable)}"


def _await_expiring_job(entry: Entry, seconds: float, client: Client) -> bool:
    """Wait for a Job with a time to live, which may be deleted between two polls.

    Return False for other Jobs and for a failed Job.
    """
    from sloth.kube.object_readiness import health
    from sloth.kube.threads import sleep

    for _ in range(round(seconds / _EVERY) + 1):
        (job,) = client.look_up([(client.resource(entry.resource), entry.namespace, entry.name)])
        if job is None or health(job).word == "Current":
            return True
        if "ttlSecondsAfterFinished" not in job["spec"] or health(job).word == "Failed":
            return False
        sleep(_EVERY)
    raise KubernetesError("addons/not-ready", f"Job {entry.name} has not ended after {seconds:g} s", hint="sloth health")


def await_probe(name: str, probe: Mapping[str, Any], seconds: float, client: Client) -> None:
    """Wait until a probe passes. Raises KubernetesError after `seconds`."""
    end = time.monotonic() + seconds
    while why := run_probe(probe, client):
        if time.monotonic() > end:
            raise KubernetesError(
                "addons/not-ready", f"{name} does not work after {seconds:g} s", detail=why, hint="sloth health"
            )
        time.sleep(_EVERY)
