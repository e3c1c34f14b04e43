# Written by `make sync` from sloth/kube/_async/control_plane.py: change that file.
"""Waits for the control plane to work: its API server, and the leaders of the controller manager and the scheduler.

Without these leaders no Service learns that a pod ends, and no pod is replaced.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sloth.errors import KubernetesError
from sloth.kube.threads import sleep
from sloth.kube.wire import Object, Request

if TYPE_CHECKING:
    from sloth.kube._sync.core import Core

COMPONENTS = ("kube-controller-manager", "kube-scheduler")
_USUAL_LEASE_SECONDS = 15
_POLL_SECONDS = 0.5  # seconds from one look to the next


def wait_ready(client: Core, seconds: float = 60.0) -> None:
    """Wait until the API server is ready. A server that has just started knows no roles, and refuses everybody.

    Raises KubernetesError after `seconds`.
    """
    spent = 0.0
    while True:
        answer = client.send(Request("GET", "/readyz", what="get /readyz"))
        if answer.status == 200:
            return
        if spent >= seconds:
            raise KubernetesError(
                "kubernetes/not-ready",
                f"the API server is not ready after {seconds:g} s",
                detail=answer.body.decode("utf-8", "replace")[-2000:],
                hint="sloth health",
            )
        sleep(_POLL_SECONDS)
        spent += _POLL_SECONDS


def wait_leaders(client: Core, seconds: float = 60.0) -> None:
    """Wait until the leaders have renewed their leases. A component without a lease elects no leader.

    A dead leader keeps its lease for 15 s, so the age of a lease proves nothing. A living leader renews its lease every 2 s
    (kube-controller-manager reference, `--leader-elect-*`). Raises KubernetesError after `seconds`, ApiError.
    """
    before = _leases(client)
    # No successor is elected before a lease ends, and sloth gives slow machines longer leases.
    durations = [(lease.get("spec") or {}).get("leaseDurationSeconds", 0) for lease in before.values()]
    seconds += max([_USUAL_LEASE_SECONDS, *durations]) - _USUAL_LEASE_SECONDS
    still = set(before)
    spent = 0.0
    while still:
        if spent >= seconds:
            raise _no_leader([before[name] for name in sorted(still)], seconds)
        sleep(_POLL_SECONDS)
        spent += _POLL_SECONDS
        now = _leases(client)
        still = {name for name in still if name in now and _version(now[name]) == _version(before[name])}


def _leases(client: Core) -> dict[str, Object]:
    resource = client.resource("leases.coordination.k8s.io")
    found = client.look_up((resource, "kube-system", name) for name in COMPONENTS)
    return {name: item for name, item in zip(COMPONENTS, found, strict=True) if item}


def _version(lease: Object) -> str:
    return str(lease["metadata"]["resourceVersion"])


def _no_leader(leases: list[Object], seconds: float) -> KubernetesError:
    lines = []
    for lease in leases:
        spec = lease.get("spec") or {}
        lines.append(f"{lease['metadata']['name']} held by {spec.get('holderIdentity')}, renewed {spec.get('renewTime')}")
    return KubernetesError(
        "kubernetes/not-led",
        f"controllers or scheduler have no active leader: no lease was renewed within {seconds:g} s",
        detail="\n".join(lines),
        hint="sloth health",
    )
