"""Maps each persistent directory of an application to a subdirectory of the application's single PVC."""

from __future__ import annotations

import json
import posixpath
from collections.abc import Mapping, Sequence
from typing import Any, TypeAlias

from sloth.addon_manager.manifest_source_protocols import Object

Layout: TypeAlias = Mapping[str, str]  # folder in the container -> its `subPath`; "" for the top of the PVC
LAYOUT = "sloth.dev/folders"  # annotation of a PVC that has had several folders
IMAGE_FOLDERS = "sloth.dev/image-folders"  # annotation of the PVC and the Deployments: the kept VOLUMEs, or DISCARD
DISCARD = "none"  # the value of `volume` that keeps nothing
_SUBFOLDERS = ".folders"
_FROM_IMAGE = f"{_SUBFOLDERS}/.image"
_VOLUME = "data"
# Like Docker, it copies the image's files into a new volume. Arguments: pairs of source and target.
# The rename makes the copy complete or absent, even if several pods start at once.
FILL_SCRIPT = """\
command -v cp >/dev/null || exit 0
while [ $# -gt 0 ]; do
  if [ -d "$1" ] && [ ! -e "$2" ]; then
    new=$2.$HOSTNAME
    rm -rf "$new"
    (umask 0; mkdir -p "${2%/*}")
    cp -a "$1/." "$new" || { rm -rf "$new"; exit 1; }
    mv -T "$new" "$2" 2>/dev/null || [ -e "$2" ] || mv "$new" "$2"
    rm -rf "$new"
  fi
  shift 2
done
"""


def list_volume_directories(values: Mapping[str, Any]) -> list[str]:
    """Return the directories in `volume`, spelled as in the spec."""
    volume = values.get("volume") or []
    given = volume["path"] if isinstance(volume, Mapping) else volume
    if given == DISCARD:
        return []
    return [given] if isinstance(given, str) else list(given)


def is_shared_volume(values: Mapping[str, Any]) -> bool:
    volume = values.get("volume")
    return isinstance(volume, Mapping) and bool(volume.get("shared"))


def normalize_path(path: str) -> str:
    return "/" + posixpath.normpath(path).lstrip("/")


def read_layout(claim: Object | None, deployment: Object | None, folders: Sequence[str]) -> Layout:
    """Return an application's current layout, which is empty for a new application.

    Reads the PVC, which outlives a removal, or else the Deployment, which outlives a lost PVC.
    """
    if claim and (written := (claim["metadata"].get("annotations") or {}).get(LAYOUT)):
        return dict(json.loads(written))
    mounts = deployment["spec"]["template"]["spec"]["containers"][0].get("volumeMounts", ()) if deployment else ()
    found = {normalize_path(mount["mountPath"]): mount.get("subPath", "") for mount in mounts if mount["name"] == _VOLUME}
    layout = {folder: below for folder, below in found.items() if below in ("", _SUBFOLDERS + folder, _get_image_subpath(folder))}
    return layout or ({normalize_path(folders[0]): ""} if claim else {})


def _get_image_subpath(folder: str) -> str:
    """Return the `subPath` of a VOLUME of the image.

    The path is flat, so that no other directory creates it before the image's files are copied.
    """
    return _FROM_IMAGE + folder.replace("/", "%")


def extend_layout(present: Layout, folders: Sequence[str], declared: Sequence[str] = ()) -> Layout:
    """Assign a subdirectory of the PVC to each new directory.

    No data moves, and a directory that is listed again after a removal gets its old files back.

    `folders` are those of `volume`, and `declared` those of the image.
    """
    wanted = list(map(normalize_path, folders))
    if wanted and not any(present.values()):
        if len(wanted) == 1 and not declared:
            return {wanted[0]: ""}  # the only folder may be renamed
        if present and present.keys().isdisjoint([*wanted, *declared]):
            present = {wanted[0]: ""}
    layout = {folder: _SUBFOLDERS + folder for folder in wanted} | dict(present)
    for folder in sorted(set(declared) - layout.keys()):
        # Inside another kept directory, a separate place would hide the files that earlier versions have written there.
        parent = max((each for each in (*wanted, *declared) if folder.startswith(f"{each}/")), key=len, default="")
        layout[folder] = (layout[parent] + folder.removeprefix(parent)).lstrip("/") if parent else _get_image_subpath(folder)
    return layout


def render_fill_command(layout: Layout, declared: Sequence[str]) -> list[str]:
    """Return the command that copies the image's files into the declared directories of the PVC, if there are any."""
    paths = [path for folder in declared if layout[folder] for path in (folder, f"/sloth-volume/{layout[folder]}")]
    return ["sh", "-ec", FILL_SCRIPT.replace("$", "$$"), "sh", *paths] if paths else []


def encode_layout(layout: Layout) -> str:
    """Return the layout as the value of the PVC's annotation, or "" if a single directory uses the whole PVC."""
    return json.dumps(layout, sort_keys=True) if any(layout.values()) else ""


def list_mounts(layout: Layout, folders: Sequence[str]) -> list[Object]:
    """Return the `volumeMounts` of these directories."""
    mounts: list[Object] = []
    for folder in folders:
        below = layout[normalize_path(folder)]
        mounts.append({"name": _VOLUME, "mountPath": folder} | ({"subPath": below} if below else {}))
        if not below and len(layout) > 1:  # else a site that serves its uploads would serve its configuration too
            mounts.append({"name": _VOLUME, "mountPath": posixpath.join(folder, _SUBFOLDERS), "subPath": f"{_SUBFOLDERS}/.empty"})
    return mounts
