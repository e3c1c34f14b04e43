"""The resources of a pod as the scheduler counts them."""

from __future__ import annotations

from decimal import Decimal

from sloth.kube.workloads.quantity import parse_quantity
from sloth.kube.workloads.typed_view_base import Map, parts


def sum_resource(spec: Map, part: str, name: str) -> Decimal:
    """Return a pod's total requests or limits for one resource.

    The total is the sum of the containers or the peak of the init containers, whichever is greater, plus the pod's overhead.

    An amount for the whole pod replaces those of its containers.
    Source: kubernetes.io, "Resource Management for Pods and Containers", "Sidecar Containers" (resource sharing), KEP-753.
    """

    def of(container: Map) -> Decimal:
        return parse_quantity(((container.get("resources") or {}).get(part) or {}).get(name))

    always, first = Decimal(0), Decimal(0)
    for each in spec.get("initContainers") or ():
        if each.get("restartPolicy") == "Always":
            always += of(each)
            first = max(first, always)
        else:
            first = max(first, always + of(each))
    together = always + sum((of(each) for each in spec.get("containers") or ()), Decimal(0))
    return (of(spec) or max(first, together)) + parse_quantity((spec.get("overhead") or {}).get(name))


def has_resource_limit(spec: Map, name: str) -> bool:
    """Tell whether a pod has a limit as a whole, or for each container that keeps running."""

    def has_limit(holder: Map) -> bool:
        return bool(parse_quantity(((holder.get("resources") or {}).get("limits") or {}).get(name)))

    return has_limit(spec) or all(map(has_limit, list_long_running_containers(spec)))


def list_long_running_containers(spec: Map) -> list[Map]:
    """The containers of a pod, and its sidecars."""
    return [*parts(spec, "containers"), *(x for x in parts(spec, "initContainers") if x.get("restartPolicy") == "Always")]
