"""Renews the certificates that expire soon."""

from __future__ import annotations

import time
from dataclasses import dataclass, replace

from sloth.certificates.check_node_clocks import check_clock
from sloth.certificates.distribution_protocols import Certificates, RenewsWorkers
from sloth.certificates.renew_control_plane_phase import RenewCertificates
from sloth.certificates.sign_kubelet_certificates import sign_kubelet_certificates
from sloth.contracts.distribution import Distribution
from sloth.health.certificate_expiry import parse_node_certificates
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.missed_changes import CERTIFICATES, add_missed_change, clear_missed_changes
from sloth.model.node import Node
from sloth.model.phase_and_request_types import PhaseRun, Say, UpdateRecord
from sloth.phases.kubernetes.etcd_quorum_guard import find_other_server, guard_restart
from sloth.phases.kubernetes.save_admin_kubeconfig import ReadKubeconfig
from sloth.phases.unreachable import postpone_until_servers_return


def find_nodes_due_for_renewal(distribution: Distribution, cluster: Cluster) -> dict[str, bool]:
    """Map each node whose certificates are due for renewal to whether the renewal restarts its services."""
    record = cluster.record
    if not isinstance(distribution, Certificates) or record.authorities:  # a CA rotation renews all certificates
        return {}
    renews_workers = isinstance(distribution, RenewsWorkers)
    files = [x for x in distribution.certificates() if not x.authority and (x.control_plane or x.renewable or renews_workers)]
    signed = {file.path for file in files if file.renewable}
    limits = {file.path: file.renewal_days for file in files}
    due, now = {}, time.time()
    for node in cluster.nodes:
        fact = cluster.fact(node.name)
        if fact.get("kube.state") != "joined" or fact.is_untouched or record.node(node.name).leaving:
            continue
        own = parse_node_certificates(node.name, fact, files, control_plane=node.is_control_plane)
        paths = {each.path for each in own if (days := each.days(now)) is not None and days < limits[each.path]}
        if CERTIFICATES in record.node(node.name).missed:
            due[node.name] = True
        elif paths:
            due[node.name] = not paths <= signed
    return due


@dataclass(frozen=True)
class RenewDueCertificates:
    """A phase that renews the certificates that are due. An earlier inspection must have read the certificates."""

    distribution: Distribution
    title: str = "Renew certificates"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Renew the certificates one node at a time. Raises StepError, or KubernetesError with the code `etcd/quorum`."""
        due = find_nodes_due_for_renewal(self.distribution, cluster)
        for node in [node for node in cluster.nodes if due.get(node.name)]:
            if node.is_control_plane and cluster.silent_servers:
                cluster = postpone_until_servers_return(cluster, f"the renewal of the certificates of {node.name}")
            elif node.is_control_plane and (skew := next(check_clock(node, cluster.fact(node.name)), None)):
                yield Say(text=f"{skew.summary}, so its certificates were not renewed: {skew.hint}", warning=True)
            else:
                cluster = yield from self._renew_node(node, cluster)
        return (
            yield from sign_kubelet_certificates(
                self.distribution, [x for x in cluster.nodes if due.get(x.name) is False], cluster
            )
        )

    def _renew_node(self, node: Node, cluster: Cluster) -> PhaseRun:
        if node.is_control_plane:
            yield from guard_restart(self.distribution, cluster, find_other_server(node, cluster), node, then="sloth up")
        # Mark the renewal as pending in the state first. If the run is killed, the services may keep using the old certificates
        # although the files are new, and only this marker tells the next run to repeat the renewal.
        record = yield UpdateRecord(change=lambda record: add_missed_change(record, [node.name], CERTIFICATES))
        cluster = yield from RenewCertificates(self.distribution).renew([node], replace(cluster, record=record))
        if node.is_control_plane:
            cluster = yield from ReadKubeconfig(self.distribution).run(cluster)
            yield Say(text="kubeconfigs keep their old certificate until `sloth kubeconfig --merge`", warning=True)
        record = yield UpdateRecord(change=lambda record: clear_missed_changes(record, [node.name], [CERTIFICATES]))
        return replace(cluster, record=record)
