"""Finds the random parts of a text by comparing two renderings of a chart.

Also finds the values that an earlier version of the text has at the same positions.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from difflib import SequenceMatcher
from itertools import takewhile

# An expanded text has the content of Base64 between `_OPEN` and `_CLOSE`, and each PEM block on one line.
_OPEN, _CLOSE, _BREAK = "\x01", "\x02", "\x03"
_FRAME = f"{_OPEN}{_CLOSE}\n"
_PEM = r"-----BEGIN [A-Z ]+-----[^-]+-----END [A-Z ]+-----"
BCRYPT = re.compile(r"\$2a\$\d\d\$[./A-Za-z0-9]{53}")
_ENCODED = re.compile(rf"{_PEM}|{BCRYPT.pattern}|\A[A-Za-z0-9+/]+=*\Z|[A-Za-z0-9+/]{{10,}}=*")
_DECODED = re.compile(f"{_OPEN}([^{_OPEN}{_CLOSE}]*){_CLOSE}")
_PRINTABLE = re.compile(r"[^\x00-\x08\x0b\x0c\x0e-\x1f\x7f]+")
_TOKEN = re.compile(rf"{_PEM}|{BCRYPT.pattern}|[A-Za-z0-9]+|.")
_TIME = re.compile(r"([-\d:.,+/ =TZm]|Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)+")
_MIN_LENGTH = 4  # of a generated value, and of a text that two random values do not share by chance
_UNIQUE_LENGTH = 8  # of a value that does not occur inside another word by chance


@dataclass(frozen=True)
class RandomPart:
    """A random part of a text. `twin` is the value at the same position in the other rendering."""

    before: str
    value: str
    after: str
    twin: str

    @property
    def is_whole(self) -> bool:
        """Return whether the random value makes up the whole text.

        A little surrounding text is ignored, because two random values may begin or end with the same punctuation.
        """
        return bool(re.fullmatch(r".?|[\W_]{2,3}", (self.before + self.after).strip(f"{_FRAME}=")))

    @property
    def is_time(self) -> bool:
        """Whether the value is part of a timestamp. Plain digits count only if they change slowly or follow the seconds."""
        is_number = self.value.isdigit() and self.value[:4] != self.twin[:4] and not re.search(r":\d\d\.$", self.before[-4:])
        return bool(_TIME.fullmatch(self.value + self.twin)) and not is_number

    def wrap_in_context(self, value: str) -> str:
        """Return `value` between the characters that are next to this random part."""
        before, after = re.split(f"[{_FRAME}]", self.before)[-1], re.split(f"[{_FRAME}]", self.after)[0]
        return before[-_MIN_LENGTH:] + value + after[:_MIN_LENGTH]


def decode_embedded_base64(text: str) -> str:
    """Expand a text by decoding all Base64 in it that contains text. `encode_embedded_base64` reverses this."""

    def decode(match: re.Match[str]) -> str:
        with suppress(ValueError):
            content = base64.b64decode(match[0], validate=True).decode()
            if _PRINTABLE.fullmatch(content) and _encode_base64(content) == match[0]:
                return f"{_OPEN}{decode_embedded_base64(content)}{_CLOSE}"
        return match[0].replace("\n", _BREAK)

    return _ENCODED.sub(decode, text)


def encode_embedded_base64(text: str) -> str:
    """Return the original form of an expanded text."""
    text, count = text.replace(_BREAK, "\n"), 1
    while count:
        text, count = _DECODED.subn(lambda match: _encode_base64(match[1]), text)
    return text


def _encode_base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def find_random_parts(first: str, second: str) -> Iterator[RandomPart]:
    """Yield the parts of `first` that differ in `second`, except for times and for another order of the same words."""
    lines, others = first.split("\n"), second.split("\n")
    shared = set(lines) & set(others)
    twins = (line for line in others if line not in shared)
    offset = 0
    for line in lines:
        for start, end, twin in () if line in shared else _find_differing_spans(line, next(twins, line)):
            hole = RandomPart(first[: offset + start], line[start:end], first[offset + end :], twin)
            if len(hole.value) >= _MIN_LENGTH and not hole.is_time:
                yield hole
        offset += len(line) + 1


def _find_differing_spans(line: str, twin: str) -> Iterator[tuple[int, int, str]]:
    one, other = _TOKEN.findall(line), _TOKEN.findall(twin)
    if sorted(one) == sorted(other):
        return
    start = twin_start = 0
    for at, twin_at, size in SequenceMatcher(None, one, other).get_matching_blocks():
        is_edge = at == twin_at == 0 or (at + size, twin_at + size) == (len(one), len(other))
        if is_edge or len("".join(one[at : at + size])) >= _MIN_LENGTH:
            yield len("".join(one[:start])), len("".join(one[:at])), "".join(other[twin_start:twin_at])
            start, twin_start = at + size, twin_at + size


def strip_shared_encoding(hole: RandomPart, old: str) -> tuple[str, str]:
    """Return the new and the old value of a field that is random as a whole, without the encoding that both share."""
    new = hole.before + hole.value + hole.after
    while new and old and new[0] == old[0] == _OPEN and new[-1] == old[-1] == _CLOSE:
        new, old = new[1:-1], old[1:-1]
    return (new[:-1], old[:-1]) if new[-1:] == old[-1:] == "\n" else (new, old)


def score_old_value_candidates(hole: RandomPart, old: str) -> list[tuple[int, str]]:
    """Return each part of `old` that could be the earlier value of `hole`, with the number of matching surrounding characters."""
    before, after, old, size = f"\n{hole.before}", f"{hole.after}\n", f"\n{old}\n", len(hole.value)
    letters = r"[\w+/=-]" if re.fullmatch(r"[\w+/=-]+", hole.value + hole.twin) else "."
    same_length = f"(?<={re.escape(before[-1])})(?=({letters}{{{size}}}){re.escape(after[0])})"
    # A new version of a chart may generate a longer value, and escaping changes the length too.
    left, right = re.escape(before.rpartition("\n")[2]), re.escape(after.partition("\n")[0])
    same_line = f"\n{left}({letters}{{{size // 2},{size * 2}}}){right}(?=\n)"

    def rate(match: re.Match[str]) -> int:
        start, end = match.span(1)
        return _count_common_prefix(reversed(before), reversed(old[:start])) + _count_common_prefix(after, old[end:])

    matches = [match for pattern in (same_length, same_line) for match in re.finditer(pattern, old)]
    return [(rate(match), match[1]) for match in matches if match[1] not in before + after]


def _count_common_prefix(one: Iterable[str], other: Iterable[str]) -> int:
    return sum(takewhile(bool, map(str.__eq__, one, other)))


def has_lost_old_value(text: str, old: str, hole: RandomPart) -> bool:
    """Return whether `old` has a word that `text` lacks, and that could be the earlier value of `hole`."""
    words = _TOKEN.findall(old) if hole.value.isalnum() else re.split(f"[ {_FRAME}]", old)
    return any(len(word) >= min(_UNIQUE_LENGTH, len(hole.value)) and word not in text for word in words)


def substitute_values(text: str, values: Mapping[str, str]) -> str:
    """Replace each key of `values` in an expanded text."""
    found = sorted((new for new in values if new in text), key=len, reverse=True)
    patterns = [re.escape(new) if len(new) >= _UNIQUE_LENGTH else rf"(?<![^\W_]){re.escape(new)}(?![^\W_])" for new in found]
    return re.sub("|".join(patterns), lambda match: values[match[0]], text) if found else text
