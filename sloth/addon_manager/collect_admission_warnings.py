"""Collects the API server's admission warnings for workloads that have no dry run because their namespace does not exist yet."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from sloth.kube import ApiError, Client
from sloth.kube.applying.plan_types import Change
from sloth.kube.pod_security_violations import ENFORCE

FALLBACK_NAMESPACE = "kube-public"  # has the cluster's default level of Pod Security, like a new namespace
_WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "CronJob", "Job")


def dry_run_new_workloads(changes: Sequence[Change], client: Client) -> None:
    """Dry-run the workloads of new namespaces in an existing namespace. The client reports the resulting warnings."""
    new = [(change.entry, change.object) for change in changes if change.action == "create" and change.object]
    spaces = {entry.name: item["metadata"].get("labels") or {} for entry, item in new if entry.kind == "Namespace"}
    for entry, item in new:
        if entry.kind in _WORKLOADS and entry.namespace in spaces and ENFORCE not in spaces[entry.namespace]:
            trial = {**item, "metadata": {"name": entry.name}}
            with suppress(ApiError):  # a refusal there says nothing about its own namespace
                client.create(trial, FALLBACK_NAMESPACE, dry_run=True)
