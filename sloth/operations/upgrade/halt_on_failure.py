"""Converts any failure during an upgrade into the error `upgrade/halted`, which stops the upgrade."""

from __future__ import annotations

from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.phases.nodes.rolling.halt_on_failure import Halt

RESUME = "sloth upgrade apply --resume"


def halt_on_failure(what: str, cluster: Cluster) -> Halt:
    """Return a wrapper that halts the upgrade if a part of a phase fails. `what` describes the failure in the error."""

    def make_error(cause: str, *, detail: str, where: str, hint: str) -> KubernetesError:
        summary = f"the upgrade to {cluster.version} halted: {what}: {cause}"
        return KubernetesError("upgrade/halted", summary, detail=detail, where=where, hint=hint)

    return Halt(make_error, RESUME)
