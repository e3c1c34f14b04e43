"""Phases of `sloth volumes`."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

from sloth.backup.query_node_volumes import list_kept_volumes, without_kept_volume
from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import Volume
from sloth.model.overridable_refusal import Waiver
from sloth.model.phase_and_request_types import Api, PhaseRun, UpdateRecord
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.model.volume_data_location import VolumeView, suggest_recovery_command
from sloth.operations.volumes.recreate_pvc_with_new_volume import find_reset_targets, reset_volume
from sloth.phases.find_control_plane_node import list_api_servers
from sloth.phases.volumes.restore_on_replacement_nodes import KeptVolumeStorage, refuse_if_restore_pending


@dataclass(frozen=True)
class ResetVolumes:
    """A phase that gives PVCs new volumes, and deletes waiting volume backups. `report` gets each volume's name and result."""

    views: Sequence[VolumeView]
    copies: KeptVolumeStorage | None
    names: Sequence[str]
    lose_volumes: bool
    report: Callable[[Mapping[str, str]], None]
    announce: Callable[[str], None] = lambda _: None  # gets the list of all losses, before the first change
    only_lists: bool = False  # in a dry run: a reset waits for each of its changes, so it cannot be rehearsed
    find_doubt: Callable[[Volume], str] = lambda _: ""  # why a backup may have a copy that the views lack
    title: str = "Reset volumes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Reset the volumes. Checks all volumes before changing any. Raises UsageError, KubernetesError."""
        waiting = [view for view in self.views if view.waiting and view.volume.is_named_in(self.names)]
        if not self.lose_volumes:
            refuse_if_restore_pending(waiting)
        # A copy can outlive its PersistentVolume, and a stray folder has none.
        only_copies = {name for view in waiting if not view.volume.created for name in (view.volume.name, view.volume.id)}
        names = [name for name in self.names if name not in only_copies]
        servers = list_api_servers(cluster)
        order = partial(Api, node=servers[0].name, servers=servers)
        targets = yield order(title="read the PVCs", work=partial(find_reset_targets, names), changes=False)
        gone = {view.volume.name for view in self.views if view.state == "lost"}
        intact = [target.volume.title for target in targets if target.volume.name not in gone]
        lost = [*(str(target.volume) for target in targets), *(f"the waiting backup of {x.volume.title}" for x in waiting)]
        text = "\n  ".join(["These are given up, with any data that they still have:", *lost])
        try:
            self._refuse_losses(intact, lost, gone)
        except KubernetesError as error:
            copies = [
                f"{x.volume.title}: {x.backup_details}" for x in self.views if x.backup and x.volume.is_named_in(self.names)
            ]
            if not cluster.ask_waiver(Waiver(ALLOW_DATA_LOSS, "\n".join([error.summary, *copies, text]), cluster.spec.name)):
                raise
        else:
            self.announce(text)
        if self.only_lists:
            return cluster
        running = {node.name for node in cluster.nodes} | cluster.stopped
        deleted = {lease.name for lease in cluster.record.leases if lease.ordinal} - running
        for target in targets:
            yield order(title=f"reset {target.volume.title}", work=partial(reset_volume, target, deleted))
            backup = next((view.backup for view in self.views if view.volume.name == target.volume.name), "")
            advice = f"; backup {backup} has its earlier data, for `sloth volumes restore`" if backup else ""
            self.report({target.volume.id: target.result + advice})
        return (yield from self._delete_waiting_backups({view.volume.name for view in waiting}, cluster))

    def _refuse_losses(self, intact: Sequence[str], lost: Sequence[str], gone: Collection[str]) -> None:
        """Raise KubernetesError if a disk or a backup may have the data, unless that is allowed."""
        if self.lose_volumes:
            return
        if intact:
            raise KubernetesError(
                "volumes/would-be-lost",
                f"the data of {', '.join(intact)} may still exist: nothing was changed",
                detail="\n".join([*lost, "neither its node nor its directory is known to be gone"]),
                hint="copy the data that you need, then add --allow-data-loss",
            )
        claims = [view for view in self.views if view.volume.is_named_in(self.names) and view.volume.bound]
        _refuse_if_backed_up([view for view in claims if view.backup_with_files and view.volume.name in gone])
        _refuse_if_backup_uncertain({view.volume.title: doubt for view in claims if (doubt := self.find_doubt(view.volume))})

    def _delete_waiting_backups(self, volumes: Collection[str], cluster: Cluster) -> PhaseRun:
        for kept in list_kept_volumes(cluster.record):
            if self.copies and kept.copy.volume in volumes:
                record = yield UpdateRecord(change=partial(without_kept_volume, volume=kept.copy.volume))
                cluster = replace(cluster, record=record)
                self.copies.delete(kept)
                self.report({kept.copy.file: f"data is lost: deleted the waiting backup of {kept.copy.title}"})
        return cluster


def _refuse_if_backup_uncertain(doubts: Mapping[str, str]) -> None:
    """Raise KubernetesError if nobody can tell whether a backup has the data of these volumes."""
    if doubts:
        raise KubernetesError(
            "volumes/would-be-lost",
            f"a backup may have the data of {', '.join(doubts)}: nothing was changed",
            detail="\n".join([*dict.fromkeys(doubts.values()), "for empty volumes all the same, add --allow-data-loss"]),
            hint="sloth backup list",
        )


def _refuse_if_backed_up(views: Sequence[VolumeView]) -> None:
    """Raise KubernetesError if a backup has these volumes' data. An application that starts empty diverges from its backup."""
    if views:
        copies = [f"{view.volume.title}: {view.backup_details}" for view in views]
        raise KubernetesError(
            "volumes/would-be-lost",
            f"a backup has the data of {', '.join(view.volume.title for view in views)}: nothing was changed",
            detail="\n".join([*copies, "for empty volumes all the same, add --allow-data-loss"]),
            hint=suggest_recovery_command(views),
        )
