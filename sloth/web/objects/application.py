"""Describes the applications of the spec from their objects in the cluster, with the caller's own rights."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from datetime import UTC, datetime

from pydantic import BaseModel, Field

from sloth.applications.deploys import list_deploys
from sloth.applications.going_back import read_database
from sloth.applications.journal import JOURNAL_LABEL, Journal, name_journal, parse_journal
from sloth.catalogue.apply_set import SPACE, set_name
from sloth.catalogue.folder import name_image_version
from sloth.catalogue.render import LABEL
from sloth.fleet.plans.app_parts import find_app_part
from sloth.health.applications.verdict import Verdict
from sloth.kube import ApiError, AsyncClient
from sloth.kube.wire import Object
from sloth.kube.workloads.verdict import Tone, count_pods, judge
from sloth.kube.workloads.view import part, text
from sloth.web.failures import Refusal
from sloth.web.overview.addresses import Address, describe_addresses, route_ingress

_DEPLOYMENTS, _CRONJOBS, _STATEFULSETS = "deployments.apps", "cronjobs.batch", "statefulsets.apps"
_INGRESSES, _CLAIMS, _JOURNALS = "ingresses.networking.k8s.io", "persistentvolumeclaims", "configmaps"
_LABELS = dict.fromkeys((_DEPLOYMENTS, _CRONJOBS, _STATEFULSETS, _INGRESSES, _CLAIMS), LABEL) | {_JOURNALS: JOURNAL_LABEL}

ObjectsByKind = Mapping[str, list[Object] | None]  # None for a kind that the caller may not list


class ApplicationPart(BaseModel):
    """A workload of an application."""

    role: str = Field(description="`web`, `worker`, `job` or `database`.")
    process: str = Field(description="The name to pass to `sloth app logs --process`.")
    resource: str
    name: str
    tone: Tone
    state: str = Field(description="The number of ready pods, or the schedule of a job.")
    replicas: int | None = Field(description="Null for a job.")
    image: str = Field(description="The image, without the pinned digest.")


class ApplicationVersion(BaseModel):
    """A complete deploy, as in `sloth addons history`."""

    revision: int = Field(description="0 if the deploy stored no revision, or if you may not read the revisions.")
    version: str
    when: str = Field(description="Empty if it is not known.")
    author: str = Field(description="The person or pipeline, if it is known.")


class RunningApplication(BaseModel):
    """The running state of an entry in the spec that uses `app`."""

    name: str
    namespace: str
    addresses: list[Address]
    version: str = Field(description="The tag of the site's image.")
    deployed: datetime | None = Field(description="The end of the last complete deploy, if it is known.")
    parts: list[ApplicationPart]
    claims: list[str] = Field(description="The application's PVCs, as NAMESPACE/NAME for `sloth volumes restore`.")
    shared_claims: list[str] = Field(description="The PVCs of a database that is a separate entry in the spec.")
    unread: list[str] = Field(description="Kinds that you may not list.")
    verdict: Verdict | None = Field(
        default=None, description="The health, as in `sloth status`. Set only by the routes below /applications."
    )
    no_verdict: str = Field(default="", description="Why there is no verdict; empty while the first check runs.")


class WholeApplication(RunningApplication):
    """An application with its history."""

    versions: list[ApplicationVersion] = Field(description="Newest first.")


async def read_application(client: AsyncClient, item: Object) -> WholeApplication:
    """Read the application to which this workload belongs. Raises SlothError."""
    objects = await read_objects(client, item["metadata"]["namespace"])
    running = describe_application(item, objects)
    stored = await _list_revisions(client, running.name)
    if stored is None:
        running.unread.append("versions")
    # The journal has the deploys that stored no revision, and stands in for the revisions that a member may not read.
    noted = [
        ApplicationVersion(revision=0, version=deploy.version, when=deploy.at, author=deploy.author)
        for deploy in reversed(list_deploys(_find_journal(objects, running.name, running.namespace)))
        if stored is None or deploy.is_unstored
    ]
    versions = sorted([*noted, *(stored or ())], key=lambda each: each.when, reverse=True)
    return WholeApplication(**dict(running), versions=versions)


async def read_objects(client: AsyncClient, namespace: str) -> ObjectsByKind:
    """Read the objects of all applications in a namespace, or in the cluster. Raises SlothError."""
    lists = await asyncio.gather(*(list_readable(client, kind, namespace) for kind in _LABELS))
    return dict(zip(_LABELS, lists, strict=True))


async def list_readable(client: AsyncClient, kind: str, namespace: str) -> list[Object] | None:
    """List the applications' objects of one kind, or return None if the caller may not. Raises SlothError."""
    try:
        return await client.list(kind, namespace, labels=_LABELS[kind])
    except ApiError as error:
        if error.status != 403:
            raise
        return None


def describe_application(item: Object, objects: ObjectsByKind) -> RunningApplication:
    """Describe the application to which this workload belongs. Raises Refusal for any other object."""
    found = find_app_part(item)
    if found is None:
        raise Refusal(422, "web/invalid-request", "this is no workload of an application of the spec", hint="sloth app")
    name, namespace = found.application, item["metadata"]["namespace"]
    own = {kind: [each for each in _select(objects, kind, namespace) if _name_entry(each) == name] for kind in objects}
    database = read_database(item["spec"].get("jobTemplate", item))

    def select_database(kind: str) -> list[Object]:
        return [each for each in _select(objects, kind, namespace) if each["metadata"]["name"] == database]

    workloads = [(kind, each, find_app_part(each)) for kind in (_DEPLOYMENTS, _CRONJOBS) for each in own[kind]]
    parts = [_describe_part(member.role, member.key or "web", kind, each) for kind, each, member in workloads if member]
    servers = own[_STATEFULSETS] or select_database(_STATEFULSETS)
    parts += [_describe_part("database", "db", _STATEFULSETS, each) for each in servers]
    shared = [each for each in select_database(_CLAIMS) if _name_entry(each) != name]
    finished_at = _find_journal(objects, name, namespace).finished_at
    return RunningApplication(
        name=name,
        namespace=namespace,
        addresses=describe_addresses(route for ingress in own[_INGRESSES] for route in route_ingress(ingress)),
        version=next((name_image_version(each.image) for each in parts if each.role == "web"), ""),
        deployed=datetime.fromtimestamp(finished_at, UTC) if 0 < finished_at < 2**32 else None,  # members can edit the journal
        parts=parts,
        claims=[f"{namespace}/{each['metadata']['name']}" for each in own[_CLAIMS]],
        shared_claims=[f"{namespace}/{each['metadata']['name']}" for each in shared],
        unread=[kind.partition(".")[0] for kind, items in objects.items() if items is None],
    )


def _select(objects: ObjectsByKind, kind: str, namespace: str) -> list[Object]:
    return [each for each in objects[kind] or () if each["metadata"]["namespace"] == namespace]


def _find_journal(objects: ObjectsByKind, name: str, namespace: str) -> Journal:
    journals = {each["metadata"]["name"]: each for each in _select(objects, _JOURNALS, namespace)}
    return parse_journal(journals.get(name_journal(name)))


def _name_entry(item: Object) -> str:
    return text(part(item["metadata"], "labels"), LABEL)


async def _list_revisions(client: AsyncClient, name: str) -> list[ApplicationVersion] | None:
    try:
        history = await client.manifests.history(set_name(name), SPACE)
    except ApiError as error:
        if error.status != 403:
            raise
        return None
    return [
        ApplicationVersion(revision=each.number, version=each.note.why, when=each.note.when, author=each.note.author)
        for each in history
        if each.note.done
    ]


def _describe_part(role: str, process: str, kind: str, item: Object) -> ApplicationPart:
    spec, wanted = item["spec"], None
    if kind == _CRONJOBS:
        state = "suspended" if spec.get("suspend") else f"{spec['schedule']} {spec.get('timeZone', '')}".strip()
        spec = spec["jobTemplate"]["spec"]
    else:
        ready, wanted = count_pods(item)
        state = f"{ready} of {wanted} ready" if wanted else "no pods"
    image = spec["template"]["spec"]["containers"][0]["image"]
    tagged = image.partition("@")[0]
    return ApplicationPart(
        role=role,
        process=process,
        resource=kind,
        name=item["metadata"]["name"],
        tone=judge(item, datetime.now(UTC))[0],
        state=state,
        replicas=wanted,
        image=tagged if ":" in tagged.rpartition("/")[2] else image,
    )
