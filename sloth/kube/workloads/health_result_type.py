"""Defines the result of evaluating one object's health."""

from __future__ import annotations

from typing import Literal, NamedTuple

Tone = Literal["good", "warning", "bad", "neutral"]
# Seconds for which a state is normal.
STARTING = 120.0
RECONCILING = 300.0
WORKING = 3600.0
FOREVER = float("inf")


class State(NamedTuple):
    """The state of an object. An unhealthy state is a problem once it has lasted for `patience` seconds."""

    tone: Tone
    words: str  # for a table's cell, as in `CrashLoopBackOff`; empty for objects without a state
    code: str = ""  # what programs decide by; that of the finding, if it is sick
    summary: str = ""  # of the finding, where the words do not suffice
    messages: tuple[str, ...] = ()  # what its controller says; not yet redacted
    patience: float = 0
    since: str = ""  # empty: since the object was last written


NO_STATE = State("neutral", "")
