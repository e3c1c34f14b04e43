"""Recognizes the workloads that belong to an application, which is a spec entry that uses the addon `app`."""

from __future__ import annotations

from typing import NamedTuple

from sloth.addon_manager.definition import APP
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.kube.workloads.typed_view_base import Map, part, text

_KINDS = {"web": "Deployment", "worker": "Deployment", "job": "CronJob"}


class AppWorkload(NamedTuple):
    """A workload of an application. `role` is `web`, `worker` or `job`. `key` is the name of a worker or job in the entry."""

    application: str
    role: str
    key: str


def identify_app_workload(item: Map) -> AppWorkload | None:
    """Return the object's application and role, or None for any other object, including a copy with another name."""
    meta = part(item, "metadata")
    labels = part(meta, "labels")
    application = text(labels, LABEL)
    role, _, key = text(labels, "app.kubernetes.io/component").partition("-")
    if labels.get("app.kubernetes.io/instance") != f"{APP}-{application}":
        return None
    name = f"{application}-{key}" if key else application
    if item.get("kind") != _KINDS.get(role) or meta.get("name") != name:
        return None
    return AppWorkload(application, role, key)
