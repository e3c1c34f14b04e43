"""The pilot: watches Services, their pods and EndpointSlices, and keeps Envoy's files current. Envoy goes on without it."""

from __future__ import annotations

import argparse
import asyncio
import hashlib
import logging
import os
import signal
import socket
import sys
import time
from contextlib import aclosing, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import msgspec

from sloth.errors import ConfigError, SlothError
from sloth.kube import ApiError, AsyncClient, AsyncInformer
from sloth.kube.resource import format_object_key
from sloth.kube.retry import Policy
from sloth.micro.gateway import pod_arguments_and_mounts
from sloth.micro.gateway.config_publisher import Publisher, open_publisher, prepare_folder
from sloth.micro.gateway.envoy.common import GatewayLayout
from sloth.micro.gateway.group_pods_by_routes import Declaration, group_pods_by_version, has_per_pod_routes
from sloth.micro.gateway.openapi_fetcher import DocumentFetcher
from sloth.micro.gateway.resolve_route_conflicts import Table
from sloth.micro.gateway.service_discovery import (
    build_route_table,
    document_path,
    find_endpoints,
    is_claiming_routes,
    split_slices_by_pod,
)
from sloth.micro.gateway.settings import GatewaySettings, read_settings
from sloth.micro.json_log_formatter import start_logging
from sloth.micro.route_types_and_checks import PROJECT_LABEL, ROUTES_ANNOTATION, Refusal
from sloth.model.durations import parse_duration

_log = logging.getLogger("sloth.gateway")
_TICK_SECONDS, _SYNC_SECONDS, _RETRY_SECONDS = 1, 60, 2
_REPORT_SECONDS = 1800  # Kubernetes deletes an Event after an hour
_EVENTS_PER_SERVICE = 10
_Versions = tuple[dict[str, dict[str, Declaration]], dict[str, list[tuple[str, int]]]]


def load_settings(file: Path) -> GatewaySettings:
    """The settings of a deployed gateway. Raises ConfigError."""
    try:
        table = msgspec.json.decode(file.read_text(encoding="utf-8-sig"), type=dict[str, Any])
    except (OSError, ValueError, msgspec.DecodeError) as error:
        raise ConfigError("gateway/bad-settings", f"{file}: {error}", hint="correct the gateway's ConfigMap") from error
    return pod_arguments_and_mounts.with_mounted_secrets(read_settings(table, str(file)))


class Pilot:
    """Keeps Envoy's configuration in sync with the cluster's Services.

    Publishes nothing before it knows all Services, so that a restart removes no route.
    """

    def __init__(self, client: AsyncClient, publisher: Publisher, *, settings: Path, folder: Path, namespace: str) -> None:
        self._client, self._publisher, self._settings_file, self._namespace = client, publisher, settings, namespace
        self._settings, self._settings_fault = load_settings(settings), ""
        self._changed = asyncio.Event()
        self._fetcher = DocumentFetcher(folder / "documents.json", self._changed.set)
        self._services: dict[str, dict[str, Any]] = {}
        self._table = Table()
        self._reviewed: object = None  # what the table was made from
        self._versions: _Versions = ({}, {})
        self._grouped: object = None  # what they were found in

    async def run(self) -> None:
        """Watch the cluster until cancelled. No failure of the API ends the loop."""
        async with aclosing(self._fetcher), asyncio.TaskGroup() as tasks:
            tasks.create_task(self._report_refusals())
            while True:
                try:
                    await self._watch_cluster()
                except SlothError as error:
                    _log.warning("%s; Envoy keeps its routes", error.summary)
                await asyncio.sleep(_RETRY_SECONDS)

    async def _watch_cluster(self) -> None:
        async with (
            AsyncInformer(self._client, "services", "*") as services,
            AsyncInformer(self._client, "endpointslices", "*", indexers={"service": _index_slice_by_service}) as slices,
            AsyncInformer(self._client, "pods", "*", labels=PROJECT_LABEL) as pods,
        ):
            await services.synced(_SYNC_SECONDS)
            await slices.synced(_SYNC_SECONDS)
            await pods.synced(_SYNC_SECONDS)
            waking = [asyncio.create_task(self._signal_on_change(each)) for each in (services, slices, pods)]
            try:
                while not (failure := services.failure or slices.failure or pods.failure):
                    self._changed.clear()
                    await self._update_envoy_config(services, slices, pods)
                    with suppress(TimeoutError):
                        async with asyncio.timeout(_TICK_SECONDS):
                            await self._changed.wait()
                raise failure
            finally:
                for task in waking:
                    task.cancel()

    async def _signal_on_change(self, informer: AsyncInformer) -> None:
        changes = informer.subscribe()
        while await changes.take() or changes.behind():
            self._changed.set()

    async def _update_envoy_config(self, services: AsyncInformer, slices: AsyncInformer, pods: AsyncInformer) -> None:
        self._reload_settings()
        claiming = {format_object_key(each): each for each in services.store.all() if is_claiming_routes(each, self._namespace)}
        endpoints = {key: find_endpoints(each, slices.store.by("service", key)) for key, each in claiming.items()}
        guests = {key for key, each in claiming.items() if ROUTES_ANNOTATION not in each["metadata"]["annotations"]}
        paths = {key: document_path(each) for key, each in claiming.items() if key in guests or self._settings.docs}
        self._fetcher.follow({key: (path, endpoints[key]) for key, path in paths.items() if path})
        documents = dict(self._fetcher.documents)
        # A guest whose first fetch is under way is neither served nor refused.
        waiting = {key for key in guests if paths[key] and key not in documents}
        if waiting and not self._publisher.is_ready:
            return
        watched = (claiming, [slices.store.by("service", key) for key in claiming], pods.store.all())
        if watched != self._grouped:  # with thousands of pods, it is too slow for every tick
            self._versions, self._grouped = _find_versions(claiming, slices, pods), watched
        versions, addresses = self._versions
        endpoints |= addresses
        inputs = ({key: each for key, each in claiming.items() if key not in waiting}, self._settings, documents, versions)
        if inputs != self._reviewed:
            table = await asyncio.to_thread(
                build_route_table, inputs[0].values(), self._settings, self._namespace, documents, versions
            )
            self._services, self._table, self._reviewed = claiming, table, inputs
            _log.info("%d routes accepted, %d refused", len(table.accepted), len(table.refused))
        await self._publisher.publish(self._table, self._settings, endpoints)

    def _reload_settings(self) -> None:
        try:
            self._settings, self._settings_fault = load_settings(self._settings_file), ""
        except ConfigError as error:
            if error.summary != self._settings_fault:
                _log.warning("%s; the last settings stay", error.summary)
            self._settings_fault = error.summary

    async def _report_refusals(self) -> None:
        reported: dict[Refusal, float] = {}
        while True:
            await asyncio.sleep(_TICK_SECONDS / 4)
            now, services, by_service = time.monotonic(), self._services, dict[str, list[Refusal]]()
            for refusal in self._table.refused:
                by_service.setdefault(refusal.route.service, []).append(refusal)
            due = [refusal for each in by_service.values() for refusal in each[:_EVENTS_PER_SERVICE]]
            reported = {each: reported[each] for each in due if now - reported.get(each, -_REPORT_SECONDS * 2) < _REPORT_SECONDS}
            for refusal in (each for each in due if each not in reported):
                reported[refusal] = now
                event = _build_refusal_event(services[refusal.route.service], refusal)
                _log.warning("%s: %s", refusal.route.service, event["message"])
                try:
                    await self._client.create(event)
                except SlothError as error:
                    if not (isinstance(error, ApiError) and error.status == 409):  # another pod was first
                        _log.warning("the Event was not created: %s", error.summary)


def _find_versions(services: dict[str, dict[str, Any]], slices: AsyncInformer, pods: AsyncInformer) -> _Versions:
    """Return what the serving pods of each Service declare, and the endpoints of each version."""
    known = {format_object_key(each): each for each in pods.store.all()}
    versions: dict[str, dict[str, Declaration]] = {}
    endpoints: dict[str, list[tuple[str, int]]] = {}
    for key, service in services.items():
        if not has_per_pod_routes(service):
            continue
        namespace = service["metadata"]["namespace"]
        # A pod that its watch has not brought yet gets nothing: its rules are unknown.
        parts = {
            name: own
            for name, own in split_slices_by_pod(slices.store.by("service", key)).items()
            if f"{namespace}/{name}" in known
        }
        serving = set(find_endpoints(service, [each for own in parts.values() for each in own]))
        by_pod = {name: serving.intersection(find_endpoints(service, own)) for name, own in parts.items()}
        versions[key], endpoints[key] = {}, []
        for name, version in group_pods_by_version(
            service, [known[f"{namespace}/{each}"] for each in by_pod if by_pod[each]]
        ).items():
            versions[key][name] = version.declaration
            endpoints[f"{key}@{name}"] = [address for each in version.pods for address in by_pod[each]]
    return versions, endpoints


def _index_slice_by_service(endpoint_slice: dict[str, Any]) -> list[str]:
    metadata = endpoint_slice["metadata"]
    return [f"{metadata['namespace']}/{(metadata.get('labels') or {}).get('kubernetes.io/service-name')}"]


def _build_refusal_event(service: dict[str, Any], refusal: Refusal) -> dict[str, Any]:
    route, metadata, now = refusal.route, service["metadata"], datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    text = f"{route.method[:20]} {route.path[:200]} ({route.source[:200]}) is refused: {refusal.reason}"[:1000]
    digest = hashlib.sha256(f"{metadata.get('uid')} {text} {time.time() // _REPORT_SECONDS}".encode()).hexdigest()[:16]
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": f"{metadata['name']}.{digest}", "namespace": metadata["namespace"]},
        "involvedObject": {
            "apiVersion": "v1",
            "kind": "Service",
            **{key: metadata.get(key) for key in ("name", "namespace", "uid")},
        },
        "type": "Warning",
        "reason": "RouteRefused",
        "message": "".join(each if each.isprintable() else "?" for each in text),
        "source": {"component": "sloth-gateway"},
        "count": 1,
        "firstTimestamp": now,
        "lastTimestamp": now,
    }


def _create_kube_client() -> AsyncClient:
    policy = Policy(longest=3)  # while the API is away, endpoints go stale: ask again soon
    return AsyncClient.from_kubeconfig(policy=policy) if os.environ.get("KUBECONFIG") else AsyncClient.in_cluster(policy=policy)


async def _run_until_sigterm(options: argparse.Namespace, layout: GatewayLayout) -> None:
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    async with _create_kube_client() as client, open_publisher(layout) as publisher:
        await publisher.ask("/healthcheck/ok", "POST")  # the pilot before this one may have begun to drain
        namespace = options.namespace or client.connection.namespace
        pilot = Pilot(client, publisher, settings=options.settings, folder=layout.folder, namespace=namespace)
        async with asyncio.TaskGroup() as tasks:
            running = tasks.create_task(pilot.run())
            await stop.wait()
            # From now on the probe fails and each answer closes its connection, so that clients move to other pods.
            await publisher.ask("/healthcheck/fail", "POST")
            await asyncio.sleep(options.drain)
            running.cancel()


def _choose_wildcard_address() -> str:
    return "::" if socket.has_dualstack_ipv6() else "0.0.0.0"  # noqa: S104  a pod's own network


def main() -> int:
    """Run the pilot, as the entry point of its containers."""
    parser = argparse.ArgumentParser(prog="python -m sloth.micro.gateway.pilot", description=__doc__)
    parser.add_argument("--settings", type=Path, required=True, help="JSON; read again when it changes")
    parser.add_argument("--folder", type=Path, required=True, help="shared with Envoy")
    parser.add_argument("--init", action="store_true", help="write what Envoy needs to start, and end")
    parser.add_argument("--namespace", default="", help="the gateway's own; default: that of the pod")
    parser.add_argument("--host", default="")
    parser.add_argument("--port", type=int, default=pod_arguments_and_mounts.PORT)
    parser.add_argument("--status-port", type=int, default=pod_arguments_and_mounts.STATUS_PORT)
    parser.add_argument(
        "--drain", type=parse_duration, default=pod_arguments_and_mounts.DRAIN_SECONDS, help="time from SIGTERM to the end"
    )
    options = parser.parse_args()
    start_logging("gateway")
    layout = GatewayLayout(
        options.folder.resolve(), options.host or _choose_wildcard_address(), options.port, options.status_port
    )
    try:
        load_settings(options.settings)
        prepare_folder(layout)
        if not options.init:
            asyncio.run(_run_until_sigterm(options, layout))
    except SlothError as error:
        _log.error("%s (%s)", error.summary, error.code)
        return error.exit
    return 0


if __name__ == "__main__":
    sys.exit(main())
