"""Prepares a spec's files for the web editor, and converts the text that a user typed into a spec edit."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from difflib import unified_diff
from functools import reduce
from pathlib import Path

from sloth.config.edit_spec_file import Edit
from sloth.config.load import Loaded, load, read_spec_file
from sloth.config.merge_yaml_trees import merge, remove_null_keys
from sloth.config.preserve_file_encoding import decode_text, encode_like_original, normalize_text
from sloth.config.yaml_reader import parse_spec_file
from sloth.config.yaml_tree_with_positions import format_path
from sloth.errors import ConfigError, UsageError
from sloth.fleet.plans.mask_spec_secrets import HiddenText, hide_secrets_in_files, hide_secrets_in_text
from sloth.fleet.plans.secret_guessing_guard import check_typed_text
from sloth.fleet.plans.spec_permissions import check_edit_permissions, list_changed_paths, list_fields
from sloth.model.redaction.detect_mask_placeholders import NUMBERED_MASK
from sloth.model.secret import MASK

_SHOWN = 10  # changed fields


@dataclass(frozen=True)
class FileText:
    """One file of a spec, with placeholders for secrets. An edit must name the `version` on which it is based."""

    file: str
    version: str
    text: str


@dataclass(frozen=True)
class _OpenedFile:
    content: bytes
    hidden: HiddenText
    version: str


def read_files_for_editor(loaded: Loaded) -> list[FileText]:
    """Return the files in the order in which they are merged. Raises ConfigError."""
    opened = _open_files(loaded.files)
    return [FileText(name, each.version, each.hidden.text) for name, each in opened.items()]


def list_editable_files(loaded: Loaded, *, by_owner: bool) -> list[str]:
    """Return the spec files that this user may edit.

    Only the owner may edit the base files of an overlay, because other clusters may share those files.
    """
    return list(loaded.files if by_owner else loaded.files[-1:])


def prepare_edit(loaded: Loaded, typed: FileText, *, by_owner: bool) -> Edit:
    """Check a typed text, and return its edit. Nothing is written. Raises SlothError."""
    name = typed.file
    editable = list_editable_files(loaded, by_owner=by_owner)
    if name not in editable:
        raise UsageError("web/spec-field", "this is not a file of the spec that you may edit", hint=f"edit {editable[-1]}")
    files = _open_files(loaded.files)
    opened = files[name]
    if typed.version != opened.version:
        summary = f"{name} was changed after you opened it, so sloth did not write to it"
        raise ConfigError("config/changed-meanwhile", summary, hint="load the file again, and repeat your edit")
    text = normalize_text(typed.text)
    if not by_owner:
        check_typed_text([file.hidden for file in files.values()], opened.hidden.text, text)
    texts = {name: encode_like_original(opened.hidden.restore(text), opened.content)}
    before = {each: file.content for each, file in files.items()}
    old, new = _merge_files(before), _merge_files({**before, **texts})
    check_edit_permissions(old, new, by_owner=by_owner)
    after = load(loaded.files, texts={**before, **texts}, kept=loaded)
    return Edit(texts=texts, before=before, loaded=after, notes=(_describe_edit(Path(name).name, old, new),))


def list_diff_lines(edit: Edit, typed: FileText) -> list[str]:
    """Return the lines of a unified diff, without secrets."""
    # Of the texts with placeholders: in the restored one, a right guess at a secret would be masked, and so confirmed.
    shown = _hide_secrets(edit.before)[typed.file].text
    hidden = [hide_secrets_in_text(text, typed.file).text for text in (shown, normalize_text(typed.text))]
    old, new = [NUMBERED_MASK.sub(MASK, text).splitlines() for text in hidden]
    return list(unified_diff(old, new, n=1, lineterm=""))[2:]


def _open_files(names: Sequence[str]) -> dict[str, _OpenedFile]:
    # A digest of the content would let anybody test guesses at its secrets. The time stands in for them.
    written = {name: Path(name).stat().st_mtime_ns for name in names}
    contents = {name: read_spec_file(name) for name in names}
    opened = {}
    for name, hidden in _hide_secrets(contents).items():
        signs = f"{written[name] if hidden.parts else ''} {hidden.text}"
        opened[name] = _OpenedFile(contents[name], hidden, hashlib.sha256(signs.encode()).hexdigest())
    return opened


def _hide_secrets(contents: Mapping[str, bytes]) -> dict[str, HiddenText]:
    return hide_secrets_in_files({name: decode_text(content) for name, content in contents.items()})


def _merge_files(contents: Mapping[str, bytes]) -> object:
    """Return the merged document of the files, with aliases expanded. No path or reference is followed."""
    trees = [parse_spec_file(content, name) for name, content in contents.items()]
    return remove_null_keys(reduce(merge, trees)).plain()


def _describe_edit(name: str, old: object, new: object) -> str:
    """Describe an edit by its changed fields. Values are omitted, because viewers can read runs."""
    paths = [format_path(path) for path in list_changed_paths(list_fields(old), list_fields(new))]
    if not paths:
        return f"The edit of {name} changes no value that is in force."
    more = f" and {len(paths) - _SHOWN} more" if len(paths) > _SHOWN else ""
    return f"The edit of {name} changes {', '.join(paths[:_SHOWN])}{more}."
