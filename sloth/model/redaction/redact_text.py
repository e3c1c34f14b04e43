"""Finds and hides secrets in a text, including secrets that are escaped or encoded in Base64."""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Iterator
from functools import lru_cache

from sloth.model.redaction.find_assigned_secrets import find_assigned_secrets
from sloth.model.redaction.secret_patterns import Span, decode_base64, find_secrets_by_pattern, is_placeholder
from sloth.model.secret import find_known, mask_spans

_ESCAPE = re.compile(r"""\\(?:u00|x)([0-7][0-9a-fA-F])|\\([nrt"'/\\])""")
_PERCENT = re.compile(r"%([0-7][0-9a-fA-F])")
_COLOUR = re.compile(r"(?:[\x1b␛]|\\x1b)\[[\d;]{0,20}m")  # also after `make_printable`
_CONTROLS = {"n": "\n", "r": "\r", "t": "\t"}
# `base64` and OpenSSL break their lines after 76 and 64 characters.
_BASE64 = re.compile(r"(?:[A-Za-z0-9+/]{64}(?:[A-Za-z0-9+/]{12})?\r?\n *)+[A-Za-z0-9+/]*=*|[A-Za-z0-9+/]{20,}=*")
_IN_ADDRESS = re.compile(r"[\w.~%+/-]+")
_STRING = re.compile(r'"((?>[^"\\\n]|\\.)*+)"?')
_MAX_DEPTH = 3  # encodings within each other
_MAX_CACHED = 500  # characters


def redact(text: str) -> str:
    """Replace known secrets, and anything that looks like a secret, with `***`. Call it before a text is truncated."""
    # All are found in the original: a known secret that is masked first may be part of the name that gives another away.
    return mask_spans(text, [*find_known(text), *find_secret_spans(text)])


def is_secret_value(text: str) -> bool:
    """Whether the text is or contains a secret, whatever its field is called."""
    return redact(text) != text


def find_secret_spans(text: str, *, certain: bool = False) -> tuple[Span, ...]:
    """Return the start and end of everything that looks like a secret. With `certain`, only what justifies refusing the text."""
    search = _search_cached if len(text) <= _MAX_CACHED else _search_secret_spans
    return search(text, certain, 0 if certain else _MAX_DEPTH)


def _search_secret_spans(text: str, certain: bool, depth: int) -> tuple[Span, ...]:
    spans = {*find_secrets_by_pattern(text, certain=certain), *find_assigned_secrets(text, certain=certain)}
    if depth:
        spans.update(_search_encoded(text, depth - 1))
    return tuple((start, end) for start, end in sorted(spans) if not is_placeholder(text[start:end]))


_search_cached = lru_cache(maxsize=2048)(_search_secret_spans)  # a step's title comes again for every node


def _search_encoded(text: str, depth: int) -> Iterator[Span]:
    for found in _BASE64.finditer(text):
        for block in dict.fromkeys([found[0].rstrip(), found[0].rpartition("\n")[0]]):  # the last line may be other text
            decoded = decode_base64("".join(block.split()))
            if decoded and _search_secret_spans(decoded, False, depth):
                yield found.start(), found.start() + len(block)
                break
    yield from _search_unescaped(text, 0, _COLOUR, depth)
    if "%" in text:
        for found in _IN_ADDRESS.finditer(text):
            yield from _search_unescaped(found[0].replace("+", " "), found.start(), _PERCENT, depth)
    if "\\" in text:
        yield from _search_unescaped(text, 0, _ESCAPE, depth)
        for found in _STRING.finditer(text):  # by itself, too: a file within it begins at the quote
            yield from _search_unescaped(found[1], found.start(1), _ESCAPE, 0)


def _search_unescaped(text: str, offset: int, escapes: re.Pattern[str], depth: int) -> Iterator[Span]:
    """Search the unescaped text for secrets, and yield their spans in the original text, which begins at `offset`."""
    positions: list[int] = []  # of each unescaped character
    removed = [0]  # characters, after so many escapes

    def unescape(found: re.Match[str]) -> str:
        positions.append(found.start() - removed[-1])
        if escapes is _COLOUR:
            removed.append(removed[-1] + len(found[0]))
            return ""
        removed.append(removed[-1] + len(found[0]) - 1)
        return chr(int(found[1], 16)) if found[1] else _CONTROLS.get(found[2], found[2])

    def locate(position: int) -> int:
        return offset + position + removed[bisect_left(positions, position)]

    plain = escapes.sub(unescape, text)
    if positions:
        yield from ((locate(start), locate(end)) for start, end in _search_secret_spans(plain, False, depth))
