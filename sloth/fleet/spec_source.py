"""Finds the spec for an operation: the spec's files if they are known, their unapplied edits, and the spec's addons."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

from sloth.cluster.plan_file import spec_digests
from sloth.cluster.write_spec_and_read_drafts import write_spec_files
from sloth.config.edit_spec_file import Edit
from sloth.config.load import Loaded, load_recorded_spec
from sloth.errors import ConfigError, SlothError, UsageError
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.runtime.find_spec_files import find_nearest_spec
from sloth.runtime.load_spec_and_state import data_root, load_files, state_of
from sloth.runtime.spec_location import SpecLocation, find_spec_location

# `needed`: from the file. `applied`: also, and the file must have no edits, because the verb would apply them unseen.
Need = Literal["optional", "needed", "applied"]
_SHOWN = 10  # edited fields
# These errors quote a file before its secrets are known.
_QUOTING_ERROR_CODES = ("config/syntax", "config/tab", "config/tag", "config/number")


@dataclass(frozen=True)
class Source:
    """The source of a command's spec: the files at `place`, or the state if `place` is None."""

    record: Record
    place: SpecLocation | None = None
    loaded: Loaded | None = None

    @property
    def spec(self) -> Loaded:
        """The loaded spec. Available only if the operation required the spec's file."""
        assert self.loaded  # noqa: S101  `choose_spec_source` has refused otherwise
        return self.loaded

    @property
    def is_managed_by_git(self) -> bool:
        """Whether `sloth reconcile` has changed the cluster, or the spec is set up for Git. A checkout alone is not enough."""
        git = self.spec.spec.git
        return bool(self.record.commit or git.repository or git.manifests)

    @property
    def basis(self) -> str:
        """A digest that changes whenever a spec edit or another run may have made a plan stale."""
        values = spec_digests(self.loaded.raw) if self.loaded else {}
        return hashlib.sha256(json.dumps([self.record.revision, values], sort_keys=True).encode()).hexdigest()


@dataclass(frozen=True)
class Change:
    """An operation's change of the spec. Only the preview uses `overlay`, because the command edits the file itself."""

    overlay: Mapping[str, Any] = field(default_factory=dict)
    edited: Loaded | None = None  # the spec after the command
    notes: tuple[str, ...] = ()


def find_spec(options: Options, cluster: str) -> tuple[SpecLocation, Loaded] | None:
    """Find the spec in the options, else the last applied spec, else the nearest. Raises ConfigError for the first two."""
    try:
        return _search_spec(options, cluster)
    except ConfigError as error:
        if error.code not in _QUOTING_ERROR_CODES:
            raise
        raise ConfigError(error.code, "sloth cannot read this line as YAML", where=error.where, hint="sloth validate") from None


def _search_spec(options: Options, cluster: str) -> tuple[SpecLocation, Loaded] | None:
    if (
        options.files
        and (loaded := load_files(options, [each.absolute() for each in options.files], options.env)).spec.name == cluster
    ):
        return SpecLocation(loaded.files, str(Path.cwd())), loaded
    location = find_spec_location(data_root(options), cluster)
    if location and (loaded := load_files(options, location.files)).spec.name == cluster:
        return location, loaded
    with suppress(ConfigError):
        if nearest := find_nearest_spec():
            folder = nearest.parent.resolve()
            if (loaded := load_files(options, [folder / nearest.name])).spec.name == cluster:
                return SpecLocation(loaded.files, str(folder)), loaded
    return None


def choose_spec_source(options: Options, cluster: str, need: Need) -> Source:
    """Choose the spec for an operation. Raises SlothError.

    An operation that works without the file never gets edits of the file that nobody has seen in a plan.
    """
    record = state_of(options, cluster).load() or Record(cluster=cluster)
    if need == "optional":
        with suppress(SlothError):
            if (found := find_spec(options, cluster)) and not list_unapplied_edits(found[1], record):
                return Source(record, *found)
        return Source(record)
    if not (found := find_spec(options, cluster)):
        raise UsageError(
            "web/spec-unknown",
            f"this needs the spec's file of {cluster}, and sloth does not know where it is",
            detail="sloth remembers the file from the next `sloth up` on",
            hint="start sloth in the spec's directory, or with --file",
        )
    if need == "applied" and (edits := list_unapplied_edits(found[1], record)):
        raise UsageError(
            "web/spec-not-applied",
            "the spec has edits that are not applied, and this would apply them too",
            detail="\n".join(edits[:_SHOWN]),
            hint="apply the spec first (`sloth up`, or the page Runs), or undo the edits",
        )
    return Source(record, *found)


def list_unapplied_edits(loaded: Loaded, record: Record) -> list[str]:
    """List the paths of the fields in which the spec's file differs from the applied spec."""
    if not record.document:
        return []
    now, then = spec_digests(loaded.raw), spec_digests(load_recorded_spec(record.document).raw)
    return sorted(path for path in {*now, *then} if now.get(path) != then.get(path))


def list_addons(raw: Mapping[str, Any]) -> list[dict[str, Any]]:
    return [{"name": each} if isinstance(each, str) else dict(each) for each in raw["spec"].get("addons", ())]


def write_spec_edit(options: Options, cluster: str, edit: Edit, verb: str) -> None:
    """Write an edit under the cluster's lock, so that the file stays unchanged during another run. Raises SlothError."""
    state = state_of(options, cluster)
    state.lock(verb)
    try:
        write_spec_files(edit.texts, edit.before)
    finally:
        state.unlock()


def render_overlay(cluster: str, values: Mapping[str, Any]) -> bytes:
    """Return the overlay that previews a change."""
    return json.dumps({"metadata": {"name": cluster}, "spec": values}).encode()
