"""The keys with which an API server signs and verifies the tokens of service accounts."""

from __future__ import annotations

import re
from dataclasses import dataclass

_PEM = re.compile(r"-----BEGIN .+?-----END [A-Z ]+-----", re.DOTALL)


@dataclass(frozen=True, kw_only=True)
class TokenKeys:
    """Public keys on one control-plane node, each as PEM."""

    trusted: frozenset[str]
    signer: str
    is_loaded: bool = True  # false if the files have changed and the restart was interrupted

    @classmethod
    def parse(cls, *, trusted: str, signer: str, is_loaded: bool) -> TokenKeys:
        """Read the keys from what a node has printed."""
        keys = frozenset(f"{key}\n" for key in _PEM.findall(trusted))
        return cls(trusted=keys, signer=f"{signer.strip()}\n", is_loaded=is_loaded)
