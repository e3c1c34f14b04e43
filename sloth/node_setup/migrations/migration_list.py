"""Lists the migrations that every inspection checks for, in the order in which `up` runs them."""

from sloth.node_setup.migrations.remove_old_ebpf_filter import EARLY_FILTER
from sloth.node_setup.migrations.restart_coredns import OUTDATED_DNS

MIGRATIONS = (EARLY_FILTER, OUTDATED_DNS)
MIGRATIONS_QUESTION = "".join(migration.question for migration in MIGRATIONS)
