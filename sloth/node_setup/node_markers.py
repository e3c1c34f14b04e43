"""Reads and writes marks: one-word files on a node, which the inspection reports like the stamps of completed stages.

A stamp is deleted when its stage begins. A mark stays until it is replaced, so after an interrupted run the mark still shows that
a field was in the spec.
"""

from __future__ import annotations

from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Do

_FOLDER = "/var/lib/sloth/stamps"


def read_mark(name: str, facts: Facts) -> str:
    """Return the word in the node's mark `name`, or "" if the node has no such mark."""
    return facts.get(f"stamp.{name}").partition(" ")[0]


def write_mark(name: str, word: str, *, unless: str = "") -> Do:
    """Return the step that sets the mark `name` to `word`, or deletes the mark if `word` is ""."""
    path = mark_path(name)
    write = f"mkdir -p -m 0700 {_FOLDER} && echo {word} >{_FOLDER}/.{name} && mv -fT {_FOLDER}/.{name} {path}"
    is_current = f'[ "$(cat {path} 2>/dev/null)" = "{word}" ]'
    return Do(title=f"stamp {name}", run=write if word else f"rm -f {path}", unless=unless or is_current, hint="sloth up")


def mark_path(name: str) -> str:
    return f"{_FOLDER}/{name}"
