"""Lists the pods and files that a drain would destroy: pods that will not be recreated, and files outside any PVC."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from sloth.errors import KubernetesError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.overridable_refusal import Waiver
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.model.text_formatting import pluralize
from sloth.phases.find_control_plane_node import build_api_request

if TYPE_CHECKING:
    from sloth.kube import Client


class LostPod(NamedTuple):
    """A pod that a drain would destroy. If `refused` is set, the pod blocks the drain unless its loss was accepted."""

    node: str
    key: str  # `namespace/name`
    why: str
    refused: bool

    def __str__(self) -> str:
        return f"pod {self.key} on {self.node}: {self.why}"


@dataclass(frozen=True)
class ListLostPods:
    """A phase that passes the list of lost pods to `report`.

    If their loss is `allowed`, the run's drains evict exactly these pods, and no other pods of the same kind.
    """

    names: Sequence[str]
    report: Callable[[str], None]
    allowed: bool = False
    hint: str = f"copy the data that you need, then add {ALLOW_DATA_LOSS}"
    title: str = "Find losses of pods"

    def run(self, cluster: Cluster) -> PhaseRun:
        """List the lost pods. Raises KubernetesError `kube/would-be-lost` if the drain would raise it."""
        found: list[LostPod] = yield build_api_request(
            "list pods", None, cluster, partial(_find_lost_pods, self.names), changes=False
        )
        text = "\n".join(["These are lost in the drain:", *(f"  {pod}" for pod in found)])
        if found:
            self.report(text)
        refused = [pod for pod in found if pod.refused]
        if refused and not (self.allowed or cluster.ask_waiver(Waiver(ALLOW_DATA_LOSS, text, cluster.spec.name))):
            summary = f"{pluralize(len(refused), 'pod')} would be lost: nothing was evicted"
            raise KubernetesError("kube/would-be-lost", summary, detail="\n".join(map(str, refused)), hint=self.hint)
        return replace(cluster, lost_pods=frozenset(pod.key for pod in refused))


def _find_lost_pods(names: Sequence[str], client: Client, _say: object) -> list[LostPod]:
    from sloth.applications.predict_downtime_and_data_loss import list_pods_losing_files
    from sloth.kube.resource import format_object_key
    from sloth.kube.workloads.triage import Allow, triage

    found = []
    for name in dict.fromkeys(names):
        pods = client.list("pods", "*", fields=f"spec.nodeName={name}")
        unmanaged = triage(pods, Allow(empty_dirs=True)).refused
        is_alive = bool(unmanaged) and _is_kubelet_reporting(name, client)  # the pods of a dead node are evicted in any case
        found += [LostPod(name, format_object_key(pod), why, is_alive) for pod, why in unmanaged]
        endangered = list_pods_losing_files(pods, client, inspects=False) if pods and _is_kubelet_reporting(name, client) else []
        found += [LostPod(name, format_object_key(pod), why, True) for pod, why in endangered]
        found += [LostPod(name, format_object_key(pod), why, False) for pod, why in triage(pods, Allow(unmanaged=True)).refused]
    return found


def _is_kubelet_reporting(name: str, client: Client) -> bool:
    """Return whether the node's kubelet is reporting. Kubernetes sets a node's conditions to Unknown when the kubelet stops."""
    conditions = (client.get("nodes", name).get("status") or {}).get("conditions") or ()
    return not any(each["type"] == "Ready" and each["status"] == "Unknown" for each in conditions)
