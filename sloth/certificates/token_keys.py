"""The keys with which an API server signs and verifies the tokens of service accounts."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, kw_only=True)
class TokenKeys:
    """Public keys on one control-plane node, each as PEM."""

    trusted: frozenset[str]
    signer: str
    is_loaded: bool = True  # false if the files have changed and the restart was interrupted
