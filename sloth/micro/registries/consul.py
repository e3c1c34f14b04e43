"""Service discovery through Consul's agent API: `consul://127.0.0.1:8500`, or `consul+https://`.

Sources: Consul's "Agent HTTP API" (services, checks), "Health HTTP API" and "Blocking Queries".
"""

from __future__ import annotations

import asyncio
import logging
import os
import secrets
import time
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager
from typing import Any
from urllib.parse import quote, urlsplit

import aiohttp
import msgspec

from sloth.micro.loop_resources import resources, run_in_background
from sloth.micro.registries.registry_protocol import Endpoint, Registry
from sloth.micro.urls import format_url, parse_options
from sloth.net.tls_trust import create_private_tls_context

log = logging.getLogger("sloth.micro")
_FAILURES = (aiohttp.ClientError, OSError)
_WAIT = 30  # seconds that a query blocks
_TIMEOUT = 5  # seconds for an answer, beyond that
_HEARTBEATS_PER_TTL = 5  # in one TTL


class _Options(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    ttl: float = 10  # seconds after which a silent replica counts as dead

    def __post_init__(self) -> None:
        if not 1 <= self.ttl <= 3600:
            raise ValueError("ttl is 1 to 3600 seconds")


class ConsulRegistry(Registry):
    """A registry in Consul, where each replica sends heartbeats to a TTL check.

    A TTL check works behind mTLS too, and reveals when Consul has forgotten the replica.
    """

    def __init__(self, url: str) -> None:
        parts = urlsplit(url)
        if not parts.hostname or "@" in url:
            raise ValueError("write it like consul://127.0.0.1:8500; a token belongs in CONSUL_HTTP_TOKEN")
        self._ttl = parse_options(url, _Options).ttl
        self._trust_empty_from = 0.0
        token, ca = os.environ.get("CONSUL_HTTP_TOKEN", "").strip(), os.environ.get("CONSUL_CACERT")
        self._session = aiohttp.ClientSession(
            format_url(parts.scheme.partition("+")[2] or "http", parts.hostname, parts.port or 8500),
            connector=aiohttp.TCPConnector(limit=0, ssl=create_private_tls_context(file=ca) if ca else True),
            headers={"X-Consul-Token": token} if token else None,
        )
        resources().stack.push_async_callback(self._session.close)

    async def watch(self, name: str) -> AsyncGenerator[list[Endpoint], None]:
        index = 0
        while True:
            recovering = time.monotonic() < self._trust_empty_from
            wait = 1 if recovering else _WAIT
            path = f"/v1/health/service/{quote(name, safe='')}?passing=true&index={index}&wait={wait}s"
            try:
                body, latest = await self._request("GET", path, wait=wait)
            except _FAILURES:
                self._start_recovery_period()
                raise
            if latest < index:  # restored from a snapshot, or restarted behind a proxy
                self._start_recovery_period()
                index = 0
                continue
            index = max(latest, 1)  # 0 would not block
            endpoints = [_parse_health_entry(entry) for entry in msgspec.json.decode(body)]
            if endpoints or not recovering:
                yield endpoints

    def _start_recovery_period(self) -> None:
        """Ignore empty results for one TTL, because Consul may restart empty and replicas need time to register again."""
        self._trust_empty_from = time.monotonic() + self._ttl

    @asynccontextmanager
    async def register(self, name: str, endpoint: Endpoint) -> AsyncIterator[None]:
        parts, key = urlsplit(endpoint.url), f"{name}-{secrets.token_hex(6)}"
        service = {
            "ID": key,
            "Name": name,
            "Address": parts.hostname,
            "Port": parts.port or (443 if parts.scheme == "https" else 80),
            "Meta": endpoint.metadata | {"scheme": parts.scheme},
            "Check": {"CheckID": key, "TTL": f"{self._ttl}s", "Status": "passing", "DeregisterCriticalServiceAfter": "1m"},
        }
        try:
            await self._put("/v1/agent/service/register", service)
            async with run_in_background(self._keep_registered(key, service)):
                yield
        finally:
            await self._put(f"/v1/agent/service/deregister/{quote(key, safe='')}")

    async def _keep_registered(self, key: str, service: dict[str, Any]) -> None:
        while True:
            await asyncio.sleep(self._ttl / _HEARTBEATS_PER_TTL)
            if not await self._put(f"/v1/agent/check/pass/{quote(key, safe='')}"):
                await self._put("/v1/agent/service/register", service)

    async def _put(self, path: str, body: object = None) -> bool:
        """Send a PUT request and return whether it succeeded. A failure is only logged: services run without Consul."""
        try:
            await self._request("PUT", path, body)
        except _FAILURES as error:
            log.warning("Consul: PUT %s failed: %s", path, str(error) or "timed out")
            return False
        return True

    async def _request(self, method: str, path: str, body: object = None, wait: float = 0) -> tuple[bytes, int]:
        timeout = aiohttp.ClientTimeout(total=wait + _TIMEOUT)
        async with self._session.request(method, path, json=body, timeout=timeout, allow_redirects=False) as response:
            content = await response.read()
        if response.status != 200:
            raise ConnectionError(f"Consul responded with {response.status}: {content[:200].decode(errors='replace')!r}")
        return content, int(response.headers.get("X-Consul-Index", 0))


def _parse_health_entry(entry: dict[str, Any]) -> Endpoint:
    service = entry["Service"]
    metadata = dict(service.get("Meta") or {})
    scheme = "https" if metadata.pop("scheme", "") == "https" else "http"
    return Endpoint(format_url(scheme, service["Address"] or entry["Node"]["Address"], service["Port"]), metadata)
