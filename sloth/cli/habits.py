"""The root command: the sections of its help, and what the commands of other tools are called here."""

from __future__ import annotations

from typing import Any

from typer._click.exceptions import UsageError
from typer.core import TyperGroup

from sloth.model.commands import SECTIONS

_ELSEWHERE = {
    "list": "state list", "ls": "state list", "clusters": "state list", "create": "up", "apply": "up", "delete": "down",
    "destroy": "down", "shell": "ssh NODE", "restore": "backup restore", "version": "--version",
    "get": "kube get",
}  # fmt: skip


class Root(TyperGroup):
    """The command `sloth`, with suggestions for unknown commands."""

    def __init__(self, **settings: Any) -> None:
        super().__init__(**settings)
        unsorted: dict[str, Any] = dict(self.commands)
        self.commands = {}
        for title, names in SECTIONS.items():
            for name in names:
                self.commands[name] = command = unsorted.pop(name)
                command.rich_help_panel = title
        self.commands.update(unsorted)

    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Find the command. Raises Typer's UsageError: exit code 2."""
        try:
            return super().resolve_command(ctx, args)
        except UsageError as error:
            from sloth.cli.kube.lookup import find

            found = _ELSEWHERE.get(args[0]) or (f"kube {args[0]}" if find(args[:1])[0] else "")
            if found:
                error.message = f"No such command '{args[0]}'. Use: sloth {found}"
            raise
