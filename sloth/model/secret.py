"""Defines secret values and references to them, and masks known secrets in all output."""

from __future__ import annotations

import binascii
import re
import threading
from bisect import bisect
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property, lru_cache
from typing import Any

from sloth.model.mask_guessable_secrets import is_for_member, is_guessable, must_stay_unmasked, note_secret_read

MASK = "***"
_SHORTEST_MASKED = 6  # characters; masking shorter values would eat ordinary words
# Base64, hex, tokens: long, without spaces, with a digit. Ordinary words and lines of such a text stay readable.
_RANDOM = re.compile(r"(?=[A-Za-z+/=_.-]*\d)[A-Za-z0-9+/=_.-]{16,}")
_UNRESERVED = re.compile(r"[A-Za-z0-9_.~-]")  # in addresses (RFC 3986)
_IN_ADDRESS = [chr(byte) if _UNRESERVED.match(chr(byte)) else f"%{byte:02X}" for byte in range(256)]
_known: set[str] = set()
_by_head: dict[str, list[str]] = {}  # first characters -> values and their encodings that begin so, longest first
_guessable: dict[str, str] = {}  # each encoding of a guessable value -> that value
_learning = threading.Lock()  # nodes are prepared in threads, and their keys all begin alike


class Secret:
    """A secret text. `str()`, `repr()` and f-strings give `***`; only `reveal()` returns the value.

    With `known` false, the value is not registered for masking. Use this for large texts that are never printed and would slow
    down masking. `quotable` false declares that no program prints the value, so a team's server need not mask the value; a mask
    could confirm a user's guess.
    """

    __slots__ = ("_quotable", "_value")

    def __init__(self, value: str, *, known: bool = True, quotable: bool = True) -> None:
        self._value = value
        self._quotable = quotable
        if known:
            learn(value, quotable=quotable)

    def reveal(self) -> str:
        """Return the plain value, for code that sends or encrypts it."""
        if self._quotable and (whole := self._value.strip()) in _guessable:
            note_secret_read(whole)
        return self._value

    def __str__(self) -> str:
        return MASK

    __repr__ = __str__

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Secret) and other._value == self._value

    def __hash__(self) -> int:
        return hash(self._value)


@dataclass(frozen=True)
class Reference:
    """A value that the spec contains or refers to. It is read at its first use and only once, so `down` needs no password."""

    source: str | Mapping[str, Any]
    read: Callable[[Any], Secret] = field(compare=False, repr=False)

    @cached_property
    def value(self) -> Secret:
        """The secret, which is read on first use. Raises CredentialsError if it cannot be read."""
        return self.read(self.source)


def learn(value: str, *, quotable: bool = True) -> None:
    """Mask `value` and its usual encodings from now on.

    For a multi-line value, such as a key, also mask its random-looking parts.
    """
    whole = value.strip()
    if len(whole) < _SHORTEST_MASKED:
        return
    can_be_guessed = is_guessable(whole)
    if can_be_guessed and quotable:
        note_secret_read(whole)
    with _learning:
        if whole in _known:
            return
        _known.update(_list_sensitive_parts(whole))
        for form in list_forms(whole):
            if can_be_guessed:
                _guessable[form] = whole
            forms = _by_head.setdefault(form[:_SHORTEST_MASKED], [])
            at = bisect(forms, (-len(form), form), key=lambda each: (-len(each), each))
            if not at or forms[at - 1] != form:
                forms.insert(at, form)  # a search under way may see a form twice, but misses none
        _mask_for_owner.cache_clear()


def list_forms(value: str) -> set[str]:
    """Return the parts and encodings that would reveal `value`, or none if it is too short to tell from ordinary words."""
    whole = value.strip()
    return {*_list_sensitive_parts(whole), *_list_encodings(whole)} if len(whole) >= _SHORTEST_MASKED else set()


def _list_sensitive_parts(text: str) -> list[str]:
    return [text, *(_RANDOM.findall(text) if "\n" in text else ())]


def _list_encodings(text: str) -> Iterator[str]:
    """Yield the text as templates and programs write it: quoted, URL-encoded, and in Base64."""
    data = text.encode(errors="replace")
    yield text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n").replace("\t", "\\t")
    yield text.replace("'", "''")
    in_address = data.decode("latin-1").translate(_IN_ADDRESS)
    yield from (in_address, in_address.replace("%20", "+"))
    yield binascii.b2a_base64(data, newline=False).decode()
    # Within a longer text, such as `user:password`, it can begin at three places of a group. Its edges depend on its neighbours.
    for before in range(3):
        encoded = binascii.b2a_base64(bytes(before) + data, newline=False).decode()
        yield encoded[(0, 2, 3)[before] : (before + len(data)) * 4 // 3]


def mask(text: str) -> str:
    """Replace every known secret in `text` with `***`. The time depends on the length of the text, not on the number of
    secrets.
    """
    return mask_spans(text, find_known(text)) if is_for_member() else _mask_for_owner(text)


@lru_cache(maxsize=2048)  # a step's title comes again for every node
def _mask_for_owner(text: str) -> str:
    return mask_spans(text, find_known(text))


def find_known(text: str) -> Iterator[tuple[int, int]]:
    """Yield start and end of each known secret."""
    at = 0
    while at <= len(text) - _SHORTEST_MASKED:
        candidates = _by_head.get(text[at : at + _SHORTEST_MASKED])
        found = next((x for x in candidates if text.startswith(x, at) and not _would_confirm_guess(x)), "") if candidates else ""
        if found:
            yield at, at + len(found)
        at += len(found) or 1


def _would_confirm_guess(form: str) -> bool:
    value = _guessable.get(form)
    return value is not None and is_for_member() and must_stay_unmasked(value, list_forms(value))


def mask_spans(text: str, spans: Iterable[tuple[int, int]]) -> str:
    """Replace these parts, which may overlap, with `***`."""
    parts, done = [], 0
    for start, end in sorted(spans):
        if start >= done:
            parts += [text[done:start], MASK]
        done = max(done, end)
    return "".join([*parts, text[done:]]) if parts else text


def knows_guessable_value() -> bool:
    """Whether any secret of this process is guessable, also one that is not `quotable`."""
    return bool(_guessable)


def known_values() -> frozenset[str]:
    """All known secrets, for tests that search a run's output."""
    return frozenset(_known)
