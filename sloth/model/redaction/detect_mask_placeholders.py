"""Recognizes the placeholders that sloth prints instead of secrets, so that they are never written back as values."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

from sloth.model.redaction.secret_names import is_secret_name
from sloth.model.redaction.secret_patterns import decode_base64
from sloth.model.secret import MASK

WITHHELD = "(withheld)"
NUMBERED_MASK = re.compile(r"\(withheld-\d+\)?|withheld-\d+\)")  # in the editor of the spec; also a damaged one
SHOWN_TO_USER = "(values are shown to the user)"
_DOTS = "••••••••"  # on the page
_UNMISTAKABLE = (WITHHELD, "(withheld-", SHOWN_TO_USER, "DATA+OMITTED")
# Ordinary text has these too, so their place decides. `kube config view` prints REDACTED, as kubectl does.
_AMBIGUOUS = re.compile(rf"(?<!\*)\*\*\*(?!\*)|\bREDACTED\b|{_DOTS}")
_BEFORE_VALUE = re.compile(r"""(?:[=:]\s*|\S>|["']|://\S*|(?:^|\s)--?\w[\w.-]*\s+|^\s*-\s+|\b(?:[Bb]earer|Basic)\s+)\Z""")
_AFTER_VALUE = re.compile(r"""\s*\Z|["'@,;&<)}\]\\/:]|\s+(?:[-#|&\\]|[\w.-]+[=:])""")
_BEFORE_ANY_VALUE = re.compile(r"(?:\w=|(?:^|\s)--?\w[\w.-]* |[Bb]earer )\Z")
_KUBECONFIG_FIELD = re.compile(r"""(?:token|password|secret|-data)"?: ?"?\Z""")
_LAST_WORD = re.compile(r"(?<![\w.-])([\w.-]+):?\s+\Z")
_OPENS_BLOCK = re.compile(r"-----(?:BEGIN|END) |: *[|>][+-]?\Z")
# Scripts and the settings of log shippers write masks of their own.
_REPLACES = r"(?<![a-z])(?:replace(?:ment|all)?|repl|g?sub|substitut(?:e|ion)|mask(?:ed)?|redact|censor|placeholder)(?![a-z])"
_REPLACEMENT_FIELD = re.compile(rf"{_REPLACES}[\w-]*\Z", re.IGNORECASE)
_WRITES_MASK = re.compile(rf"{_REPLACES}[\w!-]{{0,40}}[\"']?[ :=(]|\bsed .{{0,20}}s\W.{{0,100}}[*+]", re.IGNORECASE)
_ONLY_SAYS = re.compile(r"(?:#|//|--) .*|(?:echo|printf?|log|info|debug|warn)[ (](?:[^>|;&]|>&2)*")
_MAX_COMPARED = 50  # lines; each is compared with all old ones
_CONTEXT = 120  # characters before a placeholder that can tell what it is


def contains_mask(value: object, old: object = None) -> bool:
    """Whether a text or document has one of sloth's placeholders where `old`, which it replaces, has none."""
    return bool(find_masks(value, old))


def find_masks(value: object, old: object = None) -> list[str]:
    """List the paths of the fields with a new placeholder, such as `data.password`. A plain text has the empty path."""
    return [path.removeprefix(".") for path in _find_masked_paths(value, old, "")]


def may_have_mask(value: object) -> bool:
    """Return whether `find_masks` could find a placeholder for some old value, so that the old value is worth reading."""
    if isinstance(value, Mapping):
        return any(map(may_have_mask, value.values()))
    if isinstance(value, (list, tuple)):
        return any(map(may_have_mask, value))
    return isinstance(value, str) and _has_placeholder(_decode_if_base64(value))


def _has_placeholder(text: str) -> bool:
    return bool(_AMBIGUOUS.search(text)) or any(word in text for word in _UNMISTAKABLE)


def _find_masked_paths(value: object, old: object, path: str) -> Iterator[str]:
    if isinstance(value, Mapping):
        before = old if isinstance(old, Mapping) else {}
        for name, inner in value.items():
            stored = before.get("data") if name == "stringData" and name not in before else before.get(name)
            yield from _find_masked_paths(inner, stored, f"{path}.{name}")
    elif isinstance(value, (list, tuple)):
        for index, inner in enumerate(value):
            yield from _find_masked_paths(inner, _find_old_list_item(inner, index, old), f"{path}[{index}]")
    elif isinstance(value, str) and value != old:
        old_text = _decode_if_base64(old) if isinstance(old, str) else ""
        is_replacement = not old_text and _REPLACEMENT_FIELD.search(path) and not path.startswith((".data.", ".stringData."))
        if not is_replacement and _has_new_mask(_decode_if_base64(value), old_text):
            yield path


def _find_old_list_item(item: object, index: int, old: object) -> Any:
    if not isinstance(old, (list, tuple)):
        return None
    if isinstance(item, Mapping) and "name" in item:
        return next((other for other in old if isinstance(other, Mapping) and other.get("name") == item["name"]), None)
    if item in old:
        return item
    return old[index] if index < len(old) else None


def _decode_if_base64(text: str) -> str:
    """Decode Base64 of a text; return anything else as it is."""
    return decode_base64(text.replace("\r", "").replace("\n", "")) or text


def _has_new_mask(text: str, old: str) -> bool:
    if not _has_placeholder(text):
        return False
    if _AMBIGUOUS.fullmatch(text.strip()):
        return text.strip() != old.strip()
    lines = [line.strip() for line in text.splitlines()]
    old_lines = {line.strip() for line in old.splitlines()}
    removed = old_lines.difference(lines)
    lost_lone_value = any(map(_is_lone_value, removed))
    doubtful = []
    for previous, line in zip(["", *lines], lines, strict=False):
        if line in old_lines:
            continue
        if any(word in line for word in _UNMISTAKABLE):
            return True
        if line == MASK:  # in Markdown, a rule
            if _OPENS_BLOCK.search(previous) or lost_lone_value:
                return True
        elif not _ONLY_SAYS.fullmatch(line) and any(map(_is_masked_value, _AMBIGUOUS.finditer(line))):
            return True
        elif MASK in line and "****" not in line:
            doubtful.append(line)
    return any(_is_masked_old_line(line, removed) for line in doubtful[:_MAX_COMPARED])


def _is_lone_value(line: str) -> bool:
    return " " not in line and any(character.isalnum() for character in line)


def _is_masked_value(found: re.Match[str]) -> bool:
    before = found.string[max(0, found.start() - _CONTEXT) : found.start()]
    after = found.string[found.end() : found.end() + _CONTEXT]
    is_emphasis = after[:1].isalnum()
    if is_emphasis or _WRITES_MASK.search(before.partition(MASK)[0]):
        return False
    if found[0] == "REDACTED":
        return bool(_KUBECONFIG_FIELD.search(before))
    if _BEFORE_ANY_VALUE.search(before) or before.endswith(("-----", "-----\\n")):
        return True
    if before.lstrip("#/;\"' ").startswith(MASK):  # the end of a banner
        return False
    if _BEFORE_VALUE.search(before) and _AFTER_VALUE.match(after):
        return True
    word = _LAST_WORD.search(before)
    return word is not None and is_secret_name(word[1])


def _is_masked_old_line(line: str, removed: set[str]) -> bool:
    """Return whether `line` is one of the `removed` lines with `***` in place of some of its text."""
    first, *middle, last = line.split(MASK)
    for other in removed:
        if other.startswith(first) and other.endswith(last):
            covered = other[len(first) : len(other) - len(last)]
            if len(covered.strip("*_ ")) > len("".join(middle)) and all(part in covered for part in middle):
                return True
    return False
