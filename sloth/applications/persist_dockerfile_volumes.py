"""Finds the directories that an image declares as a VOLUME, and chooses which directories the application's PVC stores."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.applications.find_workloads_and_pods import get_container, has_second_pod
from sloth.applications.volume_layout import DISCARD, IMAGE_FOLDERS, is_shared_volume, list_volume_directories, normalize_path
from sloth.errors import UsageError
from sloth.kube import ApiError

if TYPE_CHECKING:
    from sloth.kube import Client

# containerd mounts a folder of the container's own for each VOLUME of an image (internal/cri/server/container_create.go).
# The kernel lists a mount without symbolic links. The arguments are the paths that the site mounts, and their spelling wins,
# because a second mount of the same directory would hide the site's files.
LIST_DECLARED = """\
while read -r _ _ _ source target _; do
  for path; do [ "$path" -ef "$target" ] && target=$path; done
  case $source in */containers/*/volumes/*) printf '%s\\n' "$target" ;; esac
done </proc/self/mountinfo >/dev/termination-log
true
"""
_PATH = re.compile(r"(/[-\w.@+]+){1,20}", re.ASCII)
_MAX_PATH_LENGTH = 200  # the path becomes the name of one directory
_TEMPORARY = re.compile(r"^/(run|dev|var/run|var/log)/|/(tmp|cache|\.cache)/")


def parse_volume_paths(words: Iterable[str]) -> tuple[str, ...]:
    """Return the well-formed paths in `words`. The input is untrusted: images and members of the namespace control it."""
    paths = {normalize_path(word) for word in words if len(word) <= _MAX_PATH_LENGTH and word.startswith("/")}
    return tuple(sorted(filter(_PATH.fullmatch, paths)))


def is_temporary(folder: str) -> bool:
    return bool(_TEMPORARY.search(f"{folder}/"))


def discards_files(deployment: Object) -> bool:
    """Return whether the Deployment belongs to an entry with `volume: none`."""
    return _read_annotation(deployment) == DISCARD


def read_persisted_volumes(claim: Object | None, deployment: Object | None) -> tuple[str, ...]:
    """Return the image's VOLUMEs that the PVC already stores. They stay on the PVC when a later image no longer declares them."""
    return parse_volume_paths(_read_annotation(claim or deployment or {"metadata": {}}).split())


def _read_annotation(item: Object) -> str:
    return str((item["metadata"].get("annotations") or {}).get(IMAGE_FOLDERS, ""))


def list_unpersisted_volumes(web: Object, declared: Iterable[str]) -> list[str]:
    """Return the image's VOLUMEs that are not temporary directories, and at which the site mounts nothing."""
    mounted = {normalize_path(mount["mountPath"]) for mount in get_container(web).get("volumeMounts", ())}
    unkept = [folder for folder in declared if folder not in mounted and not is_temporary(folder)]
    return [] if discards_files(web) else unkept


def may_share_volume(values: Mapping[str, Any], live_web: Object | None) -> bool:
    """Return whether one PVC can serve the site. Replicas that had separate files could damage an embedded database."""
    running = live_web["spec"]["replicas"] if live_web and not has_second_pod(live_web) else 0  # a default gives way
    return is_shared_volume(values) or max(values.get("replicas", 1), running) <= 1


def refuse_unshared_volume(name: str, values: Mapping[str, Any], kept: Sequence[str]) -> None:
    """Raise UsageError if several replicas would use VOLUMEs that the PVC stores for a single replica."""
    if kept and values.get("volume") != DISCARD and not may_share_volume(values, None):
        raise UsageError(
            "addons/unshared-volume",
            f"{name} has several replicas, but keeps {', '.join(kept)} of its image on one volume",
            detail=f"If the replicas can share the files, write `volume: {{path: [{', '.join(kept)}], shared: true}}`.\n"
            "If the files are not needed, write `volume: none`.",
            hint="sloth explain addons/unshared-volume",
        )


def refuse_unpersisted_volumes(name: str, folders: Sequence[str], reason: str, remedy: str) -> None:
    """Refuse a version that would begin to discard these directories. Raises UsageError."""
    if folders:
        raise UsageError(
            "addons/unkept-volume",
            f"{name}: its image keeps data in {', '.join(folders)}, which every restart would discard",
            detail=f"{reason}\n{remedy}\nIf the files are not needed, write `volume: none`.",
            hint="sloth explain addons/unkept-volume",
        )


def suggest_volume(values: Mapping[str, Any], folders: Sequence[str], setting: str) -> str:
    """Return a `volume` line for the spec that persists `folders` and the directories that the application already lists."""
    return f"`volume: {{path: [{', '.join([*list_volume_directories(values), *folders])}], {setting}}}`"


def can_provision(claim: Object, client: Client) -> bool:
    """Ask with a dry run whether the PVC is admitted and gets a StorageClass. Otherwise the site would stop and not start."""
    try:
        return bool(client.create(claim, dry_run=True)["spec"].get("storageClassName"))
    except ApiError as error:
        if error.status not in (403, 422):
            raise
        return False
