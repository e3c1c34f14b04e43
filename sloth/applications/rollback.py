"""Keeps a rollback from silently returning to an old database, to replaced secrets or to removed callers."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import fetch_live_objects, get_object_identity
from sloth.applications.application import DATABASE_URL, Application
from sloth.applications.build_network_policies import is_isolation_policy, read_caller_namespaces, with_callers
from sloth.applications.postgres import find_database_server, is_database_object, is_replicated
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.model.addon_plan import AddonLoss

if TYPE_CHECKING:
    from sloth.kube import Client


def list_database_switch_losses(objects: Sequence[Object], client: Client) -> list[AddonLoss]:
    """Return a loss for each Deployment of an earlier revision that uses another database now."""
    workloads = [item for item in objects if item["kind"] == "Deployment"]
    losses = []
    for item, live in zip(workloads, fetch_live_objects(workloads, client), strict=True):
        then, now = read_database_name(item), read_database_name(live or item)
        if then and now and then != now:
            kind, namespace, name = get_object_identity(item)
            text = f"{name} goes back to the database {then}, which lacks what was written to {now}"
            losses.append(AddonLoss(kind=kind, namespace=namespace, name=name, text=text, needs="lose-volumes"))
    return losses


def with_present_secrets(app: Application, objects: Sequence[Object], client: Client) -> list[Object]:
    """Return an earlier revision in which each secret variable that still exists has its present value."""
    found = list(objects)
    for at, item in enumerate(objects):
        if get_object_identity(item) == ("Secret", app.namespace, f"{app.name}-env"):
            (live,) = fetch_live_objects([item], client)
            stored, present = fold_string_data(item), (live or {}).get("data") or {}
            if stored.get("data"):  # an empty map would get an owner, which the next plan would report as a change
                found[at] = {**stored, "data": {key: present.get(key, value) for key, value in stored["data"].items()}}
    return found


def with_present_policies(objects: Sequence[Object], present: Sequence[Object]) -> list[Object]:
    """Return an earlier revision with the NetworkPolicies of the present revision."""
    policies = {get_object_identity(item): item for item in present if item["kind"] == "NetworkPolicy"}
    return [*(item for item in objects if get_object_identity(item) not in policies), *policies.values()]


def with_present_database(objects: Sequence[Object], present: Sequence[Object]) -> list[Object]:
    """Return an earlier revision with the current revision's database, if the database has gained or lost its replicas.

    Moving the data back would stop the database, and the current NetworkPolicy would not select the servers.
    """
    then, now = find_database_server(objects), find_database_server(present)
    if not (then and now) or get_object_identity(then) != get_object_identity(now) or is_replicated(then) == is_replicated(now):
        return list(objects)
    return [*filter(is_database_object, present), *(item for item in objects if not is_database_object(item))]


def with_present_callers(objects: Sequence[Object], client: Client) -> list[Object]:
    """Return a revision with the callers that its live NetworkPolicies allow.

    A caller's deploy stores no revision of this application.
    """
    live = {
        get_object_identity(item): item for item in fetch_live_objects(list(filter(is_isolation_policy, objects)), client) if item
    }
    return [
        with_callers(item, read_caller_namespaces(live[get_object_identity(item)])) if get_object_identity(item) in live else item
        for item in objects
    ]


def read_database_name(workload: Object) -> str:
    """Return the name of the database that the workload's pods use, or ""."""
    variables = [each for container in workload["spec"]["template"]["spec"]["containers"] for each in container.get("env", ())]
    sources = (each.get("valueFrom", {}) for each in variables if each["name"] == DATABASE_URL)
    return next((source["secretKeyRef"]["name"] for source in sources if "secretKeyRef" in source), "")
