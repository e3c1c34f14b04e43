"""Distinguishes a deliberate revert from an outdated spec by checking whether the files ever contained an applied edit."""

from __future__ import annotations

import os
import tempfile
import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from sloth.config.load import Loaded, load
from sloth.errors import ManyErrors, SlothError
from sloth.git.history import History, abbreviate, explain_unreadable, read_history
from sloth.model.applied_spec_history import EditOrigin, SpecEdit
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.runtime.find_version_lock_file import LOCK, spec_folder
from sloth.runtime.spec_location import SPEC_FILE, list_relative_spec_paths
from sloth.runtime.state_sync.replica_format import collect_applied_files
from sloth.runtime.state_sync.spec_digests import IN_FILE, digest_document, digest_files, drop_nested_paths
from sloth.state.export_file import is_portable_path

_MAX_EARLIER = 10  # commits


@dataclass
class WorkingCopy:
    """The directory of a run's spec. `applied` maps paths to the digests of their applied values. Methods raise SlothError."""

    loaded: Loaded
    record: Record
    key: Secret
    applied: Mapping[str, str]

    @cached_property
    def history(self) -> History | None:
        return read_history(spec_folder(self.loaded))

    def describe_origin(self, paths: Collection[str]) -> EditOrigin:
        """Return the origin of an edit of these paths, which the run has just applied."""
        if self.loaded.copied:
            return EditOrigin(written_at=time.time(), commit=abbreviate(self.record.commit))
        # The run itself may have changed pins, which a pipeline never commits.
        paths = [path for path in paths if not path.startswith(LOCK)] or paths
        commits = self.history.commits if self.history else ()
        if self.history and self._has_applied_values(self.history, commits[0], paths):
            return EditOrigin(written_at=self.history.committed_at, commit=commits[0], earlier=tuple(commits[1:_MAX_EARLIER]))
        return EditOrigin(written_at=self._find_last_write(paths), earlier=tuple(commits[:_MAX_EARLIER]))

    def find_skipped_commits(self) -> EditOrigin | None:
        """Return the commit of a run that changed nothing, if skipped earlier commits may contain an edit and its revert.

        The jobs of those commits can still run, and no applied edit would show that they are outdated.
        """
        history, edits = self.history, self.record.spec_edits
        known = (edits[-1].origin if edits else None) or EditOrigin(written_at=0)
        if history is None or history.committed_at < known.written_at or history.commits[0] in (known.commit, *known.earlier):
            return None
        if history.is_shallow:
            has_skipped = known.commit not in history.commits[1:2]
        else:
            others = [path for path in self.applied if not path.startswith(LOCK)]
            changes = history.list_changes(self._list_relevant_files(others), known.written_at)
            has_skipped = len({*changes} - {known.commit, *known.earlier}) > 1
        head, *earlier = history.commits[:_MAX_EARLIER]
        return EditOrigin(written_at=history.committed_at, commit=head, earlier=tuple(earlier)) if has_skipped else None

    def is_from_skipped_commit(self, later: EditOrigin, paths: Collection[str]) -> bool:
        """Return whether the values of `paths` come from a commit that is older than the commit in `later`."""
        history, paths = self.history, [path for path in paths if not path.startswith(LOCK)]
        if history is None or not paths or later.commit in history.commits:
            return False
        is_older = history.commits[0] in later.earlier or (history.is_shallow and history.committed_at < later.written_at)
        return is_older and self._has_applied_values(history, history.commits[0], paths)

    def has_contained_edit(self, edit: SpecEdit, paths: Collection[str], *, is_own: bool) -> bool:
        """Return whether the files ever contained `edit` at `paths`. `is_own` means it was applied from this directory."""
        origin, history = edit.origin or EditOrigin(written_at=edit.at), self.history
        if edit.origin and not origin.commit and self._find_last_write(edit.former) < origin.written_at:
            is_own = False  # older files have been copied into the directory
        if history is None:
            return is_own and not explain_unreadable(spec_folder(self.loaded))  # a runner reuses its path
        if origin.commit in history.commits or self._has_edit_in_later_commit(history, origin, paths):
            return True
        if origin.commit and history.is_amended(origin.commit):
            return True
        # An edit that was never committed is deliberately discarded, unless the checkout has gone back or has left its commit.
        is_discarded = is_own and not origin.commit and set(origin.earlier[:1]) <= set(history.commits)
        if is_discarded:
            return not self._has_edit_in_later_commit(history, origin, paths, anywhere=True)
        if not history.is_shallow and (origin.commit or origin.earlier):
            return False
        # The history cannot tell, so the time decides, unless the checkout branches off before the edit.
        before = self.record.spec_edits[: self.record.spec_edits.index(edit)]
        earlier = {*origin.earlier, *(each.origin.commit for each in before if each.origin and history.is_shallow)}
        return earlier.isdisjoint(history.commits) and history.committed_at > origin.written_at

    def _has_edit_in_later_commit(
        self, history: History, origin: EditOrigin, paths: Collection[str], *, anywhere: bool = False
    ) -> bool:
        """Look for the edit in later commits, because it may have been committed afterwards, rebased or squashed."""
        commits = history.list_changes(self._list_relevant_files(paths), origin.written_at, anywhere=anywhere)
        return any(self._has_applied_values(history, commit, paths) for commit in commits if commit not in origin.earlier)

    def _has_applied_values(self, history: History, commit: str, paths: Collection[str]) -> bool:
        names = self._list_relevant_files(paths)
        committed, spec = history.read_files(commit, names), list_relative_spec_paths(self.loaded.files)
        present = collect_applied_files(self.loaded).export.files
        others = {name: content for name, content in present.items() if name not in names or name in spec[1:]}
        with tempfile.TemporaryDirectory(prefix="sloth-commit-") as folder, suppress(SlothError, ManyErrors):
            for name, content in (others | committed).items():
                (Path(folder) / name).parent.mkdir(parents=True, exist_ok=True)
                (Path(folder) / name).write_bytes(content)
            then = load([Path(folder) / name for name in spec], home=history.folder, kept=self.loaded)
            values = digest_document(then.raw, self.key) | digest_files(then, collect_applied_files(then).export.files, self.key)
            return bool(committed) and all(values.get(path) == self.applied.get(path) for path in paths)
        return False

    def _list_relevant_files(self, paths: Collection[str]) -> Sequence[str]:
        """List the spec's files, and the other files that contain these paths."""
        names = {LOCK if path.startswith(LOCK) else path.partition(IN_FILE)[2] for path in paths} - {""}
        return [*list_relative_spec_paths(self.loaded.files), *filter(is_portable_path, drop_nested_paths(sorted(names)))]

    def _find_last_write(self, paths: Collection[str]) -> float:
        """Return when the files containing `paths` were last written. Unpacked archives and backups often keep that time."""
        folder = spec_folder(self.loaded)
        if folder is None:
            return time.time()
        # An overlay may be left out. For a deleted file, its directory has the time.
        applied = [path.removeprefix(SPEC_FILE) for path in self.applied if path.startswith(SPEC_FILE)]
        files = [folder / name for name in (*self._list_relevant_files(paths), *applied)]
        return max(os.path.getmtime(next(filter(os.path.exists, (file, *file.parents)))) for file in files)
