"""Lists all health rules. `status`, `health`, the web UI, the assistant and metrics all get their findings from this list.

To add one, write a function from a `View` to findings, add a row here, and explain its codes in docs/reference/findings.md.
Two checks are outside the list. apt takes seconds, so only `sloth health` asks for OS updates. The sites' DNS records are
checked from the user's computer, by `sloth status` and `sloth health`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace

from sloth.health import (
    autoscaling,
    backup_wal,
    backups,
    disk_clock_kernel_checks,
    latent_risk_checks,
    maintenance,
    managed_cluster_checks,
    unfinished_operations,
)
from sloth.health.addons import check_addons
from sloth.health.backup_holds import check_stopped_workloads
from sloth.health.certificate_expiry import certificates
from sloth.health.cluster_link_checks import check_linked_states, check_links
from sloth.health.etcd import check_etcd
from sloth.health.load_balancers import check_addresses, check_source_ranges
from sloth.health.lost_local_volume_checks import check_volumes
from sloth.health.mesh import SAMPLED_PROBE, check_mesh
from sloth.health.mesh_clients import check_clients
from sloth.health.nodes import check_machines, check_nodes
from sloth.health.rule_input_types import View
from sloth.health.system_pods import check_crashes
from sloth.health.system_workloads import check_kube_system
from sloth.health.virtual_ip import check_virtual_ip
from sloth.mesh.query_addresses_and_guests import SURVEY
from sloth.model.finding import Finding

# Kinds of clusters.
OWN = frozenset({"own"})  # sloth has installed the nodes, and reaches them over SSH
MANAGED = frozenset({"managed"})
EVERY = OWN | MANAGED


@dataclass(frozen=True)
class Rule:
    """A health check, with the probe that it needs and the kinds of clusters to which it applies."""

    check: Callable[[View], Iterable[Finding]]
    probe: str = ""  # shell text for every node, which prints the `key=value` lines that the check reads
    kinds: frozenset[str] = OWN
    counts: bool = True  # False: it finds risks that may be meant, which leave severity and exit code alone
    endangers_restore: bool = True  # False: its findings about backups leave a restore `ready`

    def applies_to(self, view: View) -> bool:
        return self.kinds >= (MANAGED if view.managed else OWN)

    def apply(self, view: View) -> list[Finding]:
        """Run the check, and copy the rule's `endangers_restore=False` to its findings."""
        return [each if self.endangers_restore else replace(each, endangers_restore=False) for each in self.check(view)]


RULES = (
    Rule(managed_cluster_checks.check_control_plane, kinds=MANAGED),
    Rule(managed_cluster_checks.check_pools, kinds=MANAGED),
    Rule(check_machines),
    Rule(check_nodes),
    Rule(check_etcd),
    Rule(check_virtual_ip),
    Rule(check_kube_system, kinds=EVERY),
    Rule(check_addons, kinds=EVERY),
    Rule(autoscaling.check_autoscaler_servers, probe=autoscaling.PROBE),
    Rule(autoscaling.check_pool_growth, probe=autoscaling.PROBE),
    Rule(check_addresses, kinds=EVERY),
    Rule(check_source_ranges),
    Rule(check_volumes),
    Rule(check_stopped_workloads),
    Rule(check_mesh, probe=SAMPLED_PROBE),
    Rule(check_links, probe=SURVEY),
    Rule(check_clients, probe=SURVEY),
    Rule(certificates),
    Rule(disk_clock_kernel_checks.check_disks, probe=disk_clock_kernel_checks.PROBE),
    Rule(disk_clock_kernel_checks.check_clocks),
    Rule(disk_clock_kernel_checks.check_versions),
    Rule(managed_cluster_checks.check_versions, kinds=MANAGED),
    Rule(disk_clock_kernel_checks.check_host_settings, probe=disk_clock_kernel_checks.PROBE),
    Rule(check_linked_states),
    Rule(backups.check_backups, kinds=EVERY),
    Rule(backups.check_timer, probe=backups.TIMER_PROBE),
    Rule(backups.check_backup_location, probe=backups.TIMER_PROBE),
    Rule(backups.check_backup_tampering),
    Rule(backups.check_age),
    Rule(backups.check_pvc_backups),
    Rule(managed_cluster_checks.check_pvc_backups, kinds=MANAGED),
    Rule(backup_wal.check_wal_archives, probe=backup_wal.PROBE),
    Rule(backups.check_sizes),
    Rule(backups.check_key_export),
    Rule(backups.check_drill),
    Rule(unfinished_operations.check_unfinished, kinds=EVERY),
    Rule(unfinished_operations.check_restores),
    Rule(maintenance.check_maintenance, probe=maintenance.PROBE, kinds=EVERY),
    Rule(latent_risk_checks.check_control_plane_count, counts=False),
    Rule(backups.check_unscheduled, counts=False),
    Rule(backups.check_new_pvcs, counts=False),
    Rule(backups.check_hooks, counts=False),
    Rule(backups.check_database_hooks, counts=False, endangers_restore=False),
    Rule(backup_wal.check_missing_wal_archives, probe=backup_wal.PROBE, counts=False),
    Rule(backups.check_pruning, counts=False, endangers_restore=False),
    Rule(backups.check_offsite_location, counts=False),
    Rule(backups.check_bucket_protection, probe=backups.TIMER_PROBE, counts=False),
    Rule(check_crashes, counts=False),  # a restart at start-up must not hold a gate for minutes
    Rule(latent_risk_checks.check_file_drift, counts=False),
    Rule(latent_risk_checks.check_graceful_shutdown, probe=latent_risk_checks.SHUTDOWN_PROBE, counts=False),
)
PROBE = "".join(dict.fromkeys(rule.probe for rule in RULES))
