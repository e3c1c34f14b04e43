"""Turns stored objects into manifests that can be created again: which are omitted, which fields are dropped, in what order."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from copy import deepcopy

from sloth.addon_manager.render_manifest_templates import LABEL as ADDON_LABEL
from sloth.kube.wire import Object

UNFINISHED = "sloth.dev/restoring"  # a label of objects until they have their owners; an annotation of their Namespace
RESTORE_VERSION = "sloth-restore"  # of a custom kind while its objects are created; clients prefer any name like `v1` to it
CLAIM = "PersistentVolumeClaim"
RECREATED = "created by its controller"
TRANSIENT_KINDS = ("events", "leases")  # by their name in etcd's keys; they are not even read
WORKLOADS = ("Pod", "ReplicaSet", "ReplicationController", "Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob")
HISTORY = ("ReplicaSet", "ControllerRevision")  # what `rollout undo` goes back to
_IDENTITY = ("uid", "resourceVersion", "managedFields", "ownerReferences", "selfLink")
_LIFECYCLE_FIELDS = ("creationTimestamp", "generation", "deletionTimestamp", "deletionGracePeriodSeconds")
_ENDINGS = ("Complete", "Completed", "Succeeded", "Failed", "SuccessCriteriaMet", "FailureTarget")
_HELD = "sloth.dev/backup-"  # the labels of hold.sh
_JOB_UID_LABELS = ("controller-uid", "batch.kubernetes.io/controller-uid")
_SLICE_CONTROLLERS = ("endpointslice-controller.k8s.io", "endpointslicemirroring-controller.k8s.io")
_TOKEN = "kubernetes.io/service-account-token"  # noqa: S105  a type of Secret
_BINDING_NOTES = ("pv.kubernetes.io/", "volume.kubernetes.io/", "volume.beta.kubernetes.io/storage-provisioner")
# A token's Secret is deleted unless its account exists, and a Role must exist before it is bound.
_CREATED_FIRST = ("ServiceAccount", "Secret", "ConfigMap", "Role", "RoleBinding", "NetworkPolicy", CLAIM, "LimitRange", "Service")


def kind_of(item: Object) -> str:
    """Return `KIND` for a built-in object, and `KIND.GROUP` for a custom resource.

    The group distinguishes Knative's Service, for example, from the built-in Service.
    """
    group = item["apiVersion"].rpartition("/")[0]
    is_built_in = "." not in group or group.removesuffix(".k8s.io") in ("networking", "rbac.authorization", "discovery")
    return str(item["kind"]) if is_built_in else f"{item['kind']}.{group}"


def is_custom_resource(item: Object) -> bool:
    return "." in kind_of(item)


def format_kind_and_name(item: Object) -> str:
    """Return `Deployment web`, which is unique in a namespace."""
    return f"{kind_of(item)} {item['metadata']['name']}"


def labels_of(item: Object) -> Mapping[str, str]:
    return item["metadata"].get("labels") or {}


def owners_of(item: Object) -> Sequence[Object]:
    return item["metadata"].get("ownerReferences") or ()


def format_owner_name(reference: Object) -> str:
    """Return the kind and name of the object that an ownerReference points to, such as `Deployment web`."""
    return format_kind_and_name({**reference, "metadata": reference})


def list_field_managers(item: Object) -> list[Object]:
    """Return an object's field managers, except the manager of the restore's temporary API version."""
    managers = item["metadata"].get("managedFields", ())
    return [each for each in managers if not each.get("apiVersion", "").endswith(f"/{RESTORE_VERSION}")]


def read_status(item: Object) -> Object:
    """Return the status for a new object, whose generations count from 1 again."""
    return {key: value for key, value in item["status"].items() if key != "observedGeneration"}


def without_identity(item: Object) -> Object:
    """Drop the former object's uid, owners and the like. The garbage collector would delete a new object whose owner is gone."""
    return {**item, "metadata": {key: value for key, value in item["metadata"].items() if key not in _IDENTITY}}


def is_default_object(item: Object) -> bool:
    """Return whether this is an unmodified object that Kubernetes creates in every namespace."""
    if format_kind_and_name(item) != "ServiceAccount default":
        return format_kind_and_name(item) == "ConfigMap kube-root-ca.crt"
    has_notes = labels_of(item) or item["metadata"].get("annotations")
    return not has_notes and item.keys() <= {"apiVersion", "kind", "metadata"}


def explain_omission(item: Object, saved: Mapping[str, Object]) -> str:
    """Return why an object is not created again, or "" if it is. `saved` has the namespace's objects by kind and name."""
    kind = kind_of(item)
    has_controller = any(owner.get("controller") for owner in owners_of(item))
    if kind == "Pod" and has_controller:
        return RECREATED
    if once := _explain_single_run(item):
        return once
    if item["metadata"].get("deletionTimestamp") and kind != CLAIM:  # a claim is used until its pods end
        return "was being deleted"
    if ADDON_LABEL in labels_of(item) and kind not in ("Secret", CLAIM):
        return "belongs to an addon: `sloth addons apply` creates it"
    has_parent = (kind == "Job" and has_controller) or _is_tied_to_pod(item, saved)
    if has_parent or is_default_object(item) or _is_managed_endpoints(item, saved):
        return RECREATED
    owners = [saved.get(format_owner_name(owner)) for owner in owners_of(item)] if kind in HISTORY else []
    return next((explain_omission(owner, saved) for owner in owners if owner), "")


def _explain_single_run(item: Object) -> str:
    """Return why a pod or job that is meant to run once is not started again, or "" for any other object."""
    if _has_finished(item):
        return "finished, and must not run again"
    if kind_of(item) == "Pod" and item["spec"].get("restartPolicy", "Always") != "Always":
        return "runs once, and may have finished after the backup"
    if kind_of(item) == "Job" and any(owner["kind"] == "CronJob" for owner in owners_of(item)):
        return "was running, and is not repeated before its CronJob's next time"
    return ""


def _has_finished(item: Object) -> bool:
    """Return whether a pod, Job or similar custom resource has finished. Tekton reports failure as a false `Succeeded`."""
    status = item.get("status")
    if not isinstance(status, dict) or not (kind_of(item) in ("Pod", "Job") or is_custom_resource(item)):
        return False
    listed = status.get("conditions")
    conditions = [each for each in listed if isinstance(each, dict)] if isinstance(listed, list) else []
    states = [(each.get("type"), each.get("status")) for each in conditions]
    has_ended = any((name in _ENDINGS and state == "True") or (name, state) == ("Succeeded", "False") for name, state in states)
    return has_ended or status.get("phase") in _ENDINGS


def _is_tied_to_pod(item: Object, saved: Mapping[str, Object]) -> bool:
    """Return whether an object exists for a single pod, like an ephemeral PVC or a CiliumEndpoint. A new pod gets its own."""
    owners = owners_of(item)
    if not owners or any(owner["kind"] != "Pod" for owner in owners):
        return False
    pods = [saved.get(format_owner_name(owner)) for owner in owners]
    return all(pod is None or explain_omission(pod, {}) or _is_ephemeral_claim(item, pod) for pod in pods)


def _is_ephemeral_claim(item: Object, pod: Object) -> bool:
    """Return whether `item` is an ephemeral PVC of `pod`, named `POD-VOLUME`. Nothing recreates any other PVC of a pod."""
    names = [f"{pod['metadata']['name']}-{volume['name']}" for volume in pod["spec"].get("volumes", ()) if "ephemeral" in volume]
    return kind_of(item) == CLAIM and item["metadata"]["name"] in names


def _is_managed_endpoints(item: Object, saved: Mapping[str, Object]) -> bool:
    """Return whether Kubernetes maintains these endpoints. The endpoints of a Service without a selector are the user's."""
    if kind_of(item) == "EndpointSlice":
        return labels_of(item).get("endpointslice.kubernetes.io/managed-by") in _SLICE_CONTROLLERS
    service = saved.get(f"Service {item['metadata']['name']}")
    return kind_of(item) == "Endpoints" and bool(service and service["spec"].get("selector"))


def build_restore_manifest(item: Object) -> Object:
    """Return the manifest that creates the object again."""
    manifest = deepcopy(without_identity(item))
    kind = kind_of(item)
    if not is_custom_resource(item):  # an operator keeps there what it has done already
        manifest.pop("status", None)
    for key in _LIFECYCLE_FIELDS:
        manifest["metadata"].pop(key, None)
    _restore_held_replicas(manifest)
    if kind == "Job":
        _prepare_job(manifest)
    elif kind == "Pod":
        _prepare_pod(manifest["spec"])
    elif kind == CLAIM:
        notes = manifest["metadata"].get("annotations", {})
        manifest["metadata"]["annotations"] = {key: value for key, value in notes.items() if not key.startswith(_BINDING_NOTES)}
    elif is_service_account_token(item):
        manifest.pop("data", None)
        manifest["metadata"].get("annotations", {}).pop("kubernetes.io/service-account.uid", None)
    return manifest


def is_service_account_token(item: Object) -> bool:
    """Return whether a Secret is a service account's token, which is invalid without the account's former uid."""
    return kind_of(item) == "Secret" and item.get("type") == _TOKEN


def _restore_held_replicas(manifest: Object) -> None:
    """Give a workload the replicas that it had before a backup stopped it."""
    labels = labels_of(manifest)
    replicas = labels.get(f"{_HELD}replicas", "")
    if not replicas.isdecimal() or kind_of(manifest) not in WORKLOADS:
        return
    manifest["spec"]["replicas"] = manifest["spec"].get("replicas") or int(replicas)
    manifest["metadata"]["labels"] = {key: value for key, value in labels.items() if not key.startswith(_HELD)}


def _prepare_pod(spec: Object) -> None:
    """Edit a pod's spec so that the pod is scheduled again, unless it uses a directory of its node."""
    for key in ("priority", "preemptionPolicy", "overhead", "ephemeralContainers"):
        spec.pop(key, None)
    if not any("hostPath" in volume for volume in spec.get("volumes", ())):
        spec.pop("nodeName", None)


def _prepare_job(job: Object) -> None:
    """Suspend a Job, which may have finished after the backup, and drop its selector, whose former uid the server refuses."""
    spec = job["spec"]
    spec["suspend"] = True
    if spec.get("manualSelector"):
        return
    spec.pop("selector", None)
    for meta in (job["metadata"], spec["template"].get("metadata", {})):
        for label in _JOB_UID_LABELS:
            meta.get("labels", {}).pop(label, None)


def sort_for_creation(items: Iterable[Object]) -> list[Object]:
    """Sort objects for creation.

    Owned objects precede their owner, or an operator would create a new password and an empty database.
    """
    by_name = {format_kind_and_name(item): item for item in items}
    owners = {format_owner_name(owner) for item in by_name.values() for owner in owners_of(item)}

    def count_ancestors(item: Object, seen: frozenset[str] = frozenset()) -> int:
        names = {format_owner_name(owner) for owner in owners_of(item)} & (by_name.keys() - seen)
        return max((1 + count_ancestors(by_name[name], seen | names) for name in names), default=0)

    def rank(item: Object) -> int:
        kind = kind_of(item)
        if kind in _CREATED_FIRST:
            return _CREATED_FIRST.index(kind) - len(_CREATED_FIRST)
        if kind == "ResourceQuota":  # a namespace may hold more than its quota would admit now
            return 3
        if kind in WORKLOADS:
            return 1
        return 2 if format_kind_and_name(item) in owners else 0

    return sorted(by_name.values(), key=lambda item: (rank(item), -count_ancestors(item), format_kind_and_name(item)))


def may_start_pods(item: Object) -> bool:
    """Return whether an object is a workload, or a custom resource, whose operator may start anything."""
    return kind_of(item) in WORKLOADS or is_custom_resource(item)
