"""Asks a control-plane node which PVCs exist, before a backup is created or a schedule is changed."""

from __future__ import annotations

from collections.abc import Generator
from dataclasses import dataclass
from typing import Any

from sloth.backup.install_node_programs import COPY_VOLUMES
from sloth.backup.pvc_coverage import END, build_list_volumes_command, parse_claims
from sloth.backup.volume_selection import get_scheduled_selection
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasKubectl
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Ask, run_step
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say
from sloth.phases.find_control_plane_node import find_working_server, require_working_server

_QUERY_TIMEOUT = 240.0
_LIST_SCHEDULED = f"test ! -e {COPY_VOLUMES} || sh {COPY_VOLUMES} list"


@dataclass
class FindVolumes:
    """A phase that finds out whether a backup has any volume to copy."""

    distribution: Distribution
    may_have_volumes: bool = False  # also true if the API does not respond
    title: str = "Find volumes"

    def run(self, cluster: Cluster) -> PhaseRun:
        if isinstance(self.distribution, HasKubectl):
            command = build_list_volumes_command(self.distribution.kubectl(), with_claims=False)
            listing = yield from _query_node(require_working_server(cluster).name, "list volumes", command)
            self.may_have_volumes = listing.strip() != END
        return cluster


def warn_about_scheduled_claims(cluster: Cluster, distribution: Distribution) -> Generator[PhaseRequest, Any, None]:
    """Report the PVCs that the new schedule adds to the backups, and the PVCs that will make the backups partial."""
    wanted, server = get_scheduled_selection(cluster.spec.backup), find_working_server(cluster)
    if wanted is None or server is None or not isinstance(distribution, HasKubectl):
        return
    listing = yield from _query_node(server.name, "list volumes", build_list_volumes_command(distribution.kubectl()))
    claims = [claim for claim in parse_claims([line.split("\t") for line in listing.splitlines()]) if claim.is_wanted(wanted)]
    if not claims:
        return
    installed = yield from _query_node(server.name, "list the PVCs of the schedule", _LIST_SCHEDULED)
    copied = {line.partition(" ")[0] for line in installed.splitlines()}
    added = []
    for claim in claims:
        volume = claim.volume
        if volume.name in copied:
            continue
        if reason := claim.explain_why_not_backed_up(wanted):
            problem = f"backups will be partial, because they cannot include PVC {volume.claim}: {reason}"
            yield Say(text=f"{problem}; see: sloth explain backup-claim-uncopied", warning=True)
        else:
            added.append(f"{volume.claim} ({volume.size})" if volume.size else volume.claim)
    if added:
        text = f"scheduled backups will also include {', '.join(sorted(added))}"
        yield Say(text=f"{text}; to leave a PVC out, add it to spec.backup.volumes.exclude", warning=True)


def _query_node(node: str, title: str, command: str) -> Generator[PhaseRequest, Any, str]:
    ask = Ask(title=title, run=command, check=False, timeout=_QUERY_TIMEOUT)
    answers = yield Each(title=title, scripts={node: run_step(ask)})
    return str(answers[node].out)
