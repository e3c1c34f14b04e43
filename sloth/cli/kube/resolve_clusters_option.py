"""Resolves `--clusters` and `--all-clusters` to cluster names, and each name to a target."""

from __future__ import annotations

from dataclasses import replace

import msgspec

from sloth.cli.kube.cluster_and_user_options import Clusters, KubeTarget, Login
from sloth.errors import UsageError


def resolve_cluster_names(target: KubeTarget, clusters: Clusters) -> list[str]:
    """Return the selected cluster names. "All" means all that sloth knows, or else the kubeconfig's contexts.

    Raises UsageError.
    """
    if target.context or target.options.cluster or target.login != Login():
        raise UsageError(
            "kube/which-clusters",
            "--clusters does not go with --context, --cluster or a login",
            hint="leave --context and --cluster out",
        )
    named = [name.strip() for name in clusters.names.split(",") if name.strip()]
    found = target.fleet.list_names(target.kubeconfig) if clusters.every else named
    if not found:
        raise UsageError("kube/which-clusters", "no known clusters", hint="--clusters NAME,NAME or --kubeconfig FILE")
    return list(dict.fromkeys(found))


def with_cluster(target: KubeTarget, name: str) -> KubeTarget:
    """Return the target for one name: a cluster that sloth created, else a stored cluster, else a context of the kubeconfig."""
    selected = target.fleet.select(name, target.kubeconfig)
    return msgspec.structs.replace(target, options=replace(target.options, cluster=selected.cluster), context=selected.context)
