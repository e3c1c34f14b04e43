"""Rebuilds the lost replicas of databases and object stores from the remaining replicas, at the end of `up` and `recover`."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING

from sloth.errors import Interrupted, KubernetesError, ManyErrors, SlothError, flat
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.local_volume_types import Volume
from sloth.model.phase_and_request_types import PhaseRun, Say
from sloth.model.replicated_volumes import ReplicaGroup
from sloth.model.timeout_factor import stretched
from sloth.phases.await_and_rebuild_volume_copies import (
    continue_with_last_copy,
    delete_spare_copies,
    read_replica_groups,
    suggest_pod_list_command,
    wait_for_rebuild,
)
from sloth.phases.discovery import connect_phases
from sloth.phases.find_control_plane_node import build_api_request
from sloth.phases.volumes.views import ViewVolumes

if TYPE_CHECKING:
    from sloth.runtime.run_context import RunContext

_REBUILD_SECONDS = 600.0


@dataclass(frozen=True)
class LostReplicas:
    """The volumes of one replicated group that have lost their data while another replica remains."""

    group: ReplicaGroup
    lost: Sequence[Volume]
    is_stale: bool = False  # these replicas have their disks, but cannot catch up

    @property
    def survivor(self) -> str:
        """The last remaining replica, if rebuilding the others from it needs the user's consent, or else ""."""
        lost = [volume.claim for volume in self.lost if volume.claim != self.group.spool]
        return "" if self.is_stale else self.group.find_sole_surviving_copy(lost)

    def __str__(self) -> str:
        if self.is_stale:
            return f"{', '.join(volume.title for volume in self.lost)} cannot catch up with the primary of {self.group.name}"
        if self.survivor:
            return f"{self.group.name} has lost all copies but {self.survivor}, which may lack the last acknowledged writes"
        return f"{self.group.name} has lost {', '.join(volume.title for volume in self.lost)}"


@dataclass
class _FindLostReplicas:
    with_stale: bool
    found: list[LostReplicas] = field(default_factory=list)
    title: str = "Find lost copies"

    def run(self, cluster: Cluster) -> PhaseRun:
        groups: list[ReplicaGroup] = yield build_api_request(
            "read the copies", None, cluster, lambda client, _: read_replica_groups(client), changes=False
        )
        if not groups:
            return cluster
        listing = ViewVolumes()
        yield from listing.run(cluster)
        # A kubelet creates a missing `hostPath` again, without its data.
        in_use = {claim for group in groups for claim in group.in_use}
        gone = [x.volume for x in listing.views if x.state == "lost" or (x.state == "empty" and x.volume.claim not in in_use)]
        for group in groups:
            lost = [volume for volume in gone if volume.copy_of == group.name]
            if not LostReplicas(group, lost).survivor:
                lost = [volume for volume in lost if volume.redundancy == "spare"]
            if lost:
                self.found.append(LostReplicas(group, lost))
            stale = [x.volume for x in listing.views if x.state == "present" and x.volume.bound and x.volume.claim in group.stale]
            if stale and self.with_stale:
                self.found.append(LostReplicas(group, stale, is_stale=True))
        return cluster


@dataclass(frozen=True)
class _RebuildReplicas:
    damages: Sequence[LostReplicas]
    begun: Collection[str]
    title: str = "Rebuild copies"

    def run(self, cluster: Cluster) -> PhaseRun:
        for damage in self.damages:
            name = damage.group.name
            if damage.survivor:
                outcome = "becomes the primary" if damage.group.primary else "refills the others"
                yield Say(text=f"{damage}, and {outcome}", warning=True)
                keep = partial(continue_with_last_copy, name, damage.lost)
                yield build_api_request(f"continue with {damage.survivor}", None, cluster, keep, awaits=True)
            drop = partial(delete_spare_copies, damage.lost, have_disks=damage.is_stale)
            yield build_api_request(f"delete the lost copies of {name}", None, cluster, drop, awaits=True)
        names = {*self.begun, *(damage.group.name for damage in self.damages)}
        wait = partial(wait_for_rebuild, names, stretched(_REBUILD_SECONDS))
        incomplete = yield build_api_request("wait for the copies", None, cluster, wait, changes=False)
        if stopped := [group for group in incomplete if not group.can_accept_writes]:
            raise KubernetesError(
                "volumes/rebuilding",
                f"{stopped[0].name} takes no writes until a second copy is ready",
                detail="\n".join([*map(str, stopped), "Each copy needs a Ready node of its own."]),
                hint=suggest_pod_list_command(stopped[0].name),
            )
        for group in incomplete:
            yield Say(text=f"{group}; each copy needs a Ready node of its own, and is rebuilt without sloth", warning=True)
        return cluster


def find_lost_replicas(context: RunContext, *, with_stale: bool = False) -> list[LostReplicas]:
    """List the replicated groups that have lost replicas and can be repaired. If the query fails, warn and return [].

    Raises Interrupted.
    """
    search = _FindLostReplicas(with_stale)
    try:
        context.attempt([*connect_phases(context.tools), search], context.cluster(as_recorded=True))
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        context.warn(f"cannot tell whether replicated volumes have lost copies: {flat([error])[0].summary}")
    return search.found


def rebuild_replicas(context: RunContext, damages: Sequence[LostReplicas], begun: Collection[str] = ()) -> None:
    """Rebuild the lost replicas, promoting a replica where needed. Raises SlothError.

    Waits for the replica groups that were rebuilt, and for the groups in `begun`.
    """
    context.run([*connect_phases(context.tools), _RebuildReplicas(damages, begun)], context.cluster(as_recorded=True))


def rebuild_without_consent(context: RunContext, begun: Collection[str]) -> list[SlothError]:
    """Rebuild the lost replicas that need no consent. Errors are returned, so that the run can finish. Raises Interrupted."""
    damages = find_lost_replicas(context)
    errors: list[SlothError] = [
        KubernetesError("recover/needs-decision", str(damage), hint="sloth recover") for damage in damages if damage.survivor
    ]
    safe = [damage for damage in damages if not damage.survivor]
    try:
        if safe or begun:
            rebuild_replicas(context, safe, begun)
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        errors += flat([error])
    return errors
