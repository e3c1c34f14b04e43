"""`sloth state`: records of clusters, their history, export and import."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.destructive_command_dry_run import run_destructive
from sloth.runtime.shared_cli_flags import AllowDataLoss, DryRun, Yes, secrets_flag

Revision = Annotated[
    int, typer.Argument(min=0, help="Revision from `sloth state list`. Default: the current one.", show_default=False)
]
OldRevision = Annotated[int, typer.Argument(min=0, help="Default: the one before.", show_default=False)]
NewRevision = Annotated[int, typer.Argument(min=0, help="Default: the current one.", show_default=False)]
ExportFile = Annotated[Path, typer.Argument(help="File to create, with mode 0600; must not exist.", show_default=False)]
ExportRevision = Annotated[int, typer.Option("--revision", min=0, help="Default: the current revision.", show_default=False)]
Reveal = Annotated[bool, secrets_flag("Write plain JSON, including secrets.")]
PassphraseFile = Annotated[
    Path | None,
    typer.Option(
        "--passphrase-file",
        help="File with the export's passphrase (also: SLOTH_EXPORT_PASSPHRASE, SLOTH_EXPORT_PASSPHRASE_FILE). Default: ask.",
        show_default=False,
    ),
]
ImportFile = Annotated[Path, typer.Argument(help="File written by `sloth state export`.", show_default=False)]
BackupKeys = Annotated[bool, typer.Option("--backup-keys", help="Import only the backup keys; the rest of the state stays.")]
Backup = Annotated[
    str,
    typer.Option(
        "--backup",
        metavar="NAME",
        help="If no node lets sloth in: take the state of this backup, not of the newest.",
        show_default=False,
    ),
]
HostKeys = Annotated[
    list[str] | None,
    typer.Option(
        "--host-key",
        metavar="NODE=FINGERPRINT",
        help="Accept this host key, which you have read on the machine's console; can be repeated.",
        show_default=False,
    ),
]
Older = Annotated[int, typer.Argument(min=1, help="Revision from `sloth state list`.", show_default=False)]


def register(group: typer.Typer) -> None:
    """Add the subcommands of `sloth state`."""
    _register_read_commands(group)
    _register_write_commands(group)


def _register_read_commands(group: typer.Typer) -> None:
    @subcommand(group, "list")
    def list_(options: Options) -> Outcome:
        """List the clusters; with --cluster or --file, the saved revisions of that cluster's state."""
        from sloth.operations.state.actions import list_clusters, list_versions

        return list_versions(options) if options.cluster or options.files else list_clusters(options)

    @subcommand(group, "show")
    def show(options: Options, revision: Revision = 0) -> Outcome:
        """Print a cluster's state as YAML with masked secrets."""
        from sloth.operations.state.actions import show_record

        return show_record(options, revision)

    @subcommand(group, "diff")
    def diff(options: Options, old: OldRevision = 0, new: NewRevision = 0) -> Outcome:
        """Compare two revisions of the state: sloth state diff 5 7"""
        from sloth.operations.state.actions import compare_revisions

        return compare_revisions(options, old, new)

    @subcommand(group, "export")
    def export(
        options: Options,
        file: ExportFile,
        *,
        passphrase_file: PassphraseFile = None,
        revision: ExportRevision = 0,
        reveal_secrets: Reveal = False,
        yes: Yes = False,
    ) -> Outcome:
        """Write one encrypted file from which a new machine can take over: state, keys and spec."""
        from sloth.operations.state.actions import export_record

        return export_record(options, file, revision, reveal=reveal_secrets, yes=yes, passphrase_file=passphrase_file)


def _register_write_commands(group: typer.Typer) -> None:
    @subcommand(group, "import")
    def import_(
        options: Options,
        file: ImportFile,
        *,
        passphrase_file: PassphraseFile = None,
        backup_keys: BackupKeys = False,
        yes: Yes = False,
        dry_run: DryRun = False,
        allow_data_loss: AllowDataLoss = False,
    ) -> Outcome:
        """Import an export: its state becomes the newest revision, and its spec is written here unless the files exist."""
        from sloth.operations.state.actions import import_backup_keys, import_record

        action = partial(import_backup_keys) if backup_keys else partial(import_record, yes=yes and not dry_run)
        work = partial(action, file=file, passphrase_file=passphrase_file)
        return run_destructive(options, work, dry_run=dry_run, accepted=allow_data_loss)

    @subcommand(group, "refresh")
    def refresh(options: Options, host_key: HostKeys = None, backup: Backup = "", yes: Yes = False) -> Outcome:
        """Update an outdated state from the running cluster: replaced, added and removed nodes. No node is changed."""
        from sloth.operations.state.refresh import refresh_record

        return refresh_record(replace(options, takes_cluster_state=yes), host_key or (), backup)

    @subcommand(group, "rollback")
    def rollback(
        options: Options, revision: Older, yes: Yes = False, dry_run: DryRun = False, allow_data_loss: AllowDataLoss = False
    ) -> Outcome:
        """Restore an older revision as the newest one. Machines and nodes are not changed: run `sloth plan` next."""
        from sloth.operations.state.actions import roll_back

        work = partial(roll_back, revision=revision, yes=yes and not dry_run)
        return run_destructive(options, work, dry_run=dry_run, accepted=allow_data_loss)
