"""The last part of `up`: updates labels, taints and cluster services, and waits until everything works."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from shlex import quote

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import BY_DRAIN, NO_BALANCERS_LABEL, Node
from sloth.model.node_step_types import Ask, Do, Retry, Script, Step, Wait, run_step, run_steps, script_from_steps
from sloth.model.timeout_factor import SHELL_FACTOR
from sloth.node_setup.admin_kubectl_commands import WHY, Admin
from sloth.node_setup.kubectl.watch_until_condition import build_watch_condition
from sloth.node_setup.labels_taints_kubelet_config import (
    CONTROL_PLANE_TAINT,
    accepts_ordinary_pods,
    format_taint,
    get_node_labels,
    taints,
)
from sloth.node_setup.restart_wait import wait_for_restarted_nodes

# Kubernetes, "Create static Pods": a mirror pod is named after its manifest's pod and its node.
_COMPONENTS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
_OWNED = "sloth.dev/owned"  # annotation: label and taint keys that sloth gave, so that it can take them back
_PATHS = (".metadata.name", ".metadata.labels", ".spec.taints", r".metadata.annotations.sloth\.dev/owned", ".spec.providerID")
_COLUMNS = '{"\\t"}'.join(f"{{{path}}}" for path in _PATHS) + '{"\\n"}'
_API_RETRY = Retry(attempts=5, delay=3.0, reason="etcd may be electing a leader")
_BURST = 10  # named nodes that one kubectl reads at once; after them it reads five a second (client-go, rest.DefaultBurst)
_KUBECTLS = 8  # side by side


@dataclass(frozen=True, kw_only=True)
class Seen:
    """The labels, taints and provider id of a node, as read from Kubernetes."""

    labels: Mapping[str, str]
    taints: frozenset[str]  # as `kubectl taint` writes them: `key=value:Effect`
    owned: frozenset[str]  # `label:KEY`, `taint:KEY`
    provider_id: str = ""


@dataclass(frozen=True, kw_only=True)
class Settling:
    """The final steps of `up`, with the settings that differ between distributions."""

    admin: Admin
    rollouts: tuple[str, ...]  # of kube-system, such as `deployment/coredns`: what must have come up at the end
    dns: str = ""  # the deployment of DNS servers whose number sloth sets; "" = the distribution sets it
    role: bool = True  # sloth gives control-plane nodes their role label; false = the distribution does
    static_pods: bool = False  # control-plane components are static pods: those have come up at the end, too
    excludes_control_plane: bool = False  # the distribution keeps load balancers away from control-plane nodes by a label

    def settle(self, cluster: Cluster) -> Script[None]:
        """Update labels, taints and DNS replicas; then wait until every node and service is ready."""
        results = yield from run_steps(self._read_nodes_steps(cluster))
        seen = parse_observed_nodes(results[1].out)
        replicas = results[2].out if self.dns else ""
        changes = [*self._scale_dns_steps(cluster, replicas), *self.changes(cluster, seen)]
        booted = {name: time for name in sorted(cluster.fresh) if (time := cluster.fact(name).get("booted"))}
        yield [*changes, *wait_for_restarted_nodes(booted, f"kubectl {self.admin.quick}"), self._wait_until_ready_step(cluster)]

    def scale_dns(self, cluster: Cluster) -> Script[None]:
        """Add the DNS replicas that `settle` would add, without waiting for them."""
        replicas = yield from run_step(self._ask_replicas())
        yield from script_from_steps(self._scale_dns_steps(cluster, replicas.out))

    def _read_nodes_steps(self, cluster: Cluster) -> list[Step]:
        quick = self.admin.quick
        known = Wait(
            title="wait until all nodes are registered",
            until=build_watch_condition(
                self._build_get_command("nodes"), _list_reachable_node_names(cluster), fields="", test="1"
            ),
            diagnose=WHY,
            hint="sloth nodes list",
        )
        read_all = f"kubectl get nodes -o jsonpath='{{range .items[*]}}{_COLUMNS}{{end}}' {quick}"
        steps: list[Step] = [known, Ask(title="read the nodes", run=read_all, retry=_API_RETRY)]
        if self.dns:
            steps.append(self._ask_replicas())
        return steps

    def _ask_replicas(self) -> Ask:
        count = f"kubectl get deployment {self.dns} -n kube-system -o jsonpath='{{.spec.replicas}}' {self.admin.quick}"
        return Ask(title="read the number of DNS replicas", run=count, retry=_API_RETRY)

    def changes(self, cluster: Cluster, seen: Mapping[str, Seen]) -> list[Step]:
        """Return the steps that update labels, taints and provider ids: one kubectl command per change, for all its nodes."""
        groups: dict[str, list[str]] = defaultdict(list)
        there = [node for node in cluster.nodes if node.name in seen and node.name not in cluster.plan.later]
        for node in there:
            for change in self._list_label_and_taint_changes(node, cluster, seen[node.name]):
                groups[change].append(node.name)
        unknown = [node for node in there if node.machine.provider_id and not seen[node.name].provider_id]
        return [*(self._change(change, names) for change, names in groups.items()), *self._set_provider_id_steps(unknown)]

    def _set_provider_id_steps(self, nodes: Sequence[Node]) -> list[Step]:
        """Return the step that sets `providerID` on nodes that registered without one. Kubernetes allows this only once."""
        if not nodes:
            return []
        patches = [
            f"kubectl patch node {node.name} --type merge {self.admin.quick} "
            f"-p {quote(json.dumps({'spec': {'providerID': node.machine.provider_id}}))} >/dev/null"
            for node in nodes
        ]
        return [Do(title="add the clouds' ids to nodes", run=" && ".join(patches), hint="sloth up", retry=_API_RETRY)]

    def _change(self, change: str, names: list[str]) -> Do:
        verb, _, values = change.partition(" ")
        run = f"kubectl {verb} nodes {' '.join(names)} --overwrite {values} {self.admin.quick}"
        if len(names) > _BURST:
            # The engine stretches the limits only of a kubectl that the step's own shell starts.
            flags = f"{self.admin.flags} --request-timeout=$((10 * {SHELL_FACTOR}))s"
            each = quote(f'kubectl {verb} nodes "$@" --overwrite {values} {flags}')
            run = f"echo {' '.join(names)} | xargs -n {_BURST} -P {_KUBECTLS} sh -c {each} sh"
        return Do(
            title=f"{verb} {names[0]}" + (f" and {len(names) - 1} more" if len(names) > 1 else ""),
            run=f"{run} >/dev/null",
            hint="sloth up",
            retry=_API_RETRY,
        )

    def _list_label_and_taint_changes(self, node: Node, cluster: Cluster, seen: Seen) -> list[str]:
        wanted = get_node_labels(node, role=self.role)
        wanted_taints = {format_taint(each) for each in taints(node, cluster)}
        owned = {f"label:{key}" for key in wanted} | {f"taint:{_get_taint_key(each)}" for each in wanted_taints}
        gone = {each.partition(":")[2] for each in seen.owned - owned if each.startswith("label:")} & set(seen.labels)
        label = [f"{key}={value}" for key, value in wanted.items() if seen.labels.get(key) != value]
        # A taint of a key that sloth owns (or owned) and that is not asked for goes; taints of others stay.
        ours = {each.partition(":")[2] for each in seen.owned | owned if each.startswith("taint:")} | {CONTROL_PLANE_TAINT["key"]}
        taint = sorted(wanted_taints - seen.taints)
        untaint = sorted(
            f"{each}-"
            for each in seen.taints - wanted_taints
            if _get_taint_key(each) in ours and not _is_taint_overwritten(each, taint)
        )
        if self.excludes_control_plane and node.is_control_plane and NO_BALANCERS_LABEL not in wanted:
            # It follows the taint: a load balancer must reach the nodes that have the pods. In between it is the user's.
            is_excluded = seen.labels.get(NO_BALANCERS_LABEL) not in (None, BY_DRAIN)  # a drain's label goes with its cordon
            if accepts_ordinary_pods(node, cluster) and is_excluded:
                gone.add(NO_BALANCERS_LABEL)
            elif format_taint(CONTROL_PLANE_TAINT) in taint and not is_excluded:
                label.append(f"{NO_BALANCERS_LABEL}=")
        found = {
            "label": sorted(label) + sorted(f"{key}-" for key in gone),
            "taint": taint + untaint,
            "annotate": [f"{_OWNED}={' '.join(sorted(owned))}"] if seen.owned != owned else [],
        }
        return [f"{verb} {' '.join(quote(value) for value in values)}" for verb, values in found.items() if values]

    def _scale_dns_steps(self, cluster: Cluster, replicas: str) -> list[Step]:
        """Return the step that scales DNS up: two replicas with two or more nodes, and one more per hundred nodes.

        The replicas spread by themselves.
        """
        wanted = min(len(cluster.nodes), 2 + len(cluster.nodes) // 100)
        if not replicas.isdigit() or int(replicas) >= wanted:
            return []
        scale = f"kubectl scale deployment {self.dns} -n kube-system --replicas={wanted} {self.admin.quick} >/dev/null"
        # Wait briefly for more schedulable nodes, so that the replicas spread.
        usable = build_watch_condition(
            self._build_get_command("nodes"),
            _list_reachable_node_names(cluster),
            fields="{.object.spec.taints[*].key}",
            test='!index($0, "node.kubernetes.io/not-ready")',
            count=min(wanted, len(cluster.answering)),
            seconds=8,
        )
        return [Do(title=f"scale DNS to {wanted} replicas", run=f"{usable} 2>/dev/null; {scale}", hint="sloth up")]

    def _wait_until_ready_step(self, cluster: Cluster) -> Wait:
        nodes = build_watch_condition(self._build_get_command("nodes"), _list_reachable_node_names(cluster))
        pods = (
            [build_watch_condition(self._build_get_command("pods -n kube-system"), list(self._list_mirror_pod_names(cluster)))]
            if self.static_pods
            else []
        )
        return Wait(
            title="wait until every node and service is ready",
            until=" && ".join([nodes, *pods, *(self._build_rollout_condition(name, cluster) for name in self.rollouts)]),
            timeout=300.0,
            diagnose=WHY,
            hint="kubectl get pods -A -o wide",
        )

    def _build_rollout_condition(self, workload: str, cluster: Cluster) -> str:
        """Return a shell condition that `workload` has rolled out.

        No rollout ends while pods are on an unreachable node, so then the running pods are counted.
        """
        if not cluster.silent_members:
            return f"kubectl rollout status -n kube-system --timeout=20s {self.admin.flags} >/dev/null {workload}"
        get = f"{self._build_get_command(workload)} -n kube-system -o jsonpath="
        if not workload.startswith("daemonset/"):
            return f'[ -n "$({get}{{.status.readyReplicas}})" ]'
        counts = f"{get}'{{.status.numberReady}} {{.status.desiredNumberScheduled}}'"
        return f"{counts} | awk '{{ ok = $1 > 0 && $1 + {len(cluster.silent_members)} >= $2 }} END {{ exit !ok }}'"

    def _build_get_command(self, kind: str) -> str:
        return f"kubectl get {kind} {self.admin.flags}"

    def _list_mirror_pod_names(self, cluster: Cluster) -> Iterator[str]:
        # By name: those of a node that left stay until the garbage collector has seen them.
        for node in cluster.answering_control_plane:
            yield from (f"{component}-{node.name}" for component in _COMPONENTS)


def parse_observed_nodes(lines: str) -> dict[str, Seen]:
    """Parse nodes by name from the tab-separated lines."""
    found = {}
    for line in lines.splitlines():
        columns = line.split("\t")
        if len(columns) != len(_PATHS):  # a wrapper that comes first in the host's PATH may add lines
            continue
        name, labels_json, taints_json, owned, provider_id = columns
        found[name] = Seen(
            labels=json.loads(labels_json or "{}"),
            taints=frozenset(format_taint(each) for each in json.loads(taints_json or "[]")),
            owned=frozenset(owned.split()),
            provider_id=provider_id,
        )
    return found


def _list_reachable_node_names(cluster: Cluster) -> list[str]:
    """List the nodes to wait for."""
    return [node.name for node in cluster.answering]


def _is_taint_overwritten(old: str, new: list[str]) -> bool:
    """Whether --overwrite replaces the taint: same key and effect, other value."""
    return any(_get_taint_key(each) == _get_taint_key(old) and each.rpartition(":")[2] == old.rpartition(":")[2] for each in new)


def _get_taint_key(taint: str) -> str:
    return taint.rpartition(":")[0].partition("=")[0]
