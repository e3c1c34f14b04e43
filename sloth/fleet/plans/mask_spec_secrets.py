"""Replaces the secrets in the text of a spec by numbered placeholders, and puts them back after an edit."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import yaml

from sloth.config.yaml_reader import parse_spec_file
from sloth.config.yaml_tree_with_positions import Path
from sloth.errors import ConfigError
from sloth.model.redaction import find_secrets
from sloth.model.redaction.detect_mask_placeholders import NUMBERED_MASK
from sloth.model.redaction.redact_text import find_secret_spans
from sloth.model.redaction.secret_patterns import Span, is_ordinary_word
from sloth.model.secret import list_forms

_COMMENT = re.compile(r"#+(.*)")
_REFERENCE = re.compile(r"\{ *(?:env|file|command|vault|sops):")


@dataclass(frozen=True)
class HiddenText:
    """A file's text with placeholders for secrets, as sent to the web UI. `parts` maps each placeholder to its source text."""

    file: str
    text: str
    parts: Mapping[str, str] = field(repr=False)
    elsewhere: Collection[str] = field(repr=False)

    def restore(self, typed: str) -> str:
        """Replace the placeholders in an edited text with their secrets. Raises ConfigError.

        Each secret must keep its field and value, and must still be recognized as a secret.
        """
        typed_values = _read_values(typed, self.file)  # first, so that its errors quote no secret
        for mask, uses in Counter(NUMBERED_MASK.findall(typed)).items():
            if uses > 1 or mask not in self.parts:
                raise self._build_placeholder_error(f"{mask} was copied, or is not of this file")
        if not NUMBERED_MASK.search(typed):
            return typed
        restored, spans = self._fill_placeholders(typed)
        if not self._keeps_values(typed_values, restored):
            raise self._build_placeholder_error("a placeholder was moved to another field, or the value around it was changed")
        hidden = _find_secret_spans(restored, self.file, self.elsewhere)
        for mask, (start, end) in spans.items():
            if not any(first <= start and end <= last for first, last in hidden):
                raise self._build_placeholder_error(f"after this edit, {mask} would not be recognized as a secret")
        return restored

    def _fill_placeholders(self, text: str) -> tuple[str, dict[str, Span]]:
        """Replace the placeholders by their secrets. Return the text, and the span of each secret."""
        spans = {}
        shift = 0
        for found in NUMBERED_MASK.finditer(text):
            length = len(self.parts[found[0]])
            spans[found[0]] = (found.start() + shift, found.start() + shift + length)
            shift += length - len(found[0])
        return NUMBERED_MASK.sub(lambda found: self.parts[found[0]], text), spans

    def _keeps_values(self, typed: Mapping[Path, Any], restored: str) -> bool:
        """Return whether the restored text has the typed values. Other quotes or indentation could change a secret's value."""
        shown = _read_values(self.text, self.file)
        original = _read_values(self._fill_placeholders(self.text)[0], self.file)
        expected = dict(typed)
        for path, value in typed.items():
            masks = NUMBERED_MASK.findall(str(value))
            if not masks:
                continue
            if path not in original or not all(mask in str(shown.get(path)) for mask in masks):
                return False
            expected[path] = original[path] if value == shown[path] else self._fill_placeholders(value)[0]
        try:
            return _read_values(restored, self.file) == expected
        except ConfigError:  # it may quote the secret
            return False

    def _build_placeholder_error(self, summary: str) -> ConfigError:
        hint = "leave the placeholder as it was, delete it, or write a new value in its place"
        return ConfigError("config/masked-value", summary, where=self.file, hint=hint)


def hide_secrets_in_files(texts: Mapping[str, str]) -> dict[str, HiddenText]:
    """Hide the secrets of a spec's files, also where one file repeats those of another. Raises ConfigError."""
    secrets = [
        (file, secret) for file, text in texts.items() for _, secret in find_secrets(parse_spec_file(text.encode(), file).plain())
    ]
    return {
        file: hide_secrets_in_text(text, file, {secret for other, secret in secrets if other != file})
        for file, text in texts.items()
    }


def hide_secrets_in_text(text: str, file: str, elsewhere: Collection[str] = ()) -> HiddenText:
    """Hide the secrets in values and comments, and those known from `elsewhere`. Raises ConfigError if the text is not YAML."""
    parts: dict[str, str] = {}
    pieces = []
    done = 0
    for number, (start, end) in enumerate(_find_secret_spans(text, file, elsewhere), 1):
        mask = f"(withheld-{number})"
        parts[mask] = text[start:end]
        pieces += [text[done:start], mask]
        done = end
    return HiddenText(file, "".join([*pieces, text[done:]]), parts, elsewhere)


def _find_secret_spans(text: str, file: str, elsewhere: Iterable[str]) -> list[Span]:
    """Return the secret parts in order, without overlaps."""
    document = parse_spec_file(text.encode(), file).plain()
    scalars = {token.end_mark.index: token for token in yaml.scan(text) if isinstance(token, yaml.ScalarToken)}
    nodes = dict(_walk_scalar_nodes(next(yaml.compose_all(text, yaml.SafeLoader)), ()))
    secrets: dict[Path, set[str]] = {}
    for path, secret in find_secrets(document):
        secrets.setdefault(path, set()).add(secret)
    # Also where a comment or a field with a harmless name repeats one.
    known = set(elsewhere).union(*secrets.values())
    repeated = {form for each in known if not is_ordinary_word(each) for form in list_forms(each)}
    spans = list(_find_secrets_in_comments(text, [_locate_scalar(text, token) for token in scalars.values()], repeated))
    for path, node in nodes.items():
        is_name = path[-1:] in (("name",), ("path",))  # plans show them, and they tell the items of lists apart
        found = secrets.get(path, set()) | {form for form in repeated if form in node.value and not is_name}
        if found and node.value:
            spans += _find_secrets_in_scalar(text, scalars[node.end_mark.index], found)
    merged: list[Span] = []
    for start, end in sorted(spans):
        if merged and start <= merged[-1][1]:
            merged[-1] = (merged[-1][0], max(end, merged[-1][1]))
        else:
            merged.append((start, end))
    return merged


def _walk_scalar_nodes(node: yaml.Node, path: Path) -> Iterator[tuple[Path, yaml.Node]]:
    """Yield each scalar node with its path. An alias yields the node of its anchor."""
    if isinstance(node, yaml.MappingNode):
        for key, inner in node.value:
            yield from _walk_scalar_nodes(inner, (*path, key.value))
    elif isinstance(node, yaml.SequenceNode):
        for index, inner in enumerate(node.value):
            yield from _walk_scalar_nodes(inner, (*path, index))
    else:
        yield path, node


def _locate_scalar(text: str, token: yaml.ScalarToken) -> Span:
    """Return the span of a scalar's content, without quotes or the header of a block."""
    start, end = token.start_mark.index, token.end_mark.index
    if token.style in ("|", ">"):
        content = text[start:end].partition("\n")[2].lstrip()
        start = end - len(content)
        return start, start + len(content.rstrip())
    return (start + 1, end - 1) if token.style else (start, end)


def _find_secrets_in_scalar(text: str, token: yaml.ScalarToken, secrets: set[str]) -> list[Span]:
    """Return the spans of the secrets in a scalar, or of its whole content if escapes or folded lines obscure them."""
    start, end = _locate_scalar(text, token)
    source = text[start:end]
    is_verbatim = source == token.value or token.style == "|"
    if not is_verbatim or any("\n" in secret or secret not in source for secret in secrets):
        return [(start, end)]
    return [found.span() for secret in secrets for found in re.compile(re.escape(secret)).finditer(text, start, end)]


def _find_secrets_in_comments(text: str, scalars: list[Span], repeated: set[str]) -> Iterator[Span]:
    """Yield the spans of secrets in comments.

    The comments between two values are searched as one text, because they may be commented-out lines of the spec. No span crosses
    a line end.
    """
    edges = [0, *(edge for span in scalars for edge in span), len(text)]
    for first, last in zip(edges[::2], edges[1::2], strict=True):
        lines = [found.span(1) for found in _COMMENT.finditer(text, first, last)]
        joined = "\n".join(text[start:end] for start, end in lines)
        spans = [span for span in find_secret_spans(joined) if not _REFERENCE.match(joined, span[0])]
        spans += [found.span() for found in NUMBERED_MASK.finditer(joined)]  # it would be taken for one of ours
        for secret in (*repeated, *_list_commented_out_secrets(joined)):
            spans += [found.span() for found in re.finditer(re.escape(secret), joined)]
        position = 0
        for start, end in lines:
            clipped = [(max(start, start + low - position), min(end, start + high - position)) for low, high in spans]
            yield from ((low, high) for low, high in clipped if low < high)
            position += end - start + 1


def _list_commented_out_secrets(comment: str) -> list[str]:
    with suppress(ConfigError):  # most comments are prose
        document = parse_spec_file(comment.encode(), "").plain()
        # A key with a space is the beginning of a sentence.
        found = [secret for path, secret in find_secrets(document) if not any(" " in str(step) for step in path)]
        return [line for secret in found for line in secret.splitlines() if line]
    return []


def _read_values(text: str, file: str) -> dict[Path, Any]:
    return dict(_walk_values(parse_spec_file(text.encode(errors="surrogatepass"), file).plain(), ()))


def _walk_values(value: Any, path: Path) -> Iterator[tuple[Path, Any]]:
    """Yield the plain values with their paths. List items are keyed by their name or path, so that they can be reordered."""
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from _walk_values(inner, (*path, key))
    elif isinstance(value, list):
        seen: Counter[str] = Counter()
        for inner in value:
            name = str(inner.get("name", inner.get("path", ""))) if isinstance(inner, dict) else ""
            seen[name] += 1
            yield from _walk_values(inner, (*path, name, seen[name]))
    else:
        yield path, value
