"""Installs sloth on a control-plane node so that the node can operate its own cluster.

See docs/decisions/0091-rounds-on-nodes.md.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.config.load import Loaded
from sloth.model.autoscaler_server_placement import has_sloth_on_nodes
from sloth.model.common_command_options import Environment
from sloth.phases.maintenance.install import Installer
from sloth.runtime.load_spec_and_state import data_root
from sloth.runtime.run_context_protocol import OpenRun
from sloth.runtime.spec_location import list_applied_files


def make_installer(context: OpenRun) -> Installer | None:
    """Create the installer for sloth on the nodes, or return None if sloth is neither installed there nor requested."""
    if not (has_sloth_on_nodes(context.loaded.spec) or context.record.round_key):
        return None
    from sloth.runtime.maintenance.sloth_on_node_installer import NodeInstaller

    loaded = with_environment(context.loaded, list_applied_files(data_root(context.options), context.record)[1:])
    return NodeInstaller(loaded, rehearses=context.rehearsal is not None)


def with_environment(loaded: Loaded, overlays: Sequence[str]) -> Loaded:
    """Mark a spec from the state as an environment that inherits its cloud logins. The state has only the merged files."""
    if overlays and not (loaded.environment.file or loaded.is_written(("metadata", "name"))):
        return replace(loaded, environment=Environment(overlays[-1]))
    return loaded
