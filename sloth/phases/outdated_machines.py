"""Names machines that differ from their pool in a way that only a new machine can follow."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from sloth.errors import ConfigError
from sloth.model.cluster import Cluster
from sloth.model.node import Machine
from sloth.model.phase import Say


def report_outdated(cluster: Cluster, machines: Mapping[str, Machine], *, strict: bool) -> Iterator[Say]:
    """Raise ConfigError if `strict`. A run that adds, removes or starts nodes only warns: it may be replacing them one by one."""
    plan = cluster.plan
    staying = {lease.name: machines.get(lease.name) for lease in plan.leases}
    outdated = {name: machine.outdated for name, machine in staying.items() if machine and machine.outdated}
    busy = plan.add or plan.remove or not all(machine and machine.running for machine in staying.values())
    if outdated and strict and not busy:
        raise ConfigError(
            "plan/machine-fixed",
            f"the spec changes what is immutable on {', '.join(outdated)}; nothing was changed",
            detail="\n".join(f"{name}: {difference}" for name, difference in outdated.items()),
            where="spec.pools",
            hint=_remedy(cluster, next(iter(outdated))),
        )
    for name, difference in outdated.items():
        yield Say(text=f"{name} keeps its {difference}: {_remedy(cluster, name)}", warning=True)


def _remedy(cluster: Cluster, name: str) -> str:
    if [lease.name for lease in cluster.plan.leases if lease.role == "control-plane"] == [name] or not cluster.record.founded:
        return (
            "undo the change (a moved spec moves its relative mounts), or recreate the cluster with `sloth down` and `sloth up`"
        )
    return f"sloth nodes replace {name}"
