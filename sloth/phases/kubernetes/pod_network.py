"""Installs a pod network other than `mesh`, before any phase waits for nodes to become Ready."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.addon_manager.definition import CNI
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Script, Wait
from sloth.model.phase_and_request_types import Each, PhaseRun
from sloth.phases.addons.apply import Addons
from sloth.phases.find_control_plane_node import get_kubectl_command, require_working_server
from sloth.phases.injected_tools import Tools

_MISSING = (
    "spec.network.cni is none and no node is Ready. The API works: install a CNI plugin with `sloth kube apply`, "
    f"or add it to spec.addons with the name `{CNI}`."
)


@dataclass(frozen=True)
class PodNetwork:
    """A phase that installs the pod network.

    The kubeconfig is saved before this phase, so that users can install or debug the pod network themselves if the phase fails.
    """

    tools: Tools
    title: str = "Pod network"

    def run(self, cluster: Cluster) -> PhaseRun:
        names = [each.name for each in chosen(cluster.spec, cluster.version) if CNI in each.addon.provides]
        if names:
            return (yield from Addons(self.tools.seal, self.tools.fetcher, names, may_need_nodes=False).run(cluster))
        yield Each(title=self.title, scripts={require_working_server(cluster).name: self._wait_for_ready_node()})
        return cluster

    def _wait_for_ready_node(self) -> Script[None]:
        """Wait briefly for a Ready node, so that a missing pod network fails early and with an explanation."""
        ready = "'{.items[*].status.conditions[?(@.type==\"Ready\")].status}'"
        yield Wait(
            title="wait for a pod network",
            until=f"{get_kubectl_command(self.tools.distribution)} get nodes -o jsonpath={ready} | grep -q True",
            timeout=30.0,
            diagnose=f"echo '{_MISSING}'",
            hint="sloth up",
        )
