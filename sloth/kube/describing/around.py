"""Reads the related objects that `describe` shows: pods, endpoints, revisions and quotas."""

from __future__ import annotations

from dataclasses import dataclass, field

from sloth.kube import ApiError
from sloth.kube.api import selector_text
from sloth.kube.calls import Call, later
from sloth.kube.wire import Object
from sloth.kube.workloads import revisions

SERVICE_NAME = "kubernetes.io/service-name"


@dataclass(slots=True)
class Around:
    """The related objects, keyed by the plural name of their kind. `unread` lists the kinds that the server refused."""

    related: dict[str, list[Object]] = field(default_factory=dict)
    unread: list[str] = field(default_factory=list)

    def of(self, kind: str) -> list[Object]:
        return self.related.get(kind, [])


def read_around(item: Object) -> Call[Around]:
    """Read the related objects, as far as the user may. Raises SlothError."""
    found = Around()
    for kind, call in _list_reads(item):
        try:
            found.related[kind] = yield from call
        except ApiError as error:
            if error.status not in (403, 404):
                raise
            found.unread.append(kind)
    return found


def _read(kind: str, namespace: str, *, labels: str = "", fields: str = "") -> tuple[str, Call[list[Object]]]:
    return kind, later(lambda client: client.list(kind, namespace, labels=labels, fields=fields))


def _list_reads(item: Object) -> list[tuple[str, Call[list[Object]]]]:
    name, namespace = item["metadata"]["name"], item["metadata"].get("namespace", "")
    reads = []
    match item["apiVersion"].rpartition("/")[0], item["kind"]:
        case "", "Node":
            reads.append(_read("pods", "*", fields=f"spec.nodeName={name},status.phase!=Succeeded,status.phase!=Failed"))
            reads.append(_read("leases", "kube-node-lease", fields=f"metadata.name={name}"))
        case "", "Namespace":
            reads += [_read("resourcequotas", name), _read("limitranges", name)]
        case "", "PersistentVolumeClaim":
            reads.append(_read("pods", namespace))
        case "", "Service":
            reads.append(_read("endpointslices", namespace, labels=f"{SERVICE_NAME}={name}"))
        case "networking.k8s.io", "Ingress":
            reads += [_read("services", namespace), _read("endpointslices", namespace)]
        case "", "ReplicationController":
            reads.append(_read("pods", namespace, labels=selector_text({"matchLabels": item["spec"].get("selector")})))
        case "apps" | "batch", kind if (item.get("spec") or {}).get("selector"):
            reads.append(_read("pods", namespace, labels=selector_text(item["spec"]["selector"])))
            if kind in revisions.ROLLING:
                kept, selector = revisions.kept_as(item)
                reads.append(_read(kept, namespace, labels=selector))
    return reads
