"""Loads the cluster that a subcommand works on, with the addons of its spec."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from sloth.errors import UsageError
from sloth.model.common_command_options import Options
from sloth.runtime.confirmation import make_confirm
from sloth.runtime.find_version_lock_file import spec_folder

if TYPE_CHECKING:
    from sloth.config.load import Loaded
    from sloth.model.cluster_run_snapshot import Cluster
    from sloth.model.saved_cluster_state import Record
    from sloth.model.spec import AddonSpec


def load_cluster_if_named(options: Options) -> tuple[Loaded | None, Record | None]:
    """Return the cluster's spec and state, or (None, None) without a spec file."""
    from sloth.runtime.find_spec_files import is_cluster_selected

    return load_spec_and_record(options) if is_cluster_selected(options) else (None, None)


def load_spec_and_record(options: Options, edited: Loaded | None = None) -> tuple[Loaded, Record | None]:
    """Return the cluster's spec, including the default addons, and the cluster's state. Raises SlothError."""
    from sloth.runtime.fetch_node_artifacts import with_default_addons
    from sloth.runtime.fetch_state import fetch_if_missing
    from sloth.runtime.load_spec_and_state import load_selected_spec, state_of

    loaded = edited or load_selected_spec(options)
    fetch_if_missing(options, loaded.spec.name)
    record = state_of(options, loaded.spec.name).load()
    return with_default_addons(loaded, record), record


def with_consent(cluster: Cluster, options: Options, *, yes: bool, lose_volumes: bool) -> Cluster:
    """Return the cluster with the user's consent to the losses that addon changes cause."""
    return replace(cluster, lose_volumes=lose_volumes, confirm=make_confirm(options.user, yes=yes))


def load_with_addons(options: Options, names: Sequence[str], edited: Loaded | None = None) -> Loaded:
    """Return the spec that was last applied to the nodes, with the addons replaced by the spec file's addons.

    Other changes in the spec file are therefore not applied along with the addons. Raises UsageError, ConfigError.
    """
    from sloth.addon_manager.definition import is_in_catalogue
    from sloth.config.load import load_recorded_spec
    from sloth.runtime.applied_spec import with_addons_of

    loaded, record = load_spec_and_record(options, edited)
    if record is None or not record.founded:
        raise UsageError("addons/no-cluster", f"{loaded.spec.name} does not exist yet", hint="sloth up")
    unknown = [name for name in names if all(name != addon_spec.name for addon_spec in loaded.spec.addons)]
    if unknown:
        raise UsageError(
            "addons/not-in-spec",
            f"{', '.join(unknown)} is not in spec.addons",
            detail=f"in the spec: {', '.join(addon_spec.name for addon_spec in loaded.spec.addons) or 'none'}",
            hint=f"sloth addons add {unknown[0]}" if is_in_catalogue(unknown[0]) else "sloth addons list",
        )
    document = with_addons_of(record.nodes_document, loaded.raw)
    applied = load_recorded_spec(document, spec_folder(loaded))
    addons = tuple(replace(entry, is_selected=entry.name in names) for entry in applied.spec.addons)
    return replace(applied, spec=replace(applied.spec, addons=addons), files=loaded.files)


def with_entry(loaded: Loaded, entry: AddonSpec) -> Loaded:
    """Return the spec with `entry` replacing the addon of the same name. The document that the state saves is unchanged."""
    addons = tuple(entry if other.name == entry.name else other for other in loaded.spec.addons)
    return replace(loaded, spec=replace(loaded.spec, addons=addons))


def list_changes(cluster: Cluster) -> list[str]:
    """Return a line for each object that a dry run of addons reports as changing, and for each loss that needs no consent."""
    lines = []
    for plan in cluster.addon_plans.values():
        lines += [f"{plan.name}: {change.action} {change.title}" for change in plan.changes]
        lines += [f"{plan.name}: {loss.text}" for loss in plan.losses if not loss.needs]
    return lines
