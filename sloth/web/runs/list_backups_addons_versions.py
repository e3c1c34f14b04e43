"""Lists the backups, addons and versions of a cluster, as the commands do. Functions block, and raise SlothError.

The commands' modules are imported late: they load the engine, which the first paint of `sloth ui` must not wait for.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from pydantic import BaseModel, Field

from sloth import registry
from sloth.addon_manager.definition import APP
from sloth.errors import ConfigError
from sloth.fleet.spec_source import choose_spec_source, find_spec, list_unapplied_edits
from sloth.model.common_command_options import Options
from sloth.model.kubernetes_version_rules import (
    format_minor_version,
    list_upgrade_targets,
    matches_requested_version,
    parse_version_numbers,
)
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import BackupSpec
from sloth.model.user_interaction import User
from sloth.runtime.load_spec_and_state import load_selected_spec, state_of


class StoredBackup(BaseModel):
    """A backup. It is usable if it has no `problem`; `verified` is empty if it never was."""

    name: str
    taken: str
    size: int
    keys: int
    kubernetes: str
    node: str
    verified: str
    problem: str
    state: str = Field("whole", description="`whole`, `partial` or `damaged`, by all of its files; `unknown` if unreadable.")
    reasons: list[str] = Field([], description="Why it is not complete.")
    volumes: list[str] = Field([], description="The PVCs and volumes of which it contains good data.")
    missing_volumes: list[str] = Field([], description="Those that were asked for and not copied.")
    damaged_volumes: list[str] = Field([], description="Those whose volume backup is damaged.")
    superseded: bool = Field(default=False, description="A former node or a replaced key made it: it never counts as the newest.")


class RecoveryRange(BaseModel):
    """A period in which a database can be restored to any time."""

    claim: str
    start: str
    end: str


class AddonOffer(BaseModel):
    """An addon. `installed` is its version in the cluster, `newer` one that it can be upgraded to."""

    name: str
    summary: str
    version: str
    installed: str
    newer: str
    state: str
    tested: str
    is_application: bool = Field(default=False, description="Whether it is an entry of the spec that uses `app`.")


class UpgradeOffer(BaseModel):
    """Versions of Kubernetes."""

    distribution: str
    running: str
    reachable: list[str]
    under_way: str = Field(description="The target of an unfinished upgrade.")
    spec_needs: str = Field(description="What spec.kubernetes.version must become, if it still names an older version.")


class PoolSize(BaseModel):
    """A pool to which machines can be added."""

    name: str
    role: str
    count: int


class SpecState(BaseModel):
    """`files` is empty if sloth does not know where the spec is."""

    files: list[str]
    edits: list[str]
    pools: list[PoolSize]


def _build_cluster_options(options: Options, cluster: str, files: tuple[str, ...] = ()) -> Options:
    return replace(options, files=tuple(map(Path, files)), env="", cluster="" if files else cluster, user=User())


def _build_options_from_spec(options: Options, cluster: str) -> Options:
    with suppress(ConfigError):
        if found := find_spec(options, cluster):
            return _build_cluster_options(options, cluster, found[1].files)
    return _build_cluster_options(options, cluster)


def read_backups(options: Options, cluster: str) -> tuple[list[StoredBackup], str, BackupSpec]:
    """Return the backups, the backup location, and the spec's backup settings."""
    from sloth.operations.backup.action_list import list_backups

    loaded = choose_spec_source(options, cluster, "optional").loaded
    selected = _build_cluster_options(options, cluster, loaded.files if loaded else ())
    data = list_backups(selected).data
    backups = sorted((StoredBackup(**row) for row in data["backups"]), key=lambda each: each.taken, reverse=True)
    return backups, data["place"], (loaded or load_selected_spec(selected)).spec.backup


def read_recovery_ranges(options: Options, cluster: str) -> list[RecoveryRange]:
    """List the periods to which each database can be restored, oldest first."""
    from sloth.operations.backup.action_list import list_backups

    loaded = choose_spec_source(options, cluster, "optional").loaded
    rows = list_backups(_build_cluster_options(options, cluster, loaded.files if loaded else ()), ranges=True).data["ranges"]
    return [RecoveryRange(claim=row["claim"], start=row["from"], end=row["to"]) for row in rows if row["wal"]]


def read_addons(options: Options, cluster: str) -> list[AddonOffer]:
    from sloth.operations.addons.actions import list_addons
    from sloth.operations.addons.upgrade_and_rollback_actions import list_outdated

    selected = _build_options_from_spec(options, cluster)
    newer = {row["name"]: row["newest"] for row in list_outdated(selected).data["addons"]}
    rows = sorted(list_addons(selected).data["addons"], key=lambda row: row["name"])
    applications = {entry.name for entry in load_selected_spec(selected).spec.addons if entry.use == APP}
    return [AddonOffer(**row, newer=newer.get(row["name"], ""), is_application=row["name"] in applications) for row in rows]


def read_upgrade_options(options: Options, cluster: str) -> UpgradeOffer:
    kubernetes = load_selected_spec(_build_options_from_spec(options, cluster)).spec.kubernetes
    record = state_of(options, cluster).load() or Record(cluster=cluster)
    running = record.kubernetes_version
    further = list_upgrade_targets(running, registry.distribution(kubernetes.distribution).versions()) if running else []
    shown = format_minor_version if record.managed else str  # the cloud chooses the patch
    return UpgradeOffer(
        distribution=kubernetes.distribution,
        running=shown(running),
        reachable=[shown(each) for each in further],
        under_way=shown(record.upgrade["to"]) if record.upgrade else "",
        spec_needs=format_minor_version(running) if running and _is_spec_version_behind(kubernetes.version, running) else "",
    )


def _is_spec_version_behind(asked: str, running: str) -> bool:
    """Return whether the spec names an older version than the cluster runs. A spec that names the next version is ahead."""
    return not matches_requested_version(asked, running) and parse_version_numbers(asked)[:3] < parse_version_numbers(running)[:3]


def read_spec_state(options: Options, cluster: str) -> SpecState:
    if not (found := find_spec(options, cluster)):
        return SpecState(files=[], edits=[], pools=[])
    loaded = found[1]
    return SpecState(
        files=list(loaded.files),
        edits=list_unapplied_edits(loaded, state_of(options, cluster).load() or Record(cluster=cluster)),
        pools=[PoolSize(name=pool.name, role=pool.role, count=pool.count) for pool in loaded.spec.pools if not pool.hosts],
    )
