"""Finds the objects related to an object: its owners, its children, the objects that refer to it, and the objects it uses."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator, Sequence
from datetime import UTC, datetime

from pydantic import BaseModel, Field

from sloth.kube import ApiError, AsyncClient
from sloth.kube.selectors_patches_and_pages import EVERY, Select
from sloth.kube.streams.pod_requests import selector
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import Tone, is_sick, summarize_state
from sloth.kube.workloads.typed_view_base import Map, part, parts, text
from sloth.web.objects.find_owned_pods import POD, SERVICE, WORKLOADS, get_group_kind, has_pods

MOST_LISTED, MOST_SHOWN, _DEPTH = 500, 8, 3
_OWNED = {("apps", "Deployment"): ["apps/v1/ReplicaSet"], ("batch", "CronJob"): ["batch/v1/Job"]}
_OWNED_BY_OPERATORS = ["apps/v1/Deployment", "apps/v1/StatefulSet", "apps/v1/DaemonSet", "batch/v1/Job", "v1/Pod", "v1/Service"]
_USED = {"ConfigMap", "Secret", "PersistentVolumeClaim", "ServiceAccount"}
Reference = tuple[str, str]  # kind with its version, and name


class Relative(BaseModel):
    """An object in the diagram.

    Column 0 holds the object itself, and lower columns hold the objects that own it or lead to it.
    """

    id: str
    kind: str
    resource: str = Field(description="The kind as used in URLs. Empty if there is nothing to link to.")
    namespace: str
    name: str
    tone: Tone
    state: str
    column: int


class Relation(BaseModel):
    """A relation between two objects, which reads as "source verb target"."""

    source: str
    verb: str
    target: str


class Family(BaseModel):
    """The objects that are related to an object. `left_out` explains what is not shown."""

    relatives: list[Relative]
    relations: list[Relation]
    left_out: list[str]


async def find_related_objects(client: AsyncClient, item: Object) -> Family:
    """Find the objects related to `item`. Objects that the cluster refuses to show are left out. Raises SlothError."""
    return await _RelatedObjectSearch(client, item).run()


class _RelatedObjectSearch:
    def __init__(self, client: AsyncClient, item: Object) -> None:
        self._client, self._item = client, item
        self._namespace = item["metadata"].get("namespace", "")
        self._relatives: dict[str, Relative] = {}
        self._relations: list[Relation] = []
        self._left_out: dict[str, None] = {}
        self._lists: dict[tuple[str, Select], list[Object]] = {}

    async def run(self) -> Family:
        item, kind = self._item, get_group_kind(self._item)
        own = await self._add_relative(item, 0)
        await self._add_owners(item, own)
        await self._add_children(item, own)
        for verb, references in (
            ("uses", _list_used_objects(item)),
            ("sends to", _list_ingress_backends(item)),
            ("scales", _list_scale_targets(item)),
        ):
            await self._add_references(own, verb, list(dict.fromkeys(references)))
        if kind == SERVICE and has_pods(item):
            await self._add_relatives(own, "selects", await self._list("v1/Pod", Select(selector(item))))
        elif kind == ("", "Node"):
            await self._add_relatives(own, "runs", await self._list("v1/Pod", Select(fields=f"spec.nodeName={own.name}")))
        await self._add_referrers(own)
        return Family(relatives=list(self._relatives.values()), relations=self._relations, left_out=list(self._left_out))

    async def _add_referrers(self, own: Relative) -> None:
        item, reference = self._item, (f"{self._item['apiVersion']}/{own.kind}", own.name)
        kind = get_group_kind(item)
        if kind == SERVICE:
            await self._add_matching(
                own, "sends to", "networking.k8s.io/v1/Ingress", lambda x: reference in _list_ingress_backends(x)
            )
        elif kind == POD or kind in WORKLOADS:
            labels = part(part(item if kind == POD else part(item["spec"], "template"), "metadata"), "labels").items()
            await self._add_matching(
                own, "selects", "v1/Service", lambda x: bool(wanted := part(x["spec"], "selector")) and wanted.items() <= labels
            )
        elif not kind[0] and own.kind in _USED:
            await self._add_matching(own, "uses", "v1/Pod", lambda pod: reference in _list_used_objects(pod))

    async def _add_matching(self, own: Relative, verb: str, kind: str, matches: Callable[[Object], bool]) -> None:
        await self._add_relatives(own, verb, [each for each in await self._list(kind) if matches(each)], before=True)

    async def _add_owners(self, item: Object, child: Relative) -> None:
        for owner in parts(item["metadata"], "ownerReferences")[:MOST_SHOWN] if child.column > -_DEPTH else ():
            known = len(self._relatives)
            relative, found = await self._look_up_reference(
                (f"{owner['apiVersion']}/{owner['kind']}", owner["name"]), child.column - 1
            )
            self._relations.append(Relation(source=relative.id, verb="owns", target=child.id))
            if found and len(self._relatives) > known:
                await self._add_owners(found, relative)

    async def _add_children(self, item: Object, parent: Relative) -> None:
        kind, uid = get_group_kind(item), item["metadata"].get("uid")
        custom = "." in kind[0] and not kind[0].endswith(".k8s.io")
        kinds = _OWNED.get(kind) or (["v1/Pod"] if kind in WORKLOADS else _OWNED_BY_OPERATORS if custom else [])
        # All ReplicaSets of a Deployment share one list of pods.
        selecting = self._item if get_group_kind(self._item) in WORKLOADS else item
        select = Select(selector(selecting) if kind in WORKLOADS else "")
        children = [
            child
            for each in kinds
            for child in await self._list(each, select)
            if any(owner.get("uid") == uid for owner in parts(child["metadata"], "ownerReferences"))
            and not _is_old_replica_set(child)
        ]
        for child, relative in await self._add_relatives(parent, "owns", children):
            if relative.column < _DEPTH:
                await self._add_children(child, relative)

    async def _add_references(self, own: Relative, verb: str, references: Sequence[Reference]) -> None:
        for relative, _ in await asyncio.gather(*(self._look_up_reference(each, 1) for each in references[: 2 * MOST_SHOWN])):
            self._relations.append(Relation(source=own.id, verb=verb, target=relative.id))
        if len(references) > 2 * MOST_SHOWN:
            self._left_out[f"{own.kind} {own.name} {verb} {len(references) - 2 * MOST_SHOWN} more."] = None

    async def _add_relatives(
        self, own: Relative, verb: str, items: Sequence[Object], *, before: bool = False
    ) -> list[tuple[Object, Relative]]:
        """Add `items` as relatives of `own`, up to the limit and with unhealthy objects first."""
        shown = sorted(items, key=lambda each: not is_sick(summarize_state(each, datetime.now(UTC))[0]))[:MOST_SHOWN]
        added = [(each, await self._add_relative(each, own.column + (-1 if before else 1))) for each in shown]
        for _, other in added:
            source, target = (other, own) if before else (own, other)
            self._relations.append(Relation(source=source.id, verb=verb, target=target.id))
        if len(items) > len(shown):
            self._left_out[f"{len(items) - len(shown)} more relatives of {own.kind} {own.name} are not shown."] = None
        return added

    async def _add_relative(self, item: Object, column: int) -> Relative:
        resource = await self._client.resource(f"{item['apiVersion']}/{item['kind']}")
        meta = item["metadata"]
        return self._register_relative(
            item["kind"],
            resource.full_name,
            (meta.get("namespace", ""), meta["name"]),
            summarize_state(item, datetime.now(UTC)),
            column,
        )

    def _register_relative(
        self, kind: str, resource: str, place: tuple[str, str], verdict: tuple[Tone, str], column: int
    ) -> Relative:
        (namespace, name), (tone, state) = place, verdict
        key = f"{resource or kind}/{namespace}/{name}"
        made = Relative(
            id=key, kind=kind, resource=resource, namespace=namespace, name=name, tone=tone, state=state, column=column
        )
        return self._relatives.setdefault(key, made)

    async def _look_up_reference(self, reference: Reference, column: int) -> tuple[Relative, Object | None]:
        """Look up and add a referenced object. The name is always shown, because the caller has read it in another object."""
        kind, name = reference
        verdict: tuple[Tone, str] = ("warning", "Not found")
        try:
            resource = await self._client.resource(kind)
            if name not in ("", ".", "..") and (self._namespace or not resource.namespaced):
                found = await self._client.get(resource, name, self._namespace)
                return await self._add_relative(found, column), found
        except ApiError as error:
            if error.status != 404:
                verdict = ("neutral", "You may not read it" if error.status == 403 else "Cannot be read")
        return self._register_relative(kind.rpartition("/")[2], "", (self._namespace, name), verdict, column), None

    async def _list(self, kind: str, select: Select = EVERY) -> list[Object]:
        if (kind, select) not in self._lists:
            plural = (await self._client.resource(kind)).plural
            self._lists[kind, select] = []
            try:
                page = await self._client.page(kind, self._namespace or "*", select=select, limit=MOST_LISTED)
            except ApiError as error:
                why = "you may not list them" if error.status == 403 else error.summary
                self._left_out[f"Related {plural} are left out: {why}."] = None
            else:
                self._lists[kind, select] = page.items
                if page.token:
                    self._left_out[f"Only the first {MOST_LISTED} {plural} were searched."] = None
        return self._lists[kind, select]


def _is_old_replica_set(item: Object) -> bool:
    """Return whether the object is the ReplicaSet of an old revision. The rollout history shows such revisions."""
    return item["kind"] == "ReplicaSet" and not item["spec"].get("replicas") and not part(item, "status").get("replicas")


def _list_used_objects(item: Object) -> Iterator[Reference]:
    kind, spec = get_group_kind(item), part(item, "spec")
    if kind == ("", "PersistentVolumeClaim") and spec.get("volumeName"):
        yield "v1/PersistentVolume", spec["volumeName"]
    if kind == ("batch", "CronJob"):
        spec = part(part(spec, "jobTemplate"), "spec")
    elif kind != POD and kind not in WORKLOADS:
        return
    yield from (
        (each, name) for each, name in _list_pod_references(spec if kind == POD else part(part(spec, "template"), "spec")) if name
    )


def _list_pod_references(spec: Map) -> Iterator[Reference]:
    for volume in parts(spec, "volumes"):
        yield "v1/PersistentVolumeClaim", text(part(volume, "persistentVolumeClaim"), "claimName")
        yield "v1/Secret", text(part(volume, "secret"), "secretName")
        yield "v1/ConfigMap", text(part(volume, "configMap"), "name")
        if not text(volume, "name").startswith("kube-api-access-"):  # every pod has it
            for source in parts(part(volume, "projected"), "sources"):
                yield "v1/Secret", text(part(source, "secret"), "name")
                yield "v1/ConfigMap", text(part(source, "configMap"), "name")
    for container in (*parts(spec, "initContainers"), *parts(spec, "containers")):
        for source in (*parts(container, "envFrom"), *(part(each, "valueFrom") for each in parts(container, "env"))):
            yield "v1/Secret", text(part(source, "secretRef") or part(source, "secretKeyRef"), "name")
            yield "v1/ConfigMap", text(part(source, "configMapRef") or part(source, "configMapKeyRef"), "name")
    yield from (("v1/Secret", text(each, "name")) for each in parts(spec, "imagePullSecrets"))
    if spec.get("serviceAccountName") != "default":
        yield "v1/ServiceAccount", text(spec, "serviceAccountName")


def _list_ingress_backends(item: Object) -> Iterator[Reference]:
    if get_group_kind(item) == ("networking.k8s.io", "Ingress"):
        paths = [path for rule in parts(item["spec"], "rules") for path in parts(part(rule, "http"), "paths")]
        for backend in (part(item["spec"], "defaultBackend"), *(part(each, "backend") for each in paths)):
            if name := text(part(backend, "service"), "name"):
                yield "v1/Service", name


def _list_scale_targets(item: Object) -> Iterator[Reference]:
    if get_group_kind(item) == ("autoscaling", "HorizontalPodAutoscaler"):
        target = part(item["spec"], "scaleTargetRef")
        yield "/".join(filter(None, (text(target, "apiVersion"), text(target, "kind")))), text(target, "name")
