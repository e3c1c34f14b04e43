"""Enforces the Pod Security level `baseline` in the namespace of an isolated application, and removes that level again."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.addon_manager.collect_admission_warnings import FALLBACK_NAMESPACE
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.namespaces import build_namespace_object
from sloth.addon_manager.object_lookup import fetch_live_objects, name_of
from sloth.applications.issue_and_revoke_access_tokens import rejects_privileged_pods
from sloth.kube.pod_security_violations import ENFORCE, get_pod_template, list_host_access
from sloth.model.addon_plan import ObjectChange
from sloth.model.spec import AddonSpec
from sloth.model.tenant_labels import TENANT_LABEL

if TYPE_CHECKING:
    from sloth.kube import Client

_BASELINE = "baseline"
_WORKLOADS = ("cronjobs", "daemonsets", "deployments", "statefulsets")
_MARK = "sloth.dev/isolation"  # annotation of a namespace whose level was set for the isolation


@dataclass(frozen=True)
class LevelChange:
    """A change of a namespace's Pod Security label from `before` to `after`. `obstacle` says why the label cannot be set."""

    namespace: str
    before: str = ""
    after: str = ""
    obstacle: str = ""

    def describe(self) -> list[ObjectChange]:
        """Return the change for a plan, if there is one."""
        fields = ((f"metadata.labels.{ENFORCE}", self.before, self.after),)
        return [ObjectChange(action="change", kind="Namespace", name=self.namespace, fields=fields)] * (self.before != self.after)

    def apply(self, client: Client) -> None:
        """Set or remove the namespace's Pod Security label, if the level changes. Raises ApiError."""
        if self.before != self.after:
            client.patch("namespaces", self.namespace, _render_patch(self.after))


def plan_security_level(entry: AddonSpec, objects: Sequence[Object], client: Client) -> LevelChange:
    """Return the change of the Pod Security level that the entry's namespace needs. A level that others have chosen is kept."""
    name = entry.namespace
    (live,) = fetch_live_objects([build_namespace_object(name)], client)
    labels, annotations = ((live or {}).get("metadata", {}).get(key) or {} for key in ("labels", "annotations"))
    level = labels.get(ENFORCE, "")
    if not entry.is_isolated:
        # Tenants and the holders of credentials are confined by the same label.
        is_ours = level == _BASELINE and _MARK in annotations and TENANT_LABEL not in labels
        return LevelChange(name, before=level if is_ours and not client.list("rolebindings", name) else "")
    if level:
        return LevelChange(name, obstacle="its label allows privileged pods" if level == "privileged" else "")
    if name.startswith("kube-"):
        return LevelChange(name, obstacle="it belongs to the cluster itself")
    if rejects_privileged_pods(name if live else FALLBACK_NAMESPACE, client):  # the cluster's default level may be stricter
        return LevelChange(name)
    # A scheduled or stopped workload has no pod about which the API server could warn.
    workloads = [*objects, *(item for kind in _WORKLOADS if live for item in client.list(kind, name))]
    obstacles = sorted(
        {f"{name_of(item)} needs {need}" for item in workloads for need in list_host_access(get_pod_template(item))}
    )
    if live:  # the API server warns of each pod that the level would reject
        client.with_warnings(obstacles.append).patch("namespaces", name, _render_patch(_BASELINE), dry_run=True)
    return LevelChange(name, obstacle="; ".join(obstacles)) if obstacles else LevelChange(name, after=_BASELINE)


def _render_patch(level: str) -> Object:
    return {"metadata": {"labels": {ENFORCE: level or None}, "annotations": {_MARK: level or None}}}
