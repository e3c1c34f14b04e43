"""Lists a change's risks: losses, interruptions, and tools that may undo it. The list is stable while pods come and go."""

from __future__ import annotations

import re
from collections.abc import Iterator

from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.fleet.changes.draft import Step
from sloth.fleet.plans.identify_app_workloads import identify_app_workload
from sloth.kube import ApiError, AsyncClient
from sloth.kube.pod_security_violations import get_pod_template, list_host_access
from sloth.kube.wire import Object
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.revisions import ROLLING
from sloth.kube.workloads.typed_view_base import part, parts, text

# The marks of tools that set an object back to what their source says.
_MANAGERS = {
    "helm.toolkit.fluxcd.io/name": "Flux's HelmRelease",
    "kustomize.toolkit.fluxcd.io/name": "Flux's Kustomization",
    "argocd.argoproj.io/tracking-id": "Argo CD's application",
    "argocd.argoproj.io/instance": "Argo CD's application",
    "meta.helm.sh/release-name": "the Helm release",
}
_RESTARTED = "kubectl.kubernetes.io/restartedAt"
_GRANTS = {"RoleBinding", "ClusterRoleBinding", "Role", "ClusterRole"}
# The texts of LimitRanger and Pod Security. Other refusals may quote values, or change with what runs, as those of quotas do.
_POD_REFUSAL = re.compile(
    r"m\w+imum \S+ usage per .*|\S+ max limit to request ratio .*|must be less than or equal to \S+ limit.*"
    r'|violates PodSecurity "[^"]*"'
)


async def list_risks(client: AsyncClient, step: Step) -> list[str]:
    """List the risks of one step, including its losses. Raises SlothError."""
    found = [step.note] if step.note and step.action != "delete" else []
    if step.action == "delete" and step.live:
        found += _list_deletion_risks(step, step.live)
    elif step.action == "change" and step.live and step.result:
        found += _list_change_risks(step, step.live, step.result)
        if any(each.path == "spec.replicas" for each in step.fields):
            found += await _list_autoscaler_risks(client, step)
    if step.entry.kind in ROLLING and step.result and (not step.live or _changes_pod_template(step)):
        found += await _list_pod_admission_risks(client, step.result)
    gained = list_host_access(get_pod_template(step.result or step.given or {})) - list_host_access(
        get_pod_template(step.live or {})
    )
    if gained:
        found.append(f"its pods get access to their node: {', '.join(sorted(gained))}")
    if step.entry.kind in _GRANTS:
        found.append("this changes who may do what in the cluster")
    if step.entry.namespace == "kube-system":
        found.append("it is a part of the cluster itself")
    is_debugging = any(each.path.startswith("spec.ephemeralContainers") for each in step.fields)  # no manager undoes that
    if step.live and not is_debugging:
        found += _list_manager_risks(step, step.live)
    return [*(loss.text for loss in step.losses), *(f"{step.label}: {risk}" for risk in found)]


def _changes_pod_template(step: Step) -> bool:
    return any(each.path.startswith("spec.template") for each in step.fields)


async def _list_pod_admission_risks(client: AsyncClient, workload: Object) -> list[str]:
    """Dry-run a pod, as the API accepts a workload whose pods it will refuse. Finds nothing if the user cannot create pods."""
    meta, template = workload["metadata"], part(part(workload, "spec"), "template")
    volumes = {each["name"]: each for each in parts(part(template, "spec"), "volumes")}
    claims = (each["metadata"]["name"] for each in parts(part(workload, "spec"), "volumeClaimTemplates"))
    volumes |= {name: {"name": name, "persistentVolumeClaim": {"claimName": name}} for name in claims}
    pod = {
        "metadata": {**part(template, "metadata"), "generateName": f"{meta['name']}-"},
        "spec": {**part(template, "spec"), "volumes": list(volumes.values())},
    }
    try:
        await client.create(pod, meta.get("namespace"), kind="pods", dry_run=True)
    except ApiError as error:
        if found := _POD_REFUSAL.search(f"{error.detail}\n{error.summary}"):
            return [f"the namespace refuses its new pods: {found[0].rstrip(']')}"]
    return []


def _list_change_risks(step: Step, live: Object, result: Object) -> Iterator[str]:
    spec = result.get("spec") or {}
    if step.entry.kind in ROLLING and _changes_pod_template(step):
        if spec.get("paused"):
            yield "it is paused, so its pods are replaced only when it is resumed"
        elif (spec.get("strategy") or {}).get("type") == "Recreate":
            yield "all its pods stop before the new ones start"
        elif (spec.get("updateStrategy") or {}).get("type") == "OnDelete":
            yield "its strategy is OnDelete: a pod is replaced only when you delete it"
        else:
            yield "its pods are replaced"
    if (live.get("spec") or {}).get("replicas") and spec.get("replicas") == 0:
        yield "all its pods stop"
    if step.entry.kind == "CronJob" and part(live, "spec").get("suspend") and not spec.get("suspend"):
        yield "a run that it has missed may start at once"
    if any(each.changed_since for each in step.fields):
        yield "this overwrites later changes"


def describe_spec_conflict(step: Step) -> str:
    """Return a warning that `sloth up` undoes this change of an addon's object, or "" for other objects and for a restart."""
    addon = text(part(part(step.live or {}, "metadata"), "labels"), LABEL)
    is_restart = bool(step.fields) and all(_RESTARTED in f"{each.path} {each.after}" for each in step.fields)
    if not addon or is_restart or step.action == "same":
        return ""
    if step.live and identify_app_workload(step.live):
        advice = f"change the spec, or use `sloth app deploy {addon} IMAGE` or `sloth app rollback {addon}`"
        return f"it is only one part of the application {addon}, and `sloth up` may undo this: {advice}"
    return f"it belongs to {addon} in the spec, and `sloth up` may undo this: change the spec too"


def _list_manager_risks(step: Step, live: Object) -> Iterator[str]:
    marks = {**(live["metadata"].get("labels") or {}), **(live["metadata"].get("annotations") or {})}
    owners = {name for each in step.fields for name in each.owners if not name.startswith(("kubectl", "kube-", "kubeadm"))}
    if warning := describe_spec_conflict(step):
        yield warning
    elif manager := next((f"{tool} {marks[key].partition(':')[0]}" for key, tool in _MANAGERS.items() if key in marks), ""):
        yield f"it belongs to {manager}, which may undo this: change its source too"
    elif owner := controller(live):
        yield f"its {owner['kind']} {owner['name']} {'creates a new one' if step.action == 'delete' else 'may undo this'}"
    elif owners:
        yield f"{', '.join(sorted(owners))} set these fields, and may set them again"


async def _list_autoscaler_risks(client: AsyncClient, step: Step) -> list[str]:
    return [
        f"the autoscaler {each['metadata']['name']} sets its replicas again, "
        f"between {each['spec'].get('minReplicas', 1)} and {each['spec']['maxReplicas']}"
        for each in await _list_readable(client, "horizontalpodautoscalers", step.entry.namespace)
        if [each["spec"]["scaleTargetRef"][key] for key in ("kind", "name")] == [step.entry.kind, step.entry.name]
    ]


def _list_deletion_risks(step: Step, live: Object) -> Iterator[str]:
    kind = step.entry.kind
    if kind in (*ROLLING, "ReplicaSet", "Job", "CronJob"):
        yield "its pods are deleted with it"
    if kind != "Pod":
        yield "a deletion cannot be undone"
    elif not controller(live):
        yield "nothing creates it again"


async def _list_readable(client: AsyncClient, kind: str, namespace: str) -> list[Object]:
    try:
        return await client.list(kind, namespace)
    except ApiError:
        return []
