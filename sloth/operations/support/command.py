"""`sloth support`: create and open support files."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from sloth.errors import UsageError
from sloth.model import hide_secret_env_variables
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.shared_cli_flags import output_path_flag

if TYPE_CHECKING:
    from sloth.model.secret import Secret

SUPPORT_PHRASE_VARIABLE = "SLOTH_SUPPORT_PASSPHRASE"

To = Annotated[Path | None, typer.Argument(help="The file to write. Default: CLUSTER-support-TIME.sloth", show_default=False)]
Lines = Annotated[int, typer.Option("--lines", min=1, max=100_000, help="Lines of each log.")]
File = Annotated[Path, typer.Argument(help="The support file.", show_default=False)]
Folder = Annotated[Path, output_path_flag("The directory to unpack it into.", metavar="FOLDER", show_default=True)]


def register(group: typer.Typer) -> None:
    """Add the subcommands of `sloth support`."""

    @subcommand(group, "create")
    def create(options: Options, file: To = None, *, lines: Lines = 1000) -> Outcome:
        """Collect logs and state of all nodes and of this machine in one encrypted file. Secrets are removed."""
        from sloth.operations.support.actions import create_bundle

        return create_bundle(options, file, lines)

    @subcommand(group, "open")
    def open_(options: Options, file: File, *, to: Folder = Path()) -> Outcome:
        """Decrypt and unpack a support file. Asks for the passphrase, or reads SLOTH_SUPPORT_PASSPHRASE."""
        from sloth.operations.support.write_and_unpack_bundle import unpack_bundle

        found = [str(path) for path in unpack_bundle(file, _read_passphrase(), to)]
        return Outcome("SupportOpened", data={"files": found}, text="\n".join(found))


def _read_passphrase() -> Secret:
    """Read the passphrase from the environment, or else prompt for it. Raises UsageError without a terminal."""
    from sloth.model.secret import Secret

    if found := hide_secret_env_variables.get_environment_with_secrets().get(SUPPORT_PHRASE_VARIABLE):
        return Secret(found)
    if not sys.stdin.isatty():
        raise UsageError(
            "usage/support-passphrase",
            "no passphrase was given, and there is no terminal to ask for it",
            hint=f"read -rs {SUPPORT_PHRASE_VARIABLE} && export {SUPPORT_PHRASE_VARIABLE}",
        )
    return Secret(typer.prompt("Passphrase", hide_input=True, err=True))
