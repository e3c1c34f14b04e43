"""Describes the applications of the spec from their objects in the cluster, with the caller's own permissions."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from datetime import UTC, datetime

from pydantic import BaseModel, Field

from sloth.addon_manager.apply_set import SET_NAMESPACE, get_apply_set_name
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.applications.deploy_history import list_deploys
from sloth.applications.deploy_lock_and_history_store import JOURNAL_LABEL, Journal, get_journal_name, parse_journal
from sloth.applications.postgres import is_database_object
from sloth.applications.render import PART_OF
from sloth.backup.volume_selection import LABEL as BACKUP_LABEL
from sloth.fleet.plans.identify_app_workloads import identify_app_workload
from sloth.health.addons import name_owning_entry
from sloth.health.app_observation_types import Process
from sloth.health.applications.describe_workloads import describe_process, list_mounted_pvcs, name_used_database
from sloth.health.applications.failing_rollout_checks import find_serving_image, is_switching_version
from sloth.health.applications.list_all_app_objects import get_owning_entry
from sloth.health.applications.verdict import Verdict, get_running_version
from sloth.kube import ApiError, AsyncClient
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import Tone, count_pods, summarize_state
from sloth.web.failures import Refusal
from sloth.web.overview.published_addresses import Address, describe_addresses, list_ingress_routes

_DEPLOYMENTS, _CRONJOBS, _STATEFULSETS = "deployments.apps", "cronjobs.batch", "statefulsets.apps"
_INGRESSES, _CLAIMS, _JOURNALS = "ingresses.networking.k8s.io", "persistentvolumeclaims", "configmaps"
_PODS = "pods"
_WORKLOADS_BY_KIND = {"Deployment": _DEPLOYMENTS, "CronJob": _CRONJOBS, "StatefulSet": _STATEFULSETS}
_WORKLOADS = tuple(_WORKLOADS_BY_KIND.values())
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
    version: str = Field(description="The tag of the image that the site serves. Empty if it is not known.")
    unfinished_version: str = Field(default="", description="The version of a deploy that is running or was killed.")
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


async def read_application(client: AsyncClient, name: str, namespace: str, objects: ObjectsByKind) -> WholeApplication:
    """Describe an application, and read its history. Raises SlothError."""
    running, stored = await asyncio.gather(describe_application(client, name, namespace, objects), _list_revisions(client, name))
    if stored is None:
        running.unread.append("versions")
    # The journal has the deploys that stored no revision, and stands in for the revisions that a member may not read.
    noted = [
        ApplicationVersion(revision=0, version=deploy.version, when=deploy.at, author=deploy.author)
        for deploy in reversed(list_deploys(_find_journal(objects, name, namespace)))
        if stored is None or deploy.is_unstored
    ]
    versions = sorted([*noted, *(stored or ())], key=lambda each: each.when, reverse=True)
    return WholeApplication(**dict(running), versions=versions)


async def read_workload_application(client: AsyncClient, item: Object) -> WholeApplication:
    """Read the application to which this workload belongs. Raises SlothError."""
    found, namespace = identify_app_workload(item), item["metadata"].get("namespace", "")
    if found is None:
        raise Refusal(422, "web/invalid-request", "this is no workload of an application of the spec", hint="sloth app")
    return await read_application(client, found.application, namespace, await read_application_objects(client, namespace))


async def read_application_objects(client: AsyncClient, namespace: str) -> ObjectsByKind:
    """Read the objects of all applications in a namespace, or in the cluster. Raises SlothError."""
    lists = await asyncio.gather(*(list_if_permitted(client, kind, namespace) for kind in _LABELS))
    return dict(zip(_LABELS, lists, strict=True))


async def list_if_permitted(client: AsyncClient, kind: str, namespace: str, labels: str = "") -> list[Object] | None:
    """List the applications' objects of one kind, or return None if the caller may not. Raises SlothError."""
    try:
        return await client.list(kind, namespace, labels=labels or _LABELS[kind])
    except ApiError as error:
        if error.status != 403:
            raise
        return None


def list_application_names(objects: ObjectsByKind) -> set[tuple[str, str]]:
    """Return the name and namespace of each application that has a site, a worker, a job, a database or kept data."""
    workloads = [item for kind in _WORKLOADS for item in objects[kind] or () if _is_application_workload(item)]
    claims = [item for item in objects[_CLAIMS] or () if _holds_application_data(item)]
    return {(get_owning_entry(item), item["metadata"]["namespace"]) for item in (*workloads, *claims)}


def _holds_application_data(claim: Object) -> bool:
    meta, entry = claim["metadata"], name_owning_entry(claim)
    return BACKUP_LABEL in meta["labels"] and meta["name"] in (f"{entry}-data", f"{entry}-db")


def _is_application_workload(workload: Object) -> bool:
    if workload["kind"] == "StatefulSet":
        return is_database_object(workload) and workload["metadata"]["name"] == f"{get_owning_entry(workload)}-db"
    return identify_app_workload(workload) is not None


def find_site_deployment(name: str, namespace: str, objects: ObjectsByKind) -> Object | None:
    """Return the main Deployment of an application."""
    named = (item for item in _select_in_namespace(objects, _DEPLOYMENTS, namespace) if item["metadata"]["name"] == name)
    return next(filter(_is_application_workload, named), None)


async def describe_application(client: AsyncClient, name: str, namespace: str, objects: ObjectsByKind) -> RunningApplication:
    """Describe an application from those of its objects that exist in the cluster. Raises SlothError."""
    own = {
        kind: [each for each in _select_in_namespace(objects, kind, namespace) if get_owning_entry(each) == name]
        for kind in objects
    }
    workloads = [item for kind in _WORKLOADS for item in own[kind] if _is_application_workload(item)]
    claims = {*list_mounted_pvcs(workloads), *(f"{namespace}/{each['metadata']['name']}" for each in own[_CLAIMS])}
    database = name_used_database(workloads)
    near = [item for kind in (_STATEFULSETS, _CLAIMS) for item in _select_in_namespace(objects, kind, namespace)]
    foreign = [item for item in near if item["metadata"]["name"] == database and get_owning_entry(item) != name]
    shared = [item for item in foreign if item["kind"] == "StatefulSet"]
    is_own = database == f"{name}-db" and not foreign
    if is_own:
        claims.add(f"{namespace}/{database}")  # its backups outlast the StatefulSet and the PVC
    processes = [describe_process(name, item) for item in (*workloads, *shared)]
    site, journal = find_site_deployment(name, namespace, objects), _find_journal(objects, name, namespace)
    is_needed = site is not None and is_switching_version(site, journal)
    pods = await list_if_permitted(client, _PODS, namespace, f"{PART_OF}={name}") if is_needed else []
    return RunningApplication(
        name=name,
        namespace=namespace,
        addresses=describe_addresses(route for ingress in own[_INGRESSES] for route in list_ingress_routes(ingress)),
        version="" if pods is None else get_running_version(find_serving_image(site, journal, pods) if site else "", processes),
        unfinished_version=get_running_version(journal.unfinished, ()),
        deployed=datetime.fromtimestamp(journal.finished_at, UTC) if 0 < journal.finished_at < 2**32 else None,  # editable
        parts=[_describe_part(*pair) for pair in zip(processes, (*workloads, *shared), strict=True)],
        claims=sorted(claims),
        shared_claims=[f"{namespace}/{database}"] if database and not is_own else [],
        unread=[kind.partition(".")[0] for kind, items in {**objects, _PODS: pods}.items() if items is None],
    )


def _select_in_namespace(objects: ObjectsByKind, kind: str, namespace: str) -> list[Object]:
    return [each for each in objects[kind] or () if each["metadata"]["namespace"] == namespace]


def _find_journal(objects: ObjectsByKind, name: str, namespace: str) -> Journal:
    journals = {each["metadata"]["name"]: each for each in _select_in_namespace(objects, _JOURNALS, namespace)}
    return parse_journal(journals.get(get_journal_name(name)))


async def _list_revisions(client: AsyncClient, name: str) -> list[ApplicationVersion] | None:
    try:
        history = await client.manifests.history(get_apply_set_name(name), SET_NAMESPACE)
    except ApiError as error:
        if error.status != 403:
            raise
        return None
    return [
        ApplicationVersion(revision=each.number, version=each.note.why, when=each.note.when, author=each.note.author)
        for each in history
        if each.note.done
    ]


def _describe_part(process: Process, workload: Object) -> ApplicationPart:
    return ApplicationPart(
        role=process.role,
        process=process.name,
        resource=_WORKLOADS_BY_KIND[process.about.kind],
        name=process.about.name,
        tone=summarize_state(workload, datetime.now(UTC))[0],
        state=process.state,
        replicas=None if process.role == "job" else count_pods(workload)[1],
        image=process.image,
    )
