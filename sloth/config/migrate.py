"""Rewrites spec files in the current format. Comments, order, quotes, line endings and encoding stay."""

from __future__ import annotations

from collections.abc import Sequence

from sloth.config.edit_spec_file import Edit, edit_file
from sloth.config.load import load, read_spec_file
from sloth.config.renamed_fields import apply_renames
from sloth.config.schema_assembly import load_core_schema
from sloth.config.yaml_reader import parse_spec_file
from sloth.files.yaml_edit import YamlEditor


def migrate(names: Sequence[str]) -> Edit:
    """Migrate a spec and its overlays. Writes nothing. Raises ConfigError if the result would be invalid."""
    before = {name: read_spec_file(name) for name in names}
    texts, notes = {}, []
    for name, content in before.items():
        texts[name], found = _rename_fields(content, name)
        notes += found
    loaded = load(names, texts=texts)  # before lines are added, so that problems have the user's line numbers
    texts[names[0]], found = _add_api_version_and_kind(texts[names[0]], names[0])
    changed = {name: text for name, text in texts.items() if text != before[name]}
    return Edit(texts=changed, before=before, loaded=loaded, notes=(*found, *notes))


def _rename_fields(content: bytes, name: str) -> tuple[bytes, list[str]]:
    tree = parse_spec_file(content, name)
    wanted, uses = apply_renames(tree)
    if not uses:
        return content, []
    # An alias repeats the marks of its anchor. The anchor comes first, and is the place to edit.
    parents = {child.key: path[:-1] for path, child in reversed(list(tree.walk()))}

    def rename(document: YamlEditor) -> None:
        for use in sorted(uses, key=lambda use: use.mark, reverse=True):  # a key before the keys above it, which its path names
            field_path = (*parents[use.mark], use.rename.old)
            if use.rename.new:
                document.rename(field_path, use.rename.new)
            else:
                document.drop(field_path)
        if parse_spec_file(document.text.encode(), name).plain() != wanted.plain():
            raise ValueError("the edit would change more, as through an alias (`*name`) or by leaving a section empty")

    notes = [f"{name}:{use.mark.line}: {use.rename.old} → {use.rename.new or '(removed)'}" for use in uses]
    return edit_file(name, content, rename, _describe_manual_edit(notes)), notes


def _add_api_version_and_kind(content: bytes, name: str) -> tuple[bytes, list[str]]:
    """Add `apiVersion` and `kind`, so that the file does not depend on a later release's default format."""
    tree = parse_spec_file(content, name)
    if not isinstance(tree.value, dict) or not tree.value:
        return content, []
    missing = {key: load_core_schema()["properties"][key]["default"] for key in ("apiVersion", "kind") if key not in tree.value}

    def declare(document: YamlEditor) -> None:
        for key, value in reversed(missing.items()):
            document.prepend(key, value)

    notes = [f"{name}:{tree.mark.line}: add {key}: {value}" for key, value in missing.items()]
    return edit_file(name, content, declare, _describe_manual_edit(notes)), notes


def _describe_manual_edit(notes: Sequence[str]) -> str:
    return f"make these changes by hand, then run `sloth validate`: {'; '.join(notes)}"
