"""Defines the subcommands of `sloth app`. Each subcommand imports its implementation only when it runs."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from sloth.cli.find_command_in_arguments import split_at_double_dash
from sloth.model.common_command_options import YAML_SUFFIXES, Options, Outcome
from sloth.runtime.cli_command import ClusterCommand, subcommand
from sloth.runtime.destructive_command_dry_run import run_destructive
from sloth.runtime.duration_option import DurationOption
from sloth.runtime.shared_cli_flags import AllowDataLoss, DryRun, Yes

if TYPE_CHECKING:
    from sloth.cli.app.find_app_from_kubeconfig import Access

_YEAR = 365 * 86400.0
Name = Annotated[str, typer.Argument(metavar="[NAME]", help="The application. Default: the only one.", show_default=False)]
Image = Annotated[
    str, typer.Argument(metavar="[IMAGE]", help="Default: the newest build of its present tag.", show_default=False)
]
Words = Annotated[list[str] | None, typer.Argument(metavar="[NAME] -- COMMAND...", help="The application, and the command.")]
Arguments = Annotated[
    list[str] | None, typer.Argument(metavar="[NAME] [-- ARGUMENT...]", help="The application, and psql's own.")
]
Revision = Annotated[
    int,
    typer.Option(
        "--to",
        metavar="REVISION",
        min=0,
        show_default=False,
        help="A number in `sloth addons history`. Default: the previous one.",
    ),
]
Process = Annotated[str, typer.Option("--process", "-p", metavar="NAME", help="Only `web`, a worker, a job, or `db`.")]
Worker = Annotated[str, typer.Option("--process", "-p", metavar="NAME", help="A worker, in place of `web`.")]
Follow = Annotated[bool, typer.Option("--follow", help="Keep following until Ctrl-C. Here -f without a file means this too.")]
Tail = Annotated[
    int, typer.Option("--tail", metavar="LINES", show_default=False, help="Only this many lines from the end of each log.")
]
Since = Annotated[
    float | None, DurationOption("--since", code="usage/command-line", help="Only lines newer than this, such as 10m.")
]
Previous = Annotated[bool, typer.Option("--previous", help="The logs from before the last restart or deploy.")]
Failed = Annotated[bool, typer.Option("--failed", help="The last lines of the last deploy that failed.")]
Secrets = Annotated[bool, typer.Option("--secrets", help="Also restore the values that the secret variables had then.")]
Kubeconfig = Annotated[
    Path | None, typer.Option("--kubeconfig", metavar="FILE", help="Use only this kubeconfig, without the spec and the state.")
]
Context = Annotated[str, typer.Option("--context", metavar="NAME", help="Use only this context of the kubeconfig.")]
Namespace = Annotated[
    str, typer.Option("--namespace", "-n", metavar="NAME", help="With a kubeconfig: the namespace. Default: that of the context.")
]
Holder = Annotated[str, typer.Option("--user", metavar="NAME", help="The pipeline or developer, such as `ci`.")]
Lifetime = Annotated[
    float | None, DurationOption("--ttl", code="usage/command-line", help="How long the credential is valid. Default: 365d.")
]


class _LogsCommand(ClusterCommand):
    """Reads `-f` as kubectl and Docker do, unless a spec follows it."""

    def parse_args(self, ctx: Any, args: list[str]) -> Any:
        pairs = zip(args, [*args[1:], ""], strict=False)
        words = ["--follow" if word == "-f" and not after.endswith(YAML_SUFFIXES) else word for word, after in pairs]
        return super().parse_args(ctx, words)


def register(group: typer.Typer) -> None:
    """Add the subcommands."""

    @subcommand(group, "list")
    def list_(options: Options) -> Outcome:
        """List the applications with their versions, addresses and states. Also just `sloth app`."""
        from sloth.cli.app.listing import list_apps

        return list_apps(options)

    _register_version_commands(group)
    _register_log_commands(group)
    _register_pod_commands(group)
    _register_credential_commands(group)


def _register_version_commands(group: typer.Typer) -> None:
    @subcommand(group, "deploy")
    def deploy(
        options: Options,
        name: Name = "",
        image: Image = "",
        *,
        dry_run: DryRun = False,
        yes: Yes = False,
        lose_volumes: AllowDataLoss = False,
        kubeconfig: Kubeconfig = None,
        context: Context = "",
        namespace: Namespace = "",
    ) -> Outcome:
        """Deploy an image: migration, site, workers and jobs. It is kept until you edit `image` in the spec."""
        from sloth.cli.app.find_app_from_kubeconfig import find_kube_target

        if target := find_kube_target(options, _build_access_options(kubeconfig, context, namespace)):
            from sloth.cli.app.kubeconfig_deploy import deploy_image

            work = partial(deploy_image, target=target, name=name, image=image, lose_volumes=lose_volumes)
        else:
            from sloth.operations.addons.app_deploy_and_rollback import deploy_app

            work = partial(deploy_app, name=name, image=image, yes=yes, lose_volumes=lose_volumes)
        return run_destructive(options, work, dry_run=dry_run)

    @subcommand(group, "rollback")
    def rollback(
        options: Options,
        name: Name = "",
        *,
        to: Revision = 0,
        secrets: Secrets = False,
        dry_run: DryRun = False,
        yes: Yes = False,
        lose_volumes: AllowDataLoss = False,
        kubeconfig: Kubeconfig = None,
        context: Context = "",
        namespace: Namespace = "",
    ) -> Outcome:
        """Take site, workers and jobs back to the previous deploy. No migration is undone."""
        from sloth.cli.app.find_app_from_kubeconfig import find_kube_target

        if target := find_kube_target(options, _build_access_options(kubeconfig, context, namespace)):
            from sloth.cli.app.kubeconfig_deploy import roll_back_image

            needs_history = bool(to or secrets)
            work = partial(
                roll_back_image, target=target, name=name, yes=yes, lose_volumes=lose_volumes, needs_history=needs_history
            )
        else:
            from sloth.operations.addons.app_deploy_and_rollback import roll_back_app

            work = partial(roll_back_app, name=name, to=to, yes=yes, lose_volumes=lose_volumes, secrets=secrets)
        return run_destructive(options, work, dry_run=dry_run)


def _register_pod_commands(group: typer.Typer) -> None:
    @subcommand(group, "restart")
    def restart(
        options: Options, name: Name = "", *, kubeconfig: Kubeconfig = None, context: Context = "", namespace: Namespace = ""
    ) -> Outcome:
        """Replace the pods of the site and its workers, in the version that runs."""
        from sloth.cli.app.kubeconfig_deploy import restart_app

        return restart_app(options, name, _build_access_options(kubeconfig, context, namespace))

    @subcommand(group, "run")
    def run(
        options: Options, words: Words = None, *, kubeconfig: Kubeconfig = None, context: Context = "", namespace: Namespace = ""
    ) -> Outcome:
        """Run a command in a new pod with the site's image, variables and files, and exit with its exit code."""
        from sloth.cli.app.one_off_job import run_in_new_pod

        return run_in_new_pod(
            options, *_split_at_double_dash(options, words), _build_access_options(kubeconfig, context, namespace)
        )

    @subcommand(group, "exec")
    def execute(
        options: Options,
        words: Words = None,
        *,
        process: Worker = "",
        kubeconfig: Kubeconfig = None,
        context: Context = "",
        namespace: Namespace = "",
    ) -> Outcome:
        """Run a command in a pod that serves, and exit with its exit code."""
        from sloth.cli.app.logs_and_exec import run_in_pod

        return run_in_pod(
            options,
            *_split_at_double_dash(options, words),
            _build_access_options(kubeconfig, context, namespace),
            process=process,
        )

    @subcommand(group, "psql")
    def psql(
        options: Options,
        words: Arguments = None,
        *,
        yes: Yes = False,
        kubeconfig: Kubeconfig = None,
        context: Context = "",
        namespace: Namespace = "",
    ) -> Outcome:
        """Open the database, or run the SQL on stdin. A dump on stdin replaces the database, and the former one is kept."""
        from sloth.cli.app.psql import open_database

        return open_database(
            options, *_split_at_double_dash(options, words), _build_access_options(kubeconfig, context, namespace), yes=yes
        )


def _register_credential_commands(group: typer.Typer) -> None:
    @subcommand(group, "grant")
    def grant(options: Options, name: Name = "", *, user: Holder, ttl: Lifetime = None) -> Outcome:
        """Print a kubeconfig with which a pipeline or a developer can operate only this application's namespace."""
        from sloth.cli.app.grant_and_revoke_kubeconfig import grant_access

        return grant_access(options, name, user, _YEAR if ttl is None else ttl)

    @subcommand(group, "revoke")
    def revoke(
        options: Options, name: Annotated[str, typer.Argument(metavar="NAME", help="The application.")], *, user: Holder
    ) -> Outcome:
        """Invalidate the kubeconfigs that `sloth app grant` has issued to a pipeline or a developer."""
        from sloth.cli.app.grant_and_revoke_kubeconfig import revoke_access

        return revoke_access(options, name, user)


def _build_access_options(kubeconfig: Path | None, context: str, namespace: str) -> Access:
    from sloth.cli.app.find_app_from_kubeconfig import Access

    return Access(kubeconfig, context, namespace)


def _register_log_commands(group: typer.Typer) -> None:
    @subcommand(group, "logs", cls=_LogsCommand)
    def logs(
        options: Options,
        name: Name = "",
        *,
        process: Process = "",
        follow: Follow = False,
        tail: Tail = -1,
        since: Since = None,
        previous: Previous = False,
        failed: Failed = False,
        kubeconfig: Kubeconfig = None,
        context: Context = "",
        namespace: Namespace = "",
    ) -> Outcome:
        """Print the logs of the site, its workers and its jobs."""
        from sloth.cli.app.logs_and_exec import print_app_logs
        from sloth.kube.workloads.log_lines import LogOptions

        wanted = LogOptions("", follow, previous, False, tail if tail >= 0 else None, since)
        return print_app_logs(
            options, name, process, wanted, _build_access_options(kubeconfig, context, namespace), failed=failed
        )


def _split_at_double_dash(options: Options, words: list[str] | None) -> tuple[list[str], list[str]]:
    """Return the arguments before `--`, and those after it."""
    given = words or []
    at = len(given) - len(split_at_double_dash(options.command)[1][1:])
    return given[:at], given[at:]
