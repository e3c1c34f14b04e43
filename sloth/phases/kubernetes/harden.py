"""Saves the cluster's hardening level in the state, and brings the running nodes to that level one at a time.

Afterwards, `Settings` restarts the API servers, and `Addons` makes metrics-server verify the kubelets. Both must happen after
every kubelet has its certificate.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from sloth.backup.state_entries import get_unfinished_restore
from sloth.certificates.sign_kubelet_certificates import sign_missing_certificates
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import Hardens
from sloth.errors import ConfigError
from sloth.k3s_family.cis_hardening import list_hardening_warnings
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.hardening_levels import CIS, NONE, get_requested_level
from sloth.model.node import Node
from sloth.model.node_step_types import Script, Wait
from sloth.model.phase_and_request_types import Each, PhaseRun, Say, UpdateRecord
from sloth.node_setup.admin_kubectl_commands import WHY
from sloth.phases.find_control_plane_node import find_working_server
from sloth.phases.kubernetes.encrypt_secrets_at_rest import has_etcd_data
from sloth.phases.pod_security_warnings import warn_refused_workloads
from sloth.phases.prepare_hosts_for_kubernetes import build_prepare_scripts, mark_prepared
from sloth.phases.unreachable import postpone_until_servers_return


@dataclass(frozen=True)
class Harden:
    """A phase that applies the spec's hardening level. It does nothing if the state already has that level."""

    distribution: Distribution
    found_only: bool = False  # configure only a new cluster, and leave a cluster with data unchanged
    is_up: bool = False  # only `sloth up`, whose plan announces the restarts, gives a running cluster its first level
    title: str = "Hardening"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Apply the hardening level. Raises ConfigError if the spec turns off the safe defaults in a cluster that has them."""
        if not isinstance(self.distribution, Hardens):
            return cluster
        level = get_requested_level(cluster.spec)
        if _is_new_cluster(cluster):
            return (yield from _save_hardening_level(cluster, level, switching=False))
        stays = self.found_only or not (self.is_up or cluster.record.hardening)
        coming = cluster if stays else replace(cluster, record=replace(cluster.record, hardening=level))
        for text in list_hardening_warnings(coming):
            yield Say(text=text, warning=True)
        if stays or (level == cluster.record.hardening and not cluster.record.hardening_under_way):
            return cluster
        if level == NONE:
            raise _build_safe_defaults_error(cluster)
        if cluster.record.upgrade:
            yield Say(text="the hardening changes only after the upgrade: sloth upgrade apply", warning=True)
            return cluster
        if cluster.silent_servers:
            return postpone_until_servers_return(cluster, "the change of the hardening")
        yield Say(text=_describe_level_change(cluster.record.hardening, level), warning=True)
        members = [node for node in cluster.nodes if cluster.fact(node.name).get("kube.state") == "joined"]
        # Sign the kubelet certificates before saving the level, because any API server that restarts afterwards will verify them.
        ahead = replace(cluster, record=replace(cluster.record, hardening=level))
        if level == CIS:
            yield from warn_refused_workloads(find_working_server(cluster), ahead)
        signed = yield from sign_missing_certificates(self.distribution, members, ahead)
        cluster = yield from _save_hardening_level(replace(signed, record=cluster.record), level, switching=True)
        cluster = yield from self._harden_nodes_one_by_one(members, cluster)
        cluster = cluster.with_waiting("its hardening", cluster.silent_members)
        return (yield from _save_hardening_level(cluster, level, switching=bool(cluster.silent_members)))

    def _harden_nodes_one_by_one(self, nodes: Sequence[Node], cluster: Cluster) -> PhaseRun:
        for node in nodes:
            for name, script in build_prepare_scripts(self.distribution, [node], cluster).items():
                yield Each(title=f"harden {name}", scripts={name: _run_and_wait_for_kubelet(script, node)})
                cluster = mark_prepared(self.distribution, node, cluster)
        return cluster


def _save_hardening_level(cluster: Cluster, level: str, *, switching: bool) -> PhaseRun:
    if (cluster.record.hardening, cluster.record.hardening_under_way) == (level, switching):
        return cluster
    record = yield UpdateRecord(change=lambda old: replace(old, hardening=level, hardening_under_way=switching))
    return replace(cluster, record=record)


def _is_new_cluster(cluster: Cluster) -> bool:
    """Return whether the cluster is new, which means that no node has ever joined.

    Kubernetes files on a host do not count as a join, because they may be from an earlier cluster.
    """
    if get_unfinished_restore(cluster.record):
        return not has_etcd_data(cluster)
    # Also ask the nodes, because a node gets its `joined` marker just before the join is saved in the state.
    return not cluster.record.founded and find_working_server(cluster) is None


def _run_and_wait_for_kubelet(script: Script[None], node: Node) -> Script[None]:
    yield from script
    yield Wait(
        title="wait until the kubelet responds",
        until=f"curl -sk --noproxy '*' -m 2 -o /dev/null https://{node.mesh_address}:10250/healthz",
        timeout=300.0,
        diagnose=WHY,
        hint=f"sloth ssh {node.name} -- {WHY}",
    )


def _describe_level_change(before: str, level: str) -> str:
    defaults = "gets the safe defaults (an audit log and verified kubelet certificates; `safeDefaults: false` declines them)"
    what = "gets the CIS settings" if level == CIS else "loses the CIS settings" if before == CIS else defaults
    restart = "API servers and kubelets restart" if CIS in (before, level) else "API servers restart"
    return f"the cluster {what}, one node at a time: {restart}, and pods keep running"


def _build_safe_defaults_error(cluster: Cluster) -> ConfigError:
    return ConfigError(
        "plan/field-fixed",
        f"spec.kubernetes.safeDefaults cannot be turned off: {cluster.spec.name} has them",
        detail="flags in spec.kubernetes.apiServer.args replace single ones",
        where="spec.kubernetes.safeDefaults",
        hint="remove `safeDefaults`",
    )
