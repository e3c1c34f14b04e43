"""Collects the data for health checks, in one round trip per node and a second one for nodes with local volumes.

The data includes the inspection facts, disks, mesh handshakes and certificates. Control-plane nodes also report on etcd and
Kubernetes. Nothing is changed, and missing data is reported as unknown.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from shlex import quote

from sloth.backup.coverage import ask_for_volumes
from sloth.backup.record import keyring
from sloth.backup.volumes import ask_for_folders
from sloth.catalogue.folder import has_pods
from sloth.certificates.abilities import Certificates
from sloth.certificates.file import CertificateFile
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasEtcd, HasKubectl
from sloth.contracts.node_services import HasNodeBalancer
from sloth.errors import SlothError
from sloth.health import addons, autoscaling, certificates, containerd, nodes, pods, system, volumes
from sloth.health.balancers import ask_for_balancers, ask_for_events, expects_balancers
from sloth.health.holds import ask_for_holds
from sloth.health.operations import ask_for_restores
from sloth.health.rules import PROBE
from sloth.health.view import (
    ADDONS,
    BALANCER_EVENTS,
    BALANCERS,
    FOLDERS,
    HOLDS,
    MEMBERS,
    NODES,
    PODS,
    RESTORING,
    SILENT,
    SILENT_CODE,
    STATUS,
    SYSTEM,
    VOLUMES,
    WORDS,
    Guests,
    View,
)
from sloth.mesh.clients import client_range, describe_clients, list_entry_names, name_known_clients
from sloth.mesh.links import links_of, recorded_clusters
from sloth.model.cluster import Cluster
from sloth.model.facts import Facts
from sloth.model.maintenance import own_node
from sloth.model.missed import as_recorded, is_shut_out
from sloth.model.node import Node
from sloth.model.phase import Each, PhaseRun
from sloth.model.step import Ask, Result, Script, run_steps
from sloth.node_setup.admin import ask_ready_anonymously
from sloth.node_setup.nodes import kubelet_settings
from sloth.phases.inspect import parse, question
from sloth.phases.unfinished import find_waiting_copies

_EVERY = "-o jsonpath='{range .items[*]}%s{end}'"
_MOST_NAMESPACES = 10  # the most namespaces whose pods are listed; addons in other namespaces keep their own findings
_PATIENCE = 30.0  # seconds per query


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
    lister: str = field(default_factory=own_node)
    patience: float | None = None  # seconds after which the phase continues without the nodes that have not responded

    def run(self, cluster: Cluster) -> PhaseRun:
        """Send one batch of queries to each node, on all nodes in parallel."""
        scripts = {node.name: self._ask(node, cluster) for node in cluster.nodes}
        answers = yield Each(title=self.title, scripts=scripts, gather=True, patience=self.patience)
        cluster = replace(cluster, facts={name: _facts(answer) for name, answer in answers.items()})
        if self.api and self.lister and not cluster.fact(self.lister).get(NODES):
            return (yield from replace(self, lister="").run(cluster))
        return (yield from self._check_folders(cluster))

    def _check_folders(self, cluster: Cluster) -> PhaseRun:
        """Ask the nodes that have local volumes which of the volume directories are missing."""
        view = view_of(cluster, self.distribution, 0.0)
        listed = volumes.read(view) or []
        own = {name: [volume.path for volume in listed if volume.has_folder_on(name)] for name in view.names}
        asks = {name: ask_for_folders(paths) for name, paths in own.items() if paths and view.answered(name)}
        if not asks:
            return cluster
        scripts = {name: _answer(ask) for name, ask in asks.items()}
        answers = yield Each(title=self.title, scripts=scripts, gather=True, patience=self.patience)
        facts = dict(cluster.facts)
        for name, answer in answers.items():
            if isinstance(answer, Result) and answer.ok:
                facts[name] = replace(facts[name], values={**facts[name].values, FOLDERS: answer.out})
        return replace(cluster, facts=facts)

    def _ask(self, node: Node, cluster: Cluster) -> Script[Facts]:
        # Do not query etcd or the API on a node that still has etcd data from before a restore, because the data is outdated.
        asks = {} if is_shut_out(cluster.record, node.name) else self._questions(node, cluster)
        if self.first:
            asks = {"first": _ask("announce the probe", self.first), **asks}
        own = certificates.question(files_of(self.distribution), control_plane=node.is_control_plane)
        more = f"{PROBE}{own}{containerd.ask_for_damage(self.distribution)}{self.more}"
        text = question(node, cluster, self.distribution.probe(), more=more)
        results = yield from run_steps([*asks.values(), Ask(title="inspect the node", run=text, timeout=_PATIENCE)])
        said = {key: result.out for key, result in zip(asks, results, strict=False) if _of_use(key, result)}
        for key in asks.keys() & {VOLUMES, BALANCERS}:
            said.setdefault(key, "failed")  # the list timed out or was truncated, which differs from an empty list
        facts = as_recorded(cluster.record, node.name, parse(results[-1], self.now()))
        if "NotReady" in facts.get("kube.nodes"):
            said |= yield from self._list_addon_pods(said.get(ADDONS, ""))
        return replace(facts, values={**facts.values, **said})

    def _list_addon_pods(self, workloads: str) -> Script[dict[str, str]]:
        """List the pods of addons that are not ready, to determine whether a failed node is the cause."""
        namespaces = addons.list_unready_namespaces(workloads)[:_MOST_NAMESPACES]
        if not namespaces or not isinstance(self.distribution, HasKubectl):
            return {}
        command = f"{self.distribution.kubectl()} get pods {_EVERY % pods.COLUMNS}"
        asks = {pods.key_of_pods(name): _ask("list pods of addons", f"{command} -n {quote(name)}") for name in namespaces}
        results = yield from run_steps(list(asks.values()))
        return {key: result.out for key, result in zip(asks, results, strict=False) if _of_use(key, result)}

    def _questions(self, node: Node, cluster: Cluster) -> dict[str, Ask]:
        """Return the queries for a control-plane node, keyed by the name of the resulting fact."""
        found: dict[str, Ask] = {}
        if node.is_control_plane and isinstance(self.distribution, HasEtcd):
            access = self.distribution.etcd_access()
            flags = access.flags(node.mesh_address)
            found[MEMBERS] = _ask("list etcd's members", f"etcdctl member list -w json --consistency=s {flags}")
            # `--cluster` needs a quorum to list the members. Without a quorum, each member reports only its own status.
            every = f"etcdctl endpoint status --cluster -w json {flags}"
            own = f"etcdctl endpoint status -w json {access.flags(node.mesh_address, seconds=3)}"
            found[STATUS] = _ask("ask etcd's members", f"{every} 2>/dev/null | grep . || {own}")
            lives = f"etcdctl endpoint status -w simple {access.flags(node.mesh_address, seconds=3)} >/dev/null 2>&1"
            found[WORDS] = _ask("read why etcd is not running", f"{lives} || {{ {access.last_words}; }}")
        if self.api and self.lister in ("", node.name) and node.is_control_plane and isinstance(self.distribution, HasKubectl):
            kubectl = self._guard(self.distribution.kubectl())
            found[NODES] = _ask("list nodes", f"{kubectl} get nodes {_EVERY % nodes.COLUMNS}")
            found[PODS] = _ask("list system pods", f"{kubectl} get pods -n {pods.NAMESPACE} {_EVERY % pods.COLUMNS}")
            found[SYSTEM] = _ask("list system workloads", system.ask_for_workloads(kubectl))
            found[VOLUMES] = _ask("list volumes", ask_for_volumes(kubectl, with_claims=bool(keyring(cluster.record))))
            if keyring(cluster.record):
                found[HOLDS] = _ask("list stopped workloads", ask_for_holds(kubectl))
                found[RESTORING] = _ask("list half-restored namespaces", ask_for_restores(kubectl))
            if cluster.record.addons:
                found[ADDONS] = _ask("list workloads of addons", addons.ask_for_addons(kubectl))
            if any(pool.autoscale for pool in cluster.spec.pools):
                found[autoscaling.WAITING] = _ask("list waiting pods", autoscaling.ask_for_waiting_pods(kubectl))
            if expects_balancers(cluster.spec, cluster.record.addons):
                found[BALANCERS] = _ask("list load balancers", ask_for_balancers(kubectl))
                found[BALANCER_EVENTS] = _ask("list events of Services", ask_for_events(kubectl))
        return found

    def _guard(self, kubectl: str) -> str:
        """Wrap `kubectl` so that a list is skipped if no API server runs, because kubectl would retry for most of a minute."""
        if self.impatient:
            kubectl = f"{kubectl} get --raw /version >/dev/null 2>&1 && {kubectl}"
        if not isinstance(self.distribution, HasNodeBalancer):
            return kubectl
        # curl exits with 7 without a load balancer, and with 35 if that balancer has no server.
        knock = ask_ready_anonymously(self.distribution.balancer_port())
        return f"{{ {knock} --noproxy '*' -o /dev/null; case $? in 7 | 35) false ;; esac; }} && {kubectl}"


def _ask(title: str, run: str) -> Ask:
    return Ask(title=title, run=f"{run} 2>/dev/null", check=False, timeout=_PATIENCE)


def _answer(ask: Ask) -> Script[object]:
    return (yield ask)


def _of_use(key: str, result: Result) -> bool:
    if result.is_cut:  # the truncated part could hide a problem
        return False
    # If a member is down, `endpoint status` exits with an error but still prints the other members' status.
    return bool(result.out) and (result.ok or key == STATUS)


def _facts(answer: Facts | Exception) -> Facts:
    if isinstance(answer, Facts):
        return answer
    if isinstance(answer, SlothError):
        return Facts(values={SILENT: answer.summary, SILENT_CODE: answer.code})
    return Facts(values={SILENT: str(answer)})


def files_of(distribution: Distribution) -> tuple[CertificateFile, ...]:
    """Return the distribution's certificate files on nodes, or an empty tuple if the distribution does not list them."""
    return tuple(distribution.certificates()) if isinstance(distribution, Certificates) else ()


def view_of(cluster: Cluster, distribution: Distribution, now: float) -> View:
    """Build the input for the health rules from a cluster that `HealthProbe` has probed."""
    return View(
        leases=cluster.record.leases,
        running=frozenset(node.name for node in cluster.nodes),
        stopped=cluster.stopped,
        version=cluster.version,
        now=now,
        facts=cluster.facts,
        certificates=files_of(distribution),
        etcd=isinstance(distribution, HasEtcd),
        kubectl=isinstance(distribution, HasKubectl),
        addons=cluster.record.addons,
        without_pods=frozenset(name for name in cluster.record.addons if not has_pods(name)),
        nodes=cluster.nodes,
        spec=cluster.spec,
        record=cluster.record,
        waiting_copies=find_waiting_copies(cluster.spec, cluster.record),
        relays=cluster.record.mesh_relays,
        guests=_list_guests(cluster),
        unevicting=frozenset(node.name for node in cluster.nodes if _evicts_nothing(node, cluster)),
    )


def _list_guests(cluster: Cluster) -> Guests:
    spec, record = cluster.spec, cluster.record
    return Guests(
        links=links_of(spec, record),
        clients=describe_clients(cluster),
        entry_nodes=list_entry_names(record),
        client_range=client_range(spec.mesh.cidr),
        former_clients=name_known_clients(record),
        former_links={key: name for name, other in recorded_clusters(record).items() for key in other.keys.values()},
        revoked={name: node.revoked_guests for name, node in record.nodes.items() if node.revoked_guests},
    )


def _evicts_nothing(node: Node, cluster: Cluster) -> bool:
    """Return whether the node's kubelet has no disk eviction threshold (`0%` in kubernetes.io, "Node-pressure Eviction")."""
    # The node's pool was removed from the spec, and `up` has not run yet.
    if all(pool.name != node.lease.pool for pool in cluster.spec.pools):
        return False
    thresholds = kubelet_settings(node, cluster, {}).get("evictionHard") or {}
    return all(str(thresholds.get(signal)) in ("0%", "0") for signal in ("nodefs.available", "imagefs.available"))
