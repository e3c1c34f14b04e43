"""Selects the cluster of a command as `sloth kube` does, and offers extra operations on clusters that sloth created."""

from __future__ import annotations

import shlex
import socket
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from functools import cached_property, partial
from pathlib import Path
from typing import TypeVar

from sloth.add_options_to_hints import add_selection_options, suggest_init_command
from sloth.contracts.provider import OpensPort
from sloth.errors import SlothError
from sloth.kube import ApiError, Client
from sloth.kube.wire import Object
from sloth.model.architecture import AMD64, ARCHITECTURES
from sloth.model.common_command_options import Options
from sloth.operations.micro.images.deliver_to_nodes import MICRO_DEPLOY, find_image_load_tool
from sloth.phases.discovery import connect_phases
from sloth.runtime.find_spec_files import is_cluster_selected
from sloth.runtime.list_and_connect_clusters import Fleet, Selection
from sloth.runtime.load_spec_and_state import cluster_name, load_selected_spec, state_of
from sloth.runtime.run_context import RunContext, run_context

T = TypeVar("T")
_CLUSTER_COMMANDS = ("sloth kube ", "sloth micro deploy", "sloth micro secret ", "sloth micro events ")


def unless_forbidden(read: Callable[[], T]) -> T | None:
    """Return the result of `read`, or None if the user lacks the permission. Raises ApiError."""
    try:
        return read()
    except ApiError as error:
        if error.status != 403:
            raise
        return None


@dataclass(frozen=True, kw_only=True)
class TargetOptions:
    """The options that choose cluster and namespace, beside the common ones."""

    namespace: str = ""
    context: str = ""
    kubeconfig: Path | None = None

    def is_cluster_selected(self, options: Options) -> bool:
        return bool(self != TargetOptions() or options.cluster or options.files or options.env)

    def complete_hint(self, hint: str, cluster: str = "") -> str:
        """Add the options without which a command would act on another cluster or namespace."""
        if not hint.startswith(_CLUSTER_COMMANDS):
            return hint
        given = {"--namespace": self.namespace, "--context": self.context, "--kubeconfig": self.kubeconfig}
        if hint.startswith("sloth kube "):  # it takes no spec; the others get the common options later
            given["--cluster"] = cluster
        words = ["--namespace" if word == "-n" else word for word in hint.split()]
        missing = [f"{flag} {shlex.quote(str(value))}" for flag, value in given.items() if value and flag not in words]
        return " ".join([hint, *missing])


@dataclass(frozen=True)
class Target:
    """The cluster on which a command acts. If sloth created the cluster, `own` has the options for sloth's operations."""

    client: Client
    name: str
    own: Options | None
    complete_hint: Callable[[str], str] = str

    def list_all(self, kind: str) -> list[Object] | None:
        """List the objects of a kind in the whole cluster, or return None if the user may not list them. Raises ApiError."""
        return unless_forbidden(lambda: list(self.client.list(kind, "*")))

    def find(self, kind: str, name: str, namespace: str = "") -> Object | None:
        return self.client.look_up([(self.client.resource(kind), namespace, name)])[0]

    def has_namespace(self, name: str) -> bool:
        """Return whether the namespace exists. True for a tenant, who may not read namespaces but has one. Raises ApiError."""
        return unless_forbidden(lambda: self.find("namespaces", name) is not None) is not False

    @cached_property
    def is_local(self) -> bool:
        """Whether the nodes are containers or virtual machines on this machine, where no load balancer is available."""
        if not self.own:
            return bool(find_image_load_tool(self.nodes))
        with self._open_machines(self.own) as (_, machines):
            return isinstance(machines, OpensPort)

    @contextmanager
    def _open_machines(self, own: Options, *, lock: bool = False) -> Iterator[tuple[RunContext, object]]:
        loaded = load_selected_spec(own)
        provider = next(pool.provider for pool in loaded.spec.pools if pool.role == "control-plane")
        with run_context(own, loaded, MICRO_DEPLOY, lock=lock, quiet=True) as context:
            yield context, context.machines(provider)

    @cached_property
    def nodes(self) -> list[Object]:
        return self.list_all("nodes") or []

    @property
    def architecture(self) -> str:
        """The most common CPU architecture among the nodes without taints."""
        usable = [node for node in self.nodes if not node.get("spec", {}).get("taints")] or self.nodes
        found = Counter(node["metadata"].get("labels", {}).get("kubernetes.io/arch") for node in usable)
        return next((name for name, _ in found.most_common() if name in ARCHITECTURES), AMD64)

    def open_port(self, node_port: int | None) -> str:
        """Forward a port of this machine to a NodePort, and return `host:port`, or "" unless the nodes are local.

        A `node_port` of None closes the port.
        """
        if not self.own:
            return ""
        with self._open_machines(self.own, lock=True) as (context, machines):
            if not isinstance(machines, OpensPort):
                return ""
            cluster = context.run(connect_phases(context.tools), context.cluster(as_recorded=True))
            return machines.open_port(node_port, {node.name: node.mesh_address for node in cluster.nodes})

    def find_node_port(self, node_port: int, nodes: list[Object]) -> str:
        """Return `host:port` of a node that responds from this machine, or "".

        A remote cluster's private addresses are skipped, because here they belong to other hosts.
        """
        kinds = ("ExternalIP", "InternalIP") if find_image_load_tool(self.nodes) else ("ExternalIP",)
        addresses = [each for node in nodes[:2] for each in node.get("status", {}).get("addresses", ())]
        for host in [each["address"] for kind in kinds for each in addresses if each["type"] == kind]:
            with suppress(OSError), socket.create_connection((host, node_port), timeout=2):
                return f"[{host}]:{node_port}" if ":" in host else f"{host}:{node_port}"
        return ""


@contextmanager
def open_target(options: Options, where: TargetOptions) -> Iterator[Target]:
    """Connect to the selected cluster, and yield it as a `Target`. Raises SlothError."""
    fleet = Fleet(options)
    selection = _select_cluster(options, where)
    with _explain_missing_kubeconfig(fleet, where), fleet.open_client(selection) as client:
        is_selected = fleet.is_managed(selection)
        name = cluster_name(options) if is_selected else client.connection.name
        own = None
        if is_selected or _is_sloth_context(fleet, name, client.connection.ca):
            record = state_of(options, name).load()  # the nodes of a managed cluster take images only from a registry
            own = None if record and record.managed else replace(options, cluster=name, files=(), env="")
        target = Target(client, name, own, partial(where.complete_hint, cluster=name if is_selected else ""))
        try:
            yield target
        except SlothError as error:
            error.hint = target.complete_hint(error.hint)
            raise


def complete_command(command: str, options: Options, where: TargetOptions) -> str:
    """Add the options that selected the cluster and namespace to a command in a warning or note. No cluster is contacted."""
    cluster = options.cluster
    with suppress(SlothError):  # an export needs no valid spec
        if Fleet(options).is_managed(_select_cluster(options, where)):
            cluster = cluster_name(options)
    return add_selection_options(where.complete_hint(command, cluster), options)


def _select_cluster(options: Options, where: TargetOptions) -> Selection:
    from_spec = not (options.cluster or where.context or where.kubeconfig) and is_cluster_selected(options)
    return Selection(cluster=options.cluster, context=where.context, kubeconfig=where.kubeconfig, from_spec=from_spec)


@contextmanager
def _explain_missing_kubeconfig(fleet: Fleet, where: TargetOptions) -> Iterator[None]:
    """Replace the hint of a missing-kubeconfig error.

    A new project has neither a spec nor a kubeconfig, so there is nothing to merge.
    """
    try:
        yield
    except SlothError as error:
        if error.code == "kube/no-config" and not where.kubeconfig:
            known = [*fleet.managed, *fleet.stored]
            error.hint = f"add --cluster {' or '.join(known)}" if known else suggest_init_command("sloth plan", " && sloth up")
        raise


def _is_sloth_context(fleet: Fleet, context: str, authority: bytes) -> bool:
    """Return whether a kubeconfig context was written by `sloth kubeconfig --merge`."""
    with suppress(SlothError):
        return context in fleet.managed and fleet.resolve(Selection(cluster=context)).ca == authority
    return False
