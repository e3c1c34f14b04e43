"""Endpoints from Services and their EndpointSlices: `kubernetes:`, or `kubernetes:shop,shared?labels=tier=api`.

Source: kubernetes.io, "EndpointSlices" (conditions, duplicates) and "DNS for Services and Pods".
"""

from __future__ import annotations

import asyncio
import logging
import os
import time
from collections.abc import AsyncGenerator, Iterator, Sequence
from contextlib import AsyncExitStack, aclosing
from typing import Any, Literal
from urllib.parse import urlsplit

from dns.resolver import Resolver

from sloth.kube import ApiError, AsyncClient, AsyncInformer
from sloth.kube.in_cluster import ACCOUNT, in_cluster
from sloth.kube.retry import Policy
from sloth.micro.loop_resources import resources, run_in_background
from sloth.micro.registries.dns import DnsOptions, DnsRegistry
from sloth.micro.registries.registry_protocol import Endpoint, Registry
from sloth.micro.urls import format_url, parse_options

log = logging.getLogger("sloth.micro")
Object = dict[str, Any]
_SYNC_TIMEOUT_SECONDS = 10  # seconds for the first list
_DNS_SECONDS = 60  # then the API is tried again: a Role may be created after its pods
_STARTING_SECONDS = 30  # an API server that starts refuses everybody until it has read the Roles


class Options(DnsOptions, frozen=True, forbid_unknown_fields=True):
    """The options in the query string of a `kubernetes:` registry URL. The selectors apply to Services."""

    labels: str = ""
    fields: str = ""
    address: Literal["pod", "service"] = "pod"
    context: str = ""
    domain: str = "cluster.local"


class KubernetesRegistry(Registry):
    """A registry that watches Kubernetes Services. Of several namespaces, the first that has the Service is used.

    A name such as `users.billing` includes its namespace.
    """

    def __init__(self, url: str) -> None:
        self._options = parse_options(url, Options)
        self._client = _create_api_client(self._options.context)
        if self._client:
            resources().stack.push_async_callback(self._client.close)
        parts = urlsplit(url)
        named = [each for each in (parts.netloc or parts.path).split(",") if each]
        self._namespaces = named or [self._client.namespace if self._client else _guess_own_namespace()]
        self._refused_since: dict[str, float] = {}  # of the names that the API has answered for; 0 while it does

    async def watch(self, name: str) -> AsyncGenerator[list[Endpoint], None]:
        full_name, (name, _, namespace) = name, name.partition(".")
        namespaces = [namespace] if namespace else self._namespaces
        if self._client:
            try:
                async with aclosing(self._watch_api(self._client, name, namespaces)) as changes:
                    async for endpoints in changes:
                        self._refused_since[full_name] = 0
                        yield endpoints
            except ApiError as error:
                # DNS knows no selectors: it would find what they are there to leave out.
                if error.status not in (401, 403) or self._options.labels or self._options.fields:
                    raise
                if self._is_recently_denied(full_name):
                    raise  # the caller keeps its endpoints, and watches again
                log.warning("%s: using DNS, because the Kubernetes API refuses: %s", name, error.summary)
        resolvers = [DnsRegistry(f"{each}.svc.{self._options.domain}".strip("."), self._options) for each in namespaces]
        end = time.monotonic() + _DNS_SECONDS
        while time.monotonic() < end:
            found = [await each.resolve(name) for each in resolvers]
            endpoints, seconds = next((each for each in found if each[0]), found[0])
            yield endpoints
            await asyncio.sleep(seconds)

    def _is_recently_denied(self, name: str) -> bool:
        if name not in self._refused_since:
            return False
        self._refused_since[name] = self._refused_since[name] or time.monotonic()
        return time.monotonic() - self._refused_since[name] < _STARTING_SECONDS

    async def _watch_api(self, client: AsyncClient, name: str, namespaces: Sequence[str]) -> AsyncGenerator[list[Endpoint], None]:
        fields = f"metadata.name={name},{self._options.fields}".rstrip(",")
        pairs = [
            (
                AsyncInformer(client, "services", each, labels=self._options.labels, fields=fields),
                AsyncInformer(client, "endpointslices", each, labels=f"kubernetes.io/service-name={name}"),
            )
            for each in namespaces
        ]
        informers, changed = [each for pair in pairs for each in pair], asyncio.Event()
        async with AsyncExitStack() as stack:
            for informer in informers:
                await stack.enter_async_context(informer)
                await stack.enter_async_context(run_in_background(_signal_changes(informer, changed)))
            while True:
                changed.clear()
                for informer in informers:
                    await informer.synced(_SYNC_TIMEOUT_SECONDS)  # also raises what has ended it since
                found = ((service, slices) for services, slices in pairs for service in services.store.all())
                yield next((list_endpoints(service, slices.store.all(), self._options) for service, slices in found), [])
                await changed.wait()


def _create_api_client(context: str) -> AsyncClient | None:
    """Create a Kubernetes API client, or return None in a pod that has no service account token."""
    policy = Policy(longest=3)
    if os.environ.get("KUBECONFIG") or context or not os.environ.get("KUBERNETES_SERVICE_HOST"):
        return AsyncClient.from_kubeconfig(context=context, policy=policy)
    return AsyncClient(in_cluster(account=ACCOUNT), policy=policy) if (ACCOUNT / "token").is_file() else None


def _guess_own_namespace() -> str:
    """Return the pod's namespace from the DNS search path, where the kubelet writes it first.

    Without a token, no file names the namespace.
    """
    return next((str(domain).partition(".")[0] for domain in Resolver().search), "default")


async def _signal_changes(informer: AsyncInformer, changed: asyncio.Event) -> None:
    subscription = informer.subscribe()
    while await subscription.take() or subscription.behind():
        changed.set()
    changed.set()


def list_endpoints(service: Object, slices: Sequence[Object], options: Options) -> list[Endpoint]:
    """Return the endpoints of a Service's ready pods, or else of the terminating pods that still serve, as kube-proxy does."""
    about, spec = service["metadata"], service["spec"]
    metadata = about.get("annotations", {}) | about.get("labels", {})
    host = spec.get("externalName") or f"{about['name']}.{about['namespace']}.svc.{options.domain}".rstrip(".")
    if options.address == "service" or "externalName" in spec:
        # The name of a headless Service leads straight to its pods, so to their port.
        headless = spec.get("clusterIP") == "None"
        ports = (_find_port(each, options) for each in (slices if headless else [spec]))
        urls = [format_url(options.scheme, host, port) for port in ports if port]
    else:
        # With two address families each pod is listed twice.
        primary = [each for each in slices if each["addressType"] in spec.get("ipFamilies", [])[:1]]
        pods = [*_list_pod_urls(primary, options)] or [*_list_pod_urls(slices, options)]
        urls = [url for url, state in pods if state.get("ready") is not False]
        urls = urls or [url for url, state in pods if state.get("serving") and state.get("terminating")]
    return [Endpoint(url, metadata, host) for url in sorted(set(urls))]


def _list_pod_urls(slices: Sequence[Object], options: Options) -> Iterator[tuple[str, Object]]:
    for each in slices:
        if port := _find_port(each, options):
            for endpoint in each.get("endpoints") or ():
                yield format_url(options.scheme, endpoint["addresses"][0], port), endpoint.get("conditions") or {}


def _find_port(owner: Object, options: Options) -> int | None:
    """Return the TCP port named `options.port` of a Service or EndpointSlice, or its only TCP port, or None."""
    ports = [each for each in owner.get("ports") or () if each.get("protocol", "TCP") == "TCP"]
    return next((each.get("port") for each in ports if each.get("name") == options.port or len(ports) == 1), None)
