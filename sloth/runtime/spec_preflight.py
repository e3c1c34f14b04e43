"""Finalizes and checks a run's spec before the first phase, and collects the warnings about that spec."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sloth import registry
from sloth.config.diff_against_applied_spec import format_extra_edits_warning, list_node_edits
from sloth.config.load import load_recorded_spec
from sloth.errors import ConfigError
from sloth.model.command_preconditions import Command
from sloth.model.common_command_options import Options
from sloth.model.detect_nftables_bypass import may_bypass_nftables
from sloth.model.kubernetes_version_rules import format_minor_version, parse_version_numbers
from sloth.model.progress_event_types import Event
from sloth.model.saved_cluster_state import Record
from sloth.phases.kubernetes.immutable_fields import (
    list_setting_change_warnings,
    refuse_bypassed_filter,
    refuse_immutable_changes,
    refuse_widened_reach,
)
from sloth.runtime.collect_addon_warnings import check_addons
from sloth.runtime.kubernetes_version import find_current_minor, list_distribution_versions, untested_warnings, with_current_minor
from sloth.runtime.refuse_wrong_spec import check_spec_location, list_spec_conflict_warnings
from sloth.runtime.spec_overlay_checks import describe_inherited_secrets, refuse_omitted_overlays
from sloth.versions.removed_settings import find_removed_settings

if TYPE_CHECKING:
    from sloth.config.load import Loaded
    from sloth.engine.adapters import Adapters


def finalize_spec(options: Options, loaded: Loaded, record: Record, command: Command, *, changes: bool) -> Loaded:
    """Give a spec without a version the cluster's minor, and refuse changes of immutable fields. Raises SlothError."""
    loaded = check_spec_location(options, with_current_minor(loaded, record), record, changes=changes)
    refuse_immutable_changes(record, loaded.raw, registry.distribution(loaded.spec.kubernetes.distribution), command)
    return loaded


def with_offered_minor(options: Options, loaded: Loaded, record: Record, adapters: Adapters) -> Loaded:
    """Choose a minor version that the managed service or mirror offers, if a new cluster's spec names no version.

    Raises SlothError.
    """
    kubernetes = loaded.spec.kubernetes
    if not loaded.omits_version or find_current_minor(record, loaded.files[0], kubernetes.distribution):
        return loaded
    default = kubernetes.version
    source, minors = _list_offered_minors(options, loaded, record, adapters)
    offered = sorted(minors, key=parse_version_numbers)
    if default in offered or not offered:
        return loaded
    older = [minor for minor in offered if parse_version_numbers(minor) < parse_version_numbers(default)]
    chosen = older[-1] if older else offered[0]
    adapters.emit(Event(kind="warning", title=f"{source} does not offer Kubernetes {default}: using {chosen}"))
    return loaded.with_version(chosen)


def _list_offered_minors(options: Options, loaded: Loaded, record: Record, adapters: Adapters) -> tuple[str, list[str]]:
    """Return the name of the managed service or mirror that limits the versions, and its minors. No minors means no limit."""
    distribution = loaded.spec.kubernetes.distribution
    if service := registry.managed(distribution):  # it gets a minor weeks after the release, region by region
        from sloth.runtime.set_up_managed_cluster_access import build_managed_service

        return service.title, list(build_managed_service(options, loaded, record, adapters).versions())
    from sloth.runtime.read_mirror_versions import read_mirror_index

    return "the mirror", [
        format_minor_version(version) for version in list_distribution_versions(read_mirror_index(loaded.spec), distribution)
    ]


def collect_spec_warnings(options: Options, loaded: Loaded, record: Record, command: Command) -> list[str]:
    """Return the warnings with which a run starts. Raises ConfigError for an addon or a setting that cannot work."""
    spec = loaded.spec
    refuse_bypassed_filter(record, spec, command)
    if record.founded and record.document and spec.mesh.clients and may_bypass_nftables(spec):
        refuse_widened_reach(load_recorded_spec(record.document).spec, spec, command)
    warnings = list_spec_conflict_warnings(options, loaded, record, command)
    if command.applies_addons:
        refuse_omitted_overlays(options, loaded, record)
        warnings += describe_inherited_secrets(loaded, record)
    creates = command.lifecycle == "creates"
    # What is untested was said when this spec was first applied.
    names_untested = options.verbose or not creates or not record.kubeconfig or record.document != loaded.raw
    if creates:
        _refuse_removed_settings(loaded, record)
        _refuse_even_control_plane(loaded, record)
        warnings += list_setting_change_warnings(record, loaded.raw, registry.distribution(spec.kubernetes.distribution))
        if names_untested:
            warnings += untested_warnings(spec, spec.kubernetes.version)
    if command.applies_addons and not creates and (edits := list_node_edits(record.document, record.nodes_document)):
        warnings.append(
            format_extra_edits_warning(edits)
        )  # it prepares all nodes, and only some may have the spec of the last `up`
    return [*warnings, *check_addons(spec, record, command, names_untested=names_untested)]


def _refuse_even_control_plane(loaded: Loaded, record: Record) -> None:
    """Raise ConfigError if a new cluster has an even number of control-plane nodes.

    This happens if the first `up` was interrupted and the spec then lost a node, which was never retired.
    """
    total = sum(pool.count for pool in loaded.spec.pools if pool.role == "control-plane")
    if total and total % 2 == 0 and not record.founded:
        summary = f"a new cluster cannot have {total} control-plane nodes"
        raise ConfigError("config/control-plane-count", summary, where="spec.pools", hint=f"change the number to {total + 1}")


def _refuse_removed_settings(loaded: Loaded, record: Record) -> None:
    """Raise ConfigError for a setting that would keep a component of the cluster's version from starting."""
    version = record.kubernetes_version if record.founded else ""
    problems = find_removed_settings(loaded.spec, version or loaded.spec.kubernetes.version)
    if problems:
        raise ConfigError(
            "kubernetes/removed-setting",
            "a component would not start with these settings: nothing was changed",
            detail="\n".join(problems),
            where=str(loaded.files[0]),
            hint="remove them from the spec",
        )
