"""Describes a refusal that a flag can override, so that the user can be asked instead of passing the flag."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Waiver:
    """The full text of what an override flag would accept.

    `sloth.runtime.prompt_for_override_flags` decides whether and how the user is asked.
    """

    flag: str
    text: str
    name: str = ""  # must be typed, because data is lost: that of the cluster, or of a project
    shown_losses: frozenset[str] | None = None  # limits a command that starts again with the flag
    covers: str = ""  # a question of that command which `text` includes, so that it is not asked again
