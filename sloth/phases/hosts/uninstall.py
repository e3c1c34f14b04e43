"""Restores existing hosts to their original condition when they leave the cluster or the cluster is deleted.

`record_host_logins` saves their addresses and host keys in the state, because a leaving host is no longer in the spec.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from sloth.backup.query_node_volumes import list_kept_volumes
from sloth.backup.remove_systemd_timer import remove_timer
from sloth.backup.track_volume_moves import list_moved_volumes
from sloth.clouds.resolve_firewall_sources import list_node_managed_clouds
from sloth.contracts.distribution import Distribution
from sloth.errors import ConfigError, ConnectError, SlothError, is_silence, raise_all
from sloth.mesh.interface_name_and_paths import layout_of
from sloth.mesh.invitations.invited_host_script import keep_tunnel_during_cleanup
from sloth.mesh.invitations.invited_host_ssh_access import has_never_connected, list_hosts
from sloth.mesh.tailscale import node_steps as tailscale
from sloth.mesh.wireguard_setup_steps import build_detached_command, stop_after_removal
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import Volume
from sloth.model.node import Lease, Login, Machine, Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Do, Result, Script, run_step, run_steps
from sloth.model.normalize_host_addresses import DUPLICATE_HINT, SshServer, find_duplicate_hosts
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord, UseLogins
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import HostSpec
from sloth.node_setup.custom.undo_log import UNDO_ALL
from sloth.node_setup.proxy_and_certificates import remove_proxy_and_ca_steps
from sloth.node_setup.track_and_undo_host_changes import FOLDER as INVENTORY
from sloth.node_setup.track_and_undo_host_changes import (
    UNINSTALL,
    add_volumes_to_inventory,
    ask_installed_packages,
    restore_host_step,
)
from sloth.phases.build_ssh_logins import Logins, recall_host_keys
from sloth.phases.host_ownership import build_host_ownership_query, describe_other_owner, is_owned_by_this_cluster
from sloth.phases.hosts.record_changes_for_undo import (
    build_mesh_inventory_steps,
    build_mesh_stop_steps,
    build_prepare_inventory_steps,
)

_CONNECT_TIMEOUT = 15.0  # seconds to wait for a host that may be powered off
_NEVER_JOINED = f"it is unreachable, and has never joined; if its set-up was begun, run there: sudo {UNINSTALL}"
_UNANSWERED = (
    "no host was cleaned: the others may be the only way to this one when it is back\n"
    f"to go on without it, take it out of the spec; `sudo {UNINSTALL}` cleans it later"
)


@dataclass(frozen=True)
class CleanedHost:
    """The result of cleaning a host."""

    name: str
    restored: bool  # false if this cluster had nothing on it
    notes: Sequence[str] = ()  # what remains on the host, and anything else that the user must know

    @property
    def lines(self) -> list[str]:
        return [f"{self.name}: {note}" for note in self.notes]

    def keeps(self, volume: Volume) -> bool:
        is_spared = not volume.can_be_backed_up or any(note.startswith(f"kept {volume.path}: ") for note in self.notes)
        return volume.has_folder_on(self.name) and is_spared


@dataclass(frozen=True)
class CleanHosts:
    """A phase that cleans all existing hosts when the cluster is deleted. The other machines are deleted later."""

    distribution: Distribution
    title: str = "Clean existing hosts"
    report: Callable[[CleanedHost], None] = lambda _: None

    def run(self, cluster: Cluster) -> PhaseRun:
        hosts = _list_uncleaned_hosts(cluster)
        questions = {node.name: _query_host_owner(node, cluster) for node in hosts}
        answers = yield Each(title=self.title, scripts=questions, gather=True)
        absent = [name for name in answers if is_silence(answers[name]) and not cluster.record.node(name).was_reached]
        hosts = [node for node in hosts if node.name not in absent]
        _refuse_if_hosts_unreachable([answers[node.name] for node in hosts if isinstance(answers[node.name], Exception)])
        for name in absent:
            yield from self._report_cleaned_host(CleanedHost(name, restored=False, notes=[_NEVER_JOINED]))
        relayed = [node for node in hosts if answers[node.name].through]
        direct = [node for node in hosts if not answers[node.name].through]
        for group in (*_group_relayed_hosts(relayed, cluster.record.mesh_relays), *_split_by_role(direct)):
            cluster = yield from self._clean_group(group, answers, cluster)
        return cluster

    def _clean_group(self, nodes: Sequence[Node], answers: Mapping[str, Result], cluster: Cluster) -> PhaseRun:
        scripts = {node.name: _clean_host(self.distribution, node, cluster, answers[node.name]) for node in nodes}
        outcomes = yield Each(title=self.title, scripts=scripts, gather=True)
        cleaned = [host for host in outcomes.values() if isinstance(host, CleanedHost)]
        # Hosts that were reached through the mesh are unreachable once cleaned, so a repeated `down` must not wait for them.
        gone = [host.name for host in cleaned if answers[host.name].through]
        if gone:
            cluster = replace(cluster, record=(yield UpdateRecord(change=partial(_with_cleaned_hosts, gone))))
        for host in cleaned:
            yield from self._report_cleaned_host(host)
        raise_all("hosts cannot be cleaned", [error for error in outcomes.values() if isinstance(error, Exception)])
        return cluster

    def _report_cleaned_host(self, host: CleanedHost) -> Generator[PhaseRequest, Any, None]:
        self.report(host)
        for line in host.lines:
            yield Say(text=line, warning=True)


def _refuse_if_hosts_unreachable(errors: Sequence[Exception]) -> None:
    for error in errors:
        if isinstance(error, ConnectError):
            error.detail = f"{error.detail}\n{_UNANSWERED}".lstrip()
    raise_all("hosts cannot be cleaned", errors)


def _split_by_role(nodes: Sequence[Node]) -> list[list[Node]]:
    groups = [[node for node in nodes if node.is_control_plane == is_server] for is_server in (False, True)]
    return [group for group in groups if group]


def _group_relayed_hosts(nodes: Sequence[Node], relays: Sequence[str]) -> list[list[Node]]:
    """Order the hosts that are reached through the mesh into groups for cleaning.

    The relays come last and in reverse order, because each relay may carry the traffic to other hosts and to later relays.
    """
    last = [[node] for name in reversed(relays) for node in nodes if node.name == name]
    return [*_split_by_role([node for node in nodes if node.name not in relays]), *last]


def _list_uncleaned_hosts(cluster: Cluster) -> list[Node]:
    return [node for node in cluster.nodes if node.machine.existing and not cluster.record.node(node.name).host.get("cleaned")]


def _with_cleaned_hosts(names: Sequence[str], record: Record) -> Record:
    """Mark these hosts as cleaned in the state.

    The next `up` clears the mark early, when `record_host_logins` saves the host again.
    """
    return record.with_nodes({name: {"host": {**record.node(name).host, "cleaned": True}} for name in names})


@dataclass(frozen=True)
class FindPackages:
    """A phase that reports the packages that `CleanHosts` would remove from each host, or None for an unreachable host."""

    report: Callable[[Mapping[str, list[str] | None]], None]
    title: str = "Find packages on existing hosts"

    def run(self, cluster: Cluster) -> PhaseRun:
        scripts = {node.name: _list_packages(node, cluster) for node in _list_uncleaned_hosts(cluster)}
        answers = yield Each(title=self.title, scripts=scripts, gather=True)
        self.report({name: None if isinstance(answer, Exception) else answer for name, answer in answers.items()})
        return cluster


def _list_packages(node: Node, cluster: Cluster) -> Script[list[str]]:
    answer = yield from run_step(ask_installed_packages(node, cluster))
    return sorted(answer.out.split())


def _query_host_owner(node: Node, cluster: Cluster) -> Script[Result]:
    return (
        yield from run_step(
            Ask(title="check which cluster owns the host", run=build_host_ownership_query(node, cluster), check=False)
        )
    )


def _check_owner_and_clean(distribution: Distribution, node: Node, cluster: Cluster) -> Script[CleanedHost]:
    answer = yield from _query_host_owner(node, cluster)
    return (yield from _clean_host(distribution, node, cluster, answer))


def _clean_host(distribution: Distribution, node: Node, cluster: Cluster, answer: Result) -> Script[CleanedHost]:
    """Undo the changes that are listed in the host's inventory. `answer` is the result of `_query_host_owner`."""
    fact = Facts.parse(answer.out)
    if not is_owned_by_this_cluster(node, fact, cluster):
        other = describe_other_owner(node, fact, cluster)
        return CleanedHost(node.name, restored=False, notes=[f"it belongs to {other}, and was left as it is"] if other else [])
    cluster = replace(cluster, facts={node.name: fact}).at(node.name)
    # Create the inventory now for a host that an older version of sloth set up.
    prepared = build_prepare_inventory_steps(distribution, node, cluster, ()) if fact.get("host.prepared") else []
    yield [
        *build_mesh_inventory_steps(node, cluster),
        *prepared,
        *add_volumes_to_inventory(_find_volume_folders(node.name, cluster)),
    ]
    if fact.get("host.prepared"):
        yield from distribution.remove(node, cluster)
    if answer.through and fact.get("host.tailnet"):
        results = yield from run_steps([UNDO_ALL, remove_timer(), _build_detached_uninstall()])
        note = "it was reached through the tailnet, so it leaves that and removes the rest by itself, without a report"
        return CleanedHost(node.name, restored=True, notes=[*results[0].out.splitlines(), note])
    # Leave the tailnet regardless of the spec.
    left = (yield from run_step(tailscale.leave_tailnet())).out.splitlines() if fact.get("host.tailnet") else []
    stop = build_mesh_stop_steps(cluster)
    if answer.through:
        stop = [stop_after_removal(layout_of(cluster.record), INVENTORY), *remove_proxy_and_ca_steps()]
    if cluster.record.node(node.name).invited_key:
        stop.append(keep_tunnel_during_cleanup())
    results = yield from run_steps([UNDO_ALL, remove_timer(), *stop, restore_host_step()])
    return CleanedHost(node.name, restored=True, notes=[*left, *results[0].out.splitlines(), *results[-1].out.splitlines()])


def _build_detached_uninstall() -> Do:
    return Do(
        title="begin to remove what sloth installed",
        run=build_detached_command(f"sleep 5; {tailscale.leave_tailnet().run}; {UNINSTALL}"),
    )


def _find_volume_folders(name: str, cluster: Cluster) -> list[str]:
    """List the node's volume directories that can be deleted, because their data was copied or the user was told of the loss."""
    copied = [kept.copy.as_volume() for kept in list_kept_volumes(cluster.record) if kept.copy.volume in cluster.kept_volumes]
    copied += [note.as_volume() for note in list_moved_volumes(cluster.record)]
    return select_deletable_folders(name, [*cluster.lost_volumes, *cluster.rebuilt_volumes, *copied])


def select_deletable_folders(name: str, volumes: Sequence[Volume]) -> list[str]:
    """List the directories of these volumes that cleaning the host is allowed to delete."""
    going = [volume for volume in volumes if volume.can_be_backed_up and volume.has_folder_on(name)]
    provisioned = {volume.path for volume in going if not volume.is_stray}
    # A directory without a PersistentVolume may belong to another cluster on the same disk. Delete it only if it holds older data
    # that a restore renamed from one of this cluster's volumes.
    return [volume.path for volume in going if volume.path in provisioned or volume.path.rpartition(".before-")[0] in provisioned]


def record_host_logins(cluster: Cluster) -> PhaseRun:
    """Save the logins of the existing hosts in the state, and return the updated cluster."""
    hosts = list_hosts(cluster.spec)
    now = {node.name: _build_host_login_entry(node, hosts) for node in cluster.nodes if node.machine.existing}
    _refuse_duplicate_hosts(now)
    news = {name: login for name, login in now.items() if cluster.record.node(name).host != login}
    if not news:
        return cluster

    def change(record: Record) -> Record:
        for name, login in news.items():
            record = record.with_node(name, host=login)
        return record

    return replace(cluster, record=(yield UpdateRecord(change=change)))


def _refuse_duplicate_hosts(logins: Mapping[str, Mapping[str, Any]]) -> None:
    """Raise ConfigError if two SSH aliases refer to the same host, which spec validation cannot detect."""
    names = list(logins)
    servers = [SshServer(login["address"], login["port"], login["hostKey"]) for login in logins.values()]
    for first, second in find_duplicate_hosts(servers):
        summary = f"{names[first]} and {names[second]} are the same host: {servers[second].address} port {servers[second].port}"
        raise ConfigError("config/duplicate-address", summary, hint=DUPLICATE_HINT)


def _build_host_login_entry(node: Node, hosts: Mapping[str, HostSpec]) -> Mapping[str, Any]:
    key = hosts[node.name].host_key if node.name in hosts else ""
    login = {"address": node.machine.address, "port": node.machine.port, "user": node.machine.user, "hostKey": key}
    return {**login, "notes": dict(node.machine.notes)} if node.machine.notes else login


def clean_removed_host(
    distribution: Distribution, login_for: Callable[[Node, Record], Login], lease: Lease, cluster: Cluster
) -> PhaseRun:
    """Clean a host that has left the cluster, and return the cluster. Failures are reported but do not stop the run."""
    known = cluster.record.node(lease.name).host
    if has_never_connected(cluster.record, lease.name):
        return cluster
    outcome: Any = "its address is unknown"
    if known:
        node = Node(lease=lease, machine=_build_host_machine(lease.name, known))
        try:
            login = build_leaving_login(login_for, node, cluster)
        except SlothError as error:
            outcome = error
        else:
            yield UseLogins(logins=(login,))
            scripts = {lease.name: _check_owner_and_clean(distribution, node, cluster)}
            outcome = (yield Each(title=f"clean {lease.name}", scripts=scripts, gather=True, may_fail=True))[lease.name]
    if isinstance(outcome, (str, Exception)):
        text = f"{lease.name} left the cluster, but could not be cleaned: {outcome}. To clean it, run there: sudo {UNINSTALL}"
        yield Say(text=text, warning=True)
        if lease.role == "control-plane" and cluster.record.round_key:
            yield Say(
                text=f"unless you clean {lease.name}, replace what it keeps: {_describe_maintenance_secrets(cluster)}",
                warning=True,
            )
    elif outcome:
        for line in outcome.lines:
            yield Say(text=line, warning=True)
    return cluster


def _describe_maintenance_secrets(cluster: Cluster) -> str:
    secrets = ["the SSH key for maintenance (sloth certs rotate --ssh-key)"]
    if list_node_managed_clouds(cluster.spec):
        secrets.append("the cloud's token")
    if cluster.spec.prunes_in_rounds:
        secrets.append("the backups' login and private key (sloth certs rotate --backup-key)")
    return ", ".join(secrets)


def build_leaving_login(login_for: Callable[[Node, Record], Login], node: Node, cluster: Cluster) -> Login:
    """Build the login, including all routes, for a node that is no longer among the cluster's nodes. Raises SlothError."""
    logins = Logins(cluster, login_for)
    if cluster.record.node(node.name).host:
        return logins.add_relays(recall_host_login(login_for, node, cluster.record), node)
    return replace(logins.build(node), patience=_CONNECT_TIMEOUT)


def recall_host_login(login_for: Callable[[Node, Record], Login], node: Node, record: Record) -> Login:
    """Return the login for a host that has left the cluster and may be powered off. Raises SlothError."""
    login = login_for(node, record)
    return replace(login, host_keys=recall_host_keys(login, node.name, record), patience=_CONNECT_TIMEOUT)


def recall_machine(lease: Lease, record: Record) -> Machine:
    """Describe a host that has been removed from the spec, including the addresses that its peers use for it."""
    pools = [pool for pool in record.document.get("spec", {}).get("pools", ()) if pool.get("name") == lease.pool]
    hosts = [host for pool in pools for host in pool.get("hosts", ()) if f"{lease.pool}-{host['name']}" == lease.name]
    given = hosts[0] if hosts else {}
    machine = _build_host_machine(lease.name, record.node(lease.name).host)
    return replace(machine, private_address=given.get("privateAddress", ""), endpoints=tuple(given.get("endpoints", ())))


def recall_only_server(record: Record, surveyed: Collection[str]) -> dict[str, Machine]:
    """Return the machine of the only control-plane node, keyed by node name, if that host is missing from `surveyed`.

    The provider lists only the hosts in the spec, and the spec may already name the host's replacement instead.
    """
    servers = [lease for lease in record.leases if lease.role == "control-plane" and record.node(lease.name).joined]
    hosts = [lease for lease in servers if not lease.ordinal and record.node(lease.name).host and lease.name not in surveyed]
    return {lease.name: recall_machine(lease, record) for lease in hosts if len(servers) == 1}


def _build_host_machine(name: str, known: Mapping[str, Any]) -> Machine:
    address, port = known["address"], known["port"]
    notes = known.get("notes", {})
    return Machine(name=name, id=f"{address}:{port}", address=address, port=port, user=known["user"], existing=True, notes=notes)
