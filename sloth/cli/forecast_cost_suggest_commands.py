"""Defines the commands `sloth forecast`, `sloth cost` and `sloth suggest`."""

from __future__ import annotations

from typing import Annotated, Literal

import typer

from sloth.cli.select_assistant_cluster import Context, Kubeconfig, Namespace
from sloth.model.common_command_options import Options, Outcome
from sloth.runtime.cli_command import subcommand

Plan = Annotated[str, typer.Option("--plan", metavar="ID", help="Show only this finding, with its plan.", show_default=False)]
NoPlans = Annotated[bool, typer.Option("--no-plans", help="Prepare no plans; quicker.")]
Without = Annotated[
    list[str] | None,
    typer.Option("--without", metavar="NAME", help="Show what happens if this node or zone fails; `any`: each node in turn."),
]
Fit = Annotated[
    str,
    typer.Option("--fit", metavar="POD", help="Count how many more fit: shop/web, or cpu=500m,memory=1Gi.", show_default=False),
]
Anomalies = Annotated[bool, typer.Option("--anomalies", help="Show what was unusual in the last day, and what changed before.")]
By = Annotated[Literal["namespace", "workload", "pool"], typer.Option("--by", help="What a line stands for.")]


def register(app: typer.Typer) -> None:
    """Register the commands."""

    @subcommand(app, "forecast")
    def forecast(
        options: Options,
        *,
        anomalies: Anomalies = False,
        without: Without = None,
        fit: Fit = "",
        plan: Plan = "",
        no_plans: NoPlans = False,
        namespace: Namespace = "",
        context: Context = "",
        kubeconfig: Kubeconfig = None,
    ) -> Outcome:
        """Say when disks, memory, pods and etcd are full, or what happens if a node fails."""
        from sloth.cli import analytics_output as output

        question = output.choose_question(anomalies=anomalies, without=without or [], fit=fit)
        return output.show_report(
            options, question, output.ClusterSelection(context, namespace, kubeconfig), plan, plans=not no_plans
        )

    @subcommand(app, "cost")
    def cost(
        options: Options, *, by: By = "namespace", namespace: Namespace = "", context: Context = "", kubeconfig: Kubeconfig = None
    ) -> Outcome:
        """Show the monthly price of the machines by namespace, workload or pool, and what is idle."""
        from sloth.cli import analytics_output as output

        return output.show_cost(options, by, output.ClusterSelection(context, namespace, kubeconfig))

    @subcommand(app, "suggest")
    def suggest(
        options: Options,
        *,
        plan: Plan = "",
        no_plans: NoPlans = False,
        namespace: Namespace = "",
        context: Context = "",
        kubeconfig: Kubeconfig = None,
    ) -> Outcome:
        """Suggest requests, autoscalers, and fewer or cheaper machines, each as a plan."""
        from sloth.assistant.insights.build_requested_report import Question
        from sloth.cli import analytics_output as output

        where = output.ClusterSelection(context, namespace, kubeconfig)
        return output.show_report(options, Question(report="suggestions"), where, plan, plans=not no_plans)
