"""Finds the workloads that manage each custom kind. Kubernetes does not record this, so it is inferred from RBAC.

Format of rules: kubernetes.io, "Using RBAC Authorization".
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from pydantic import BaseModel, Field

from sloth.kube import ApiError, AsyncClient
from sloth.kube.resource import format_object_key
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import Tone, summarize_state
from sloth.kube.workloads.typed_view_base import Map, part, parts, text

_WRITES = {"update", "patch", "*"}
_WORKLOADS = ("deployments.apps", "statefulsets.apps", "daemonsets.apps")
_RBAC = tuple(f"{each}.rbac.authorization.k8s.io" for each in ("clusterroles", "roles", "clusterrolebindings", "rolebindings"))


class Definition(BaseModel):
    """A CustomResourceDefinition."""

    name: str = Field(description="Also used as `kind` in URLs.")
    group: str
    kind: str
    namespaced: bool
    versions: list[str] = Field(description="The served versions.")
    tone: Tone
    state: str


class Controller(BaseModel):
    """A workload whose service account may change objects of a group."""

    kind: str
    namespace: str
    name: str
    service_account: str
    tone: Tone
    state: str


class Operator(BaseModel):
    """The custom kinds of one API group, and the workloads that probably manage these kinds."""

    group: str
    definitions: list[Definition]
    controllers: list[Controller]
    unread: list[str] = Field(description="Kinds that you may not list, so `controllers` may be incomplete.")


def summarize_crd(item: Object) -> Definition:
    spec, (tone, state) = part(item, "spec"), summarize_state(item)
    return Definition(
        name=item["metadata"]["name"],
        group=text(spec, "group"),
        kind=text(part(spec, "names"), "kind"),
        namespaced=spec.get("scope") == "Namespaced",
        versions=[text(each, "name") for each in parts(spec, "versions") if each.get("served")],
        tone=tone,
        state=state,
    )


async def find_operators(client: AsyncClient) -> list[Operator]:
    """List the operators, one for each API group of custom kinds. Raises SlothError, also if the CRDs may not be listed."""
    groups = defaultdict[str, list[Definition]](list)
    async for item in client.each("crds", limit=50):  # their schemas are large
        groups[item["spec"]["group"]].append(summarize_crd(item))
    if not groups:
        return []
    kinds = (*_RBAC, *_WORKLOADS)
    lists = dict(zip(kinds, await asyncio.gather(*(_list_if_allowed(client, kind) for kind in kinds)), strict=True))
    writable, controllers = _map_accounts_to_groups(lists), defaultdict[str, list[Controller]](list)
    for kind in _WORKLOADS:
        for item in lists[kind] or ():
            meta, (tone, state) = item["metadata"], summarize_state(item)
            account = text(part(part(part(item, "spec"), "template"), "spec"), "serviceAccountName") or "default"
            names = {"kind": kind, "namespace": meta["namespace"], "name": meta["name"], "service_account": account}
            for group in writable.get((meta["namespace"], account), ()):
                controllers[group].append(Controller(**names, tone=tone, state=state))
    unread = [kind for kind, items in lists.items() if items is None]
    return [
        Operator(group=group, definitions=definitions, controllers=controllers[group], unread=unread)
        for group, definitions in sorted(groups.items())
    ]


async def _list_if_allowed(client: AsyncClient, kind: str) -> list[Object] | None:
    try:
        return await client.list(kind, "*")
    except ApiError as error:
        if error.status == 403:
            return None
        raise


def _map_accounts_to_groups(lists: Mapping[str, Sequence[Object] | None]) -> dict[tuple[str, str], set[str]]:
    """Map each service account's namespace and name to the API groups that the account may write.

    A rule for the group `*` counts for no group, because it would match every administrator.
    """
    cluster_roles, roles, cluster_bindings, bindings = (lists[kind] or () for kind in _RBAC)
    by_role = {format_object_key(role): set(_list_writable_groups(role)) for role in (*cluster_roles, *roles)}
    found = defaultdict[tuple[str, str], set[str]](set)
    for binding in (*cluster_bindings, *bindings):
        role, namespace = part(binding, "roleRef"), text(binding["metadata"], "namespace")
        key = f"{namespace}/{role.get('name')}" if role.get("kind") == "Role" else text(role, "name")
        for subject in parts(binding, "subjects"):
            if subject.get("kind") == "ServiceAccount":
                found[text(subject, "namespace") or namespace, text(subject, "name")] |= by_role.get(key, set())
    return found


def _list_writable_groups(role: Map) -> Iterator[str]:
    for rule in parts(role, "rules"):
        if _WRITES.intersection(rule.get("verbs") or ()):
            yield from rule.get("apiGroups") or ()
