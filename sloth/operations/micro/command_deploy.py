"""`sloth micro deploy`, `rollback` and `undeploy`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Literal

import typer

from sloth.model.common_command_options import Options, Outcome
from sloth.operations.micro.command import Context, Kubeconfig, Namespace
from sloth.runtime.cli_command import subcommand
from sloth.runtime.duration_option import DurationOption
from sloth.runtime.shared_cli_flags import AllowDataLoss, dry_run_flag, yes_flag

Form = Annotated[
    Literal["manifests", "gateway-api"] | None,
    typer.Argument(metavar="[FORM]", help="After --render: manifests (default) or gateway-api.", show_default=False),
]
Render = Annotated[bool, typer.Option("--render", help="Print the objects, and ask no cluster.")]
Chart = Annotated[
    Path | None, typer.Option("--chart", help="Write a Helm chart into this directory instead.", show_default=False)
]
ImagesOnly = Annotated[bool, typer.Option("--images-only", help="Bring the images to the cluster or registry; apply nothing.")]
NamespaceOnly = Annotated[bool, typer.Option("--namespace-only", help="Only create the namespace, for the project's Secrets.")]
Prefix = Annotated[
    str | None, typer.Option("--prefix", help="Serve the routes below a path such as /staging.", show_default=False)
]
LoginKey = Annotated[
    Path | None,
    typer.Option("--login-key", help="For --render and --chart: the file of the key that signs tokens.", show_default=False),
]
Registry = Annotated[str, typer.Option("--registry", help="Push the images to HOST/PATH.", show_default=False)]
Base = Annotated[
    Literal["auto", "official", "debian"],
    typer.Option("--base", envvar="SLOTH_MICRO_BASE", help="Start from the official images, or from Debian's packages."),
]
Architecture = Annotated[
    Literal["amd64", "arm64"] | None, typer.Option("--arch", help="Default: that of most nodes, else amd64.", show_default=False)
]
Update = Annotated[bool, typer.Option("--update", help="Look for newer base images and dependencies.")]
Wait = Annotated[
    float, DurationOption("--wait", help="How long the migration and then the pods may take; 0: do not wait for pods.")
]
PodWait = Annotated[float, DurationOption("--wait", help="How long the pods may take; 0: do not wait.")]
DryRun = Annotated[bool, dry_run_flag("Show the plan; change nothing.")]
Yes = Annotated[bool, yes_flag("Delete what the plan names without asking.")]


def register(group: typer.Typer) -> None:
    """Add the subcommands `deploy`, `rollback` and `undeploy`."""
    _register_deploy(group)
    _register_rollback(group)
    _register_undeploy(group)


def _register_deploy(group: typer.Typer) -> None:
    @subcommand(group, "deploy")
    def deploy(
        options: Options,
        *,
        form: Form = None,
        namespace: Namespace = "",
        context: Context = "",
        kubeconfig: Kubeconfig = None,
        registry: Registry = "",
        base: Base = "auto",
        arch: Architecture = None,
        update: Update = False,
        wait: Wait = 300,
        dry_run: DryRun = False,
        yes: Yes = False,
        allow_data_loss: AllowDataLoss = False,
        render: Render = False,
        chart: Chart = None,
        images_only: ImagesOnly = False,
        namespace_only: NamespaceOnly = False,
        prefix: Prefix = None,
        login_key: LoginKey = None,
    ) -> Outcome:
        """Build the project's images, and run its services and the gateway on a cluster."""
        from sloth.errors import UsageError
        from sloth.operations.micro.deployment import actions, export_manifests_or_chart
        from sloth.operations.micro.deployment.read_project_for_deploy import Request, read_release
        from sloth.operations.micro.deployment.target_cluster import TargetOptions

        if (form and not render) or sum(map(bool, (render, chart, images_only, namespace_only, dry_run))) > 1:
            summary = "use one of --render [FORM], --chart, --images-only, --namespace-only and --dry-run"
            raise UsageError("micro/deploy-options", summary, hint="sloth micro deploy --help")
        if login_key and not (render or chart):
            raise UsageError("micro/deploy-options", "--login-key is for --render and --chart", hint="sloth micro deploy")
        where = TargetOptions(namespace=namespace, context=context, kubeconfig=kubeconfig)
        if namespace_only:
            return actions.prepare_namespace(options, where)
        request = Request(
            where=where, registry=registry, base=base, architecture=arch, update=update, prefix=prefix, login_key=login_key
        )
        release = read_release(options, request)
        if chart:
            return export_manifests_or_chart.write_chart(release, chart)
        if render:
            return (
                export_manifests_or_chart.render_gateway_api(release)
                if form == "gateway-api"
                else export_manifests_or_chart.render_manifests(release)
            )
        if images_only:
            return actions.deliver_images(release)
        return actions.deploy(release, dry_run=dry_run, yes=yes or allow_data_loss, wait=wait, lose_events=allow_data_loss)


def _register_rollback(group: typer.Typer) -> None:
    @subcommand(group, "rollback")
    def rollback(
        options: Options,
        *,
        namespace: Namespace = "",
        context: Context = "",
        kubeconfig: Kubeconfig = None,
        wait: PodWait = 300,
        dry_run: DryRun = False,
        yes: Yes = False,
        allow_data_loss: AllowDataLoss = False,
    ) -> Outcome:
        """Bring back the code, routes and variables that the services had before the last deploy."""
        from sloth.operations.micro.deployment.rollback import roll_back
        from sloth.operations.micro.deployment.target_cluster import TargetOptions

        where = TargetOptions(namespace=namespace, context=context, kubeconfig=kubeconfig)
        return roll_back(options, where, dry_run=dry_run, yes=yes or allow_data_loss, wait=wait, lose_events=allow_data_loss)


def _register_undeploy(group: typer.Typer) -> None:
    @subcommand(group, "undeploy")
    def undeploy(
        options: Options,
        *,
        namespace: Namespace = "",
        context: Context = "",
        kubeconfig: Kubeconfig = None,
        dry_run: DryRun = False,
        yes: Yes = False,
        allow_data_loss: AllowDataLoss = False,
    ) -> Outcome:
        """Delete what `deploy` has put on a cluster."""
        from sloth.operations.micro.deployment import actions
        from sloth.operations.micro.deployment.target_cluster import TargetOptions

        return actions.undeploy(
            options,
            TargetOptions(namespace=namespace, context=context, kubeconfig=kubeconfig),
            dry_run=dry_run,
            yes=yes or allow_data_loss,
        )
