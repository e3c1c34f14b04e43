"""Detects subscriptions that have lost their handler. `deploy` checks before a rollout, and running services afterwards."""

from __future__ import annotations

import os
from dataclasses import dataclass

from nats.js import api

from sloth.micro.brokers.broker_protocol import HANDLERS_VARIABLE, OWNER_VARIABLE, SOLE_OWNER, parse_handlers
from sloth.micro.brokers.jetstream_stream_setup import UNCLAIMED, build_consumer_name, read_owner


@dataclass(frozen=True)
class Version:
    """One version of a project: its value of OWNER_VARIABLE, and the subscriptions of its handlers."""

    owner: str
    subscriptions: frozenset[str]

    def has_no_handler_for(self, subscription: str, owner: str) -> bool:
        """Return whether a durable subscription with this owner belongs to the project but has no handler in this version."""
        is_ours = bool(self.owner) and self.owner in (SOLE_OWNER, owner)
        return is_ours and subscription not in self.subscriptions and not subscription.startswith(UNCLAIMED)


def is_stranded(consumer: api.ConsumerInfo) -> bool:
    """Return whether a consumer has lost its handler in the version that this process runs."""
    is_read = bool(consumer.num_waiting)  # in a rollout, by a pod of the other version
    if is_read or consumer.config.inactive_threshold:
        return False
    handlers = parse_handlers(os.environ.get(HANDLERS_VARIABLE, ""))
    version = Version(os.environ.get(OWNER_VARIABLE, ""), frozenset(build_consumer_name(*each) for each in handlers))
    return version.has_no_handler_for(consumer.name, read_owner(consumer))
