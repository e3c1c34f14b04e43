"""Provides the message brokers that deliver events. The SLOTH_BROKER environment variable selects the broker."""

from __future__ import annotations

import os

from sloth.errors import ConfigError
from sloth.micro.brokers.broker_protocol import Broker, Message
from sloth.micro.brokers.memory import MemoryBroker
from sloth.micro.loop_resources import resources

__all__ = ["Broker", "Message", "open_broker", "use_broker"]
NATS_SCHEMES = ("nats://", "tls://")


def open_broker() -> Broker:
    """Return the broker for the running event loop. Raises ConfigError."""
    try:
        return resources().share(Broker, lambda: _create_broker(os.environ.get("SLOTH_BROKER", "").strip() or "memory"))
    except ValueError as error:
        hint = "export SLOTH_BROKER=nats://127.0.0.1:4222"
        raise ConfigError("micro/bad-broker", "SLOTH_BROKER is not valid", detail=str(error), hint=hint) from None


def use_broker(broker: Broker) -> None:
    """Set a custom broker for the running event loop.

    Call this before the first event or subscription. A later call raises RuntimeError.
    """
    if resources().share(Broker, lambda: broker) is not broker:
        raise RuntimeError("this event loop already uses another broker")


def _create_broker(url: str) -> Broker:
    if url == "memory":
        return MemoryBroker()
    if url.startswith(NATS_SCHEMES):
        from sloth.micro.brokers.nats import NatsBroker

        return NatsBroker(url)
    raise ValueError("it is memory, or starts with nats:// or tls://")
