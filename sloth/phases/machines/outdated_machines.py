"""Reports machines that differ from their pool in ways that only a new machine could fix."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from sloth.clouds.track_machine_cloud_identity import outdated_identity_fields
from sloth.contracts.read_and_check_cloud_settings import words
from sloth.errors import ConfigError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Machine
from sloth.model.phase_and_request_types import Say

# The hints never suggest replacing a machine, because sloth cannot tell a deliberate edit from an outdated spec file.
_EXPLAIN = "sloth explain plan/machine-fixed"
_CHOICE = "to keep a machine and its data, write what it has into the spec"


def report_outdated_machines(cluster: Cluster, machines: Mapping[str, Machine], *, strict: bool) -> Iterator[Say]:
    """Warn about outdated machines, or raise ConfigError if `strict` is set.

    A run that adds, removes or starts nodes only warns, because it may be replacing the machines one by one.
    """
    plan = cluster.plan
    staying = {lease.name: machines.get(lease.name) for lease in plan.leases}
    outdated = {name: machine.outdated for name, machine in staying.items() if machine and machine.outdated}
    busy = plan.add or plan.remove or not all(machine and machine.running for machine in staying.values())
    if outdated and strict and not busy:
        raise ConfigError(
            "plan/machine-fixed",
            f"the spec changes what is immutable on {', '.join(outdated)}; nothing was changed",
            detail="\n".join([*(f"{name}: {difference}" for name, difference in outdated.items()), _CHOICE]),
            where="spec.pools",
            hint=_EXPLAIN,
        )
    for name, difference in outdated.items():
        yield Say(text=f"{name} keeps its {difference}: {_EXPLAIN}", warning=True)
    yield from _report_outdated_placements(cluster, machines)


def _report_outdated_placements(cluster: Cluster, machines: Mapping[str, Machine]) -> Iterator[Say]:
    """Warn about cloud machines whose settings no longer match their pool. The change may be meant only for new nodes."""
    for pool in cluster.spec.pools:
        wanted = {**cluster.spec.providers.get(pool.provider, {}), **pool.options}
        placements = cluster.record.placements(pool.provider)
        nodes: dict[str, list[str]] = {}
        for lease in cluster.plan.leases:
            if lease.pool != pool.name or lease.name not in machines:
                continue
            placement = placements.get(lease.name, {})
            if fields := [*list_differing_pool_fields(placement, wanted), *outdated_identity_fields(pool, placement)]:
                nodes.setdefault(", ".join(fields), []).append(lease.name)
        for changed, names in nodes.items():
            text = f"pool {pool.name}: the change of {changed} is only for new machines, not for {', '.join(names)}"
            yield Say(text=f"{text}: {_EXPLAIN}", warning=True)


def list_differing_pool_fields(placement: Mapping[str, Any], options: Mapping[str, Any]) -> list[str]:
    """List the pool fields that a machine with this placement does not match."""
    sizes = words(options.get("size"))
    fits = {
        "size": not sizes or placement.get("size") in sizes,
        "public": placement.get("public") == options.get("public", True),
        "spot": placement.get("spot") == options.get("spot", False),
        "volumes": _list_mounts(placement)
        == _list_mounts(options),  # sloth.phases.machines.track_size_changes handles the volume sizes
    }
    return [field for field, is_same in fits.items() if field in placement and not is_same]


def _list_mounts(fields: Mapping[str, Any]) -> dict[str, str]:
    return {volume["name"]: volume.get("mount", "") for volume in fields.get("volumes", ())}
