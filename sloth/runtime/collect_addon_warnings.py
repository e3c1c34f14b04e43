"""Collects the warnings about addons and bundled components that a run shows before it changes anything."""

from __future__ import annotations

from sloth.addon_manager.spec_warnings import list_addon_warnings, list_component_removal_warnings, list_network_policy_warnings
from sloth.addon_manager.validate_metallb_addresses import describe_removed_addresses
from sloth.config.load import load_recorded_spec
from sloth.model.bundled_components import BUNDLED
from sloth.model.command_preconditions import Command
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec


def check_addons(spec: ClusterSpec, record: Record, command: Command, *, names_untested: bool = True) -> list[str]:
    """Return the warnings of a run. Raises ConfigError if an addon cannot work, or would delete a bundled component."""
    version = record.kubernetes_version or spec.kubernetes.version
    warnings = list_addon_warnings(spec, version, names_untested=names_untested) if command.applies_addons else []
    keeps_metallb = "metallb" in record.addons and any(entry.name == "metallb" and entry.enabled for entry in spec.addons)
    if command.applies_spec and keeps_metallb and record.document:
        warnings += describe_removed_addresses(load_recorded_spec(record.document).spec, spec)
    if not command.applies_spec or spec.kubernetes.distribution not in BUNDLED:
        return warnings
    if record.founded and record.document:
        warnings += list_component_removal_warnings(load_recorded_spec(record.document).spec, spec, version)
    if record.founded or command.lifecycle == "restores":
        warnings += list_network_policy_warnings(spec, record)
    return warnings
