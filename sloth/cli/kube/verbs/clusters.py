"""Implements `sloth kube clusters`, which stores the encrypted credentials of clusters that sloth did not create."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Annotated

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import GROUPS, Argument, Option, verb
from sloth.errors import SlothError, UsageError
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube.connection import Connection

Name = Annotated[str, Argument("NAME", "The name for --cluster and --clusters.")]
Replace = Annotated[bool, Option("--replace", help="Replace the stored cluster of this name.")]
Offline = Annotated[bool, Option("--offline", help="Do not check the credentials with the cluster.")]


GROUPS["clusters"] = "Store the credentials of other clusters, encrypted."


@verb("clusters add", "sloth kube clusters add shop --context shop-admin")
def add(target: KubeTarget, name: Name, *, again: Replace = False, offline: Offline = False) -> Outcome:
    """Store a context of the kubeconfig, encrypted, so that the kubeconfig is no longer needed."""
    return store_cluster(target, name, again=again, offline=offline)


@verb("clusters list", "sloth kube clusters list")
def listed(target: KubeTarget) -> Outcome:
    """List the clusters that --clusters and --all-clusters can use."""
    return list_clusters(target)


@verb("clusters remove", "sloth kube clusters remove shop")
def remove(target: KubeTarget, name: Name) -> Outcome:
    """Remove a stored cluster. Its credentials stay valid until they are revoked in the cluster."""
    found = target.fleet.vault
    if name not in found.names():
        found.get(name)  # says that there is none
    target.fleet.forget_connection(name)
    return Outcome("KubeClusterRemoved", text=f"{name} removed")


def store_cluster(target: KubeTarget, name: str, *, again: bool, offline: bool) -> Outcome:
    """Store a context of the kubeconfig under `name`, for `sloth kube clusters add`. Raises SlothError."""
    from sloth.kube import kubeconfig

    found = target.fleet.vault
    if name in target.fleet.managed:
        raise UsageError("kube/cluster-taken", f"sloth already manages a cluster named {name}", hint="choose another name")
    if name in found.names() and not again:
        raise UsageError("kube/cluster-taken", f"cluster {name} is already stored", hint="--replace, or choose another name")
    # A context of the kubeconfig, even in the folder of a sloth.yaml.
    context = target.context or kubeconfig.load(target.kubeconfig).current
    if not context:
        raise UsageError("kube/unknown-context", "the kubeconfig has no current context", hint="name a context with --context")
    target = msgspec.structs.replace(target, context=context, options=replace(target.options, cluster=""))
    connection = target.connection()
    text = f"{name} stored: {connection.server}"
    if not offline:
        with target.client() as client:
            text += f" as {client.who_am_i().name}"
    target.fleet.store_connection(name, connection)
    for each in _list_unstored_dependencies(connection):
        target.say(f"not stored, still needed: {each}")
    return Outcome("KubeClusterKept", text=text)


def _list_unstored_dependencies(connection: Connection) -> list[str]:
    """Programs and files that the credentials need and that are not stored."""
    found = [f"the program {connection.plugin.command}"] if connection.plugin else []
    found += [f"the token file {connection.token_file}"] if connection.token_file else []
    renewed = connection.oidc.file if connection.oidc and connection.oidc.refresh_token else None
    return found + ([f"{renewed}, where renewed tokens are written"] if renewed else [])


def list_clusters(target: KubeTarget) -> Outcome:
    """List the managed and the stored clusters, for `sloth kube clusters list`. Raises SlothError."""
    from sloth.kube.plain_table import align_columns, format_cell

    found = target.fleet.vault
    rows = [["NAME", "FROM", "SERVER", "NAMESPACE"]]
    rows += [[name, "sloth", "", ""] for name in target.fleet.managed]
    for name in found.names():
        try:
            connection = found.get(name)
            rows.append([name, "kept", format_cell(connection.server), format_cell(connection.namespace)])
        except SlothError as error:
            rows.append([name, "kept", f"cannot be decrypted ({error.code})", ""])
    return Outcome("KubeClusters", text=align_columns(rows) if len(rows) > 1 else "no known clusters")
