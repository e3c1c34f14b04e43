"""Recognizes fields that hold secrets by their names."""

from __future__ import annotations

import re

from sloth.config.tree import Path

_NAMES = re.compile(r"(token|passw(or)?d|passphrase|secret|credential|api_?-?key|private_?-?key|access_?-?key)", re.IGNORECASE)


def is_secret_field(path: Path) -> bool:
    """Whether a field with that name usually contains a secret, unlike `credentialId`."""
    words = (part for part in path if isinstance(part, str) and part != "secret" and not part.endswith("Id"))
    return any(_NAMES.search(word) for word in words)
