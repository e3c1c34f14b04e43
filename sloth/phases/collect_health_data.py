"""Collects the data for health checks, in one round trip per node and a second one for nodes with local volumes.

The data includes the inspection facts, disks, mesh handshakes and certificates. Control-plane nodes also report on etcd and
Kubernetes. Nothing is changed, and missing data is reported as unknown.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from shlex import quote

from sloth.addon_manager.definition import has_pods
from sloth.backup.pvc_coverage import build_list_volumes_command
from sloth.backup.query_node_volumes import list_directories_step
from sloth.backup.state_entries import get_keyring
from sloth.certificates.distribution_protocols import Certificates
from sloth.certificates.node_certificate_file_type import CertificateFile
from sloth.contracts.distribution import Distribution
from sloth.contracts.kube_proxy_and_worker_protocols import HasNodeBalancer
from sloth.contracts.lifecycle import HasEtcd, HasKubectl
from sloth.errors import SlothError
from sloth.health import (
    addons,
    autoscaling,
    certificate_expiry,
    containerd_database_damage,
    lost_local_volume_checks,
    nodes,
    system_pods,
    system_workloads,
)
from sloth.health.backup_holds import build_holds_query
from sloth.health.load_balancers import build_balancers_query, build_service_events_query, expects_balancers
from sloth.health.rule_input_types import (
    ADDONS,
    BALANCER_EVENTS,
    BALANCERS,
    ETCD_LOG,
    FOLDERS,
    HOLDS,
    MEMBERS,
    NODES,
    PODS,
    RESTORING,
    STATUS,
    SYSTEM,
    UNREACHABLE_CODE,
    UNREACHABLE_REASON,
    VOLUMES,
    Guests,
    View,
)
from sloth.health.rule_registry import PROBE
from sloth.health.unfinished_operations import build_restores_query
from sloth.mesh.linked_cluster_addressing import list_active_links, read_linked_clusters
from sloth.mesh.wireguard_client_config import client_range, describe_clients, list_entry_node_names, map_client_keys_to_names
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.maintenance_settings import get_local_node_name
from sloth.model.missed_changes import get_effective_facts, is_excluded_from_mesh
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Result, Script, run_steps
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.node_setup.admin_kubectl_commands import build_anonymous_readyz_command
from sloth.node_setup.labels_taints_kubelet_config import kubelet_settings
from sloth.phases.gather_node_facts import build_inspection_script, parse_inspection_facts
from sloth.phases.unfinished_operations import find_unrestored_backups

_EVERY = "-o jsonpath='{range .items[*]}%s{end}'"
_MOST_NAMESPACES = 10  # the most namespaces whose pods are listed; addons in other namespaces keep their own findings
_QUERY_TIMEOUT = 30.0  # seconds per query


@dataclass(frozen=True)
class HealthProbe:
    """A phase that reads the facts and health data of all running nodes."""

    distribution: Distribution
    now: Callable[[], float] = field(default=time.time, repr=False)
    title: str = "Check nodes"
    # If True, list Kubernetes objects only if the API server responds at once, because each list would retry for many seconds.
    impatient: bool = False
    # If False, list no Kubernetes objects, because an API server without etcd makes each list time out.
    api: bool = True
    more: str = ""  # a shell script that prints additional facts
    first: str = ""  # a shell script that runs before all queries
    # The only node that lists Kubernetes objects, or "" for all control-plane nodes. If this node fails, all of them are asked.
    # One node is preferred because the lists are most of the cost of an idle maintenance run.
    lister: str = field(default_factory=get_local_node_name)
    patience: float | None = None  # seconds after which the phase continues without the nodes that have not responded

    def run(self, cluster: Cluster) -> PhaseRun:
        """Send one batch of queries to each node, on all nodes in parallel."""
        scripts = {node.name: self._ask(node, cluster) for node in cluster.nodes}
        answers = yield Each(title=self.title, scripts=scripts, gather=True, patience=self.patience)
        cluster = replace(cluster, facts={name: _convert_to_facts(answer) for name, answer in answers.items()})
        if self.api and self.lister and not cluster.fact(self.lister).get(NODES):
            return (yield from replace(self, lister="").run(cluster))
        return (yield from self._check_volume_folders(cluster))

    def _check_volume_folders(self, cluster: Cluster) -> PhaseRun:
        """Ask the nodes that have local volumes which of the volume directories are missing."""
        view = build_health_view(cluster, self.distribution, 0.0)
        listed = lost_local_volume_checks.read_local_volumes(view) or []
        own = {name: [volume.path for volume in listed if volume.has_folder_on(name)] for name in view.names}
        asks = {name: list_directories_step(paths) for name, paths in own.items() if paths and view.answered(name)}
        if not asks:
            return cluster
        scripts = {name: _run_query(ask) for name, ask in asks.items()}
        answers = yield Each(title=self.title, scripts=scripts, gather=True, patience=self.patience)
        facts = dict(cluster.facts)
        for name, answer in answers.items():
            if isinstance(answer, Result) and answer.ok:
                facts[name] = replace(facts[name], values={**facts[name].values, FOLDERS: answer.out})
        return replace(cluster, facts=facts)

    def _ask(self, node: Node, cluster: Cluster) -> Script[Facts]:
        # Do not query etcd or the API on a node that still has etcd data from before a restore, because the data is outdated.
        asks = {} if is_excluded_from_mesh(cluster.record, node.name) else self._build_control_plane_queries(node, cluster)
        if self.first:
            asks = {"first": _build_query("announce the probe", self.first), **asks}
        own = certificate_expiry.build_certificate_query(
            list_certificate_files(self.distribution), control_plane=node.is_control_plane
        )
        more = f"{PROBE}{own}{containerd_database_damage.build_damage_query(self.distribution)}{self.more}"
        text = build_inspection_script(node, cluster, self.distribution.probe(), more=more)
        results = yield from run_steps([*asks.values(), Ask(title="inspect the node", run=text, timeout=_QUERY_TIMEOUT)])
        said = {key: result.out for key, result in zip(asks, results, strict=False) if _is_usable_result(key, result)}
        for key in asks.keys() & {VOLUMES, BALANCERS}:
            said.setdefault(key, "failed")  # the list timed out or was truncated, which differs from an empty list
        facts = get_effective_facts(cluster.record, node.name, parse_inspection_facts(results[-1], self.now()))
        if "NotReady" in facts.get("kube.nodes"):
            said |= yield from self._list_addon_pods(said.get(ADDONS, ""))
        return replace(facts, values={**facts.values, **said})

    def _list_addon_pods(self, workloads: str) -> Script[dict[str, str]]:
        """List the pods of addons that are not ready, to determine whether a failed node is the cause."""
        namespaces = addons.list_unready_namespaces(workloads)[:_MOST_NAMESPACES]
        if not namespaces or not isinstance(self.distribution, HasKubectl):
            return {}
        command = f"{self.distribution.kubectl()} get pods {_EVERY % system_pods.COLUMNS}"
        asks = {
            system_pods.get_pods_fact_key(name): _build_query("list pods of addons", f"{command} -n {quote(name)}")
            for name in namespaces
        }
        results = yield from run_steps(list(asks.values()))
        return {key: result.out for key, result in zip(asks, results, strict=False) if _is_usable_result(key, result)}

    def _build_control_plane_queries(self, node: Node, cluster: Cluster) -> dict[str, Ask]:
        """Return the queries for a control-plane node, keyed by the name of the resulting fact."""
        found: dict[str, Ask] = {}
        if node.is_control_plane and isinstance(self.distribution, HasEtcd):
            access = self.distribution.etcd_access()
            flags = access.flags(node.mesh_address)
            found[MEMBERS] = _build_query("list etcd's members", f"etcdctl member list -w json --consistency=s {flags}")
            # `--cluster` needs a quorum to list the members. Without a quorum, each member reports only its own status.
            every = f"etcdctl endpoint status --cluster -w json {flags}"
            own = f"etcdctl endpoint status -w json {access.flags(node.mesh_address, seconds=3)}"
            found[STATUS] = _build_query("ask etcd's members", f"{every} 2>/dev/null | grep . || {own}")
            lives = f"etcdctl endpoint status -w simple {access.flags(node.mesh_address, seconds=3)} >/dev/null 2>&1"
            found[ETCD_LOG] = _build_query("read why etcd is not running", f"{lives} || {{ {access.last_words}; }}")
        if self.api and self.lister in ("", node.name) and node.is_control_plane and isinstance(self.distribution, HasKubectl):
            kubectl = self._guard_kubectl(self.distribution.kubectl())
            found[NODES] = _build_query("list nodes", f"{kubectl} get nodes {_EVERY % nodes.COLUMNS}")
            found[PODS] = _build_query(
                "list system pods", f"{kubectl} get pods -n {system_pods.NAMESPACE} {_EVERY % system_pods.COLUMNS}"
            )
            found[SYSTEM] = _build_query("list system workloads", system_workloads.build_workloads_query(kubectl))
            found[VOLUMES] = _build_query(
                "list volumes", build_list_volumes_command(kubectl, with_claims=bool(get_keyring(cluster.record)))
            )
            if get_keyring(cluster.record):
                found[HOLDS] = _build_query("list stopped workloads", build_holds_query(kubectl))
                found[RESTORING] = _build_query("list half-restored namespaces", build_restores_query(kubectl))
            if cluster.record.addons:
                found[ADDONS] = _build_query("list workloads of addons", addons.build_addons_query(kubectl))
            if any(pool.autoscale for pool in cluster.spec.pools):
                found[autoscaling.WAITING] = _build_query("list waiting pods", autoscaling.build_pending_pods_query(kubectl))
            if expects_balancers(cluster.spec, cluster.record.addons):
                found[BALANCERS] = _build_query("list load balancers", build_balancers_query(kubectl))
                found[BALANCER_EVENTS] = _build_query("list events of Services", build_service_events_query(kubectl))
        return found

    def _guard_kubectl(self, kubectl: str) -> str:
        """Wrap `kubectl` so that a list is skipped if no API server runs, because kubectl would retry for most of a minute."""
        if self.impatient:
            kubectl = f"{kubectl} get --raw /version >/dev/null 2>&1 && {kubectl}"
        if not isinstance(self.distribution, HasNodeBalancer):
            return kubectl
        # curl exits with 7 without a load balancer, and with 35 if that balancer has no server.
        knock = build_anonymous_readyz_command(self.distribution.balancer_port())
        return f"{{ {knock} --noproxy '*' -o /dev/null; case $? in 7 | 35) false ;; esac; }} && {kubectl}"


def _build_query(title: str, run: str) -> Ask:
    return Ask(title=title, run=f"{run} 2>/dev/null", check=False, timeout=_QUERY_TIMEOUT)


def _run_query(ask: Ask) -> Script[object]:
    return (yield ask)


def _is_usable_result(key: str, result: Result) -> bool:
    if result.is_cut:  # the truncated part could hide a problem
        return False
    # If a member is down, `endpoint status` exits with an error but still prints the other members' status.
    return bool(result.out) and (result.ok or key == STATUS)


def _convert_to_facts(answer: Facts | Exception) -> Facts:
    if isinstance(answer, Facts):
        return answer
    if isinstance(answer, SlothError):
        return Facts(values={UNREACHABLE_REASON: answer.summary, UNREACHABLE_CODE: answer.code})
    return Facts(values={UNREACHABLE_REASON: str(answer)})


def list_certificate_files(distribution: Distribution) -> tuple[CertificateFile, ...]:
    """Return the distribution's certificate files on nodes, or an empty tuple if the distribution does not list them."""
    return tuple(distribution.certificates()) if isinstance(distribution, Certificates) else ()


def build_health_view(cluster: Cluster, distribution: Distribution, now: float) -> View:
    """Build the input for the health rules from a cluster that `HealthProbe` has probed."""
    return View(
        leases=cluster.record.leases,
        running=frozenset(node.name for node in cluster.nodes),
        stopped=cluster.stopped,
        version=cluster.version,
        now=now,
        facts=cluster.facts,
        certificates=list_certificate_files(distribution),
        etcd=isinstance(distribution, HasEtcd),
        kubectl=isinstance(distribution, HasKubectl),
        addons=cluster.record.addons,
        without_pods=frozenset(name for name in cluster.record.addons if not has_pods(name)),
        nodes=cluster.nodes,
        spec=cluster.spec,
        record=cluster.record,
        waiting_copies=find_unrestored_backups(cluster.spec, cluster.record),
        relays=cluster.record.mesh_relays,
        guests=_list_guests(cluster),
        unevicting=frozenset(node.name for node in cluster.nodes if _is_disk_eviction_disabled(node, cluster)),
    )


def _list_guests(cluster: Cluster) -> Guests:
    spec, record = cluster.spec, cluster.record
    return Guests(
        links=list_active_links(spec, record),
        clients=describe_clients(cluster),
        entry_nodes=list_entry_node_names(record),
        client_range=client_range(spec.mesh.cidr),
        former_clients=map_client_keys_to_names(record),
        former_links={key: name for name, other in read_linked_clusters(record).items() for key in other.keys.values()},
        revoked={name: node.revoked_guests for name, node in record.nodes.items() if node.revoked_guests},
    )


def _is_disk_eviction_disabled(node: Node, cluster: Cluster) -> bool:
    """Return whether the node's kubelet has no disk eviction threshold (`0%` in kubernetes.io, "Node-pressure Eviction")."""
    # The node's pool was removed from the spec, and `up` has not run yet.
    if all(pool.name != node.lease.pool for pool in cluster.spec.pools):
        return False
    thresholds = kubelet_settings(node, cluster, {}).get("evictionHard") or {}
    return all(str(thresholds.get(signal)) in ("0%", "0") for signal in ("nodefs.available", "imagefs.available"))
