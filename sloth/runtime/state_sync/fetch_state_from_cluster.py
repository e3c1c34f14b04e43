"""Fetches the state from the control plane that the spec or sloth.lock names.

This is needed if the local state cannot locate the control plane.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import ExitStack, closing, contextmanager

from sloth import registry
from sloth.artifacts.lock_file import read_lock
from sloth.errors import CaughtUp, HostTakenError, ManyErrors, SlothError, StateError, flat, is_silence
from sloth.model.cluster_id import get_cluster_id
from sloth.model.maintenance_settings import get_local_node_name
from sloth.model.node import Lease, Login, Node
from sloth.model.saved_cluster_state import Record
from sloth.model.strip_ssh_key_comment import strip_key_comment
from sloth.node_setup.state_copy import Caller
from sloth.runtime.build_ssh_logins import build_node_login, with_user_ssh_keys
from sloth.runtime.create_provider_adapter import make_machines
from sloth.runtime.find_version_lock_file import lock_path
from sloth.runtime.load_spec_and_state import data_root
from sloth.runtime.spec_location import forget_spec_location
from sloth.runtime.state_sync.adopt_newer_replica import adopt_replica, build_divergence_error, fetch_replicas, is_descendant
from sloth.runtime.state_sync.guard_setup import derive_computer_id
from sloth.runtime.state_sync.outdated_state_guard import GuardedRun
from sloth.runtime.state_sync.pin_control_plane_in_lock import (
    Pin,
    build_pinned_login,
    describe_control_plane,
    read_cluster_pin,
    update_cluster_pin,
)
from sloth.runtime.state_sync.remember_ssh_key_access import has_authorized_keys, mark_user_key_used, uses_user_key
from sloth.runtime.state_sync.replica_sessions import Servers
from sloth.runtime.state_sync.store_keys_beside_backups import store_changed_keys
from sloth.state.export_file import Export
from sloth.state.lock_owner import EXPIRY

_HINT = "sloth explain state/unchecked"


@contextmanager
def sync_with_repository(context: GuardedRun, *, has_lock: bool) -> Iterator[None]:
    """Fetch the state before the run if necessary. After the run, update sloth.lock and the key file.

    Raises CaughtUp, SlothError.
    """
    if context.is_managed or context.command.lifecycle == "restores" or get_local_node_name():
        yield
        return
    fetch, before = _StateFetcher(context, has_lock=has_lock), context.record
    if is_record_blank(context.record):
        fetch.fetch_initial_state()
    elif context.record.founded:
        fetch.fetch_if_access_outdated()
    try:
        yield
    except (HostTakenError, ManyErrors) as failure:
        fetch.fetch_from_joined_hosts({error.where for error in flat([failure]) if isinstance(error, HostTakenError)})
        raise
    if has_lock:
        update_cluster_pin(context)
        store_changed_keys(context, before)


def is_record_blank(record: Record) -> bool:
    """Return whether the record owns nothing, as after an `up` that was refused."""
    has_machines = any(node.was_reached or node.host_keys or node.boot_key for node in record.nodes.values())
    return not (record.founded or has_machines or record.invitations or any(map(record.placements, record.providers)))


class _StateFetcher:
    """Fetches the state from control-plane nodes. Each public method raises CaughtUp if it has adopted a state replica."""

    def __init__(self, context: GuardedRun, *, has_lock: bool) -> None:
        self._context, self._has_lock = context, has_lock
        self._name = context.record.cluster
        self._pin: Pin = read_cluster_pin(context)
        # From the file itself: some commands add to the spec the hosts that have left it.
        pools = [pool for pool in context.loaded.raw["spec"]["pools"] if pool.get("role") == "control-plane"]
        self._hosts = {f"{pool['name']}-{host['name']}" for pool in pools for host in pool.get("hosts", ())}

    def fetch_initial_state(self) -> None:
        """Fetch the state for a computer without a record. Raises StateError if the cluster must not be treated as new."""
        context, lifecycle = self._context, self._context.command.lifecycle
        if not self._pin and lifecycle != "deletes":
            read_lock(lock_path(context.loaded))  # a damaged one may name the cluster
        if not self._pin and (lifecycle == "creates" or context.record.leases):
            return  # a new cluster's hosts get no further login; `fetch_from_joined_hosts` follows their inspection
        failures = self._fetch(self._hosts, self._pin)
        if not failures:
            return
        summary = f"this computer has no state of {self._name}, and could not fetch it"
        may_be_deleted = all(error.where not in self._hosts and _suggests_deleted_machine(error) for error in failures)
        # Without a record, `down` has its own guards.
        may_go_on = (lifecycle == "deletes" and not self._hosts) or (lifecycle == "creates" and may_be_deleted)
        is_refused = any(error.code == "connect/auth-refused" and error.where in self._hosts for error in failures)
        if is_refused or (self._pin and has_authorized_keys(context.loaded.spec) and not may_go_on):
            lines = [line for error in failures for line in (error.summary, error.detail) if line]
            lines.append("spec.host.authorizedKeys must have your key, and at a cloud spec.access.ssh your address")
            if any(error.code == "connect/auth-refused" for error in failures):
                summary += ": the SSH login was refused"
            refusal = StateError("state/unchecked", summary, detail="\n".join(lines), hint=_HINT)
            refusal.is_for_lack_of_access = any(error.code in ("connect/no-key", "connect/auth-refused") for error in failures)
            raise refusal
        context.options.user.warn(f"{summary}: {failures[0].summary}")
        if lifecycle == "creates":
            self._refuse_new_cluster()

    def _refuse_new_cluster(self) -> None:
        """Raise StateError instead of creating a cluster that sloth.lock lists.

        A cloud rejects a duplicate name only within one account.
        """
        context, exists = self._context, f"sloth.lock says that {self._name} exists"
        if all(registry.provider(pool.provider).runs_here for pool in context.loaded.spec.pools):
            return
        if not context.command.is_preview:
            detail = "if it was deleted, remove its entry under `clusters` in sloth.lock"
            raise StateError("state/unchecked", f"{exists}, so no second one was created", detail=detail, hint=_HINT)
        context.options.user.warn(f"{exists}, which stops `sloth up` from creating it again")

    def fetch_from_joined_hosts(self, nodes: Collection[str]) -> None:
        """Fetch the state from hosts that were meant for a new cluster but turn out to be nodes already."""
        if (hosts := self._hosts.intersection(nodes)) and is_record_blank(self._context.guard.state.record):
            self._fetch(hosts, {})

    def fetch_if_access_outdated(self) -> None:
        """Fetch the state if the repository names only control-plane nodes that the record lacks, or a newer SSH key.

        The state guard handles a failure.
        """
        context, record = self._context, self._context.record
        pin = self._pin if self._pin.get("id") == get_cluster_id(record) else {}
        known = describe_control_plane(record)
        knows_server = any(known.get(name) == way for name, way in pin.get("controlPlane", {}).items())
        keys = ["", *map(strip_key_comment, filter(None, (record.ssh_public_key, *record.ssh_retired_public)))]
        has_key = pin.get("sshKey", "") in keys or uses_user_key(context.options, record)
        if (knows_server and has_key) or any(record.node(name).joined for name in self._hosts):
            return
        for failure in self._fetch(self._hosts, pin)[:1]:
            context.options.user.warn(f"no newer state was fetched: {failure.summary}")

    def _fetch(self, hosts: Collection[str], pin: Pin) -> list[SlothError]:
        """Fetch a newer state from the nodes, and return the failures. There are none if nodes respond with nothing newer."""
        context, own = self._context, self._context.guard.state.record
        with closing(Servers(context.transport, context.adapters.stop)) as servers:
            failures = [*self._add_host_logins(servers, hosts), *self._add_pinned_logins(servers, pin)]
            if not servers.logins:
                return failures
            inspect_call = Caller(computer=derive_computer_id(context.options), description="", expiry=EXPIRY).call("look")
            servers.call(dict.fromkeys(servers.logins, inspect_call), waits=True)
            context.adapters.stop.check()
            heads = {node: report.head for node, report in servers.reports.items() if report.head.run}
            if not heads:
                return [*failures, *filter(None, servers.failures.values()), *map(_no_replica_error, servers.reports)]
            ahead = [node for node, head in heads.items() if not own.history.includes(head.run, head.saves)]
            try:
                copies = fetch_replicas(servers, ahead, self._name)
            except StateError as error:
                if error.code != "state/other-cluster":
                    raise
                return [error]
        for copy in copies:
            if is_record_blank(own) or is_descendant(copy.record, own):
                raise self._adopt_replica(copy, own)
        return [build_divergence_error(own, copy.record) for copy in copies]

    def _add_host_logins(self, servers: Servers, hosts: Collection[str]) -> Iterator[SlothError]:
        """Add the logins of existing hosts to `servers`. Yield an error for each host that has no usable login."""
        context, spec = self._context, self._context.loaded.spec
        for pool in (pool for pool in spec.pools if hosts and pool.hosts and pool.role == "control-plane"):
            for machine in make_machines(context, pool.provider, quiet=True).survey():
                if machine.name not in hosts or not machine.address:
                    continue
                lease = Lease(
                    name=machine.name, pool=pool.name, role=pool.role, provider=pool.provider, mesh_address="", pod_cidr=""
                )
                try:
                    login = build_node_login(
                        Node(lease=lease, machine=machine), Record(cluster=self._name), spec, context.options.user
                    )
                except SlothError as error:
                    yield error
                    continue
                if login.host_keys or login.host_authorities:
                    servers.use(login)
                else:
                    yield _unknown_host_key_error(login)

    def _add_pinned_logins(self, servers: Servers, pin: Pin) -> Iterator[SlothError]:
        """Add the logins of the machines in sloth.lock to `servers`. Yield an error for each one that has no usable key."""
        options, record = self._context.options, self._context.record
        key = record.ssh_key if record.founded and not uses_user_key(options, record) else None
        for name, way in pin.get("controlPlane", {}).items():
            if key or has_authorized_keys(self._context.loaded.spec):
                servers.use(with_user_ssh_keys(build_pinned_login(name, way, key), options.user))
            else:
                yield StateError("state/unchecked", f"sloth.lock names {name}, but spec.host.authorizedKeys is empty", hint=_HINT)

    def _adopt_replica(self, copy: Export, own: Record) -> CaughtUp:
        options, store = self._context.options, self._context.guard.state.store
        with ExitStack() as stack:
            if not self._has_lock:
                store.lock("state-refresh")
                stack.callback(store.unlock)
            if (store.load() or own).revision == own.revision:  # else another command of this computer was faster
                if copy.record.ssh_public_key != own.ssh_public_key and has_authorized_keys(self._context.loaded.spec):
                    mark_user_key_used(options, copy.record)
                if is_record_blank(own):  # a refused `up` has noted its spec as applied, which could lift `protect`
                    forget_spec_location(data_root(options), self._name)
                adopt_replica(options, store, copy, asks=self._has_lock and self._context.command.merges_state)
        summary = f"{self._name}: fetched its state after {copy.record.history.describe()}"
        options.user.notify(summary)
        return CaughtUp("state/caught-up", summary, hint="run the same command again")


def _suggests_deleted_machine(error: SlothError) -> bool:
    """Return whether the address is unreachable or has another host key.

    A machine that refuses a login has shown the pinned key.
    """
    return is_silence(error) or error.code == "connect/host-key-mismatch"


def _no_replica_error(node: str) -> StateError:
    summary = f"{node} is a node without a state replica, which `sloth up` stores from the computer that has it"
    return StateError("state/unchecked", summary, where=node, hint=_HINT)


def _unknown_host_key_error(login: Login) -> StateError:
    summary = f"{login.node}: neither `hostKey` in the spec nor known_hosts has the host key of {login.address}"
    return StateError("state/unchecked", summary, where=login.node, hint=_HINT)
