"""Chooses the event broker of a deployment.

The progress of a migration between brokers is recorded only in the cluster's objects, so any deploy continues the migration.
"""

from __future__ import annotations

import tarfile
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from sloth.artifacts.build_container_image import Image
from sloth.errors import ConfigError, KubernetesError, UsageError
from sloth.kube import ApiError
from sloth.kube.object_readiness import health
from sloth.kube.wire import Object
from sloth.kube.workloads.quantity import parse_quantity
from sloth.micro.route_types_and_checks import PROJECT_LABEL
from sloth.model.overridable_refusal import Waiver
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.operations.micro.deploy_settings import TABLE
from sloth.operations.micro.deployment.broker_objects import (
    CLAIM,
    event_mover_name,
    format_plain_nats_url,
    jetstream_name,
    plain_nats_name,
)
from sloth.operations.micro.deployment.common_workload_objects import DEFAULT_SIZE, OwnBroker
from sloth.operations.micro.deployment.read_project_for_deploy import Release
from sloth.operations.micro.deployment.target_cluster import Target, unless_forbidden
from sloth.runtime.prompt_for_override_flags import ask_waiver

_DEFAULT_CLASS = ("storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class")


def choose_broker(release: Release, target: Target) -> OwnBroker | None:
    """Choose JetStream, or the move to JetStream, unless the setting `jetstream` is false. Raises SlothError."""
    project, namespace, wanted = release.project.name, release.namespace, release.settings.jetstream
    if not release.has_nats:
        if wanted and release.settings.broker and "jetstream=true" not in release.settings.broker:
            release.options.user.warn("the setting jetstream is for sloth's own server: end your address with ?jetstream=true")
        return None
    if wanted is False:
        return OwnBroker(stage="plain")
    plain = target.find("deployments", plain_nats_name(project), namespace)
    claim = unless_forbidden(lambda: target.find("persistentvolumeclaims", jetstream_name(project), namespace))
    if not claim:
        _require_storage(release, target)
    elif claim["metadata"].get("deletionTimestamp"):
        release.options.user.warn(
            f"the PVC {jetstream_name(project)} is being deleted, so its events are lost when its pod ends:"
            f" stop publishing until no event waits, then delete the pod {jetstream_name(project)}-0 and deploy again"
        )
    broker = _plan_broker_claim(release, claim)
    if claim:
        _require_resizable(release, target, claim, broker.size)
    if plain and _list_move_blockers(release, target):
        return replace(broker, stage="moving", plain_template=plain["spec"]["template"])
    return broker


def choose_exported_broker(release: Release, earlier: str | None = None) -> OwnBroker | None:
    """Choose the broker for an export, without access to a cluster.

    `earlier` is the text of the replaced chart, "" for a new chart, or None for manifests. Raises ConfigError if the export might
    be applied over a plain NATS server, whose events would be lost without a migration.
    """
    project, wanted = release.project.name, release.settings.jetstream
    if not release.has_nats:
        return None
    if wanted is False:
        return OwnBroker(stage="plain")
    if wanted is None and earlier and f"name: {event_mover_name(project)}" in earlier:
        wanted = "move"
    if wanted is None and (earlier is None or f"name: {plain_nats_name(project)}" in earlier):
        raise ConfigError(
            "micro/export-undecided",
            f"the settings of {project} do not say how its events are stored: nothing was exported",
            detail=f"An export cannot see the cluster, where {plain_nats_name(project)} may hold events in memory.",
            hint=f'set jetstream = true in {TABLE}, or jetstream = "move" if {plain_nats_name(project)} runs',
        )
    return replace(_plan_broker_claim(release, None), stage="moving" if wanted == "move" else "jetstream", is_exported=True)


def _plan_broker_claim(release: Release, claim: Object | None) -> OwnBroker:
    """Return a JetStream broker whose unset size and class come from the existing claim, which cannot shrink or change class."""
    size, storage_class = release.settings.jetstream_size, release.settings.jetstream_class
    if not claim:
        return OwnBroker(stage="jetstream", size=size or DEFAULT_SIZE, storage_class=storage_class)
    present = claim["spec"].get("storageClassName")
    if storage_class and present is not None and storage_class != present:
        summary = f"the PVC {claim['metadata']['name']} has the storage class {present}, which is immutable: nothing was changed"
        raise ConfigError("micro/no-storage", summary, hint=f"remove jetstream_class from {TABLE}")
    return OwnBroker(
        stage="jetstream",
        size=size or claim["spec"]["resources"]["requests"]["storage"],
        capacity=claim.get("status", {}).get("capacity", {}).get("storage"),
        storage_class=storage_class or present,
    )


def _require_resizable(release: Release, target: Target, claim: Object, size: str) -> None:
    """Raise ConfigError unless the PVC can be resized to `size`.

    The API server decides, because the server knows the storage class even if a tenant may not read the class. The server's 403
    response looks like a missing permission.
    """
    name, present = claim["metadata"]["name"], claim["spec"]["resources"]["requests"]["storage"]
    if parse_quantity(size) == parse_quantity(present):
        return
    change = {"spec": {"resources": {"requests": {"storage": size}}}}
    try:
        target.client.patch("persistentvolumeclaims", name, change, release.namespace, dry_run=True)
    except ApiError as error:
        said = f"{error.summary}\n{error.detail}".strip()
        if error.status not in (403, 422) or "cannot patch resource" in said:
            raise
        is_class = "must support resize" in said
        raise ConfigError(
            "micro/no-storage",
            f"the PVC {name} cannot be resized from {present} to {size}: nothing was changed",
            detail=f"its storage class {claim['spec'].get('storageClassName')} cannot expand volumes" if is_class else said,
            hint=f'set jetstream_size = "{present}" in {TABLE}',
        ) from None


def find_missing_storage_class(target: Target, chosen: str | None) -> tuple[str, list[str]]:
    """Return a description of the storage class that a new claim would lack, or "", and the existing classes. Raises ApiError."""
    classes = target.list_all("storageclasses")
    if classes is None:  # a tenant may not list them
        return "", []
    names = [each["metadata"]["name"] for each in classes]
    has_default = any(each["metadata"].get("annotations", {}).get(key) == "true" for each in classes for key in _DEFAULT_CLASS)
    if chosen in names or (has_default and not chosen):
        return "", names
    return f"storage class {chosen}" if chosen else "default storage class", names


def _require_storage(release: Release, target: Target) -> None:
    missing, names = find_missing_storage_class(target, release.settings.jetstream_class)
    if not missing:
        return
    without = f"install a storage addon such as local-path, or set jetstream = false in {TABLE}, which can lose events"
    raise ConfigError(
        "micro/no-storage",
        f"{target.name} has no {missing} for the events of {release.project.name}: nothing was changed",
        detail=f"storage classes: {', '.join(names) or 'none'}",
        hint=f'set jetstream_class = "{names[0]}" in {TABLE}' if names else without,
    )


def _list_move_blockers(release: Release, target: Target) -> list[str]:
    """List the workloads that still need the plain NATS server or the event mover.

    A terminating pod counts, because it may still publish.
    """
    project = release.project.name
    found = []
    for kind in ("deployment", "pod"):
        for each in target.client.list(f"{kind}s", release.namespace, labels=f"{PROJECT_LABEL}={project}"):
            name = each["metadata"]["name"]
            pod = each["spec"].get("template", each)["spec"]
            values = [variable.get("value") for container in pod["containers"] for variable in container.get("env", ())]
            if format_plain_nats_url(project) in values and each.get("status", {}).get("phase") not in ("Succeeded", "Failed"):
                found.append(f"{kind} {name} still uses {plain_nats_name(project)}")
            elif name == event_mover_name(project) and health(each).word != "Current":
                found.append(f"{kind} {name} is not ready")
    return found


def wait_for_jetstream_move(release: Release, target: Target, seconds: float) -> None:
    """Wait until the plain NATS server and the event mover can be deleted. Raises KubernetesError or ApiError."""
    end = time.monotonic() + seconds
    while unmoved := _list_move_blockers(release, target):
        if time.monotonic() > end:
            raise KubernetesError(
                "micro/not-ready",
                f"the move to JetStream: timed out after {seconds:.0f} s",
                detail="\n".join(unmoved),
                hint=f"sloth kube get pods --namespace {release.namespace}",
            )
        time.sleep(1)


def warn_of_unfinished_move(release: Release) -> None:
    command = f"sloth kube logs deployment/{event_mover_name(release.project.name)} --namespace {release.namespace}"
    release.options.user.warn(
        "the move to JetStream is not finished, and events wait there until the new pods run: deploy again."
        f" For its progress: {release.complete_command(command)}"
    )


def is_move_cleanup(change: dict[str, Any], project: str, broker: OwnBroker | None) -> bool:
    """Tell whether a change deletes the old server or the mover after a move, which needs no second consent."""
    has_moved = broker is not None and broker.stage == "jetstream"
    return has_moved and change["name"] in (plain_nats_name(project), event_mover_name(project)) and not change["losses"]


def refuse_lost_events(release: Release, changes: Sequence[dict[str, Any]], *, is_allowed: bool) -> None:
    """Raise UsageError if a deploy would delete the broker's PVC without the user's consent.

    `--yes` is not enough, because scripts pass that flag when deploying any version, even an old version.
    """
    lost = [loss["text"] for each in changes if each["kind"] == CLAIM for loss in each["losses"]]
    text = "\n  ".join(["The waiting and failed events are deleted:", *lost])
    if lost and not (is_allowed or ask_waiver(release.options, Waiver(ALLOW_DATA_LOSS, text, release.project.name))):
        raise UsageError(
            "micro/events-lost",
            f"deleting the waiting and failed events of {release.project.name} needs --allow-data-loss: nothing was changed",
            detail="\n".join(lost),
            hint=f"sloth micro events list --deployed --namespace {release.namespace}",
        )


def warn_without_fsync(release: Release, broker: OwnBroker | None, images: Mapping[str, Image]) -> None:
    """Warn if the NATS image ignores `sync_interval`, and so cannot flush each event to disk."""
    if broker and broker.stage != "plain" and _lacks_fsync(images["nats"]):
        release.options.user.warn(
            f"{jetstream_name(release.project.name)} gets NATS 2.9 or older, which cannot flush each event to disk,"
            f" so a power cut can lose the newest: use --base official, or set images.nats in {TABLE}"
        )


def _lacks_fsync(image: Image) -> bool:
    """Return whether the image's NATS binary lacks `sync_interval`.

    The binary is searched for that name, because an image does not state its version and may not run on this machine.
    """
    for layer in reversed(image.layers):
        with suppress(tarfile.TarError), tarfile.open(layer.path) as tar:
            for entry in tar:
                is_server = entry.isfile() and entry.mode & 0o111 and entry.name.rpartition("/")[2] == "nats-server"
                stream = tar.extractfile(entry) if is_server else None
                program = stream.read() if stream else b""
                if program.startswith(b"\x7fELF"):
                    return b"sync_interval" not in program
    return False
