"""Ensures that an overlay stays with its cluster, and lists the secrets that an environment shares with the main cluster."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from sloth.clouds.resolve_firewall_sources import list_node_managed_clouds
from sloth.errors import UsageError
from sloth.model.common_command_options import OVERLAY_FOLDER, Options
from sloth.model.saved_cluster_state import Record
from sloth.runtime.find_spec_files import find_spec_files, peek_spec
from sloth.runtime.list_file_and_env_references import list_references
from sloth.runtime.load_spec_and_state import data_root, load
from sloth.runtime.spec_location import list_applied_files, list_relative_spec_paths

if TYPE_CHECKING:
    from sloth.config.load import Loaded


def refuse_other_cluster(options: Options) -> None:
    """Raise UsageError if `--env` and `--cluster` select different clusters."""
    head = peek_spec(find_spec_files(options), options.env)
    if options.cluster == head.main:
        load(options)  # only the state can tell
    elif head.name not in ("", options.cluster):
        summary = f"--cluster names {options.cluster}, but --env {options.env} selects {head.name}: nothing was changed"
        raise UsageError("usage/other-cluster", summary, hint="use only one of the two options")


def refuse_omitted_overlays(options: Options, loaded: Loaded, record: Record) -> None:
    """Raise UsageError if the run would undo an applied overlay that still exists, unless `--file` lists the files."""
    spec, given = Path(loaded.files[0]), list_relative_spec_paths(loaded.files)
    if options.files or not (record.founded and spec.is_file()):
        return
    for name in list_applied_files(data_root(options), record)[1:]:
        if name not in given and (file := spec.parent / name).is_file():
            option = f"--env {file.stem}" if file.parent.name == OVERLAY_FOLDER else f"--file {spec.name} --file {name}"
            raise UsageError(
                "usage/other-cluster",
                f"{record.cluster} was last applied with the overlay {name}, which is left out: nothing was changed",
                detail=f"To apply the spec without the overlay, pass --file {spec.name}.",
                hint=f"add {option}",
            )


def describe_inherited_secrets(loaded: Loaded, record: Record) -> list[str]:
    """Name the secrets that a running environment has read from the main cluster's variables and files."""
    applied = {(each.kind, each.target) for each in list_references(record.document)} if record.founded else set()
    shared = []
    for own, reference in loaded.environment.replaced.items():
        ((kind, source),) = reference.items()
        target = source[0] if kind == "command" else source
        if (kind, target) in applied and applied.isdisjoint({("env", own), ("file", own)}):
            shared.append(f"{kind} {target} (now {own})")
    for cloud in list_node_managed_clouds(loaded.spec) if record.round_key else ():
        logins = [f"providers.{cloud.name}.{each.option}" for each in cloud.credentials if each.secret and each.needed]
        if logins and all(map(loaded.environment.inherits_option, logins)):
            shared.append(f"the login of {cloud.name} (now spec.{logins[0]} in the overlay)")
    text = f"{record.cluster} has the main cluster's secrets until you give it its own: {', '.join(shared)}"
    return [text] if shared else []
