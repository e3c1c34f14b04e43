"""Implements `sloth volumes adopt`, which creates a PVC for a volume directory that no PVC uses."""

from __future__ import annotations

from sloth.cluster.volume_restore.create_local_pv_and_pvc import CreateClaim, derive_volume_name, require_claim_name
from sloth.errors import UsageError
from sloth.managed.unsupported_commands import NO_VOLUMES
from sloth.model.command_preconditions import RECOVERING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.phases.discovery import connect_phases
from sloth.phases.volumes.restore_on_replacement_nodes import refuse_if_restore_pending
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.run_context import run_context
from sloth.runtime.volume_inventory import inspect_volumes


def adopt_folder(options: Options, folder: str, claim: str) -> Outcome:
    """Run `volumes adopt`. Raises SlothError."""
    require_claim_name(claim)
    node, _, path = folder.rstrip("/").partition(":")
    name = derive_volume_name(claim, f"{node}:{path}")
    with run_context(
        options, load_selected_spec(options), Command("volumes-adopt", RECOVERING, on_managed=NO_VOLUMES)
    ) as context:
        views = [view for view in inspect_volumes(context).views if view.volume.name in (f"{node}:{path}", name)]
        if all(view.state == "unknown" for view in views):
            raise UsageError(
                "volumes/not-found", f"stray directory {folder} not found on a running node", hint="sloth volumes list"
            )
        refuse_if_restore_pending(views)
        phase = CreateClaim(claim=claim, volume=name, node=node, path=path)
        context.run([*connect_phases(context.tools), phase], context.cluster(as_recorded=True))
    data = {"cluster": context.record.cluster, "claim": claim, "volume": name, "node": node, "path": path}
    return Outcome("VolumesAdopt", data=data, text=f"PVC {claim} has {path} on {node}\nnext: sloth volumes list")
