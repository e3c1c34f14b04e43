"""Registers `sloth micro`. Each subcommand is a module `command_NAME` with `register`, and needs the extra `micro`."""

from __future__ import annotations

from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from pkgutil import iter_modules
from typing import Annotated, Any

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.operations import micro
from sloth.runtime.cli_command import ClusterCommand
from sloth.runtime.execute_and_print_outcome import execute

_LIBRARIES = (
    "aiohttp",
    "dns",
    "granian",
    "h2",
    "joserfc",
    "nats",
    "opentelemetry",
    "uv",
    "watchfiles",
)

# By these a verb chooses cluster and namespace, as in kubectl.
Namespace = Annotated[
    str, typer.Option("--namespace", "-n", help="Namespace of the services. Default: the project's name.", show_default=False)
]
Context = Annotated[str, typer.Option("--context", help="Use this context of the kubeconfig.", show_default=False)]
Kubeconfig = Annotated[Path | None, typer.Option("--kubeconfig", help="Use this kubeconfig file.", show_default=False)]
Deployed = Annotated[bool, typer.Option("--deployed", help="Ask the cluster. Naming a cluster does that too.")]


def register(group: typer.Typer) -> None:
    """Add the subcommands of `sloth micro`."""
    for module in iter_modules(micro.__path__):
        if module.name.startswith("command_"):
            import_module(f"{micro.__name__}.{module.name}").register(group)
    require_extra(group)


def require_extra(group: typer.Typer) -> None:
    """Make the group's subcommands report an error if the libraries of the extra `micro` are missing."""
    for command in group.registered_commands:
        if command.cls is ClusterCommand:
            command.cls = _NeedsExtra


class _NeedsExtra(ClusterCommand):
    def invoke(self, ctx: Any) -> Any:
        if missing := [name for name in _LIBRARIES if not find_spec(name)]:
            raise typer.Exit(execute(Options(output=ctx.params["output"]), lambda: _raise_extra_missing(missing)))
        return super().invoke(ctx)


def _raise_extra_missing(missing: list[str]) -> Outcome:
    from sloth.errors import UsageError
    from sloth.install_hints import suggest_extra_install

    detail = f"missing: {', '.join(missing)}"
    raise UsageError("micro/extra-missing", "services need the extra `micro`", detail=detail, hint=suggest_extra_install("micro"))
