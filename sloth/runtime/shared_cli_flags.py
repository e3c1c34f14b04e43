"""The flags that several commands share, each with all its spellings.

A command takes the type, or declares the flag with a help of its own: `Annotated[bool, yes_flag("Do not ask for the name.")]`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated, Any

from typer.models import OptionInfo

from sloth.model import shared_cli_flag_names


class SharedFlag(OptionInfo):
    """An option that is declared in this module. tests/cli/test_shared_flags.py rejects its spellings in any other option."""


def _make_flag_factory(spellings: tuple[str, ...], **shared: Any) -> Callable[..., SharedFlag]:
    """Return a function that declares the flag from its help, and from further settings of `typer.Option`."""

    def declare(text: str, **settings: Any) -> SharedFlag:
        # In an annotation, Typer reads the first name from `default`.
        return SharedFlag(default=spellings[0], param_decls=spellings[1:], help=text, **{**shared, **settings})

    return declare


data_loss_flag = _make_flag_factory(shared_cli_flag_names.DATA_LOSS)
dry_run_flag = _make_flag_factory(shared_cli_flag_names.DRY_RUN)
yes_flag = _make_flag_factory(shared_cli_flag_names.YES)
secrets_flag = _make_flag_factory(shared_cli_flag_names.SECRETS)
node_flag = _make_flag_factory(shared_cli_flag_names.NODE, metavar="NODE", show_default=False)
output_format_flag = _make_flag_factory(shared_cli_flag_names.OUTPUT_FORMAT)
output_path_flag = _make_flag_factory(shared_cli_flag_names.OUTPUT_PATH, metavar="FILE", show_default=False)

AllowDataLoss = Annotated[bool, data_loss_flag("Accept the losses of data that the command lists before its first change.")]
AllowDrains = Annotated[bool, data_loss_flag("Do not ask for confirmation; drains delete the data in emptyDirs.")]
DryRun = Annotated[bool, dry_run_flag("Show what would be changed and lost; change nothing.")]
Yes = Annotated[bool, yes_flag("Do not ask for confirmation.")]
Nodes = Annotated[list[str] | None, node_flag("Only this node; can be repeated.")]
Targets = Annotated[list[str] | None, node_flag("Only this node; can be repeated. Other nodes stay as they are.")]
RestoredSecrets = Annotated[
    list[str] | None,
    _make_flag_factory((shared_cli_flag_names.RESTORE_SECRET,), metavar="NAME", show_default=False)(
        "Put back a replaced value of this secret on purpose; can be repeated."
    ),
]
Json = Annotated[bool, _make_flag_factory(shared_cli_flag_names.JSON)("Same as --output json.")]
