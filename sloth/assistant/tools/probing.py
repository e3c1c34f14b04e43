"""Offers the fixed probes as one tool. A model only names objects: none of its own text reaches a container, a node or DNS."""

from __future__ import annotations

from contextlib import aclosing
from typing import Annotated, Literal

from msgspec import Meta

from sloth.assistant.answer_type import Answer
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.pod_context_and_fix_builders import WORKLOADS
from sloth.assistant.diagnosis.workloads import list_pods_of
from sloth.assistant.object_lookup import find_target
from sloth.assistant.probing.check_kubelet_reachable import probe_kubelet
from sloth.assistant.probing.in_container_network_probes import (
    list_listening_sockets,
    probe_service_connection,
    probe_service_dns,
)
from sloth.assistant.probing.outcome import build_probe_error
from sloth.assistant.probing.read_node_journal import Unit, read_journal
from sloth.assistant.tools.wrap_function_as_tool import ToolContext
from sloth.errors import UsageError
from sloth.fleet.request_scope import Scope
from sloth.health.logs.error_lines import group_errors
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import part
from sloth.model.text_formatting import make_printable

_MOST_ERRORS, _LAST_LINES = 10, 20


async def probe(
    access: ToolContext,
    what: Literal["ports", "resolve", "connect", "kubelet", "journal"],
    target: Annotated[str, Meta(min_length=1)],
    *,
    service: str = "",
    port: int = 0,
    unit: Unit = "kubelet",
) -> Answer:
    """From pod or workload NAMESPACE/NAME: listening ports; resolve or connect to a service. Of a node: kubelet, journal."""
    client = access.scope.client
    if what == "journal":
        text = await _show_journal(access, target, unit)
    elif what == "kubelet":
        outcome = await probe_kubelet(client, await _fetch_exact_object(access.scope, target, "nodes"))
        text = f"{outcome.summary}\n{outcome.detail}".strip()
    else:
        pod = await _find_running_pod(access.scope, target)
        found = await _probe_pod(access.scope, pod, what, service, port)
        text = f"Pod {pod['metadata']['namespace']}/{pod['metadata']['name']}: {found}"
    return Answer(kind="probe", text=make_printable(text, lines=True))


async def _probe_pod(scope: Scope, pod: Object, what: str, name: str, port: int) -> str:
    if what == "ports":
        return f"it listens on {', '.join(map(str, await list_listening_sockets(scope.client, pod))) or 'no TCP port'}"
    if not name:
        raise UsageError("assistant/bad-call", f"probe: {what} needs a service", hint="give service as NAME or NAMESPACE/NAME")
    service = await _fetch_exact_object(
        scope, name if "/" in name else f"services/{name} in {pod['metadata']['namespace']}", "services"
    )
    if what == "resolve":
        return (await probe_service_dns(scope.client, pod, service)).summary
    return (await probe_service_connection(scope.client, pod, service, port)).summary


async def _show_journal(access: ToolContext, node: str, unit: Unit) -> str:
    # The kubelet logs whole containers with their `env` when one does not start.
    if not (access.logs and access.env):
        hint = "the user can read it with `sloth ssh`, or allow logs and env in spec.assistant.share"
        raise UsageError("assistant/not-shared", "this cluster does not share journals with this model", hint=hint)
    lines = await read_journal(access.scope, node, unit)
    errors = [f"{group.count}x {group.line}" for group in group_errors(lines)[:_MOST_ERRORS]]
    return "\n".join([f"Errors in the last {len(lines)} lines:", *(errors or ["none"]), "Last lines:", *lines[-_LAST_LINES:]])


async def _fetch_exact_object(scope: Scope, words: str, *kinds: str) -> Object:
    """Return the object of exactly this name. A probe never runs on a guess."""
    target = await find_target(scope, words, kinds)
    if target.note or target.kind not in kinds:
        raise build_probe_error(f"this probe needs the exact name of one of: {', '.join(kinds)}; the nearest object is {target}")
    return await scope.client.get(target.kind, target.name, target.namespace or None)


async def _find_running_pod(scope: Scope, words: str) -> Object:
    item = await _fetch_exact_object(scope, words, *WORKLOADS, "jobs.batch", "pods")
    async with aclosing(Reader(scope)) as reader:
        pods = await list_pods_of(reader, item)
    for pod in pods:
        if part(pod, "status").get("phase") == "Running":
            return pod
    raise build_probe_error(f"{item['kind']} {item['metadata']['name']} has no running pod that you may list")
