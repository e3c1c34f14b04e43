"""Finds the losses that a deploy causes: downtime, a removed address, a deleted database server, or deleted files."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, TypeAlias

from sloth.addon_manager.data_loss_guard import list_losses
from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.object_lookup import fetch_live_objects, name_of
from sloth.applications.application import Application
from sloth.applications.deploy_errors import Failures
from sloth.applications.deployed_revision_configmap import (
    find_marker_data,
    get_marker_name,
    read_configuration,
    read_deployed_image,
)
from sloth.applications.find_workloads_and_pods import (
    drops_net_raw,
    find_web_deployment,
    get_container,
    has_second_pod,
    list_application_objects,
    list_live_pods,
    list_running_deployments,
    replaces_pods,
)
from sloth.applications.persist_dockerfile_volumes import (
    discards_files,
    is_temporary,
    list_unpersisted_volumes,
    parse_volume_paths,
)
from sloth.applications.postgres import CLUSTERS, is_replicated
from sloth.applications.pull_and_inspect_image import get_public_busybox_image, inspect_image
from sloth.applications.render import COMPONENT, PART_OF, build_pod_selector
from sloth.applications.render_site_ingress import list_addresses
from sloth.errors import ConnectError, KubernetesError
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.plan_types import Change
from sloth.kube.threads import together
from sloth.model.addon_plan import AddonLoss, Needs
from sloth.model.addon_settings import ServiceWait
from sloth.model.exclude_from_audit_log import mark_as_probes
from sloth.model.text_formatting import make_printable
from sloth.model.timeout_factor import stretched

if TYPE_CHECKING:
    from sloth.kube import Client

# Files that containerd copies from the image into a VOLUME keep their times, and the pod's /etc/hostname is as old as the pod.
_LIST_UNKEPT = r"""
while read -r _ _ _ source target _; do
  case $source in */containers/*/volumes/*)
    new=$(find "$(printf %b "$target")/." ! -type d -newer /etc/hostname 2>/dev/null | head -n 1)
    state=${new:+written}
    { command -v find && command -v head; } >/dev/null || state=unknown
    printf '%s %s\n' "$state" "$target"
  esac
done </proc/self/mountinfo
"""
_STATES = {"written": True, "unknown": None, "": False}
_INSPECTED = "sloth.dev/inspected"  # annotation of a marker of 0.5.0: the ID of the image, and then its VOLUMEs
_SECONDS = 20.0
_ANY_FOLDER = "any VOLUME of its image"  # stands for the directories of an image that sloth has not inspected

Written: TypeAlias = dict[str, bool | None]  # directory -> whether a pod has written there, or None if that is unknown


def list_deploy_losses(
    app: Application, proposal: Proposal, client: Client, *, stops: bool, is_new_build: bool, inspects_later: bool
) -> list[AddonLoss]:
    """List the losses that a deploy causes.

    `stops`: all pods stop first. `is_new_build`: the pods are replaced, although the proposal cannot show it yet.
    `inspects_later`: the deploy calls `inspect_running_image`, and then lists its losses again.
    """
    running = list_running_deployments(proposal)
    losses = [loss for change in proposal.changes for loss in _list_availability_losses(change)]
    if stops and any(change.entry.name == app.name for change in running):
        text = "it is down during the deploy: its pods stop first, because `volume` is not `shared`"
        losses.append(AddonLoss(kind="Deployment", namespace=app.namespace, name=app.name, text=text))
    for change in running:
        if change.live and change.live["spec"]["replicas"] == 1 and has_second_pod(change.object):
            text = "it gets a second pod; write `replicas: 1` if it keeps sessions in memory or runs its own scheduler"
            losses.append(_build_loss(change, text))
        if change.live and change.object and drops_net_raw(change.live) != drops_net_raw(change.object):
            verb = "regain" if drops_net_raw(change.live) else "drop"
            text = f"the pods of {change.entry.name} are replaced, because they {verb} the capability NET_RAW"
            losses.append(AddonLoss(kind="Deployment", namespace=app.namespace, name=change.entry.name, text=text))
    guarded = [change for change in running if not discards_files(change.object or change.live or {})]
    replaced = [change.live for change in guarded if change.live and (stops or is_new_build or replaces_pods(change))]
    return [*losses, *_list_file_losses(replaced, client, inspects_later)]


def list_object_losses(app: Application, proposal: Proposal, client: Client) -> list[AddonLoss]:
    """Return the result of `list_losses` without the harmless losses.

    Lost fields of the ConfigMap `NAME-deployed` are harmless. A second writer of a volume is harmless if the volume is `shared`
    or the Deployment was only stopped.
    """
    accepted = set()
    for change in proposal.changes:
        was_stopped = change.live and change.entry.kind == "Deployment" and not change.live["spec"]["replicas"]
        for loss in change.losses:
            is_own_writer = (loss.code, loss.name) == ("writer", f"{app.name}-data") and (app.is_volume_shared or was_stopped)
            if is_own_writer or (loss.kind, loss.name) == ("ConfigMap", get_marker_name(app.name)):
                accepted.add(loss.text)
    return [loss for loss in list_losses(proposal, client) if loss.text not in accepted]


def _list_availability_losses(change: Change) -> Iterator[AddonLoss]:
    if change.live and change.entry.kind == "Ingress":
        for address in sorted(list_addresses(change.live) - list_addresses(change.object or {})):
            yield _build_loss(change, f"https://{address} is no longer served")
    elif change.entry.kind == "StatefulSet" and change.live and change.object:
        if is_replicated(change.live) != is_replicated(change.object):
            where = "its replicas" if is_replicated(change.object) else "a single server, and the replicas are then deleted"
            text = f"the database {change.entry.name} is down while its data is copied to {where}"
            yield _build_loss(change, f"{text}; the pods that use it restart, because its URL gets another user")
    elif change.entry.kind == "StatefulSet" and change.action == "delete" and is_replicated(change.live or {}):
        text = f"the database {change.entry.name} is no longer backed up; its servers keep running with their data"
        yield _build_loss(
            change, f"{text}. To delete them: sloth kube delete {CLUSTERS} {change.entry.name} -n {change.entry.namespace}"
        )
    elif change.entry.kind == "StatefulSet" and change.action == "delete":
        yield _build_loss(change, f"the database server {change.entry.name} is deleted; its PVC is kept")
    elif change.entry.kind == "NetworkPolicy" and change.action == "delete":
        yield _build_loss(change, f"{change.entry.name} is no longer isolated")


def _build_loss(change: Change, text: str) -> AddonLoss:
    return AddonLoss(kind=change.entry.kind, namespace=change.entry.namespace, name=change.entry.name, text=text)


def report_unpersisted_volumes(name: str, objects: Sequence[Object], say: Say) -> None:
    """Warn about the VOLUMEs of a deployed version that the PVC does not store."""
    web, deployed = find_web_deployment(name, objects), read_deployed_image(find_marker_data(name, objects))
    if web and deployed and (unkept := list_unpersisted_volumes(web, deployed[1].folders or ())):
        say(
            f"{name}: its image keeps data in {', '.join(unkept)}, which every restart discards. `sloth up` keeps that data "
            "if the cluster has a default StorageClass, and the site has one replica or a `shared` volume"
        )


def list_restart_losses(app: Application, client: Client, *, inspects_later: bool = False) -> list[AddonLoss]:
    """List the files that are deleted when all pods of the application are replaced. Raises ApiError."""
    guarded = [item for item in list_application_objects(app, client, "deployments") if not discards_files(item)]
    return _list_file_losses(guarded, client, inspects_later)


def refuse_lossy_restart(app: Application, client: Client) -> None:
    """Refuse a restart that would delete files which no volume keeps. Raises KubernetesError."""
    inspect_running_image(app.name, app.namespace, client)
    if losses := [loss for loss in list_restart_losses(app, client) if loss.needs]:
        discard = f"sloth kube rollout restart deployment/{losses[0].name} -n {app.namespace}"
        raise KubernetesError(
            "addons/data-loss",
            f"{app.name}: stopped before a restart that destroys data",
            detail="\n".join([*(loss.text for loss in losses), f"To discard the files, run `{discard}`."]),
            hint="sloth addons plan",
        )


def _list_file_losses(deployments: Sequence[Object], client: Client, inspects_later: bool) -> list[AddonLoss]:
    """Return a loss for each directory whose files are deleted when the pods of these Deployments are replaced."""
    searches = [partial(_list_deployment_file_losses, item, client, inspects_later) for item in deployments]
    return [loss for losses in together(searches) for loss in losses]


def _list_deployment_file_losses(deployment: Object, client: Client, inspects_later: bool) -> list[AddonLoss]:
    name, namespace = name_of(deployment), deployment["metadata"]["namespace"]
    losses = []
    skips_unknown = inspects_later or discards_files(deployment)  # an image is not inspected while its files are discarded
    for folder, is_written in find_unpersisted_volumes(deployment, client).items():
        needs: Needs = "" if is_temporary(folder) else "lose-volumes"
        if is_written:
            text = f"the files that {name} has written to {folder} are lost: no volume has kept that folder"
            save = f"sloth kube exec -n {namespace} deployment/{name} -- tar -cC {shlex.quote(folder)} . >{name}.tar"
            text += f". To save the files, first run `{save}`" if needs else ""
        elif is_written is None and needs and not (skips_unknown and folder == _ANY_FOLDER):
            text = f"the files that {name} may have written to {folder} are lost: no volume has kept them"
            text += ", and sloth cannot look into the pod. If the files are not needed, write `volume: none`"
        else:
            continue
        losses.append(AddonLoss(kind="Deployment", namespace=namespace, name=name, text=text, needs=needs))
    return losses


def find_unpersisted_volumes(deployment: Object, client: Client) -> Written:
    """Map each VOLUME of the image that no PVC stores to whether a running pod has written files there."""
    found: Written = {}
    for pod in list_live_pods(deployment, client, phase="Running"):
        listed = inspect_pod_volumes(pod, client)
        for folder, is_written in (_guess_unpersisted_volumes(pod, client) if listed is None else listed).items():
            if is_written or found.get(folder, False) is False:
                found[folder] = is_written
        if listed == {}:  # its other pods have the same image
            break
    return dict(sorted(found.items()))


def inspect_pod_volumes(pod: Object, client: Client) -> Written | None:
    """Map the pod's unpersisted VOLUMEs to whether they have new files, or return None if no shell runs in the pod.

    A shell is needed because Kubernetes does not report an image's volumes.
    """
    namespace, container = pod["metadata"]["namespace"], get_container(_as_workload(pod))["name"]
    timed = client.with_timeout(stretched(_SECONDS))
    with suppress(KubernetesError, ConnectError), mark_as_probes():
        done = timed.exec(name_of(pod), ["sh", "-c", _LIST_UNKEPT], namespace, container=container)
        lines = re.findall(r"^(written|unknown|) (/.*)$", done.stdout.decode(errors="replace"), re.MULTILINE)
        if not done.code:
            return {make_printable(target.replace("\\040", " ")): _STATES[state] for state, target in lines}
    return None


def _as_workload(pod: Object) -> Object:
    return {"metadata": pod["metadata"], "spec": {"template": pod}}


def _guess_unpersisted_volumes(pod: Object, client: Client) -> Written:
    """Return the VOLUMEs that may hold unsaved files in a pod that cannot be inspected.

    A container that has ended has already lost its files.
    """
    meta, workload = pod["metadata"], _as_workload(pod)
    status = {each["name"]: each for each in pod["status"].get("containerStatuses", ())}.get(get_container(workload)["name"], {})
    if "deletionTimestamp" in meta or "running" not in status.get("state", {}):
        return {}
    marker = _find_marker(meta["labels"].get(PART_OF, ""), meta["namespace"], client)
    declared = (
        _read_declared_volumes(marker) if marker["data"] or status.get("ready") else ()
    )  # a failed first deploy has not served
    return dict.fromkeys([_ANY_FOLDER] if declared is None else list_unpersisted_volumes(workload, declared))


def _find_marker(name: str, namespace: str, client: Client) -> Object:
    (marker,) = client.look_up([(client.resource("configmaps"), namespace, get_marker_name(name))])
    return {"metadata": {}, "data": {}, **(marker or {})}


def _read_declared_volumes(marker: Object) -> tuple[str, ...] | None:
    """Return the VOLUMEs of the image that runs, or None if they are unknown."""
    deployed = read_deployed_image(marker["data"])
    if deployed and deployed[1].folders is not None:
        return deployed[1].folders
    image_id, *folders = (marker["metadata"].get("annotations") or {}).get(_INSPECTED, "-").split(" ")
    return parse_volume_paths(folders) if image_id == marker["data"].get("imageID", "") else None


def inspect_running_image(name: str, namespace: str, client: Client, wait: ServiceWait | None = None) -> None:
    """Find and store the VOLUMEs of the running image, if the marker lacks them and no shell responds in the pods.

    The result is an annotation, because a change of the marker's data would be a new version. `wait` names the nodes' BusyBox.
    If the inspection fails, the VOLUMEs stay unknown, and the guards assume that the pods have files there.
    """
    marker = _find_marker(name, namespace, client)
    if not marker["data"] or _read_declared_volumes(marker) is not None:  # without a marker, the result could not be stored
        return
    configuration = read_configuration(marker["data"])
    app = Application(name=name, namespace=namespace, timeout=configuration.application.timeout if configuration else 0.0)
    web = find_web_deployment(name, list_application_objects(app, client, "deployments"))
    pods = list_live_pods(web, client, phase="Running") if web and not discards_files(web) else []
    if not (web and pods) or all(inspect_pod_volumes(pod, client) is not None for pod in pods):
        return
    wait = wait or (configuration.wait if configuration else None)
    busybox, failures = wait.image if wait else get_public_busybox_image(), Failures(app, client, False)
    with suppress(KubernetesError):
        folders = inspect_image(web, busybox, failures, lambda _: None, node=pods[0]["spec"]["nodeName"])
        if folders is not None:
            note = {_INSPECTED: " ".join([marker["data"].get("imageID", ""), *folders])}
            client.patch("configmaps", get_marker_name(name), {"metadata": {"annotations": note}}, namespace)


def list_newly_unpersisted(web: Object, declared: Sequence[str], client: Client) -> list[str]:
    """Return the new version's VOLUMEs that no PVC stores, except those that the running version already discards."""
    unkept = list_unpersisted_volumes(web, declared)
    (live,) = fetch_live_objects([web], client) if unkept else (None,)
    if live is None:
        return unkept
    marker = _find_marker(name_of(web), web["metadata"]["namespace"], client)
    before = _read_declared_volumes(marker) if marker["data"] else ()
    if before is None:  # sloth 0.5.0 has deployed it, and a pipeline must not stop on a guess
        searches = (inspect_pod_volumes(pod, client) for pod in list_live_pods(live, client, phase="Running"))
        before = next((tuple(found) for found in searches if found is not None), tuple(declared))
    return sorted(set(unkept) - set(list_unpersisted_volumes(live, before)))


def list_pods_losing_files(pods: Sequence[Object], client: Client, *, inspects: bool = True) -> list[tuple[Object, str]]:
    """Return the applications' pods whose eviction would delete files, each with the reason. Raises SlothError.

    `inspects` allows a Job, which a dry run must not start.
    """
    found = []
    for pod in pods:
        labels, namespace = pod["metadata"].get("labels") or {}, pod["metadata"]["namespace"]
        name, is_running = labels.get(PART_OF, ""), (pod.get("status") or {}).get("phase") == "Running"
        is_process = labels.get(COMPONENT, "").partition("-")[0] in ("web", "worker")
        if not (is_running and is_process and build_pod_selector(name).items() <= labels.items()):
            continue
        (web,) = client.look_up([(client.resource("deployments"), namespace, name)])
        if web is None or discards_files(web) or "deletionTimestamp" in pod["metadata"]:
            continue
        listed = inspect_pod_volumes(pod, client)
        if listed is None and inspects:
            inspect_running_image(name, namespace, client)
        written = _guess_unpersisted_volumes(pod, client) if listed is None else listed
        if not inspects:
            written.pop(_ANY_FOLDER, None)
        if folders := [folder for folder, state in written.items() if state is not False and not is_temporary(folder)]:
            verb = "has" if any(written[folder] for folder in folders) else "may have"
            advice = f"Keep the directory with `volume` in the entry {name}, or write `volume: none`"
            found.append((pod, f"it {verb} written to {', '.join(folders)}, which no volume keeps. {advice}"))
    return found
