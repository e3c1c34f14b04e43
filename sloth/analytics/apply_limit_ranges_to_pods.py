"""Adds a namespace's LimitRange defaults to a pod, and finds violations (kubernetes, plugin/pkg/admission/limitranger)."""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import dataclass

from sloth.analytics.node_and_pod_model import read_amounts, sum_pod_resources
from sloth.kube.wire import Object
from sloth.kube.workloads.quantity import parse_quantity
from sloth.kube.workloads.typed_view_base import Map, part, parts


@dataclass(frozen=True)
class LimitRanges:
    """The LimitRanges of one namespace. `rules` are the entries of their `spec.limits`."""

    rules: tuple[Map, ...] = ()

    @classmethod
    def of(cls, items: Iterable[Object], namespace: str) -> LimitRanges:
        return cls(tuple(rule for x in items if x["metadata"]["namespace"] == namespace for rule in parts(x["spec"], "limits")))

    def add_defaults(self, spec: Map) -> Map:
        """Return the pod spec with default requests and limits.

        A container's own limit takes precedence over a default request.
        """

        def fill(container: Map) -> Map:
            limits = dict(part(part(container, "resources"), "limits"))
            requests = limits | dict(part(part(container, "resources"), "requests"))
            for rule in self._list("Container"):
                limits, requests = {**part(rule, "default"), **limits}, {**part(rule, "defaultRequest"), **requests}
            return {**container, "resources": {"requests": requests, "limits": limits}}

        return {**spec, **{field: list(map(fill, parts(spec, field))) for field in ("containers", "initContainers")}}

    def find_allowed_range(self, resource: str, limit: int, kind: str = "Container") -> tuple[int, float]:
        """Return the minimum and maximum request of `resource` that the rules allow together with `limit`."""
        least, most = 0, math.inf
        for rule in self._list(kind):
            ratio = parse_quantity(part(rule, "maxLimitRequestRatio").get(resource))
            least = max(least, read_amounts(part(rule, "min")).get(resource, 0), math.ceil(limit / ratio) if ratio else 0)
            most = min(most, read_amounts(part(rule, "max")).get(resource, math.inf))
        return least, most

    def find_violation(self, spec: Map) -> str:
        """Name the resource for which the rules reject a pod that already has its defaults, or return ""."""
        containers = (*parts(spec, "containers"), *parts(spec, "initContainers"))
        for kind, each in (("Pod", spec), *(("Container", {"containers": [x]}) for x in containers)):
            requests, limits = sum_pod_resources(each, "requests"), sum_pod_resources(each, "limits")
            for resource in ("cpu", "memory", "ephemeral-storage"):
                least, most = self.find_allowed_range(resource, limits.get(resource, 0), kind)
                if not least <= requests.get(resource, 0) <= limits.get(resource, math.inf) <= most:
                    return f"the {resource} of its {kind.lower()}"
        return ""

    def _list(self, kind: str) -> list[Map]:
        return [each for each in self.rules if each.get("type") == kind]
