"""Selects the logs to read: of one pod, of all pods of a workload or service, or of the pods with given labels."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sloth.errors import KubernetesError, UsageError
from sloth.kube.resource import EVERYWHERE
from sloth.kube.selectors_patches_and_pages import Selector, resolve_single_namespace
from sloth.kube.streams.pod_requests import selector
from sloth.kube.wire import Object, Request
from sloth.kube.workloads.log_lines import ALL, MAX_FOLLOWED_LOGS, LogOptions, Source, containers, select_pods_with_logs

if TYPE_CHECKING:
    from sloth.kube._async.core import AsyncCore


async def sources(client: AsyncCore, what: str, namespace: str | None, labels: Selector, options: LogOptions) -> list[Source]:
    """Return the log sources of a pod (`web-0`), of a workload or service (`deploy/web`), or of the pods with `labels`.

    Raises UsageError, KubernetesError (no pods were found), ApiError.
    """
    if bool(what) == bool(labels):
        raise UsageError(
            "kube/which-logs", "name a pod or workload, or give labels", hint='logs("deploy/web"), logs(labels="app=web")'
        )
    resource = await client.resource("pods")
    found: list[Source] = []
    for pod in await _pods(client, what, namespace, labels, options):
        meta = pod["metadata"]
        place = resolve_single_namespace(client, resource, meta.get("namespace"))
        words = resource.words("log of", place, meta["name"])
        for container in containers(pod, options.container):
            request = Request("GET", resource.path(place, meta["name"], "log"), options.query(container), what=words)
            found.append(Source(meta["name"], container, request))
    if options.follow and len(found) > MAX_FOLLOWED_LOGS:
        raise UsageError(
            "kube/many-logs", f"cannot follow {len(found)} logs at once", hint=f"select at most {MAX_FOLLOWED_LOGS} containers"
        )
    return found


async def _pods(client: AsyncCore, what: str, namespace: str | None, labels: Selector, options: LogOptions) -> list[Object]:
    kind, _, name = what.rpartition("/")
    resource = await client.resource(kind or "pods")
    if what and resource.kind == "Pod":
        place = client.place(resource, namespace)
        if options.container not in ("", ALL) and place != EVERYWHERE:
            return [{"metadata": {"name": name, "namespace": place}}]  # nothing more has to be known of it
        return [await client.get("pods", name, namespace)]
    if what:
        labels = selector(await client.get(resource, name, namespace))
    found = await client.list("pods", namespace, labels=labels) if labels else []
    if not found:
        raise KubernetesError("kube/no-pods", f"{what or labels} has no pods", hint="sloth kube get pods")
    return select_pods_with_logs(found, options) if what else found
