"""Tracks the rotation of the join tokens that are stored on every node.

The new tokens are saved in the state before any node applies them, so that a run can be interrupted at any point. After the
rotation, only the nodes have the tokens.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from sloth.model.secret import Secret


@dataclass(frozen=True, kw_only=True)
class JoinTokens:
    """The new join tokens of an unfinished rotation."""

    id: str  # tells it from an earlier one
    agent: Secret  # what workers join with
    server: Secret | None = None  # what servers join with, as the first of them has made it; None = not yet

    def dump(self) -> Secret:
        """Serialize the tokens to one secret JSON text for the record."""
        kept = {"id": self.id, "agent": self.agent.reveal(), "server": self.server.reveal() if self.server else None}
        return Secret(json.dumps(kept, sort_keys=True))


def begin_token_rotation(now: datetime, agent: Secret) -> JoinTokens:
    return JoinTokens(id=f"{now:%Y%m%dT%H%M%SZ}", agent=agent)


def parse_join_tokens(text: Secret | None) -> JoinTokens | None:
    """Parse the output of `dump`; None for None. Raises ValueError, KeyError for other input."""
    if text is None:
        return None
    kept: dict[str, Any] = json.loads(text.reveal())
    server = Secret(kept["server"]) if kept["server"] else None
    return JoinTokens(id=kept["id"], agent=Secret(kept["agent"]), server=server)
