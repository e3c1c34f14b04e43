"""Reads the related objects that `describe` shows: pods, endpoints, revisions and quotas."""

from __future__ import annotations

from dataclasses import dataclass, field

from sloth.kube import ApiError
from sloth.kube.generator_calls import Call, defer_to_client
from sloth.kube.selectors_patches_and_pages import format_label_selector
from sloth.kube.wire import Object
from sloth.kube.workloads import revisions

SERVICE_NAME = "kubernetes.io/service-name"


@dataclass(slots=True)
class RelatedObjects:
    """The related objects, keyed by the plural name of their kind. `unread` lists the kinds that the server refused."""

    related: dict[str, list[Object]] = field(default_factory=dict)
    unread: list[str] = field(default_factory=list)

    def of(self, kind: str) -> list[Object]:
        return self.related.get(kind, [])


def read_related_objects(item: Object) -> Call[RelatedObjects]:
    """Read the related objects, as far as the user may. Raises SlothError."""
    found = RelatedObjects()
    for kind, call in _list_related_calls(item):
        try:
            found.related[kind] = yield from call
        except ApiError as error:
            if error.status not in (403, 404):
                raise
            found.unread.append(kind)
    return found


def _build_list_call(kind: str, namespace: str, *, labels: str = "", fields: str = "") -> tuple[str, Call[list[Object]]]:
    return kind, defer_to_client(lambda client: client.list(kind, namespace, labels=labels, fields=fields))


def _list_related_calls(item: Object) -> list[tuple[str, Call[list[Object]]]]:
    name, namespace = item["metadata"]["name"], item["metadata"].get("namespace", "")
    reads = []
    match item["apiVersion"].rpartition("/")[0], item["kind"]:
        case "", "Node":
            reads.append(
                _build_list_call("pods", "*", fields=f"spec.nodeName={name},status.phase!=Succeeded,status.phase!=Failed")
            )
            reads.append(_build_list_call("leases", "kube-node-lease", fields=f"metadata.name={name}"))
        case "", "Namespace":
            reads += [_build_list_call("resourcequotas", name), _build_list_call("limitranges", name)]
        case "", "PersistentVolumeClaim":
            reads.append(_build_list_call("pods", namespace))
        case "", "Service":
            reads.append(_build_list_call("endpointslices", namespace, labels=f"{SERVICE_NAME}={name}"))
        case "networking.k8s.io", "Ingress":
            reads += [_build_list_call("services", namespace), _build_list_call("endpointslices", namespace)]
        case "", "ReplicationController":
            reads.append(
                _build_list_call("pods", namespace, labels=format_label_selector({"matchLabels": item["spec"].get("selector")}))
            )
        case "apps" | "batch", kind if (item.get("spec") or {}).get("selector"):
            reads.append(_build_list_call("pods", namespace, labels=format_label_selector(item["spec"]["selector"])))
            if kind in revisions.ROLLING:
                kept, selector = revisions.locate_revisions(item)
                reads.append(_build_list_call(kept, namespace, labels=selector))
    return reads
