"""Prefetches in parallel the objects that a deploy's checks would otherwise read one by one.

Prefetching only saves time, and does not affect the result of the checks.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.apply_set import SET_NAMESPACE, get_apply_set_name, read_set_members
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import fetch_live_objects
from sloth.applications.application import Application
from sloth.applications.deploy_lock_and_history_store import get_journal_name
from sloth.applications.deployed_revision_configmap import get_marker_name
from sloth.applications.find_workloads_and_pods import list_application_objects, list_live_pods
from sloth.kube.response_cache import read_ahead

if TYPE_CHECKING:
    from sloth.kube import Client


def prefetch_entry_objects(app: Application, client: Client, *more: Callable[[], object]) -> None:
    """Prefetch the objects that an administrator needs to compare an entry with the cluster."""
    names = [
        ("namespaces", "", app.namespace),
        ("configmaps", app.namespace, get_marker_name(app.name)),
        ("configmaps", app.namespace, get_journal_name(app.name)),
        ("deployments", app.namespace, app.name),
        ("persistentvolumeclaims", app.namespace, f"{app.name}-data"),
        *([("secrets", app.namespace, app.database)] if app.database else []),
    ]

    def read_named() -> None:
        client.look_up([(client.resource(kind), namespace, name) for kind, namespace, name in names])

    read_ahead(read_named, partial(read_set_members, app.name, client), *more)


def prefetch_deploy_objects(app: Application, client: Client) -> None:
    """Prefetch the entry's objects, revisions and pods, which an administrator needs to change the version."""
    history = partial(client.manifests.history, get_apply_set_name(app.name), SET_NAMESPACE)
    files = partial(client.look_up, [(client.resource("secrets"), app.namespace, f"{app.name}-files")])
    prefetch_entry_objects(app, client, history, files, partial(prefetch_pods, app, client))


def prefetch_pods(app: Application, client: Client) -> None:
    """Prefetch the pods of the application's Deployments. Raises ApiError."""
    read_ahead(*(partial(list_live_pods, item, client) for item in list_application_objects(app, client, "deployments")))


def prefetch_plan_objects(app: Application, objects: Sequence[Object], client: Client, *more: Callable[[], object]) -> None:
    """Prefetch the live objects and the ApplySet that a plan for these objects needs."""
    members = partial(client.look_up, [(client.resource("configmaps"), SET_NAMESPACE, get_apply_set_name(app.name))])
    read_ahead(partial(fetch_live_objects, objects, client), members, *more)
