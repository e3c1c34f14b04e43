"""Mounts directories of this machine into nodes, as set in a pool's `mounts`."""

from __future__ import annotations

import csv
import io
import json
import os
import posixpath
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import astuple, dataclass
from pathlib import PurePosixPath
from shlex import quote
from typing import Any

from sloth.api import ConfigError, MachinesError, PoolSpec

SCHEMA: Mapping[str, Any] = {
    "type": "array",
    "description": "Directories or files of this machine that the pool's nodes see; pods use them as `hostPath` volumes.",
    "examples": [[{"hostPath": "./src", "nodePath": "/src"}]],
    "items": {
        "type": "object",
        "additionalProperties": False,
        "required": ["hostPath", "nodePath"],
        "properties": {
            "hostPath": {
                "type": "string",
                "description": "Path on this machine; a relative one starts at the spec's directory.",
                "pattern": r"^[^\x00-\x1f]+$",
                "examples": ["./src"],
            },
            "nodePath": {
                "type": "string",
                "description": "Absolute path in the node.",
                "pattern": r"^/[^\x00-\x1f]*$",
                "x-rule": "an absolute path such as /src",
                "examples": ["/src"],
            },
            "readOnly": {"type": "boolean", "description": "Nodes cannot change it.", "default": False, "examples": [True]},
        },
    },
}
# The system, Kubernetes and sloth write and delete below these: a mount there would put the user's files in their way.
_SYSTEM_TREES = (
    "/bin", "/dev", "/etc", "/lib", "/lib64", "/opt/cni", "/opt/containerd", "/proc", "/root", "/run", "/sbin", "/sys", "/tmp",  # noqa: S108
    "/usr", "/var/cache", "/var/lib", "/var/lock", "/var/log", "/var/run", "/var/spool", "/var/tmp",  # noqa: S108
)  # fmt: skip
_SYSTEM_FOLDERS = ("/home", "/srv")  # systemd-tmpfiles sets their mode at every start


@dataclass(frozen=True, order=True)
class Mount:
    """One entry of `mounts`."""

    node_path: str
    host_path: str
    read_only: bool

    def __str__(self) -> str:
        return f"{self.host_path} at {self.node_path}{' (read-only)' if self.read_only else ''}"


def mounts_of(options: Mapping[str, Any]) -> list[Mount]:
    """The mounts in a pool's options, parents first."""
    entries = options.get("mounts", ())
    return sorted(Mount(_normalize_path(each["nodePath"]), each["hostPath"], each.get("readOnly", False)) for each in entries)


def check(pool: PoolSpec) -> Iterator[ConfigError]:
    """Reject a mount's `nodePath` if the path belongs to the node's system or is used twice."""
    paths = [_normalize_path(each["nodePath"]) for each in pool.options.get("mounts", ())]
    for index, path in enumerate(paths):
        problem = "is used twice" if path in paths[:index] else "belongs to the node's system" if _is_system_path(path) else ""
        if problem:
            yield ConfigError(
                "local/mount-path",
                f"nodePath `{path}` {problem}",
                where=f"spec.pools[{pool.name}].mounts[{index}].nodePath",
                hint="use a path of its own, such as /src or /mnt/data",
            )


def require_host_paths(node: str, mounts: Sequence[Mount]) -> None:
    """Raise MachinesError if a host path is missing. Creating the path would hide a typing error or an unmounted disk."""
    for mount in mounts:
        if not os.path.exists(mount.host_path):
            raise MachinesError(
                "local/mount-missing",
                f"{node}: {mount.host_path} not found on this machine",
                detail=f"it is to be mounted at {mount.node_path}",
                hint=f"mkdir -p {quote(mount.host_path)}",
            )


def docker_options(mounts: Sequence[Mount]) -> Iterator[str]:
    """Options of `docker create`. Docker reads the value as one CSV record, so commas and quotes in paths are quoted."""
    for mount in mounts:
        record = io.StringIO()
        fields = ["type=bind", f"src={mount.host_path}", f"dst={mount.node_path}", *(["readonly"] if mount.read_only else [])]
        csv.writer(record, lineterminator="").writerow(fields)
        yield from ("--mount", record.getvalue())


def to_label(mounts: Sequence[Mount]) -> str:
    return json.dumps([astuple(mount) for mount in mounts])


def from_label(label: str) -> list[Mount]:
    return [Mount(*fields) for fields in json.loads(label or "[]")]


def describe_mount_drift(have: Sequence[Mount], wanted: Sequence[Mount]) -> str:
    """Describe how a node's mounts differ from the spec's mounts, or return "" if they are equal."""
    if have == wanted:
        return ""
    return f"mounts: it has {', '.join(map(str, have)) or 'none'}; the spec has {', '.join(map(str, wanted)) or 'none'}"


def _normalize_path(path: str) -> str:
    return posixpath.normpath("/" + path.lstrip("/"))


def _is_system_path(path: str) -> bool:
    own = PurePosixPath(path)
    return path in _SYSTEM_FOLDERS or any(
        own.is_relative_to(tree) or own in PurePosixPath(tree).parents for tree in _SYSTEM_TREES
    )
