"""Imports the slow libraries that a replica's requests will need, before it is ready.

An import blocks the event loop, and takes seconds on a node that is busy with a rollout.
"""

from __future__ import annotations

import os
import sys
from importlib import import_module

from sloth.micro.brokers import NATS_SCHEMES


def preload_libraries() -> None:
    """Import the libraries for events, typed clients and remote JWKS keys, if they are in use. No connection is opened."""
    if os.environ.get("SLOTH_BROKER", "").strip().startswith(NATS_SCHEMES):
        import_module("sloth.micro.brokers.nats")
    has_clients = "sloth.micro.client" in sys.modules
    has_remote_keys = os.environ.get("SLOTH_AUTH_JWKS", "").startswith(("http://", "https://"))
    if has_clients or (has_remote_keys and "sloth.micro.tokens" in sys.modules):
        import_module("aiohttp")
