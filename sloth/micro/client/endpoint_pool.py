"""Tracks the endpoints of one service: updated from the registry, health-checked, and used round-robin."""

from __future__ import annotations

import asyncio
import logging
import random
from collections.abc import Sequence
from contextlib import aclosing, suppress

from sloth.errors import SlothError
from sloth.kube.retry import Policy
from sloth.micro.actions import Request
from sloth.micro.client import metrics
from sloth.micro.client.transport_protocol import Transport, TransportError
from sloth.micro.loop_resources import resources
from sloth.micro.registries import Endpoint, Registry
from sloth.micro.route_types_and_checks import READY_PATH

log = logging.getLogger("sloth.micro")
CHECK_SECONDS = 1.0  # between two rounds of health checks
_CHECK_TIMEOUT = 2.0
_BACKOFF = Policy(first=0.2, longest=3)


class Pool:
    """The endpoints of one service. `source` is a registry or a fixed list. `problem` says why the registry is unreadable."""

    def __init__(self, name: str, source: Registry | Sequence[Endpoint], transport: Transport) -> None:
        self.name, self.transport, self.problem = name, transport, ""
        self.asked = asyncio.Event()  # set when the registry has answered or failed for the first time
        self._endpoints: list[Endpoint] = []
        self._ejected: set[str] = set()
        self._turn = random.randrange(1 << 16)  # noqa: S311  short-lived clients do not all begin with the same endpoint
        self._checking = False
        if isinstance(source, Sequence):
            self._set_endpoints(source)
        else:
            resources().run(self._watch_registry(source))

    def choose(self, tried: Sequence[Endpoint] = ()) -> Endpoint | None:
        """Return the next endpoint that is not in `tried`. An ejected endpoint is chosen only if no healthy one is left."""
        untried = [each for each in self._endpoints if each not in tried] if tried else self._endpoints
        healthy = [each for each in untried if each.url not in self._ejected] if self._ejected else untried
        choices = healthy or untried
        self._turn += 1
        return choices[self._turn % len(choices)] if choices else None

    def has_untried_endpoint(self, tried: Sequence[Endpoint]) -> bool:
        """Whether an endpoint was not tried yet."""
        return any(each not in tried for each in self._endpoints)

    def report(self, endpoint: Endpoint, *, healthy: bool) -> None:
        """Eject an unhealthy endpoint, or restore a healthy endpoint."""
        if healthy == (endpoint.url not in self._ejected) or endpoint not in self._endpoints:
            return
        self._ejected ^= {endpoint.url}
        if not healthy:
            metrics.EJECTIONS.labels(self.name).inc()
        log.info("%s: %s is %s", self.name, endpoint.url, "healthy again" if healthy else "ejected")
        self._update_metrics_and_checks()

    def _set_endpoints(self, endpoints: Sequence[Endpoint]) -> None:
        self._endpoints = list(endpoints)
        self._ejected &= {each.url for each in endpoints}
        self._update_metrics_and_checks()
        self.asked.set()

    def _update_metrics_and_checks(self) -> None:
        metrics.ENDPOINTS.labels(self.name, "healthy").set(len(self._endpoints) - len(self._ejected))
        metrics.ENDPOINTS.labels(self.name, "ejected").set(len(self._ejected))
        if not self._checking and (len(self._endpoints) > 1 or self._ejected):
            self._checking = True
            resources().run(self._run_health_checks())

    async def _watch_registry(self, registry: Registry) -> None:
        """Keep the endpoints in sync with the registry. While the registry is down, the last known endpoints stay."""
        failures = 0
        while True:
            try:
                async with aclosing(registry.watch(self.name)) as changes:
                    async for endpoints in changes:
                        failures, self.problem = 0, ""
                        self._set_endpoints(endpoints)
            except Exception as error:  # each registry's library has its own
                problem = f"{error} {error.detail}" if isinstance(error, SlothError) else str(error) or type(error).__name__
                if not self.problem:
                    log.warning("%s: the registry cannot be read: %s", self.name, problem)
                self.problem = problem
                self.asked.set()
            failures += 1
            await asyncio.sleep(_BACKOFF.backoff(failures))

    async def _run_health_checks(self) -> None:
        while True:
            await asyncio.sleep(CHECK_SECONDS)
            if len(self._endpoints) > 1 or self._ejected:  # a single endpoint is used whatever a check says
                await asyncio.gather(*map(self._check_endpoint_health, self._endpoints))

    async def _check_endpoint_health(self, endpoint: Endpoint) -> None:
        """Check an endpoint's readiness path. A 404 counts as healthy, since apps of other frameworks have no such path."""
        healthy = False
        with suppress(TransportError, TimeoutError):
            async with asyncio.timeout(_CHECK_TIMEOUT):
                healthy = (await self.transport.send(endpoint, "GET", Request(READY_PATH, {}, None, None))).status < 500
        self.report(endpoint, healthy=healthy)
