"""Creates the adapter through which a run manages the machines of one provider."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from functools import partial

from sloth import registry
from sloth.clouds.resolve_firewall_sources import list_node_managed_providers
from sloth.contracts.cloud_plugin_base import DEFAULT_LOGIN, Cloud
from sloth.contracts.provider import Ends, Machines, MakesMachines, RecallsHosts, Stops
from sloth.contracts.state_backend_protocols import State
from sloth.errors import InternalError, SlothError
from sloth.model.maintenance_settings import get_local_node_name
from sloth.model.saved_cluster_state import Record
from sloth.runtime.find_version_lock_file import read_pinned_images
from sloth.runtime.load_spec_and_state import data_root, state_address
from sloth.runtime.machines_from_state import RecordedMachines, has_recorded_machines
from sloth.runtime.pulumi import cloud_machines
from sloth.runtime.run_context_protocol import OpenRun

MISSING_REQUIREMENT_CODES = ("engine/no-cli", "engine/no-plugin", "cloud/no-sdk", "cloud/no-credentials", "credentials/")


def make_machines(context: OpenRun, provider: str, *, quiet: bool = False) -> Machines:
    """Create the provider's adapter. Fall back to the record if this computer lacks a requirement. Raises SlothError."""
    is_equipped = not get_local_node_name() or provider in list_node_managed_providers(context.loaded.spec)
    if (context.command.needs_provider and is_equipped) or not has_recorded_machines(context.record, provider):
        return _make_adapter(context, provider, quiet=quiet)
    plugin = registry.provider(provider)
    if plugin.runs_here and get_local_node_name():
        summary = f"a node cannot manage the machines of provider {provider}"
        reason = InternalError("plugin/no-machines", summary, hint="run the command on the computer that has them")
        return RecordedMachines(context, provider, reason)
    try:
        machines = _make_adapter(context, provider, quiet=quiet)
        if isinstance(plugin, Cloud) and plugin.finds_login and plugin.name_login(context.loaded.spec) == DEFAULT_LOGIN:
            _try_login(machines)
    except SlothError as error:
        if not error.code.startswith(MISSING_REQUIREMENT_CODES):
            raise
        return RecordedMachines(context, provider, error)
    return machines


def require_provider(context: OpenRun, provider: str) -> None:
    """If the run uses recorded machines because the provider is unavailable, raise the error that caused the fallback."""
    machines = context.machines(provider) if has_recorded_machines(context.record, provider) else None
    if isinstance(machines, RecordedMachines):
        raise machines.reason


def warn_if_provider_not_queried(context: OpenRun, machines: Machines) -> None:
    if isinstance(machines, RecordedMachines):
        text = f"{machines.provider} was not queried, so its machines are as last recorded"
        context.options.user.warn(f"{text}: {machines.reason.summary}")


def _try_login(machines: Machines) -> None:
    """Let the cloud's plugin look for credentials by listing the machines. The adapter caches the list for the run."""
    try:
        machines.survey()
    except BaseException:
        if isinstance(machines, Ends):
            machines.end()
        raise


def _load_record(context: OpenRun, state: State) -> Record | None:
    """Load the saved state. A dry run saves nothing, so add its pending change, which names the spare and replaced nodes."""
    record = state.load()
    return replace(record, goal=context.record.goal) if record and context.rehearsal else record


def _make_adapter(context: OpenRun, provider: str, *, quiet: bool) -> Machines:
    plugin, adapters = registry.provider(provider), context.adapters
    if isinstance(plugin, MakesMachines):
        made = plugin.machines(context.loaded.spec, (lambda _event: None) if quiet else adapters.emit, context.delivery)
        if isinstance(made, RecallsHosts):
            made.recall({name: node.host for name, node in context.record.nodes.items() if node.host and node.was_reached})
        return made
    if isinstance(plugin, Cloud):
        return cloud_machines(
            plugin,
            context.loaded.spec,
            root=data_root(context.options),
            state=state_address(context.options, context.loaded.spec.name),
            emit=adapters.emit,
            stop=adapters.stop,
            record=partial(_load_record, context, adapters.state),
            pinned=read_pinned_images(context.loaded, plugin.name),
            before_change=partial(context.guard.before_change, may_be_unchecked=True),  # it may have to open the way
        )
    raise InternalError("plugin/no-machines", f"provider {plugin.name} cannot create machines", hint="report it to its author")


def are_all_stopped(providers: Iterable[Machines], record: Record) -> bool:
    """Return whether every node is stopped at one of these providers, and `sloth start` can start it."""
    try:
        stopped = {each.name for made in providers if isinstance(made, Stops) for each in made.survey() if not each.running}
    except SlothError:
        return False
    return bool(record.leases) and all(lease.name in stopped for lease in record.leases)
