"""Rewrites spec files in the current format. Comments, order, quotes, line endings and encoding stay."""

from __future__ import annotations

import codecs
from collections.abc import Mapping, Sequence

from sloth.config.assemble import core
from sloth.config.edit import Edit
from sloth.config.load import file_bytes, load
from sloth.config.reader import encoding_of, read
from sloth.config.renamed import apply_renames
from sloth.config.text import line_ending, offset
from sloth.config.tree import Tree
from sloth.errors import ConfigError

_BOMS = {
    codecs.BOM_UTF32_LE: "utf-32-le",  # first: it begins like that of UTF-16
    codecs.BOM_UTF32_BE: "utf-32-be",
    codecs.BOM_UTF16_LE: "utf-16-le",
    codecs.BOM_UTF16_BE: "utf-16-be",
    codecs.BOM_UTF8: "utf-8",
}


def migrate(names: Sequence[str]) -> Edit:
    """Migrate a spec and its overlays. Writes nothing. Raises ConfigError if the result would be invalid."""
    before = {name: file_bytes(name) for name in names}
    texts, notes = {}, []
    for name, content in before.items():
        texts[name], found = _rename_fields(content, name)
        notes += found
    loaded = load(names, texts=texts)  # before lines are added, so that problems have the user's line numbers
    texts[names[0]], found = _declare_format(texts[names[0]], names[0])
    changed = {name: text for name, text in texts.items() if text != before[name]}
    return Edit(texts=changed, before=before, loaded=loaded, notes=(*found, *notes))


def _rename_fields(content: bytes, name: str) -> tuple[bytes, list[str]]:
    tree, uses = apply_renames(read(content, name))
    text = content.decode(encoding_of(content))
    for use in sorted(uses, key=lambda use: use.mark, reverse=True):
        start = offset(text, use.mark)
        text = text[:start] + text[start:].replace(use.rename.old, use.rename.new, 1)
    notes = [f"{name}:{use.mark.line}: {use.rename.old} → {use.rename.new}" for use in uses]
    return _verified(_encoded(text, content), name, tree.plain(), notes), notes


def _declare_format(content: bytes, name: str) -> tuple[bytes, list[str]]:
    """Add `apiVersion` and `kind`, so that the file does not depend on a later release's default format."""
    tree = read(content, name)
    if not isinstance(tree.value, dict) or not tree.value:
        return content, []
    missing = {key: core()["properties"][key]["default"] for key in ("apiVersion", "kind") if key not in tree.value}
    text = _prepend(content.decode(encoding_of(content)), tree, missing)
    notes = [f"{name}:{tree.mark.line}: add {key}: {value}" for key, value in missing.items()]
    return _verified(_encoded(text, content), name, {**missing, **tree.plain()}, notes), notes


def _prepend(text: str, tree: Tree, fields: Mapping[str, str]) -> str:
    first = next(iter(tree.value.values())).key
    start = offset(text, first)
    if text[offset(text, tree.mark)] == "{":  # quoted, so that JSON stays JSON
        added = [f'"{key}": "{value}", ' for key, value in fields.items()]
    else:
        added = [f"{key}: {value}{line_ending(text)}{' ' * (first.column - 1)}" for key, value in fields.items()]
    return text[:start] + "".join(added) + text[start:]


def _encoded(text: str, original: bytes) -> bytes:
    bom = next((bom for bom in _BOMS if original.startswith(bom)), b"")
    return bom + text.encode(_BOMS.get(bom) or encoding_of(original).removesuffix("-sig"))


def _verified(content: bytes, name: str, wanted: object, notes: Sequence[str]) -> bytes:
    try:
        if read(content, name).plain() == wanted:
            return content
    except ConfigError:
        pass
    raise ConfigError(
        "config/not-editable",
        f"{name}: cannot migrate this without changing more (an alias, an unusual key)",
        where=name,
        detail="\n".join(notes),
        hint="make these changes by hand, then run `sloth validate`",
    )
