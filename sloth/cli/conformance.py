"""Defines `sloth conformance`, which runs Kubernetes' conformance tests in any cluster."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from sloth.cli.select_assistant_cluster import Context, Kubeconfig
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand
from sloth.runtime.shared_cli_flags import Yes

Quick = Annotated[bool, typer.Option("--quick", help="A few short tests of each area, which leave other pods alone.")]
Focus = Annotated[str, typer.Option("--focus", metavar="REGEX", help="Only tests whose name matches.", show_default=False)]
Skip = Annotated[str, typer.Option("--skip", metavar="REGEX", help="Leave out tests whose name matches.", show_default=False)]
Parallel = Annotated[
    int | None, typer.Option("--parallel", min=1, max=64, help="Tests at once. Default: 1; 4 with --quick.", show_default=False)
]
Results = Annotated[
    Path | None, typer.Option("--results", help="Directory for the results. Default: a new one here.", show_default=False)
]
Registry = Annotated[
    str, typer.Option("--registry", metavar="HOST/PATH", help="Pull images from here, not registry.k8s.io.", show_default=False)
]
FromSource = Annotated[
    bool, typer.Option("--from-source", help="Build the images here, and copy them to the nodes or push them to --registry.")
]
Stop = Annotated[bool, typer.Option("--stop", help="End the run in the cluster, and clean up.")]


def register(app: typer.Typer) -> None:
    """Register the command."""

    @subcommand(app, "conformance")
    def conformance(
        options: Options,
        *,
        quick: Quick = False,
        focus: Focus = "",
        skip: Skip = "",
        parallel: Parallel = None,
        results: Results = None,
        registry: Registry = "",
        from_source: FromSource = False,
        stop: Stop = False,
        yes: Yes = False,
        context: Context = "",
        kubeconfig: Kubeconfig = None,
    ) -> Outcome:
        """Run Kubernetes' conformance tests in a cluster, and keep the files for a certification."""
        from dataclasses import replace

        from sloth.cli.select_assistant_cluster import choose_cluster
        from sloth.operations.conformance.actions import Target, run_conformance, stop_conformance
        from sloth.operations.conformance.settings import choose_settings
        from sloth.runtime.list_and_connect_clusters import Fleet, Selection

        settings = choose_settings(quick=quick, focus=focus, skip=skip, processes=parallel, registry=registry)
        options, source, name = choose_cluster(options, context, kubeconfig)
        selection = Selection(context=name, kubeconfig=kubeconfig) if source == "context" else Selection(cluster=name)
        with Fleet(options).open_client(selection) as client:
            target = Target(name=name, client=client, options=options, is_own=source == "record")
            if stop:
                return stop_conformance(target, results)
            return run_conformance(target, replace(settings, from_source=from_source), results, yes=yes)
