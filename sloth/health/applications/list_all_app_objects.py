"""Lists the objects of all applications at once, so that the number of round trips does not grow with the applications."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.render_manifest_templates import DATABASE, LABEL
from sloth.applications.deploy_lock_and_history_store import JOURNAL_LABEL
from sloth.health.app_observation_types import PART_KINDS
from sloth.kube import ApiError, Resource
from sloth.kube.threads import together
from sloth.kube.wire import METADATA, Object
from sloth.kube.workloads.typed_view_base import part, text
from sloth.model.finding import Part

if TYPE_CHECKING:
    from sloth.kube import Client

_PART_OF = "app.kubernetes.io/part-of"
_TCP_ROUTES = Resource("traefik.io", "v1alpha1", "ingressroutetcps", "IngressRouteTCP")  # spares the discovery
_WORKLOADS = ("Deployment", "StatefulSet", "CronJob")


@dataclass
class Namespace:
    """The objects of one namespace."""

    objects: dict[Part, Object] = field(default_factory=dict)  # of the entries in the spec; Secrets have only metadata
    journals: dict[str, Object] = field(default_factory=dict)  # by application
    passwords: set[str] = field(default_factory=set)  # the databases that have their Secret, which no revision contains
    pods: list[Object] = field(default_factory=list)
    jobs: list[Object] = field(default_factory=list)

    def select(self, entry: str) -> dict[Part, Object]:
        """Return the objects of an entry in the spec."""
        return {about: item for about, item in self.objects.items() if get_owning_entry(item) == entry}


def get_owning_entry(item: Object) -> str:
    """Return the entry in the spec that has created this object, or ""."""
    return text(part(item["metadata"], "labels"), LABEL)


def select_workloads(objects: dict[Part, Object]) -> list[Object]:
    return [item for about, item in objects.items() if about.kind in _WORKLOADS]


def read_namespaces(client: Client, entries: Collection[str]) -> tuple[dict[str, Namespace], list[Object]]:
    """Return the objects by namespace, and all Ingresses of the cluster. Raises SlothError."""
    kinds = [kind for kind in (*_WORKLOADS, *PART_KINDS) if kind not in ("Ingress", _TCP_ROUTES.kind)]
    lists = [partial(_list_labelled, client, kind) for kind in dict.fromkeys(kinds)]
    *labelled, ingresses, passwords, journals, pods, jobs = together(
        [
            *lists,
            partial(_list_tcp_routes, client),
            partial(client.list, "ingresses", "*"),
            partial(_list_labelled, client, "Secret", DATABASE),
            partial(client.list, "configmaps", "*", labels=JOURNAL_LABEL),
            partial(client.list, "pods", "*", labels=f"{_PART_OF} in ({','.join(entries)})"),
            partial(client.list, "jobs", "*"),
        ]
    )
    namespaces: dict[str, Namespace] = defaultdict(Namespace)
    for items in (*labelled, list(filter(get_owning_entry, ingresses))):
        for item in items:
            meta = item["metadata"]
            namespaces[meta["namespace"]].objects[Part(item["kind"], meta["namespace"], meta["name"])] = item
    for secret in passwords:
        namespaces[secret["metadata"]["namespace"]].passwords.add(secret["metadata"]["name"])
    for journal in journals:
        namespaces[journal["metadata"]["namespace"]].journals[journal["metadata"]["labels"][JOURNAL_LABEL]] = journal
    for pod in pods:
        namespaces[pod["metadata"]["namespace"]].pods.append(pod)
    for job in jobs:
        namespaces[job["metadata"]["namespace"]].jobs.append(job)
    return namespaces, ingresses


def _list_labelled(client: Client, kind: str, label: str = LABEL) -> list[Object]:
    resource = f"{kind.lower()}s"
    if kind not in ("Secret", "ConfigMap"):
        return client.list(resource, "*", labels=label)
    pages = client.pages(resource, "*", labels=label, accept=METADATA)
    return [{"kind": kind, "metadata": item["metadata"]} for page in pages for item in page.items]


def _list_tcp_routes(client: Client) -> list[Object]:
    """List the TCP routes of the spec's entries without a selector.

    An API server refuses selectors until it has cached a custom kind, which may begin only with this request.
    """
    try:
        return list(filter(get_owning_entry, client.list(_TCP_ROUTES, "*")))
    except ApiError as error:
        if error.status != 404:
            raise
        return []
