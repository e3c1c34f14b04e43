"""Finds and loads the spec and the state that the common command-line options select.

Commands get everything from this module. Heavy modules are imported inside functions.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from sloth.add_options_to_hints import suggest_init_command
from sloth.errors import SlothError, UsageError, is_lack_of_access
from sloth.files.path_exists import is_file
from sloth.model.common_command_options import Options
from sloth.model.maintenance_settings import RUN_FOLDER, get_local_node_name
from sloth.model.spec import ClusterSpec
from sloth.runtime.find_spec_files import DEFAULT_SPEC as DEFAULT_SPEC  # noqa: PLC0414
from sloth.runtime.find_spec_files import SpecHead, find_spec_files, peek_spec, search_upward
from sloth.runtime.write_audit_log import set_audited_cluster

if TYPE_CHECKING:
    from sloth.config.load import Loaded
    from sloth.contracts.state_backend_protocols import StoredState
    from sloth.model.saved_cluster_state import Record


def data_root(options: Options) -> Path:
    """Return sloth's data directory on this machine.

    It holds the records that are not shared, the key, operation logs and logs.
    """
    from sloth.files.data_and_cache_directories import data_dir

    return data_dir(options.state_dir)


def git_cache_dir(options: Options, cluster: str) -> Path:
    """The folder with sloth's own copy of a cluster's Git repository."""
    return data_root(options) / "git" / cluster


def load(options: Options, *, offline: bool = False, texts: Mapping[str, bytes] | None = None) -> Loaded:
    """Load the spec that the options or the current directory select. With `offline`, no bucket is contacted.

    Raises SlothError.
    """
    loaded = load_files(options, require_spec_files(options), options.env, offline=offline, texts=texts)
    if options.cluster not in ("", loaded.spec.name):
        raise UsageError(
            "usage/other-cluster",
            f"--cluster names {options.cluster}, but this command works from the spec file, which is of {loaded.spec.name}",
            where=str(loaded.files[0]),
            hint=_use_file_hint(options.cluster),
        )
    for text in loaded.warnings:
        options.user.warn(text)
    if not (offline or options.state) and (loaded.spec.state or _find_local_address(options, loaded.spec.name)):
        from sloth.runtime.state_move import reconcile_state_address

        reconcile_state_address(options, loaded.spec)
    return loaded


def load_for_display(options: Options) -> Loaded:
    """Load the spec for display, even if the cluster's state is not accessible. Raises SlothError."""
    try:
        return load(options)
    except SlothError as error:
        if not is_lack_of_access(error):
            raise
        options.user.warn(f"the cluster's own versions are not shown: {error.summary}")
        return load(options, offline=True)


def load_files(
    options: Options,
    files: Sequence[Path | str],
    env: str | None = None,
    *,
    offline: bool = False,
    texts: Mapping[str, bytes] | None = None,
) -> Loaded:
    """Load a spec from `files`. A spec without a version gets its cluster's. With `offline`, no bucket is contacted.

    Raises SlothError.
    """
    from sloth.config.load import load as load_spec

    return load_spec(files, env=env or None, texts=texts, kept=_RecordLookup(options, files[0], offline))


@dataclass(frozen=True)
class _RecordLookup:
    """Implements `sloth.config.downgrade_errors_to_warnings.Kept` by reading the cluster's record."""

    options: Options
    spec_file: Path | str
    offline: bool

    def kept_minor(self, cluster: str, distribution: str) -> str:
        from sloth.runtime.kubernetes_version import find_current_minor

        return find_current_minor(self._read(cluster), self.spec_file, distribution)

    def applied_document(self, cluster: str) -> Mapping[str, Any]:
        record = self._read(cluster)
        return record.document if record and record.leases else {}

    def find_backup_location(self, cluster: str) -> str:
        record = self._read(cluster)
        return str(record.document.get("spec", {}).get("backup", {}).get("to", "")) if record else ""

    def keeps_overlay(self, cluster: str, file: str, derived: str) -> bool:
        """Return whether the overlay `file` was applied to `cluster`.

        Raises SlothError if that is unknown, because a guess would change the main cluster or create a second one.
        """
        from sloth.runtime.find_version_lock_file import peek_lock
        from sloth.runtime.spec_location import list_applied_files, list_relative_spec_paths

        if self.options.selects_main or (self.offline and _is_state_remote(self.options, cluster)):
            return self.options.selects_main
        try:
            record = _open_state(self.options, cluster).load()
        except SlothError as error:
            if self.offline or self._read(derived):  # its pipeline needs no access to the main cluster
                return False
            error.detail = f"{error.detail}\n{file} sets no metadata.name, so sloth needs the state of {cluster}.".strip()
            raise
        applied = list_applied_files(data_root(self.options), record) if record else []
        lock = peek_lock(self.spec_file)
        exists = record.founded if record and record.leases else not self.offline and lock.cluster(cluster)
        if exists and not applied and not (self._read(derived) or lock.cluster(derived)):
            raise UsageError(
                "usage/other-cluster",
                f"sloth cannot tell whether {file} was applied to {cluster}: nothing was changed",
                hint=f"set metadata.name in {file}: {derived} for a separate cluster, or else {cluster}",
            )
        return list_relative_spec_paths([str(self.spec_file), file])[1] in applied[1:]

    def _read(self, cluster: str) -> Record | None:
        return None if self.offline and _is_state_remote(self.options, cluster) else peek_record(self.options, cluster)


def list_installed_addons(options: Options, spec: ClusterSpec) -> list[str]:
    """Return the names of a cluster's installed addons.

    If the state is remote, assume that all the spec's addons are installed.
    """
    if _is_state_remote(options, spec.name):
        return [addon.name for addon in spec.addons]
    record = peek_record(options, spec.name)
    return list(record.addons) if record else []


def peek_local_record(options: Options, cluster: str) -> Record | None:
    """Read a record if that needs no network."""
    return None if not cluster or _is_state_remote(options, cluster) else peek_record(options, cluster)


def _is_state_remote(options: Options, cluster: str) -> bool:
    address = options.state or _find_local_address(options, cluster)
    if address is None:
        address = _peek_selected_spec(options).state
    in_bucket = "://" in address and not address.startswith("file://")
    return in_bucket or bool(os.environ.get("SLOTH_SECRETS_PROVIDER"))


def peek_record(options: Options, cluster: str) -> Record | None:
    """Read a cluster's record, or return None if that fails. Every run reads the record again and reports the error then."""
    if not (options.state or (data_root(options) / "clusters" / cluster).is_dir() or _peek_selected_spec(options).state):
        return None
    try:
        return state_of(options, cluster).load()
    except SlothError:
        return None


def require_spec_files(options: Options) -> tuple[Path, ...]:
    """Return the files of the spec that the options or the folder select. Raises UsageError if there is none."""
    files = find_spec_files(options)
    if not files:
        hint = _use_file_hint(options.cluster) if options.cluster else suggest_init_command("ls -ld sloth.yaml")
        foreign = search_upward()
        detail = f"{foreign} belongs to another user: if you trust it, name it with --file" if foreign else ""
        summary = "no sloth.yaml in this directory or above, and --file is not set"
        raise UsageError("usage/no-spec", summary, detail=detail, hint=hint)
    hidden = files[0].with_suffix(".yml") if not options.files and files[0].name == DEFAULT_SPEC.name else None
    if hidden and is_file(hidden) and not hidden.samefile(files[0]):
        options.user.warn(f"{hidden} is ignored, because {files[0].name} is beside it")
    return files


def _use_file_hint(cluster: str) -> str:
    return f"use --file with the spec of {cluster} in place of --cluster"


def make_default_spec() -> Loaded:
    """Return the spec that `sloth init` would write, for commands that also work without a spec."""
    import yaml

    from sloth.config.load import load_recorded_spec
    from sloth.config.starter_specs import render_starter_spec

    return load_recorded_spec(yaml.safe_load(render_starter_spec("demo")))


def load_selected_spec(options: Options) -> Loaded:
    """Load the spec from its file or, with `--cluster`, from that cluster's record."""
    from sloth.config.load import load_recorded_spec

    if not options.cluster:
        return load(options)
    record = state_of(options, options.cluster).load()
    if record is None or not record.document:
        raise UsageError(
            "usage/unknown-cluster",
            f"cluster `{options.cluster}` not found in {state_address(options, options.cluster) or data_root(options)}",
            detail=f"known: {', '.join(list_cluster_names(options)) or 'none'}",
            hint="sloth state list",
        )
    if get_local_node_name() and Path.cwd() == Path(RUN_FOLDER, "spec"):  # anew at each start, since the round may have caught up
        from sloth.runtime.write_spec_from_state import write_recorded_spec

        return write_recorded_spec(record, Path.cwd(), record.nodes_document)
    return load_recorded_spec(record.nodes_document, find_spec_folder(options, options.cluster))


def find_spec_folder(options: Options, cluster: str) -> Path | None:
    """Return the folder in which the relative paths of a recorded spec start; None if its file is unknown."""
    from sloth.runtime.spec_location import find_spec_location

    if location := find_spec_location(data_root(options), cluster):
        return Path(location.files[0]).resolve().parent
    return find_spec_files(options)[0].resolve().parent if _peek_selected_spec(options).may_select(cluster) else None


def cluster_name(options: Options) -> str:
    """Name of the cluster that the options select."""
    return options.cluster or load(options).spec.name


def list_cluster_names(options: Options, *, deleted: bool = False) -> list[str]:
    """Return the names of all clusters. With `deleted`, include deleted clusters that had backups.

    Raises UsageError or StateError.
    """
    from sloth.state.backends import list_clusters_at

    root = data_root(options)
    names = list_clusters_at(options.state, root)
    if not options.state and (shared := _peek_selected_spec(options).state):
        try:
            names = sorted({*names, *list_clusters_at(shared, root)})
        except SlothError as error:
            options.user.warn(f"the clusters in spec.state are not listed: {error.summary}")
    return names if deleted else [name for name in names if not _is_deleted(options, name)]


def _is_deleted(options: Options, cluster: str) -> bool:
    from sloth.state.backends import open_state_store

    with suppress(SlothError):  # one bucket that does not answer hides no cluster
        state = open_state_store(state_address(options, cluster), data_root(options), cluster)
        return state.deleted or not (options.state or state.exists)
    return False


def state_address(options: Options, cluster: str) -> str:
    """Return the address of the cluster's state, or "" for the data directory. Raises UsageError or StateError.

    `--state` takes precedence. Next comes this computer's state or its pointer to the state, so that an edit of `spec.state`
    cannot lose a cluster. Last comes `spec.state`, which also applies to other clusters stored at that address, such as linked
    clusters.
    """
    from sloth.state.backends import follow_pointers, open_state_store

    if options.state:
        return options.state
    root, address = data_root(options), _find_local_address(options, cluster)
    if address is None:
        name, address, _ = _peek_selected_spec(options)
        if address and name != cluster and not open_state_store(address, root, cluster).exists:
            return ""
    return follow_pointers(address, root, cluster)


def find_state_option(options: Options, cluster: str) -> str:
    """Return the `--state` value that a later command needs in another directory, or "" if a pointer suffices.

    Raises SlothError.
    """
    return options.state or (state_address(options, cluster) if _find_local_address(options, cluster) is None else "")


def _find_local_address(options: Options, cluster: str) -> str | None:
    if not os.path.lexists(data_root(options) / "clusters" / cluster):  # spares `validate` the imports
        return None
    from sloth.state.backends import find_local_address

    try:
        return find_local_address(data_root(options), cluster)
    except UsageError:  # opening the state reports it
        return ""


def _peek_selected_spec(options: Options) -> SpecHead:
    try:
        return peek_spec(find_spec_files(options), options.env)
    except OSError:  # `--cluster` also works in a folder that cannot be read
        return SpecHead()


def state_of(options: Options, name: str) -> StoredState:
    """Open the state of the cluster `name`. Raises UsageError or StateError."""
    set_audited_cluster(name)
    return _open_state(options, name)


def _open_state(options: Options, name: str) -> StoredState:
    from sloth.state.backends import open_state_store

    return open_state_store(state_address(options, name), data_root(options), name)
