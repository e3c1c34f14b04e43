"""Lists all health rules. `status`, `health`, the web UI, the assistant and metrics all get their findings from this list.

To add one, write a function from a `View` to findings, add a row here, and explain its codes in docs/reference/findings.md.
Two checks are outside the list. apt takes seconds, so only `sloth health` asks for OS updates. The sites' DNS records are
checked from the user's computer, by `sloth status` and `sloth health`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace

from sloth.health import autoscaling, backups, database_logs, hosts, managed, operations, risks, rounds
from sloth.health.addons import addons
from sloth.health.balancers import check_addresses, check_source_ranges
from sloth.health.certificates import certificates
from sloth.health.clients import check_clients
from sloth.health.etcd import etcd
from sloth.health.holds import check_holds
from sloth.health.links import check_linked_records, links
from sloth.health.mesh import SAMPLED_PROBE, mesh
from sloth.health.nodes import machines, nodes
from sloth.health.pods import check_crashes
from sloth.health.system import check_system
from sloth.health.view import View
from sloth.health.virtual_ip import check_virtual_ip
from sloth.health.volumes import volumes
from sloth.mesh.survey import SURVEY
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
        """Run the check, and mark its findings with what the rule declares."""
        return [each if self.endangers_restore else replace(each, endangers_restore=False) for each in self.check(view)]


RULES = (
    Rule(managed.check_control_plane, kinds=MANAGED),
    Rule(managed.check_pools, kinds=MANAGED),
    Rule(machines),
    Rule(nodes),
    Rule(etcd),
    Rule(check_virtual_ip),
    Rule(check_system, kinds=EVERY),
    Rule(addons, kinds=EVERY),
    Rule(autoscaling.check_servers, probe=autoscaling.PROBE),
    Rule(autoscaling.check_growth, probe=autoscaling.PROBE),
    Rule(check_addresses, kinds=EVERY),
    Rule(check_source_ranges),
    Rule(volumes),
    Rule(check_holds),
    Rule(mesh, probe=SAMPLED_PROBE),
    Rule(links, probe=SURVEY),
    Rule(check_clients, probe=SURVEY),
    Rule(certificates),
    Rule(hosts.disks, probe=hosts.PROBE),
    Rule(hosts.clocks),
    Rule(hosts.versions),
    Rule(managed.check_versions, kinds=MANAGED),
    Rule(hosts.kernels, probe=hosts.PROBE),
    Rule(check_linked_records),
    Rule(backups.check_backups, kinds=EVERY),
    Rule(backups.check_timer, probe=backups.TIMER_PROBE),
    Rule(backups.check_place, probe=backups.TIMER_PROBE),
    Rule(backups.check_trust),
    Rule(backups.check_age),
    Rule(backups.check_claims),
    Rule(managed.check_claims, kinds=MANAGED),
    Rule(database_logs.check_logs, probe=database_logs.PROBE),
    Rule(backups.check_sizes),
    Rule(backups.check_key),
    Rule(backups.check_drill),
    Rule(operations.check_unfinished, kinds=EVERY),
    Rule(operations.check_restores),
    Rule(rounds.check_rounds, probe=rounds.PROBE, kinds=EVERY),
    Rule(risks.check_control_plane_count, counts=False),
    Rule(backups.check_unscheduled, counts=False),
    Rule(backups.check_new_claims, counts=False),
    Rule(backups.check_hooks, counts=False),
    Rule(backups.check_database_hooks, counts=False, endangers_restore=False),
    Rule(database_logs.check_unused_logs, probe=database_logs.PROBE, counts=False),
    Rule(backups.check_pruning, counts=False, endangers_restore=False),
    Rule(backups.check_location, counts=False),
    Rule(backups.check_protection, probe=backups.TIMER_PROBE, counts=False),
    Rule(check_crashes, counts=False),  # a restart at start-up must not hold a gate for minutes
    Rule(risks.check_stamps, counts=False),
    Rule(risks.check_shutdown, probe=risks.SHUTDOWN_PROBE, counts=False),
)
PROBE = "".join(dict.fromkeys(rule.probe for rule in RULES))
