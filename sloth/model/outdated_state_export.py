"""Describes a missing or outdated state export, which means that the cluster could not be recovered without this machine."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal


@dataclass(frozen=True, kw_only=True)
class ExportGap:
    """A problem with the state export. `missing`: no export can be opened without this machine.

    `outdated`: the last export lacks the backups' key or location.
    """

    kind: Literal["missing", "outdated"]
    text: str  # one sentence, without a full stop
    hint: str  # the command that closes the gap
