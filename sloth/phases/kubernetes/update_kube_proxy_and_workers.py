"""Updates kube-proxy and the workers to match the spec, after the control plane has been updated.

Something must handle Services at all times. kube-proxy is therefore installed before the pod network stops handling them, and is
removed only after the pod network has taken over.
"""

from __future__ import annotations

from collections.abc import Generator
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.contracts.kube_proxy_and_worker_protocols import RefreshesWorkers, UpdatesKubeProxy
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Script, Wait, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun, Say
from sloth.node_setup.kube_proxy import MARK, has_kube_proxy_field, remove_unused_rules
from sloth.node_setup.node_markers import write_mark
from sloth.phases.find_control_plane_node import get_kubectl_command, require_working_server
from sloth.phases.unreachable import postpone_until_servers_return


@dataclass(frozen=True)
class WorkerSettings:
    """A phase that restarts the workers whose settings are outdated.

    Workers fetch these settings from the control plane. The workers' pods keep running.
    """

    distribution: Distribution
    title: str = "Worker settings"

    def run(self, cluster: Cluster) -> PhaseRun:
        if not isinstance(self.distribution, RefreshesWorkers) or cluster.record.upgrade:
            return cluster
        steps = {node.name: self.distribution.refresh_worker(node, cluster) for node in cluster.answering_workers}
        scripts = {name: script_from_steps(list(own)) for name, own in steps.items() if own}
        if scripts and cluster.silent_servers:  # the workers could fetch the old settings again
            return postpone_until_servers_return(cluster, "the restart of workers with new settings")
        if scripts:
            yield Each(title=self.title, scripts=scripts)
        return replace(cluster, changed=cluster.changed | frozenset(scripts))


@dataclass(frozen=True)
class KubeProxy:
    """A phase that applies `spec.network.kubeProxy`.

    A cluster that never had this field is left alone, because its owner may have edited kube-proxy.
    """

    distribution: Distribution
    title: str = "kube-proxy"
    # The workflow runs this phase twice: first to install or update kube-proxy, and later, with `removes`, to remove it.
    removes: bool = False
    restored: bool = False  # the cluster's objects come from a backup, whose spec may have had the field

    def run(self, cluster: Cluster) -> PhaseRun:
        wanted = cluster.spec.network.kube_proxy
        may_differ = has_kube_proxy_field(cluster) or (self.restored and isinstance(self.distribution, UpdatesKubeProxy))
        if wanted.enabled == self.removes or cluster.record.upgrade or not may_differ:
            return cluster
        server = require_working_server(cluster)
        if cluster.silent_members:
            # A DaemonSet restarts one pod at a time, and would get stuck at the pod on an unreachable node.
            differs = yield from self._differs_from_spec(server, cluster)
            return cluster.with_waiting("the change of kube-proxy", cluster.silent_members) if differs else cluster
        if self.restored and (yield from self._differs_from_spec(server, cluster)):
            # Update kube-proxy during the restore instead of in the next `up`, because the backup's proxy mode may not work on
            # these hosts, and its NodePorts may be open to other networks.
            yield Say(text="the backup's kube-proxy differs, and gets the settings of spec.network.kubeProxy", warning=True)
        if self.removes and cluster.spec.network.cni == "cilium":
            yield Each(
                title=self.title,
                scripts={server.name: script_from_steps([_build_cilium_wait_step(get_kubectl_command(self.distribution))])},
            )
        if isinstance(self.distribution, UpdatesKubeProxy):
            yield Each(title=self.title, scripts={server.name: self.distribution.update_kube_proxy(server, cluster)})
        unmark = [write_mark(MARK, "")] if wanted.is_default and has_kube_proxy_field(cluster) else []
        steps = {node.name: [*remove_unused_rules(node, cluster), *unmark] for node in cluster.answering}
        if scripts := {name: script_from_steps(own) for name, own in steps.items() if own}:
            yield Each(title=self.title, scripts=scripts)
        return cluster

    def _differs_from_spec(self, server: Node, cluster: Cluster) -> Generator[Each, Any, bool]:
        """Return whether kube-proxy differs from the spec, without changing anything."""
        if not isinstance(self.distribution, UpdatesKubeProxy):
            return False
        script = _would_change(self.distribution.update_kube_proxy(server, cluster))
        answers = yield Each(title=self.title, scripts={server.name: script})
        return bool(answers[server.name])


def _would_change(script: Script[None]) -> Script[bool]:
    """Return whether a script would change the node. The script runs only until it yields a step other than `Ask`."""
    answer: Any = None
    with closing(script), suppress(StopIteration):
        while True:
            wanted = script.send(answer)
            if not all(isinstance(step, Ask) for step in (wanted if isinstance(wanted, list) else [wanted])):
                return True
            answer = yield wanted
    return False


def _build_cilium_wait_step(kubectl: str) -> Wait:
    """Return the step that waits until Cilium handles Services.

    `Addons` does not wait for a slow addon, and continuing too early here would leave nodes without Services.
    """
    status = f"{kubectl} rollout status daemonset/cilium -n kube-system --timeout=8s"
    # The addon's `chart` value and its patches can turn off the kube-proxy replacement.
    replaces = f"$({kubectl} get configmap cilium-config -n kube-system -o jsonpath='{{.data.kube-proxy-replacement}}')"
    return Wait(
        title="wait until Cilium serves Services on every node",
        until=f'[ "{replaces}" = true ] && {status} >/dev/null',
        timeout=600.0,
        diagnose=f'echo "kube-proxy-replacement in cilium-config: {replaces}"; {status} 2>&1',
        hint="sloth kube logs daemonset/cilium -n kube-system",
    )
