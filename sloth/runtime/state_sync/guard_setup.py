"""Gives a run its guards against an outdated state and against replaced secrets."""

from __future__ import annotations

import hashlib
import socket
from collections.abc import Collection, Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from functools import partial

from sloth import registry
from sloth.contracts.lifecycle import HasKubectl
from sloth.errors import Interrupted, ManyErrors, SlothError
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.manifests.encrypt_history_secrets import RecordSeal
from sloth.manifests.source_pins import SourcePins
from sloth.model.common_command_options import Options
from sloth.node_setup.state_copy import Caller
from sloth.runtime.allow_own_ip_in_firewall import reallow_recorded_address
from sloth.runtime.find_version_lock_file import lock_path, spec_folder
from sloth.runtime.load_spec_and_state import data_root
from sloth.runtime.run_context_protocol import OpenRun
from sloth.runtime.state_sync.compare_and_update_replicas import NodeGuard, RunTraits
from sloth.runtime.state_sync.control_plane_finder import ControlPlaneFinder
from sloth.runtime.state_sync.outdated_state_guard import StateGuard
from sloth.runtime.state_sync.refuse_outdated_secrets import can_restore_secret
from sloth.runtime.state_sync.replica_sessions import Servers
from sloth.state.lock_owner import EXPIRY, get_pid_namespace_id, make_current_owner


def make_state_guard(context: OpenRun, *, changes: bool, rehearses: bool, quiet: bool, silent: Collection[str]) -> StateGuard:
    """Create the state guard, and insert it between the run and its adapters."""
    adapters = context.adapters
    traits = RunTraits(
        verb=adapters.verb,
        changes=changes,
        needs_newest=changes or rehearses,
        restarts=rehearses or not quiet,
        needs_no_server=not context.command.gate.needs_control_plane,
        restores=context.command.lifecycle == "restores",
        merges=changes and context.command.merges_state,
        silent=frozenset(silent),
    )
    guard = _make_managed_guard(context, traits) if context.is_managed else _make_node_guard(context, traits)
    state = guard.state if changes else adapters.state
    context.adapters = replace(adapters, guard=guard, state=state, transport=guard.watch(adapters.transport))
    if changes and isinstance(guard, NodeGuard) and any(pool.autoscale for pool in context.loaded.spec.pools):
        from sloth.runtime.state_sync.lend_lock_to_autoscaler import Lender

        context.adapters = replace(context.adapters, lender=Lender(context, guard))
    return guard


def make_addon_fetcher(context: OpenRun, seal: RecordSeal) -> ExternalAddons:
    """Make the reader of the addons' sources and secrets."""
    loaded, may_put_back = context.loaded, partial(can_restore_secret, context)
    pins = SourcePins(lock_path(loaded), write=context.rehearsal is None and not context.command.is_preview)
    replaced = loaded.environment.replaced
    return ExternalAddons(spec_folder(loaded), pins, loaded.spec, context.warn, replaced, seal=seal, may_restore=may_put_back)


@contextmanager
def guarded_by(guard: StateGuard, *, needs_newest: bool) -> Iterator[None]:
    """Close the guard when the run ends. The guard's refusal replaces other errors, because an outdated state may cause them."""
    with closing(guard):
        try:
            yield
        except Interrupted:
            raise
        except (SlothError, ManyErrors):
            if needs_newest:
                guard.ask_cluster()
            guard.check()
            raise
        guard.finish()


def is_idle_up(context: OpenRun) -> bool:
    """Return whether this is an `up` that has nothing to do according to the state.

    Such a run detects a newer state during its inspection.
    """
    record = context.record
    return context.command.inspects_first and record.goal is None and record.document == dict(context.loaded.raw)


def derive_computer_id(options: Options) -> str:
    """Return an ID for this computer and state store. Runs share the ID only if the store's own lock keeps them apart."""
    parts = (socket.gethostname(), get_pid_namespace_id(), options.state or data_root(options).resolve())
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:12]


def _make_managed_guard(context: OpenRun, traits: RunTraits) -> StateGuard:
    from sloth.runtime.state_sync.managed_cluster_guard import ManagedGuard  # the Kubernetes client is slow to import

    return ManagedGuard(context, traits) if traits.needs_newest else StateGuard(context.adapters.state, context.record)


def _make_node_guard(context: OpenRun, traits: RunTraits) -> NodeGuard:
    distribution = registry.distribution(context.loaded.spec.kubernetes.distribution)
    caller = Caller(
        computer=derive_computer_id(context.options),
        description=make_current_owner(traits.verb).in_words(),
        expiry=EXPIRY,
        kubectl=distribution.kubectl() if isinstance(distribution, HasKubectl) else "",
        # In a drill or after `down`, the first member comes with the backup's data, and the Lease of the run that made it.
        evicts=traits.restores and not context.record.founded,
        borrows=context.command.borrows_lock,
    )
    return NodeGuard(
        context.options,
        context.adapters.state,
        context.record,
        traits=traits,
        servers=Servers(context.transport, context.adapters.stop),
        caller=caller,
        finder=ControlPlaneFinder(context),
        readmit=partial(reallow_recorded_address, context, context.record),
    )
