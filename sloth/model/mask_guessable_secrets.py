"""Decides where a guessable secret, such as a weak password, is masked while sloth works for the members of a team.

A mask in text that a member wrote, such as a name in an error or a pod's log, would confirm the member's guess. Therefore only
the task or thread that has read a guessable secret masks the secret; no other task can print the secret by accident. Even that
task does not mask members' own words or the names of objects. The output of other programs may contain both the secret and a
guess, so such output is withheld entirely.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

MEMBER_WORDS = "SLOTH_MEMBER_WORDS"  # a JSON list, for the commands that a team's server starts
_MIN_KEY_LENGTH = 32
_MIN_RANDOM_LENGTH = 16
_MIN_RANDOM_BITS = 50
# A kind of piece, the bits of each character, and the max for a piece: a longer one may be a common word or a year.
_PIECES = ((r"[A-Z]?[a-z]+|[A-Z]+", 4.7, 11), (r"[0-9]+", 3.3, 7), (r"[^A-Za-z0-9]", 2, 2))
# Join tokens of kubeadm and key ids of AWS: random, but often with long runs of letters.
_GENERATED = r"[a-z0-9]{6}\.[a-z0-9]{16}|A[KS]IA[A-Z0-9]{16}"
_OBJECT_NAME = rb'"(?:name|namespace|[a-zA-Z]+Name)": ?"([ !#-~]+)"'


class _MemberText:
    """The words and object names that team members may have written. All tasks and threads of a request share them."""

    def __init__(self, words: Iterable[str] = ()) -> None:
        self.words = set(words)
        self.object_names: set[str] = set()  # apart, because a command reads them itself


_inherited = _MemberText(json.loads(os.environ[MEMBER_WORDS])) if MEMBER_WORDS in os.environ else None
# None: the work is for the owner.
_text: ContextVar[_MemberText | None] = ContextVar("text of members", default=_inherited)
# What a task or thread adds ends with it. None: it may have read any secret.
_read: ContextVar[frozenset[str] | None] = ContextVar("guessable secrets read", default=None)
_read_by_process: set[str] = set()


def is_guessable(value: str) -> bool:
    """Return whether a dictionary attack could find `value`.

    When in doubt the value counts as guessable, unlike in `looks_random`.
    """
    if not _MIN_RANDOM_LENGTH <= len(value) < _MIN_KEY_LENGTH:
        return len(value) < _MIN_RANDOM_LENGTH
    bits = sum(min(len(piece) * each, limit) for kind, each, limit in _PIECES for piece in set(re.findall(kind, value)))
    return bits < _MIN_RANDOM_BITS and not re.fullmatch(_GENERATED, value)


@contextmanager
def work_for_member() -> Iterator[None]:
    """Apply the masking rules for team members to the block, and to the tasks and threads that inherit its context."""
    text = _text.set(_MemberText())
    read = _read.set(frozenset())
    try:
        yield
    finally:
        _read.reset(read)
        _text.reset(text)


@contextmanager
def work_for_owner() -> Iterator[None]:
    """Mask every secret in the block. Use this for text that no team member receives, or that no team member has written."""
    text = _text.set(None)
    try:
        yield
    finally:
        _text.reset(text)


def is_for_member() -> bool:
    return _text.get() is not None


def note_secret_read(value: str) -> None:
    """Note that the current task or thread has read this guessable secret."""
    _read_by_process.add(value)
    read = _read.get()
    if read is not None:
        _read.set(read | {value})


def note_member_words(words: Iterable[object]) -> None:
    """Note words that team members may have written, before work that reads secrets repeats these words."""
    if text := _text.get():
        text.words.update([str(word) for word in words])


def note_object_names(body: bytes) -> None:
    """Note the object names in a Kubernetes API response, unless the current task has read no guessable secret."""
    text = _text.get()
    if text and _read.get() != frozenset():
        text.object_names.update([name.decode() for name in re.findall(_OBJECT_NAME, body)])


def note_kubectl_listing(listing: str) -> None:
    """Note what kubectl has listed on a node: names and counts of objects, but none of their data."""
    if text := _text.get():
        text.object_names.add(listing)


def list_member_words() -> list[str]:
    text = _text.get()
    return sorted(text.words) if text else []


def has_guessable_secret() -> bool:
    """Whether the work is for a member, and has read a secret that they could guess."""
    return is_for_member() and bool(_list_secrets_read())


def must_stay_unmasked(value: str, forms: Iterable[str]) -> bool:
    """Return whether this guessable secret, in any of its `forms`, must stay unmasked because a mask would confirm a guess."""
    text = _text.get()
    if text is None:
        return False
    if value not in _list_secrets_read():
        return True
    written = "\n".join(text.words | text.object_names)
    return any(form in written for form in forms)


def _list_secrets_read() -> set[str] | frozenset[str]:
    read = _read.get()
    return _read_by_process if read is None else read
