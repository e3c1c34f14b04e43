"""`sloth certs`: check and rotate certificates and keys."""

from __future__ import annotations

from functools import partial
from typing import Annotated

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.destructive_command_dry_run import run_destructive
from sloth.runtime.shared_cli_flags import AllowDataLoss, DryRun, Yes

Authorities = Annotated[bool, typer.Option("--ca", help="The certificate authorities; continues an interrupted rotation.")]
BackupKey = Annotated[bool, typer.Option("--backup-key", help="The key that opens backups; older backups keep theirs.")]
EncryptionKey = Annotated[bool, typer.Option("--encryption-key", help="The key that encrypts Kubernetes Secrets at rest.")]
JoinTokens = Annotated[bool, typer.Option("--join-tokens", help="Revoke all tokens that let nodes join.")]
MeshKeys = Annotated[bool, typer.Option("--mesh-keys", help="The WireGuard keys, node by node.")]
ServiceAccountKey = Annotated[bool, typer.Option("--service-account-key", help="Revoke all tokens of service accounts.")]
SshKey = Annotated[bool, typer.Option("--ssh-key", help="The key that sloth uses to log in to machines that it created.")]
Passphrase = Annotated[bool, typer.Option("--passphrase", help="The state's passphrase, to $SLOTH_NEW_PASSPHRASE(_FILE).")]


def register(group: typer.Typer) -> None:
    """Register the subcommands of `sloth certs`."""

    @subcommand(group, "check")
    def check(options: Options) -> Outcome:
        """List all certificates with their remaining days. Changes nothing."""
        from sloth.operations.certificates.actions import check_certificates

        return check_certificates(options)

    @subcommand(group, "rotate")
    def rotate(
        options: Options,
        *,
        ca: Authorities = False,
        backup_key: BackupKey = False,
        encryption_key: EncryptionKey = False,
        join_tokens: JoinTokens = False,
        mesh_keys: MeshKeys = False,
        service_account_key: ServiceAccountKey = False,
        ssh_key: SshKey = False,
        passphrase: Passphrase = False,
        yes: Yes = False,
        dry_run: DryRun = False,
        allow_data_loss: AllowDataLoss = False,
    ) -> Outcome:
        """Renew certificates (without an option: all except authorities) or keys, one node at a time."""
        from sloth.operations.certificates.actions import rotate_keys

        flags = {
            "ca": ca,
            "backup-key": backup_key,
            "encryption-key": encryption_key,
            "join-tokens": join_tokens,
            "mesh-keys": mesh_keys,
            "service-account-key": service_account_key,
            "ssh-key": ssh_key,
            "passphrase": passphrase,
        }
        work = partial(rotate_keys, what=[name for name, wanted in flags.items() if wanted], yes=yes and not dry_run)
        return run_destructive(options, work, dry_run=dry_run, accepted=allow_data_loss)
