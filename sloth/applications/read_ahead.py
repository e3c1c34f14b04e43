"""Prefetches in parallel the objects that a deploy's checks would otherwise read one by one. The reads decide nothing."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING

from sloth.applications.application import Application
from sloth.applications.journal import name_journal
from sloth.applications.marker import name_marker
from sloth.applications.pods import list_live_pods, list_own
from sloth.catalogue.apply_set import SPACE, read_members, set_name
from sloth.catalogue.placement import look_up
from sloth.catalogue.source import Object
from sloth.kube.snapshot import read_ahead

if TYPE_CHECKING:
    from sloth.kube import Client


def read_entry_ahead(app: Application, client: Client, *more: Callable[[], object]) -> None:
    """Prefetch the objects that an administrator needs to compare an entry with the cluster."""
    names = [
        ("namespaces", "", app.namespace),
        ("configmaps", app.namespace, name_marker(app.name)),
        ("configmaps", app.namespace, name_journal(app.name)),
        ("deployments", app.namespace, app.name),
        ("persistentvolumeclaims", app.namespace, f"{app.name}-data"),
        *([("secrets", app.namespace, app.database)] if app.database else []),
    ]

    def read_named() -> None:
        client.look_up([(client.resource(kind), namespace, name) for kind, namespace, name in names])

    read_ahead(read_named, partial(read_members, app.name, client), *more)


def read_deploy_ahead(app: Application, client: Client) -> None:
    """Prefetch the entry's objects, revisions and pods, which an administrator needs to change the version."""
    history = partial(client.manifests.history, set_name(app.name), SPACE)
    files = partial(client.look_up, [(client.resource("secrets"), app.namespace, f"{app.name}-files")])
    read_entry_ahead(app, client, history, files, partial(read_pods_ahead, app, client))


def read_pods_ahead(app: Application, client: Client) -> None:
    """Prefetch the pods of the application's Deployments. Raises ApiError."""
    read_ahead(*(partial(list_live_pods, item, client) for item in list_own(app, client, "deployments")))


def read_plan_ahead(app: Application, objects: Sequence[Object], client: Client, *more: Callable[[], object]) -> None:
    """Prefetch the live objects and the ApplySet that a plan for these objects needs."""
    members = partial(client.look_up, [(client.resource("configmaps"), SPACE, set_name(app.name))])
    read_ahead(partial(look_up, objects, client), members, *more)
