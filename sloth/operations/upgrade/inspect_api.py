"""Reads the data for the pre-upgrade checks with sloth's API client, for clusters in which no node can run kubectl."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache
from typing import TYPE_CHECKING, Any

from sloth.errors import KubernetesError
from sloth.kube.workloads.disruption_budgets import is_operator_managed
from sloth.kube.workloads.object_relations import selects
from sloth.operations.upgrade import addon_compatibility
from sloth.operations.upgrade.api_extension_checks import Extensions, Webhook, applies_to_pods
from sloth.operations.upgrade.inspect import Inspection
from sloth.phases.nodes.rolling.read_cluster_status import WORKLOADS, Budget
from sloth.versions.removed_apis import RemovedApi, parse_requested_apis

if TYPE_CHECKING:
    from sloth.kube import Client

Object = Mapping[str, Any]


def inspect_through_api(client: Client, _say: object = None) -> Inspection:
    """Read the disruption budgets, deprecated APIs, webhooks, API services and well-known addons. Raises ApiError."""
    workloads = {kind: list(client.each(kind, "*")) for kind in WORKLOADS.split(",")}
    images = [
        f"{client.resource(kind).kind} {_format_namespaced_name(item)}\t{_join_container_images(item)}"
        for kind in workloads
        for item in workloads[kind]
    ]
    templates = [item for items in workloads.values() for item in items]
    return Inspection(
        budgets=tuple(_read_budgets(client, templates)),
        apis=_read_deprecated_apis(client),
        extensions=Extensions(webhooks=tuple(_read_webhooks(client)), ill_services=tuple(_read_unavailable_services(client))),
        addons=addon_compatibility.parse_running_addons(images),
    )


def _format_namespaced_name(item: Object) -> str:
    return f"{item['metadata']['namespace']}/{item['metadata']['name']}"


def _join_container_images(workload: Object) -> str:
    return " ".join(each.get("image", "") for each in workload["spec"]["template"]["spec"]["containers"])


def _read_budgets(client: Client, workloads: Sequence[dict[str, Any]]) -> Iterator[Budget]:
    list_pods = cache(lambda namespace: list(client.each("pods", namespace)))
    for item in client.each("poddisruptionbudgets", "*"):
        budget = _parse_budget(item)
        if budget.expected and not budget.allowed:
            near, selector = list_pods(item["metadata"]["namespace"]), item["spec"].get("selector")
            pods = [pod for pod in near if selects(selector, pod["metadata"].get("labels") or {})]
            budget = replace(budget, operated=is_operator_managed(item, workloads, pods))
        yield budget


def _parse_budget(item: Object) -> Budget:
    status = item.get("status") or {}
    allowed, healthy, desired, expected = (
        status.get(key, 0) for key in ("disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods")
    )
    return Budget(name=_format_namespaced_name(item), allowed=allowed, healthy=healthy, desired=desired, expected=expected)


def _read_deprecated_apis(client: Client) -> tuple[RemovedApi, ...] | None:
    from sloth.kube.wire import Request

    try:
        answer = client.send(Request("GET", "/metrics", headers={"Accept": "text/plain"}))
    except KubernetesError:
        return None
    return tuple(parse_requested_apis(answer.body.decode(errors="replace"))) if answer.status == 200 else None


def _read_webhooks(client: Client) -> Iterator[Webhook]:
    kinds = ("validatingwebhookconfigurations", "mutatingwebhookconfigurations")
    hooks = [hook for kind in kinds for item in client.each(kind) for hook in item.get("webhooks") or ()]
    ready: Counter[str] = Counter()
    for item in client.each("endpointslices", "*") if hooks else ():
        service = f"{item['metadata']['namespace']}/{(item['metadata'].get('labels') or {}).get('kubernetes.io/service-name')}"
        ready[service] += sum(bool((each.get("conditions") or {}).get("ready")) for each in item.get("endpoints") or ())
    for hook in hooks:
        if target := hook["clientConfig"].get("service"):
            service = f"{target['namespace']}/{target['name']}"
            yield Webhook(
                name=hook["name"],
                must=hook.get("failurePolicy") != "Ignore",
                service=service,
                every=not (hook.get("namespaceSelector") or hook.get("objectSelector")),
                pods=any(
                    applies_to_pods(rule.get("apiGroups", ()), rule.get("resources", ())) for rule in hook.get("rules") or ()
                ),
                ready=ready[service],
            )


def _read_unavailable_services(client: Client) -> Iterator[tuple[str, str]]:
    for item in client.each("apiservices"):
        conditions = (item.get("status") or {}).get("conditions") or ()
        available: Object = next((each for each in conditions if each["type"] == "Available"), {})
        if item["spec"].get("service") and available.get("status") != "True":
            yield item["metadata"]["name"], available.get("reason", "")
