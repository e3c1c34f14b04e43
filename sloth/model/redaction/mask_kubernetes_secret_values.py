"""Finds the values of a cluster's Secrets in texts: programs write them into logs and events without any name."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress

from sloth.model.redaction.redact_text import find_secret_spans
from sloth.model.redaction.secret_names import is_public_name, suggests_secret
from sloth.model.redaction.secret_patterns import Span, decode_base64, is_ordinary_word, is_placeholder, looks_random
from sloth.model.secret import find_known, list_forms, mask_spans
from sloth.model.text_formatting import make_printable

NO_RELEASES = "type!=helm.sh/release.v1"  # a field selector; they are large and compressed, and no program prints one
_ELLIPSIS = re.compile(" ?… ?")  # where sloth has shortened a text
_AFTER_MASK = re.compile(r"\*\*\*(?=(.{1,200}))")
_EDGE = 4  # the fewest characters that count beside a cut
_HEAD = 6  # characters by which a value is looked up
_MIN_PART = 8  # characters of a value within a file
_GO_ESCAPES = str.maketrans({sign: f"\\u{ord(sign):04x}" for sign in "<>&"})
_SETTING = re.compile(r"""(?:export |- )?["']?([\w./-]++)["']?(?:\s*+[=:]|\s)\s*(.+)""")
_ENCLOSED = re.compile(r"""(?:(?<![\w.-])([\w.-]++)["']?\s*+[=:]?\s*+)?(?:"([^"\n]++)"(?!:)|'([^'\n]++)'|>([^<>\n]++)</)""")
_PART = re.compile(r"""[^\s"'`,;:=<>&@(){}\[\]]+""")
_PUBLIC_VALUE = re.compile(r"[a-z0-9][a-z0-9._:-]*")
_COMMON_WORDS = ("production", "staging", "development", "testing", "default", "enabled", "disabled", "localhost", "kube-system")


class SecretValues:
    """Masks the values of some Secrets.

    The values stay in this object, so a server never masks one user's text by another's Secrets.
    """

    def __init__(self) -> None:
        self._added: set[tuple[str, str]] = set()
        self._forms: set[str] = set()
        self._lengths: dict[str, set[int]] = {}  # of the forms that begin with these characters
        self._by_tail: dict[str, set[str]] = {}

    def add(self, data: Mapping[str, str]) -> None:
        """Add the values in the `data` of one Secret to the values that are masked."""
        for key, encoded in data.items() - self._added:
            self._added.add((key, encoded))
            values = {encoded or "", *_list_maskable_values(key, decode_base64(encoded or "") or "")}
            spellings = {spelling for value in values for spelling in _list_escaped_variants(value)}
            for spelling in spellings:
                self._by_tail.setdefault(spelling[-_EDGE:], set()).add(spelling)
            for form in {form for spelling in spellings for form in list_forms(spelling)}:
                self._forms.add(form)
                self._lengths.setdefault(form[:_HEAD], set()).add(len(form))

    def redact(self, text: str) -> str:
        """Mask this object's Secret values in `text`, and everything that the general redaction masks."""
        own = [*self._find_complete_values(text), *self._find_truncated_values(text), *self._find_partly_masked_values(text)]
        return mask_spans(text, [*find_known(text), *find_secret_spans(text), *own])

    def _find_complete_values(self, text: str) -> Iterator[Span]:
        for at in range(len(text) if self._forms else 0):
            for length in self._lengths.get(text[at : at + _HEAD], ()):
                if text[at : at + length] in self._forms:
                    yield at, at + length

    def _find_partly_masked_values(self, text: str) -> Iterator[Span]:
        """Yield the end of each value of which an earlier redaction has recognized only the first word."""
        for found in _AFTER_MASK.finditer(text):
            for length in range(_EDGE, len(found[1]) + 1):
                rest = found[1][:length]
                if any(value.endswith(rest) for value in self._by_tail.get(rest[-_EDGE:], ())):
                    yield found.start(), found.start(1) + length

    def _find_truncated_values(self, text: str) -> Iterator[Span]:
        for cut in _ELLIPSIS.finditer(text):
            before = text[max(0, cut.start() - _EDGE) : cut.start()]
            after = text[cut.end() : cut.end() + _EDGE]
            for form in self._forms:
                if before in form or after in form:
                    yield from _find_parts_at_ellipsis(text, form, *cut.span())


def _list_maskable_values(key: str, text: str) -> Iterator[str]:
    """Yield the value of a Secret's key, and the values inside it if it is a file, a list or a URL."""
    text = text.strip()
    if _is_harmless_setting(key, text):
        return
    yield text
    parts = {text[start:end] for start, end in find_secret_spans(text)}
    parts.update(filter(looks_random, _PART.findall(text)))
    for name, value in _list_entries(text):
        if len(value) >= _MIN_PART and not (
            is_ordinary_word(value) or is_placeholder(value) or _is_harmless_setting(name, value)
        ):
            parts.add(value)
    for part in parts:
        yield part
        yield re.sub(r"%([0-7][0-9A-Fa-f])", lambda found: chr(int(found[1], 16)), part)
        decoded = decode_base64(part) or ""
        yield from (decoded, decoded.partition(":")[2])  # `auth` in Docker's file is a user and a password


def _list_entries(text: str) -> Iterator[tuple[str, str]]:
    """Yield the names and values in `text`, parsed as JSON or as any of the usual configuration formats."""
    with suppress(ValueError, RecursionError):
        yield from _list_json_leaves("", json.loads(text))
        return
    for line in map(str.strip, text.removeprefix("\ufeff").splitlines()):
        if line.startswith("-----") or line.endswith((":", "{")):
            continue
        setting = _SETTING.fullmatch(line)
        name = setting[1] if setting else ""
        value = setting[2] if setting else line.removeprefix("- ")
        yield name, value.partition(" #")[0].strip("\"',; ")
        if " " not in line and "=" not in line.rstrip("="):
            yield "", line
            yield "", line.rpartition(":")[2] if "://" not in line else ""  # as in .pgpass
        yield from ((found[1] or name, found[2] or found[3] or found[4]) for found in _ENCLOSED.finditer(line))


def _list_json_leaves(name: str, value: object) -> Iterator[tuple[str, str]]:
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from _list_json_leaves(key, inner)
    elif isinstance(value, list):
        for inner in value:
            yield from _list_json_leaves(name, inner)
    else:
        yield name, str(value)


def _is_harmless_setting(name: str, value: str) -> bool:
    """Return whether a value is a harmless setting, such as `env: production`, whose masking would only make texts unreadable."""
    if value in _COMMON_WORDS:
        return not suggests_secret(name)
    return is_public_name(name) and bool(_PUBLIC_VALUE.fullmatch(value)) and not looks_random(value)


def _list_escaped_variants(value: str) -> set[str]:
    """List the value as it is, as sloth prints it, and in the JSON of Python, PHP and Go."""
    escaped = json.dumps(value)[1:-1]
    line = " ".join(value.split())
    in_go = json.dumps(value, ensure_ascii=False)[1:-1].translate(_GO_ESCAPES)
    return {value, line, make_printable(value), make_printable(line), escaped, escaped.replace("/", "\\/"), in_go}


def _find_occurrences(text: str, form: str) -> Iterator[Span]:
    at = text.find(form)
    while at >= 0:
        yield at, at + len(form)
        at = text.find(form, at + 1)


def _find_parts_at_ellipsis(text: str, form: str, start: int, end: int) -> Iterator[Span]:
    """Yield the spans of a value's beginning just before the ellipsis at `start`, and of a value's end just after it."""
    for _, length in _find_occurrences(form, text[start - _EDGE : start]) if start >= _EDGE else ():
        if text.endswith(form[:length], 0, start):
            yield start - length, start
    for at, _ in _find_occurrences(form, text[end : end + _EDGE]) if end + _EDGE <= len(text) else ():
        if text.startswith(form[at:], end):
            yield end, end + len(form) - at
