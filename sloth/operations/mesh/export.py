"""Implements `sloth mesh export`."""

from __future__ import annotations

import json

from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.model.linked_cluster import KIND
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.run_context import MESH_EXPORT, run_context


def export_mesh(options: Options) -> Outcome:
    """Export the mesh's public keys, endpoints and ranges, for a link from another cluster. Raises SlothError."""
    with run_context(options, load_selected_spec(options), MESH_EXPORT, lock=False, quiet=True) as context:
        found = context.export()
    if not found.nodes:
        raise UsageError("usage/not-running", f"{found.name} has no nodes yet", hint="sloth up")
    hidden = f"no node of {found.name} has an address that others can reach: the other cluster needs public nodes"
    warnings = () if any(node.endpoint for node in found.nodes) else (hidden,)
    for text in warnings:
        options.user.warn(text)
    return Outcome(KIND, data=found.as_dict(), text=json.dumps(found.as_dict(), indent=2), warnings=warnings)
