"""The parts of `spec.backup`."""

from __future__ import annotations

from dataclasses import dataclass

NEVER = "never"  # as `spec.backup.schedule`, turns all scheduled backups off
DEFAULT_SCHEDULE = "0 */6 * * *"
CONTROL_PLANE_SCHEDULE = "@daily"  # the default without `spec.backup.to`


@dataclass(frozen=True, kw_only=True)
class KeepSpec:
    """`spec.backup.keep`: number of backups that pruning keeps. All 0 = all of them."""

    last: int = 0
    hourly: int = 0
    daily: int = 0
    weekly: int = 0


@dataclass(frozen=True, kw_only=True)
class BackupHook:
    """`spec.backup.volumes.hooks[]`: a hook that makes the volume backups of some PVCs consistent."""

    claims: tuple[str, ...]  # patterns
    before: tuple[str, ...] = ()  # a program with its arguments, for each pod that uses them
    after: tuple[str, ...] = ()
    container: str = ""  # empty = the first that mounts one of them
    stop: bool = False
    timeout: int = 300  # seconds for a command, or for the pods to end
    max_hold: int = 3600  # seconds after which the workload is released, even if the copy goes on
    # The PVCs of `postgres` that it applies to, by exact name. No field of the spec: a scheduled hook would end the WAL archive.
    databases: tuple[str, ...] = ()


@dataclass(frozen=True, kw_only=True)
class BackupVolumesSpec:
    """`spec.backup.volumes`. Patterns are `NAMESPACE/NAME`, with `*` for any text."""

    scheduled: bool = True
    include: tuple[str, ...] = ("*",)
    exclude: tuple[str, ...] = ()
    hooks: tuple[BackupHook, ...] = ()
    # Whether to copy PVCs that are not a directory of one node, through a pod's mount. None = only provisioned ones.
    mounted: bool | None = None
