"""Removes the eBPF filter that sloth 0.2.0 put in front of pod networks (decision 87)."""

from __future__ import annotations

from sloth.model.node_step_types import Do
from sloth.node_setup.file_templates import Texts
from sloth.node_setup.migrations.migration_type import NodeMigration

_NOTES = "/run/sloth/early-filter"  # exists while the filter is attached; a reboot ends both
_SCRIPT = "/usr/local/lib/sloth/early-filter.sh"
_LOADER = "/usr/local/lib/sloth/early-filter.pl"


def render_filter_removal() -> str:
    """Render shell text that detaches the filter and deletes its files. If detaching fails, it keeps them and fails."""
    return Texts(__package__).text("remove-early-filter.sh", NOTES=_NOTES, SCRIPT=_SCRIPT, LOADER=_LOADER).strip()


# This migration must follow the restart of the pod network's watcher, because the old watcher attaches the filter again.
EARLY_FILTER = NodeMigration(
    fact="early_filter.installed",
    condition=" || ".join(f"[ -e {path} ]" for path in (_NOTES, _SCRIPT, _LOADER)),
    build_step=lambda node: Do(title="remove the early filter", run=render_filter_removal(), hint=f"sloth nodes reboot {node}"),
)
