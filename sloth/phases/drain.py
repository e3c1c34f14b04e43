"""Helps phases check whether nodes are alive, and drain them through `sloth.kube`."""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.longhorn.wait_for_replica_rebuild import wait_for_replicas
from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError, SlothError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.overridable_refusal import Waiver
from sloth.model.phase_and_request_types import Api, Each, PhaseRequest
from sloth.model.text_formatting import format_short_list, pluralize
from sloth.model.timeout_factor import stretched
from sloth.node_setup.kubectl.api_and_node_readiness import check_node_alive
from sloth.phases.find_control_plane_node import get_kubectl_command
from sloth.phases.pod_security_warnings import warn_refused_workloads

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.workloads.drain_rules import Rules

DEFAULT_DRAIN_TIMEOUT = 300.0  # the drain timeout for a node whose pool is no longer in the spec
CONTROL_PLANE_SECONDS = 60.0


def drain_if_alive(
    distribution: Distribution,
    server: Node,
    name: str,
    cluster: Cluster,
    *,
    ready: bool = True,
    seconds: float = 0.0,
    budgets: Collection[str] = (),
    why: str = "",
    cut_off: bool = False,
    in_turn: bool = False,
    work: Callable[..., bool] | None = None,
) -> Generator[PhaseRequest, Any, bool | None]:
    """Drain a node if it exists in Kubernetes. Return whether it is alive, or None if it is not in Kubernetes.

    A node is alive if both `server` and its kubelet say so. If `ready` is False, only the kubelet counts. The drain times out
    after `seconds`, or after the pool's timeout. The disruption budgets in `budgets` are overridden once, and `why` is the reason
    for the node's annotation. A node that is `cut_off` from the API is drained like a dead node even if it is still Ready,
    because it cannot report that a pod has terminated.

    Raises UsageError, or a KubernetesError that lists the blocking disruption budgets.
    """
    alive_check = check_node_alive(name, cluster, get_kubectl_command(distribution), ready=ready)
    answers = yield Each(title=f"check whether {name} is alive", scripts={server.name: alive_check})
    lives: bool | None = answers[server.name]
    if lives is not None:
        how = build_drain_rules(
            seconds or get_drain_timeout(name, cluster), lives=lives and not cut_off, budgets=budgets, pods=cluster.lost_pods
        )
        how = replace(how, in_turn=in_turn)
        if not how.dead:  # pods that are no longer running have nothing to lose
            yield from warn_refused_workloads(server, cluster, draining=[name])
        yield from _drain_with_budget_prompt(distribution, server, name, how, cluster, why=why, work=work)
    return lives


def _drain_with_budget_prompt(
    distribution: Distribution,
    server: Node,
    name: str,
    how: Rules,
    cluster: Cluster,
    *,
    why: str,
    work: Callable[..., bool] | None,
) -> Generator[PhaseRequest, Any, None]:
    """Drain the node. If disruption budgets block the drain and the user agrees to override them, retry without them."""
    from sloth.kube.workloads.drain_rules import DrainBlocked

    while True:
        try:
            order = build_drain_request({name: how}, server, cluster, why=why, work=work)
            yield (yield from with_kubeconfig(order, distribution, cluster))
            return
        except DrainBlocked as error:
            budgets = [budget for budget in error.budgets if budget not in how.budgets]
            question = f"{error.summary}\n{error.detail}\nDelete the pods of {', '.join(budgets)} on {name} all the same?"
            if not budgets or not cluster.ask_waiver(Waiver("--force-budget", question)):
                raise
        how = replace(how, budgets=(*how.budgets, *budgets))


def with_kubeconfig(order: Api, distribution: Distribution, cluster: Cluster) -> Generator[PhaseRequest, Any, Api]:
    """Return the API request with a kubeconfig from its first control-plane node, if the state has no kubeconfig.

    The state has none during a restore onto new machines.
    """
    if cluster.record.kubeconfig is not None:
        return order
    server = order.servers[0]
    read = yield Each(title="read the kubeconfig", scripts={server.name: distribution.kubeconfig(server, cluster)})
    return replace(order, kubeconfig=read[server.name])


def build_drain_request(
    nodes: Mapping[str, Rules],
    server: Node,
    cluster: Cluster,
    *,
    why: str = "",
    then: str = "",
    work: Callable[..., bool] | None = None,
) -> Api:
    """Build the request that drains these nodes in parallel, through `server` if possible.

    `then` is the command to rerun after a failure. `work` replaces the default drain function.

    `then` is the command to rerun after a failure. `work` replaces the default drain function, `drain_nodes`.
    """
    others = [node for node in cluster.control_plane if node.name not in {server.name, *nodes}]
    members = [node for node in others if cluster.record.node(node.name).joined]
    names = list(nodes)
    work = partial(work or drain_nodes, nodes, why, then)
    return Api(title=f"drain {format_short_list(names)}", node=names[0], servers=(server, *members), work=work, awaits=True)


def get_drain_timeout(name: str, cluster: Cluster) -> float:
    """Return the drain timeout of the node's pool, in seconds."""
    leases = (*cluster.plan.leases, *cluster.plan.remove, *cluster.record.leases)
    pools = {lease.pool for lease in leases if lease.name == name}
    return next((pool.drain_timeout for pool in cluster.spec.pools if pool.name in pools), DEFAULT_DRAIN_TIMEOUT)


def build_drain_rules(seconds: float, *, lives: bool = True, budgets: Collection[str] = (), pods: Collection[str] = ()) -> Rules:
    """Return sloth's drain rules, which delete emptyDir data but protect pods that have no controller.

    Such pods are not protected on a dead node, where they no longer run, or if they are listed in `pods`.
    """
    from sloth.kube.workloads.drain_rules import Rules
    from sloth.kube.workloads.triage import Allow

    allow = Allow(pods=tuple(pods), empty_dirs=True, unmanaged=not lives)
    return Rules(allow, seconds, budgets=tuple(budgets), dead=not lives, command="sloth nodes drain")


def drain_nodes(nodes: Mapping[str, Rules], why: str, then: str, client: Client, say: Callable[[str], None]) -> bool:
    """Drain the nodes in parallel, and return True once they are empty.

    `why` is the reason for which the nodes are temporarily cordoned, or "" if they leave permanently. `say` reports temporary
    refusals, and `then` is the command to rerun after a failure. Raises KubernetesError, UsageError or ApiError for the first
    node that could not be drained.
    """
    from sloth.kube.threads import outcomes
    from sloth.phases.await_and_rebuild_volume_copies import await_switchover

    client.maintenance.wait_for_api(stretched(CONTROL_PLANE_SECONDS))
    raise_failures(
        nodes, outcomes([partial(refuse_container_file_loss, name, how, client) for name, how in nodes.items()], SlothError), then
    )
    _wait_for_storage(nodes, then, client, say)
    if why:
        raise_failures(nodes, outcomes([partial(_cordon_with_reason, client, name, why) for name in nodes], SlothError), then)
        living = {name: how.seconds for name, how in nodes.items() if not how.dead}
        await_switchover(living, max(living.values(), default=0), client, say)
    client.maintenance.wait_for_leaders(stretched(CONTROL_PLANE_SECONDS))
    raise_failures(
        nodes, outcomes([partial(_drain_node, client, name, how, say) for name, how in nodes.items()], SlothError), then
    )
    return True


def refuse_container_file_loss(name: str, how: Rules, client: Client) -> None:
    """Refuse a drain that would delete files in an application's VOLUME which no PVC keeps. Raises SlothError."""
    from sloth.applications.predict_downtime_and_data_loss import list_pods_losing_files
    from sloth.kube.resource import format_object_key

    if how.dead:
        return
    spared = {*how.allow.pods, *(how.keep if how.turn == "work" else ())}  # a reboot also ends the pods that stay
    pods = [pod for pod in client.list("pods", "*", fields=f"spec.nodeName={name}") if format_object_key(pod) not in spared]
    if endangered := list_pods_losing_files(pods, client):
        raise KubernetesError(
            "kube/would-be-lost",
            f"the files of {pluralize(len(endangered), 'pod')} of {name} would be lost: nothing was evicted",
            detail="\n".join(f"{format_object_key(pod)}: {why}" for pod, why in endangered),
            where=name,
            hint=f"sloth nodes drain {name} --dry-run",
        )


def _wait_for_storage(nodes: Mapping[str, Rules], then: str, client: Client, say: Callable[[str], None]) -> None:
    """Wait until replicated volumes have all their copies. Dead nodes are skipped, because they have no copy to lose."""
    from sloth.phases.await_and_rebuild_volume_copies import wait_before_drain

    living = {name: how.seconds for name, how in nodes.items() if not how.dead}
    if not living:
        return
    try:
        wait_for_replicas(living, max(living.values()), client, say)
        forced = {budget for how in nodes.values() for budget in how.budgets}
        wait_before_drain(living, max(living.values()), forced, client, say)
    except KubernetesError as error:
        if then:
            error.hint = f"{error.hint}; then {then}"
        raise


def _cordon_with_reason(client: Client, name: str, why: str) -> None:
    """Cordon the node, and annotate it with the reason.

    A node that is already cordoned is left alone, because sloth would otherwise uncordon it at the end of the operation.
    """
    spec = client.get("nodes", name).get("spec") or {}
    if not spec.get("unschedulable"):
        client.maintenance.hold(name, why)


def _drain_node(client: Client, name: str, how: Rules, say: Callable[[str], None]) -> None:

    try:
        client.maintenance.drain(name, how, refused=say)
    except SlothError as error:
        if error.code != "kube/not-found":
            raise
        # The node was just deleted. The K3s and RKE2 controllers delete the Node object of a member that is gone.


def raise_failures(names: Iterable[str], results: Sequence[object], then: str) -> None:
    """Raise the first failure, with the names of other failed nodes and the command to continue."""
    failed = [(name, result) for name, result in zip(names, results, strict=True) if isinstance(result, SlothError)]
    if not failed:
        return
    (_, first), *others = failed
    if not others and not then:
        raise first
    nor = f"; {format_short_list([name for name, _ in others])} could not be drained either" if others else ""
    hint = f"{first.hint}; then {then}" if then else first.hint
    raise KubernetesError(first.code, f"{first.summary}{nor}", detail=first.detail, where=first.where, hint=hint) from first
