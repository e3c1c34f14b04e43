"""Commands whose modules are imported on first use, so that other commands start faster."""

from __future__ import annotations

from collections import UserDict
from functools import cache, cached_property
from importlib import import_module
from typing import Any

import typer
from typer.main import get_group

from sloth.runtime.cli_command import Group


class LazyCommands(UserDict[str, Any]):
    """The commands that `register(app)` in a module adds, by name."""

    def __init__(self, module: str) -> None:
        self._module = module

    @cached_property
    def data(self) -> dict[str, Any]:  # type: ignore[override]
        return dict(get_group(_load_commands(self._module)).commands)


def add_lazy_group(app: typer.Typer, name: str, module: str, text: str) -> None:
    """Add a command group with the help `text`. On first use, `register(group)` in `module` adds the group's commands."""

    class LazyGroup(Group):
        def __init__(self, **settings: Any) -> None:
            super().__init__(**settings)
            self.commands = LazyCommands(module)

    app.add_typer(typer.Typer(cls=LazyGroup, no_args_is_help=True, help=text), name=name)


@cache
def _load_commands(module: str) -> typer.Typer:
    whole = typer.Typer()
    import_module(module).register(whole)
    return whole
