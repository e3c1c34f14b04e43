"""Defines the `sloth scan` command, which checks the security of a cluster."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Any, Literal

import typer

from sloth.cli.select_assistant_cluster import Context, Kubeconfig
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.shared_cli_flags import output_format_flag

Output = Annotated[Literal["text", "json", "sarif", "markdown"], output_format_flag("Output format on stdout.")]
Form = Annotated[str, typer.Option("--form", hidden=True)]
FailOn = Annotated[
    Literal["critical", "high", "medium", "low", "never"],
    typer.Option("--fail-on", help="Exit with 4 if a finding is at least this severe."),
]
Osv = Annotated[
    str,
    typer.Option(
        "--osv", metavar="URL|PATH", help="OSV's service, or a downloaded copy. Default: spec.scan.osv.", show_default=False
    ),
]
Trivy = Annotated[
    list[Path] | None, typer.Option("--trivy", help="A JSON report of `trivy image`; can be repeated.", show_default=False)
]
Exceptions = Annotated[
    Path | None, typer.Option("--exceptions", help="A YAML file with more entries of spec.scan.exceptions.", show_default=False)
]


def register(app: typer.Typer) -> None:
    """Register the `sloth scan` command."""

    @subcommand(app, "scan", output=Output, adapt=_adapt_output_format)
    def scan(
        options: Options,
        *,
        fail_on: FailOn = "high",
        osv: Osv = "",
        trivy: Trivy = None,
        exceptions: Exceptions = None,
        context: Context = "",
        kubeconfig: Kubeconfig = None,
        form: Form = "",
    ) -> Outcome:
        """Check CIS controls, Pod Security, roles, open ports, versions and vulnerabilities. Changes nothing."""
        from sloth.cli.run_and_print_security_scan import Sources, run_scan
        from sloth.cli.select_assistant_cluster import choose_cluster

        sources = Sources(osv, trivy or (), exceptions)
        return run_scan(choose_cluster(options, context, kubeconfig), sources, form, None if fail_on == "never" else fail_on)


def _adapt_output_format(values: dict[str, Any]) -> None:
    """Present SARIF and Markdown to the common options as text output, so that errors go to stderr."""
    values["form"] = values["output"]
    if values["output"] != "json":
        values["output"] = "text"
