"""Gives a running Envoy its configuration: files, renamed into place in an order that loses no request."""

from __future__ import annotations

import asyncio
import hashlib
import re
import ssl
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

import aiohttp
import msgspec

from sloth.errors import ConfigError
from sloth.micro.gateway.cache import ResponseCache, serve_cache
from sloth.micro.gateway.envoy import common, listeners, token_and_role_filters, upstream_clusters
from sloth.micro.gateway.envoy.common import GatewayLayout, Message
from sloth.micro.gateway.envoy.routes import route_configuration
from sloth.micro.gateway.merged_openapi_docs import build_docs_pages
from sloth.micro.gateway.pod_arguments_and_mounts import BOOTSTRAP
from sloth.micro.gateway.resolve_route_conflicts import Table
from sloth.micro.gateway.settings import GatewaySettings
from sloth.micro.route_types_and_checks import parse_rate, parse_size

Endpoints = Mapping[str, Sequence[tuple[str, int]]]
"""By service, and by `service@version`."""
_Backend = tuple[str, tuple[str, ...]]  # a service, and some of its versions
_REJECTION_CHECK_SECONDS, _LOAD_SECONDS = 0.5, 120
_RETIRE_SECONDS = 60  # a request that has its route may still be sending its body
_MAX_UNUSED_RATES = 100
_CA_BUNDLES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem")
_EMPTY = b'{"resources":[]}'


def prepare_folder(layout: GatewayLayout) -> None:
    """Write the files that Envoy needs to start. Files that an earlier pilot process published are kept."""
    layout.folder.mkdir(parents=True, exist_ok=True)
    replace_file(layout.folder / BOOTSTRAP, msgspec.json.encode(listeners.build_bootstrap(layout)))
    for name in (common.CLUSTERS, common.LISTENERS):
        if not (layout.folder / name).exists():
            replace_file(layout.folder / name, _EMPTY)


def replace_file(path: Path, content: bytes) -> None:
    """Rename new content into place. Nothing is synced: the folder does not outlive its gateway."""
    aside = path.with_name(f".{path.name}")
    aside.write_bytes(content)
    aside.replace(path)


class Publisher:
    """Publishes configuration to the Envoy that watches one directory. Only one task may use it at a time."""

    def __init__(self, place: GatewayLayout, admin: aiohttp.ClientSession) -> None:
        self.cache = ResponseCache()
        self._place, self._admin = place, admin
        self._published: tuple[Table, GatewaySettings] | None = None
        self._services: dict[_Backend, Message] = {}
        self._retired: dict[_Backend, float] = {}
        self._rates: set[tuple[int, int]] = set()
        self._loaded: dict[str, str] = {}  # versions, by file
        self._rejections: int | None = None
        self.is_ready = (place.folder / common.LISTENERS).read_bytes() != _EMPTY

    async def publish(self, table: Table, settings: GatewaySettings, endpoints: Endpoints) -> None:
        """Write the clusters, then the routes. Return once Envoy has loaded them, or is not running. Raises ConfigError."""
        self._update_services(table, settings, endpoints)
        await self._write_clusters(settings)
        if self._published != (table, settings):
            self._published = None
            await self._write_routes(table, settings)
            self._published, self.is_ready = (table, settings), True
            await self._write_clusters(settings)

    async def ask(self, path: str, method: str = "GET") -> str | None:
        """Send a request to Envoy's admin interface and return the response, or None if Envoy is not running."""
        try:
            async with self._admin.request(method, f"http://envoy{path}") as response:
                return await response.text()
        except (aiohttp.ClientError, TimeoutError):
            return None

    def _update_services(self, table: Table, settings: GatewaySettings, endpoints: Endpoints) -> None:
        routed, now = {(each.route.service, each.route.versions) for each in table.served}, time.monotonic()
        self._retired = {name: self._retired.get(name, now) for name in self._services if name not in routed}
        kept = {name: self._services[name] for name, since in self._retired.items() if now - since < _RETIRE_SECONDS}
        self._services = kept
        for service, versions in routed:
            keys = [f"{service}@{version}" for version in versions] or [service]
            addresses = sorted({address for key in keys for address in endpoints.get(key, ())})
            self._services[service, versions] = upstream_clusters.service_cluster(service, addresses, settings.breaker, versions)

    async def _write_clusters(self, settings: GatewaySettings) -> None:
        layout, own = self._place, upstream_clusters.build_internal_clusters(self._place, settings)
        if any("transport_socket" in each for each in own) and not (layout.folder / common.TRUSTED_CAS).exists():
            replace_file(layout.folder / common.TRUSTED_CAS, _read_system_ca_bundle())
        if self.is_ready:
            own.append(upstream_clusters.socket_cluster(common.READY_CLUSTER, layout.admin_socket))
        await self._write(common.CLUSTERS, [*own, *(self._services[name] for name in sorted(self._services))])

    async def _write_routes(self, table: Table, settings: GatewaySettings) -> None:
        self.cache.size = parse_size(settings.cache_size)
        rates = {parse_rate(each.route.rules.limit) for each in table.served if each.route.rules.limit}
        # A rate that is no longer used stays: each change of the list refills all buckets.
        self._rates = rates | (self._rates if len(self._rates - rates) < _MAX_UNUSED_RATES else set())
        routes = await asyncio.to_thread(_create_routes, table, settings)
        for name, secret in listeners.tls_secrets(settings.tls).items() if settings.tls else ():
            await self._write(name, [secret], wait=False)
        # Envoy watches these three once the listener exists.
        await self._write(common.ISSUER_KEYS, [token_and_role_filters.issuers_filter(table.issuers)], wait=self.is_ready)
        await self._write(common.LIMITS, [listeners.rate_limit_filter(self._rates)], wait=self.is_ready)
        if not self.is_ready:
            await self._write(common.ROUTES, [routes], wait=False)
        await self._write(common.LISTENERS, [listeners.public_listener(self._place, settings)])
        await self._write(common.ROUTES, [routes])

    async def _write(self, name: str, resources: list[Message], *, wait: bool = True) -> None:
        encoded = msgspec.json.encode(resources)
        version = hashlib.sha256(encoded).hexdigest()[:16]
        if self._loaded.get(name) == version:
            return
        self._loaded.pop(name, None)
        if self._rejections is None:
            self._rejections = await self._count_rejections()
        replace_file(self._place.folder / name, msgspec.json.encode({"version_info": version, "resources": msgspec.Raw(encoded)}))
        if not wait:
            return
        if not await self._await_version(version):
            self._rejections = None
            raise ConfigError("gateway/rejected", f"Envoy did not load {name}", hint="read the warning in Envoy's log")
        self._loaded[name] = version

    async def _await_version(self, version: str) -> bool:
        started = time.monotonic()
        while (loaded := await self.ask("/stats?usedonly&type=TextReadouts")) is not None and version not in loaded:
            waited = time.monotonic() - started
            if waited > _LOAD_SECONDS or (
                waited > _REJECTION_CHECK_SECONDS and await self._count_rejections() > (self._rejections or 0)
            ):
                return False
            await asyncio.sleep(0.002 + waited / 10)
        return True

    async def _count_rejections(self) -> int:
        """Count Envoy's rejected updates of all files so far. The query is slow if there are many services."""
        stats = await self.ask("/stats?usedonly&type=Counters&filter=update_(rejected|failure)$") or ""
        return sum(map(int, re.findall(r"^(?!cluster\.).*: (\d+)$", stats, re.MULTILINE)))  # a cluster's are of DNS


@asynccontextmanager
async def open_publisher(layout: GatewayLayout) -> AsyncIterator[Publisher]:
    """Prepare the directory and yield a Publisher, serving the response cache during the block."""
    prepare_folder(layout)
    connector, timeout = aiohttp.UnixConnector(layout.admin_socket), aiohttp.ClientTimeout(_LOAD_SECONDS)
    async with aiohttp.ClientSession(connector=connector, timeout=timeout) as admin:
        publisher = Publisher(layout, admin)
        async with serve_cache(publisher.cache, layout.cache_socket):
            yield publisher


def _create_routes(table: Table, settings: GatewaySettings) -> Message:
    pages = {hosts: build_docs_pages(table.at(hosts)) if settings.docs else {} for hosts in settings.sites}
    return route_configuration(table, settings, pages)


def _read_system_ca_bundle() -> bytes:
    """Read the system's CA bundle. Envoy gets a copy, because it may run in another container."""
    for name in (ssl.get_default_verify_paths().cafile, *_CA_BUNDLES):
        if name and Path(name).is_file():
            return Path(name).read_bytes()
    summary = "the settings name an https address, and no bundle of certificate authorities was found"
    raise ConfigError("gateway/bad-settings", summary, hint="set SSL_CERT_FILE to such a file")
