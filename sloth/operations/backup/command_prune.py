"""`sloth backup prune`: delete what the retention rules do not keep."""

from __future__ import annotations

from typing import Annotated

import typer

from sloth.errors import UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.destructive_command_dry_run import accept_losses
from sloth.runtime.shared_cli_flags import AllowDataLoss, Yes, dry_run_flag

Forget = Annotated[
    list[str] | None, typer.Option("--forget", metavar="NAMESPACE/NAME", help="Keep no backup for this PVC's sake. Repeatable.")
]
Unattended = Annotated[
    bool, typer.Option("--unattended", help="For timers and pipelines: ask nothing, and delete nothing in case of doubt.")
]
TrustImport = Annotated[bool, typer.Option("--trust-import", help="Confirm a `keep` that came with an imported export.")]
DryRun = Annotated[bool, dry_run_flag("Show what would be deleted.")]


def register(group: typer.Typer) -> None:
    """Register the subcommand."""

    @subcommand(group, "prune")
    def prune(
        options: Options,
        *,
        yes: Yes = False,
        dry_run: DryRun = False,
        forget: Forget = None,
        unattended: Unattended = False,
        allow_data_loss: AllowDataLoss = False,
        trust_import: TrustImport = False,
    ) -> Outcome:
        """Delete backups that spec.backup.keep does not keep. The last good copy of etcd and of each PVC stays."""
        from sloth.operations.backup.action_prune import prune_backups
        from sloth.operations.backup.prune_unattended import prune_unattended
        from sloth.runtime.load_spec_and_state import load_selected_spec

        if unattended and (forget or yes or allow_data_loss or trust_import):
            summary = "--unattended cannot be combined with --forget, --yes, --trust-import or --allow-data-loss"
            raise UsageError("usage/not-together", summary, hint="sloth backup prune --unattended --dry-run")
        if unattended:
            return prune_unattended(options, load_selected_spec(options), dry_run=dry_run)
        options = accept_losses(options) if yes or allow_data_loss else options
        spare = yes and not allow_data_loss
        return prune_backups(options, yes=False, dry_run=dry_run, forget=forget or (), trust_import=trust_import, spare=spare)
