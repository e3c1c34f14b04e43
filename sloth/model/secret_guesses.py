"""Decides where a short secret is masked by its value, while sloth works for the members of a team.

A mask in a text that a member wrote, such as a name in an error or the log of their pod, would confirm a guess.
So only the task or thread that has read a short secret masks it: no other can print it by accident.
Even that one leaves the words alone that members have given to it.
"""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

MIN_UNGUESSABLE = 32  # characters; keys and tokens are masked everywhere
MEMBER_WORDS = "SLOTH_MEMBER_WORDS"  # a JSON list, for the commands that a team's server starts

_inherited = set(json.loads(os.environ[MEMBER_WORDS])) if MEMBER_WORDS in os.environ else None
# All tasks and threads of a request share one set. None: the work is for the owner.
_words: ContextVar[set[str] | None] = ContextVar("words of members", default=_inherited)
# What a task or thread adds ends with it. None: it may have read any secret.
_read: ContextVar[frozenset[str] | None] = ContextVar("short secrets read", default=None)


@contextmanager
def work_for_member() -> Iterator[None]:
    """Apply these rules to the block, and to the tasks and threads that inherit its context."""
    words = _words.set(set())
    read = _read.set(frozenset())
    try:
        yield
    finally:
        _read.reset(read)
        _words.reset(words)


def is_for_member() -> bool:
    return _words.get() is not None


def note_read(value: str) -> None:
    """Note that the current task or thread has this secret."""
    read = _read.get()
    if read is not None and len(value.strip()) < MIN_UNGUESSABLE:
        _read.set(read | {value.strip()})


def note_member_words(words: Iterable[object]) -> None:
    """Note what members may have written, before work that reads secrets repeats it."""
    noted = _words.get()
    if noted is not None:
        noted.update([str(word) for word in words])


def list_member_words() -> list[str]:
    return sorted(_words.get() or ())


def may_be_guess(value: str, forms: Iterable[str]) -> bool:
    """Whether a copy of this short secret, in one of its encodings, must stay unmasked here."""
    read = _read.get()
    if read is not None and value not in read:
        return True
    written = "\n".join(list_member_words())
    return any(form in written for form in forms)
