"""Builds the health gate that follows each batch, as steps that wait on a control-plane node in a single round trip.

First, the changed nodes must be healthy. Then, once they are schedulable again, the share of failing workloads must be no higher
than at the start.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.kube.workloads.object_health import REPLACE_IN_PLACE
from sloth.model.durations import parse_duration
from sloth.model.node_step_types import Wait
from sloth.model.spec import ClusterSpec
from sloth.node_setup.kubectl.uncordon import build_get_nodes_arguments
from sloth.phases.nodes.rolling.read_cluster_status import SYSTEM, WORKLOADS

_NODE = 'NAME:.metadata.name,VERSION:.status.nodeInfo.kubeletVersion,READY:.status.conditions[?(@.type=="Ready")].status'
_POD = (
    "NODE:.spec.nodeName,NAME:.metadata.name,PHASE:.status.phase,READY:.status.containerStatuses[*].ready,"
    "OWNER:.metadata.ownerReferences[0].kind"
)
_WORKLOAD = (
    "KIND:.kind,SPACE:.metadata.namespace,NAME:.metadata.name,WANT:.spec.replicas,READY:.status.readyReplicas,"
    "DWANT:.status.desiredNumberScheduled,DREADY:.status.numberReady"
)
# The wait runs on a node, so `is_leftover_pod` and `evaluate_ready_count` are reimplemented in awk here.
# test_agreement.py checks that both versions agree.
_LEFT_OVER = f'$3 == "Succeeded" || ($3 == "Failed" && $5 !~ /^({"|".join(REPLACE_IN_PLACE)})$/)'
_BAD_POD = f'!({_LEFT_OVER}) && ($3 != "Running" || $4 !~ /^(true,)*true$/)'
# A workload's desired ($4 or $6) and ready ($5 or $7) pod counts. kubectl prints <none> for a missing field.
_COUNT = '{want = ($4 == "<none>" ? $6 : $4) + 0; ready = ($5 == "<none>" ? $7 : $5) + 0}'


def wait_for_healthy_nodes(kubectl: str, names: Sequence[str], version: str, etcd: str = "") -> Wait:
    """Wait until these nodes are Ready with the given kubelet version, their system pods are running, and etcd is healthy.

    An empty `version` accepts any version. `etcd` is a shell command that succeeds if every member is healthy, or "" if there is
    no etcd to check.
    """
    listed = " ".join(names)
    # The keys of `on` are the nodes to check. Other nodes and their pods are ignored.
    ours = f'BEGIN {{split("{listed}", names, " "); for (i in names) on[names[i]]}} $1 in on'
    nodes = f"{kubectl} {build_get_nodes_arguments(names)} --no-headers -o custom-columns='{_NODE}' | awk '{ours}'"
    has_version = f'$2 == "{version}" && ' if version else ""
    runs = f"run{'s' if len(names) == 1 else ''} {version} and " if version else ""
    fine = f'[ "$({nodes} | awk \'{has_version}$3 == "True"\' | wc -l)" = {len(names)} ]'
    pods = f"{kubectl} get pods -n {SYSTEM} --no-headers -o custom-columns='{_POD}'"
    ill = f"{pods} | awk '{ours} && {_BAD_POD}'"
    quiet = f"{{ pods=$({pods}) && [ -z \"$(printf '%s\\n' \"$pods\" | awk '{ours} && {_BAD_POD}')\" ]; }}"
    return Wait(
        title=f"wait until {_describe_nodes(names)} {runs}{_choose_is_or_are(names)} healthy",
        until=" && ".join(filter(None, (fine, quiet, etcd))),
        every=0.5,
        diagnose=f"{nodes}; {ill}{f'; {etcd} || echo etcd is not healthy' if etcd else ''}",
        hint="sloth status",
    )


def wait_for_healthy_workloads(kubectl: str, failing: int, total: int) -> Wait:
    """Wait until at most `failing` of `total` workloads have too few ready pods. System workloads are not counted."""
    listing = f"{kubectl} get {WORKLOADS} -A --no-headers -o custom-columns='{_WORKLOAD}' 2>/dev/null"
    count = f'$2 != "{SYSTEM}" {_COUNT} $2 != "{SYSTEM}" {{total++; if (ready < want) failing++}}'
    # Accept the absolute count too, because the share alone would rise if someone deleted a healthy workload.
    verdict = f"exit !(failing + 0 <= {failing} || failing * {max(total, 1)} <= {failing} * total)"
    until = f"rows=$({listing}) && printf %s \"$rows\" | awk '{count} END {{{verdict}}}'"
    show = (
        f'$2 != "{SYSTEM}" {_COUNT} $2 != "{SYSTEM}" && ready < want {{print $1, $2 "/" $3 ": " ready " of " want " pods ready"}}'
    )
    return Wait(
        title="wait until no more workloads fail than before",
        until=until,
        every=0.5,
        diagnose=f"{listing} | awk '{show}'; echo 'at the start: {failing} of {total} workloads'",
        hint="kubectl get pods -A -o wide",
    )


def with_timeout(wait: Wait, spec: ClusterSpec) -> Wait:
    """Return the health gate's `Wait` step with the timeout from the spec."""
    return replace(wait, timeout=max(1.0, parse_duration(spec.upgrade.timeout)))


def build_pause_steps(seconds: int) -> list[Wait]:
    """Split a pause into short steps, so that Ctrl-C can interrupt it."""
    pieces = [min(5, seconds - start) for start in range(0, seconds, 5)]
    return [
        Wait(title=f"pause ({sum(pieces[: n + 1])} of {seconds} s)", until=f"sleep {piece}", timeout=30.0)
        for n, piece in enumerate(pieces)
    ]


def _describe_nodes(names: Sequence[str]) -> str:
    return names[0] if len(names) == 1 else f"{len(names)} nodes"


def _choose_is_or_are(names: Sequence[str]) -> str:
    return "is" if len(names) == 1 else "are"
