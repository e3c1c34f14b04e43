"""Implements `sloth kube edit`, which opens objects in an editor."""

from __future__ import annotations

import json
import os
import shlex
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, OptionGroup, verb
from sloth.cli.kube.report_changed_objects import name_of
from sloth.cli.kube.select_objects import Selection
from sloth.cli.kube.write_options import Creating, with_last_applied
from sloth.errors import KubernetesError, SlothError, UsageError
from sloth.kube.merge_patch import create_merge_patch, find_patch_conflicts
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client

What = Annotated[list[str] | None, Argument("KIND/NAME", "KIND NAME..., or KIND/NAME...")]
Part = Annotated[str, Option("--subresource", metavar="NAME", help="Edit this subresource: status, scale.")]

_HINT = "sloth kube edit deploy/web"
_MAX_ATTEMPTS = 5  # times that a change is sent, if others change the object at the same moment
_HEAD = "# Save and close to apply your changes; an empty file cancels. Lines that begin with # are ignored.\n"


class Editor(msgspec.Struct, OptionGroup, frozen=True):
    """The options for the file that is opened in the editor."""

    crlf: Annotated[bool, Option("--windows-line-endings", help="Give the editor a file with CRLF line endings.")] = False

    def edit_text(self, path: Path, text: str, note: str = "") -> str:
        """Open `text` in the editor, and return the saved text without sloth's comments at the top. Raises UsageError."""
        path.write_text(_HEAD + note + text, encoding="utf-8", newline="\r\n" if self.crlf else "\n")
        open_editor(path)
        return _without_comments(path.read_text(encoding="utf-8-sig"))


@verb("edit", "sloth kube edit deploy/web", "KUBE_EDITOR='code --wait' sloth kube edit cm app -n shop")
def edit(
    target: KubeTarget,
    what: What = None,
    *,
    part: Part = "",
    show_patch: Annotated[bool, Option("--output-patch", help="Print the merge patch of each change.")] = False,
    editor: Editor,
    selection: Selection,
    writing: Creating,
) -> Outcome:
    """Edit objects in the editor of $KUBE_EDITOR or $EDITOR, one after the other."""
    results = writing.results(target)
    with writing.client(target) as client:

        def edit_one(item: Object) -> None:
            edited = _Session(client, writing, part, editor, target.say).edit(item)
            if edited is None:
                target.say(f"{name_of(item)}: edit cancelled, no changes made")
                return
            new, patch = edited
            if show_patch:
                sys.stdout.write(f"Patch: {json.dumps(patch, separators=(',', ':'), sort_keys=True)}\n")
            results.add(new if part else writing.record_change(target, client, new), "edited")

        results.for_each(selection.objects(target, client, what or (), results, _HINT, whole_kind=True), edit_one)
    return results.outcome()


@contextmanager
def edit_manifest(item: Object, editor: Editor, say: Callable[[str], None]) -> Iterator[Object | None]:
    """Yield the manifest as the user has edited it, or None if unchanged. The file is kept if the block fails.

    Raises UsageError.
    """
    from sloth.files.go_safe_yaml_writer import yaml_text

    text = yaml_text(item)
    with _temporary_edit_file("manifest.yaml", text, say) as path:
        edited = editor.edit_text(path, text)
        yield _parse_single_object(edited) if edited.strip() and edited != text else None


def open_editor(path: Path) -> None:
    """Open the user's editor and wait until it is closed. Raises UsageError."""
    import subprocess

    command = os.environ.get("KUBE_EDITOR") or os.environ.get("EDITOR") or "vi"
    try:
        subprocess.run([*shlex.split(command), str(path)], check=True)
    except (OSError, ValueError, subprocess.CalledProcessError) as error:
        raise UsageError("kube/edit", f"the editor `{command}` failed", detail=str(error), hint="set KUBE_EDITOR") from error


@dataclass(frozen=True)
class _Session:
    client: Client
    writing: Creating
    part: str
    editor: Editor
    say: Callable[[str], None]

    def edit(self, item: Object) -> tuple[Object, Object] | None:
        """Let the user edit the object until the cluster accepts it. Return the result and the patch, or None.

        Raises SlothError.
        """
        from sloth.cli.kube.formats.json_yaml import without_managed_fields
        from sloth.files.go_safe_yaml_writer import yaml_text

        kind, meta = f"{item['apiVersion']}/{item['kind']}", item["metadata"]
        before = without_managed_fields(self._fetch_object(kind, meta) if self.part else item)
        text, note = yaml_text(before), ""
        with _temporary_edit_file(f"{item['metadata']['name']}.yaml", text, self.say) as path:
            while True:
                edited = self.editor.edit_text(path, text, note)
                if not edited.strip() or edited == text:
                    if note:
                        raise KubernetesError(
                            "kube/edit", f"{name_of(item)}: no valid changes were saved", detail=note, hint="edit it again"
                        )
                    return None
                text = edited
                try:
                    after = _parse_edited_object(text, before)
                    patch = create_merge_patch(before, with_last_applied(after) if self.writing.save_config else after)
                    return (self._send_patch(kind, before, patch), patch) if patch else None
                except SlothError as error:
                    note = "".join(f"# {line}\n" for line in f"{error.summary}\n{error.detail}".strip().splitlines())

    def _fetch_object(self, kind: str, meta: Object) -> Object:
        return self.client.get(kind, meta["name"], meta.get("namespace"), subresource=self.part)

    def _send_patch(self, kind: str, before: Object, patch: Object) -> Object:
        """Send the change, unless somebody else has changed the same fields meanwhile. Raises SlothError."""
        from sloth.cli.kube.formats.json_yaml import without_managed_fields

        meta = before["metadata"]
        for left in reversed(range(_MAX_ATTEMPTS)):
            live = without_managed_fields(self._fetch_object(kind, meta))
            clash = find_patch_conflicts(patch, create_merge_patch(before, live))
            if clash:
                raise KubernetesError("kube/conflict", f"somebody else has changed {', '.join(clash)}", hint="edit it again")
            version = {"resourceVersion": live["metadata"]["resourceVersion"]}
            whole = {**patch, "metadata": {**patch.get("metadata", {}), **version}}
            try:
                return self.client.patch(
                    kind,
                    meta["name"],
                    whole,
                    meta.get("namespace"),
                    how="merge",
                    subresource=self.part,
                    dry_run=self.writing.dry_run != "none",
                )
            except KubernetesError as error:
                if error.code != "kube/conflict" or not left:
                    raise
        raise AssertionError  # the last try returns or raises


@contextmanager
def _temporary_edit_file(name: str, text: str, say: Callable[[str], None]) -> Iterator[Path]:
    """Yield the path of a temporary file for the editor.

    The file is deleted at the end, unless the block failed and the file holds the user's changes.
    """
    import shutil
    import tempfile

    folder = tempfile.mkdtemp(prefix="sloth-edit-")  # mode 0700: the object may be a Secret
    path, failed = Path(folder) / name, True
    try:
        yield path
        failed = False
    finally:
        if failed and path.exists() and _without_comments(path.read_text(encoding="utf-8", errors="replace")) not in ("", text):
            say(f"your changes are kept in {path}")
        else:
            shutil.rmtree(folder)


def _without_comments(text: str) -> str:
    """Remove sloth's comment lines at the top. A comment within the object is the user's, and the YAML parser drops it."""
    lines = text.splitlines(keepends=True)
    while lines and lines[0].startswith("#"):
        lines.pop(0)
    return "".join(lines)


def _parse_single_object(text: str) -> Object:
    from sloth.kube.applying.parse_manifests import parse_manifests

    found = parse_manifests([("your change", text.encode())], need_names=False)
    if len(found) != 1:
        raise UsageError("kube/edit", "the file must hold one object", hint="edit it again")
    return found[0].object


def _parse_edited_object(text: str, before: Object) -> Object:
    """Parse the edited text. Raises UsageError if it is not exactly one object, or not the same object as `before`."""
    item = _parse_single_object(text)
    for field in ("apiVersion", "kind"):
        if item.get(field) != before[field]:
            raise UsageError("kube/edit", f"{field} cannot be changed", hint="edit it again")
    for field in ("name", "namespace", "uid"):
        if item["metadata"].get(field) != before["metadata"].get(field):
            raise UsageError("kube/edit", f"metadata.{field} cannot be changed", hint="edit it again")
    return item
