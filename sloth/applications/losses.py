"""What a deploy takes away from an application's users: its uptime, an address, its database server, or files."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from sloth.applications.application import Application
from sloth.applications.domain import list_addresses
from sloth.applications.image_folders import discards_files, is_temporary, list_unkept
from sloth.applications.marker import find_marker_data, name_marker, read_deployed
from sloth.applications.pods import (
    drops_raw,
    find_web,
    get_container,
    has_second_pod,
    list_live_pods,
    list_own,
    list_running,
    replaces_pods,
)
from sloth.catalogue.guard import list_losses
from sloth.catalogue.placement import name_of
from sloth.catalogue.source import Object, Say
from sloth.errors import ConnectError, KubernetesError
from sloth.kube.applying.plan import Change
from sloth.kube.applying.proposal import Proposal
from sloth.kube.audit.auditor import marking_probes
from sloth.kube.threads import together
from sloth.model.addon_plan import AddonLoss, Needs
from sloth.model.limits import stretched
from sloth.model.words import printable

if TYPE_CHECKING:
    from sloth.kube import Client

# Files that containerd copies from the image into a VOLUME keep their times, and the pod's /etc/hostname is as old as the pod.
_LIST_UNKEPT = r"""
while read -r _ _ _ source target _; do
  case $source in */containers/*/volumes/*)
    new=$(find "$(printf %b "$target")/." ! -type d -newer /etc/hostname 2>/dev/null | head -n 1)
    printf '%s %s\n' "${new:+written}" "$target"
  esac
done </proc/self/mountinfo
"""
_SECONDS = 20.0


def list_deploy_losses(
    app: Application, proposal: Proposal, client: Client, *, stops: bool, is_new_build: bool
) -> list[AddonLoss]:
    """`stops`: all pods stop first. `is_new_build`: the pods are replaced, although the proposal cannot show it yet."""
    running = list_running(proposal)
    losses = [loss for change in proposal.changes for loss in _find_removed(change)]
    if stops and any(change.entry.name == app.name for change in running):
        text = "it is down during the deploy: its pods stop first, because `volume` is not `shared`"
        losses.append(AddonLoss(kind="Deployment", namespace=app.namespace, name=app.name, text=text))
    for change in running:
        if change.live and change.live["spec"]["replicas"] == 1 and has_second_pod(change.object):
            text = "it gets a second pod; write `replicas: 1` if it keeps sessions in memory or runs its own scheduler"
            losses.append(_describe(change, text))
        if change.live and change.object and drops_raw(change.live) != drops_raw(change.object):
            verb = "regain" if drops_raw(change.live) else "drop"
            text = f"the pods of {change.entry.name} are replaced, because they {verb} the capability NET_RAW"
            losses.append(AddonLoss(kind="Deployment", namespace=app.namespace, name=change.entry.name, text=text))
    guarded = [change for change in running if not discards_files(change.object or change.live or {})]
    replaced = [change.live for change in guarded if change.live and (stops or is_new_build or replaces_pods(change))]
    return [*losses, *list_unkept_files(replaced, client)]


def list_object_losses(app: Application, proposal: Proposal, client: Client) -> list[AddonLoss]:
    """Like `list_losses`, without the marker's fields, and without a second writer that is `shared` or was only stopped."""
    accepted = set()
    for change in proposal.changes:
        was_stopped = change.live and change.entry.kind == "Deployment" and not change.live["spec"]["replicas"]
        for loss in change.losses:
            is_own_writer = (loss.code, loss.name) == ("writer", f"{app.name}-data") and (app.is_volume_shared or was_stopped)
            if is_own_writer or (loss.kind, loss.name) == ("ConfigMap", name_marker(app.name)):
                accepted.add(loss.text)
    return [loss for loss in list_losses(proposal, client) if loss.text not in accepted]


def _find_removed(change: Change) -> Iterator[AddonLoss]:
    if change.live and change.entry.kind == "Ingress":
        for address in sorted(list_addresses(change.live) - list_addresses(change.object or {})):
            yield _describe(change, f"https://{address} is no longer served")
    elif change.entry.kind == "StatefulSet" and change.action == "delete":
        yield _describe(change, f"the database server {change.entry.name} is deleted; its PVC is kept")
    elif change.entry.kind == "NetworkPolicy" and change.action == "delete":
        yield _describe(change, f"{change.entry.name} is no longer isolated")


def _describe(change: Change, text: str) -> AddonLoss:
    return AddonLoss(kind=change.entry.kind, namespace=change.entry.namespace, name=change.entry.name, text=text)


def report_unkept_folders(name: str, objects: Sequence[Object], say: Say) -> None:
    """Name the VOLUMEs of a deployed version that its PVC does not keep."""
    web, deployed = find_web(name, objects), read_deployed(find_marker_data(name, objects))
    if web and deployed and (unkept := list_unkept(web, deployed[1].folders or ())):
        say(
            f"{name}: its image keeps data in {', '.join(unkept)}, which every restart discards. `sloth up` keeps that data "
            "if the cluster has a default StorageClass, and the site has one replica or a `shared` volume"
        )


def list_live_losses(app: Application, client: Client) -> list[AddonLoss]:
    """List the files that are deleted when all pods of the application are replaced. Raises ApiError."""
    return list_unkept_files([item for item in list_own(app, client, "deployments") if not discards_files(item)], client)


def refuse_lossy_restart(app: Application, client: Client) -> None:
    """Refuse a restart that would delete files which no volume keeps. Raises KubernetesError."""
    if losses := [loss for loss in list_live_losses(app, client) if loss.needs]:
        discard = f"sloth kube rollout restart deployment/{losses[0].name} -n {app.namespace}"
        raise KubernetesError(
            "addons/data-loss",
            f"{app.name}: stopped before a restart that destroys data",
            detail="\n".join([*(loss.text for loss in losses), f"To discard the files, run `{discard}`."]),
            hint="sloth addons plan",
        )


def list_unkept_files(deployments: Sequence[Object], client: Client) -> list[AddonLoss]:
    """Return a loss for each folder whose files are deleted when the pods of these Deployments are replaced."""
    return [loss for losses in together([partial(_list_unkept, item, client) for item in deployments]) for loss in losses]


def _list_unkept(deployment: Object, client: Client) -> list[AddonLoss]:
    name, namespace = name_of(deployment), deployment["metadata"]["namespace"]
    losses = []
    for folder, is_written in find_unkept_folders(deployment, client).items():
        if is_written:
            text = f"the files that {name} has written to {folder} are lost: no volume has kept that folder"
            needs: Needs = "" if is_temporary(folder) else "lose-volumes"
            save = f"sloth kube exec -n {namespace} deployment/{name} -- tar -cC {shlex.quote(folder)} . >{name}.tar"
            text += f". To save the files, first run `{save}`" if needs else ""
            losses.append(AddonLoss(kind="Deployment", namespace=namespace, name=name, text=text, needs=needs))
    return losses


def find_unkept_folders(deployment: Object, client: Client) -> dict[str, bool]:
    """Return the folders that the image declares and no volume keeps, each with whether a running pod has written there.

    Only a shell in the container can tell: Kubernetes does not report an image's volumes.
    """
    namespace, container = deployment["metadata"]["namespace"], get_container(deployment)["name"]
    found: dict[str, bool] = {}
    timed = client.with_timeout(stretched(_SECONDS))
    for pod in list_live_pods(deployment, client, phase="Running"):
        with suppress(KubernetesError, ConnectError), marking_probes():
            listed = timed.exec(name_of(pod), ["sh", "-c", _LIST_UNKEPT], namespace, container=container).stdout
            for state, target in re.findall(r"^(written|) (/.*)$", listed.decode(errors="replace"), re.MULTILINE):
                folder = printable(target.replace("\\040", " "))
                found[folder] = found.get(folder, False) or bool(state)
            if not found:  # its other pods have the same image
                break
    return dict(sorted(found.items()))
