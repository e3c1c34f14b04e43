"""Declares and runs sloth's commands: the options that all commands share, the display of the outcome, and the exit code.

Only Typer is imported at the top: `sloth --help` must not pay for anything else.
"""

from __future__ import annotations

import functools
import inspect
import os
import re
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any, Literal, get_type_hints

import typer
from typer._click import exceptions as click
from typer.core import TyperCommand, TyperGroup

from sloth.model import timeout_factor
from sloth.model.cli_command_catalogue import can_connect_to_nodes, list_ineffective_options
from sloth.model.common_command_options import YAML_SUFFIXES, Options, Outcome
from sloth.model.text_formatting import make_printable
from sloth.runtime.detect_misread_options import find_misread_option
from sloth.runtime.duration_option import DurationOption, find_durations
from sloth.runtime.execute_and_print_outcome import execute
from sloth.runtime.help_text import PANEL, format_command_help
from sloth.runtime.refuse_empty_option_values import TARGET_OPTIONS, refuse_empty_targets
from sloth.runtime.shared_cli_flags import Json, output_format_flag
from sloth.runtime.terminal_prompts_and_progress import with_terminal_user

Files = Annotated[
    list[Path] | None,
    typer.Option("--file", "-f", help="Cluster spec; repeat for overlays. Default: the nearest sloth.yaml.", show_default=False),
]
Output = Annotated[Literal["text", "json"], output_format_flag("Output format on stdout.")]
NoColor = Annotated[bool, typer.Option("--no-color", help="Disable colours (also: NO_COLOR).")]
LogFormat = Annotated[Literal["text", "json"], typer.Option("--log-format", help="Log format on stderr.")]
Verbose = Annotated[bool, typer.Option("--verbose", "-v", help="Show phases, steps and timings.")]
Debug = Annotated[bool, typer.Option("--debug", help="Show every step, and tracebacks of internal errors.")]
Env = Annotated[str, typer.Option("--env", help="Use the overlay sloth.d/ENV.yaml.", show_default=False)]
ClusterName = Annotated[
    str,
    typer.Option("--cluster", "-c", help="Use a known cluster, from any directory.", show_default=False),
]
StateDir = Annotated[
    Path | None,
    typer.Option(
        "--state-dir",
        envvar="SLOTH_DATA_DIR",
        help="Directory for local state, keys and logs.",
        show_default=False,
    ),
]
StateUrl = Annotated[
    str,
    typer.Option(
        "--state",
        envvar="SLOTH_STATE",
        help="Shared state: s3://BUCKET/PREFIX, gs://…, azblob://…, file:///PATH.",
        show_default=False,
    ),
]


def _validate_timeout_factor(text: str) -> str:
    try:
        timeout_factor.parse_factor(text)
    except ValueError as error:
        raise typer.BadParameter(str(error)) from None
    return text.strip()


TimeoutFactor = Annotated[
    str,
    typer.Option(
        timeout_factor.OPTION,
        envvar=timeout_factor.VARIABLE,
        metavar="NUMBER",
        callback=_validate_timeout_factor,
        help=f"Multiply all time limits, for slow machines: 1 to {timeout_factor.MAX_FACTOR}.",
        show_default=False,
    ),
]
_LOCK_TIMEOUT = DurationOption(
    "--lock-timeout", max="1d", help="Wait for another run's lock. Default: 10m for the autoscaler, backups and maintenance."
)
LockTimeout = Annotated[str | None, typer.Option(_LOCK_TIMEOUT.name, metavar="TIME", help=_LOCK_TIMEOUT.help, show_default=False)]
SummaryFile = Annotated[
    Path | None,
    typer.Option("--summary", help="Append a Markdown summary to this file ($GITHUB_STEP_SUMMARY).", show_default=False),
]
SpecFile = Annotated[Path | None, typer.Argument(metavar="[FILE]", help="Cluster spec. Default: the nearest sloth.yaml.")]
_TYPED_WORDS: ContextVar[tuple[str, ...]] = ContextVar("typed", default=())
_COMMAND_NAME: ContextVar[str] = ContextVar("name", default="")
_EMPTY_TARGETS: ContextVar[tuple[str, ...]] = ContextVar("empty", default=())


def _build_shared_parameters(panel: str = PANEL, output: Any = Output) -> list[inspect.Parameter]:
    hints: dict[str, tuple[Any, Any]] = {
        "files": (Files, None),
        "env": (Env, ""),
        "cluster": (ClusterName, ""),
        "output": (output, "text"),
        "json": (Json, False),
        "log_format": (LogFormat, "text"),
        "no_color": (NoColor, False),
        "verbose": (Verbose, False),
        "debug": (Debug, False),
        "state_dir": (StateDir, None),
        "state": (StateUrl, ""),
        "timeout_factor": (TimeoutFactor, ""),
        "lock_timeout": (LockTimeout, None),
    }
    parameters = []
    for name, (hint, default) in hints.items():
        hint.__metadata__[0].rich_help_panel = panel
        parameters.append(inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, default=default, annotation=hint))
    return parameters


def subcommand(
    app: typer.Typer,
    name: str,
    *,
    output: Any = Output,
    adapt: Callable[[dict[str, Any]], None] | None = None,
    **settings: Any,
) -> Callable[[Callable[..., Outcome]], Callable[..., None]]:
    """Register `function(options, **own)` as a command with the common options added to its own.

    A command may accept more values for `--output` (`output`, its annotation), which `adapt` converts.
    """

    def register(function: Callable[..., Outcome]) -> Callable[..., None]:
        hints = get_type_hints(function, include_extras=True)
        durations = find_durations(hints) | {"lock_timeout": _LOCK_TIMEOUT}
        own = []
        for key, written in list(inspect.signature(function).parameters.items())[1:]:
            parameter = written.replace(annotation=hints[key], kind=inspect.Parameter.KEYWORD_ONLY)
            own.append(durations[key].declare(parameter) if key in durations else parameter)

        @functools.wraps(function)
        def command(**values: Any) -> None:
            _refuse_file_as_cluster(values["cluster"])
            if adapt:
                adapt(values)
            if values.pop("json"):
                values["output"] = "json"
            shared = {
                key: values.pop(key)
                for key in ("env", "cluster", "output", "no_color", "log_format", "debug", "state_dir", "state", "timeout_factor")
            }
            shared["verbose"] = values.pop("verbose") or shared["debug"]
            files = tuple(values.pop("files") or ())
            options = with_terminal_user(Options(files=files, command=_TYPED_WORDS.get(), **shared))

            def work() -> Outcome:
                for key, duration in durations.items():
                    if values[key] is not None:
                        values[key] = duration.parse(values[key])
                options.lock_wait.timeout = values.pop("lock_timeout")
                with timeout_factor.override_timeout_factor(options.timeout_factor):
                    outcome = _run_subcommand(function, options, values, hints)
                return replace(outcome, text=make_printable(outcome.text, lines=True))  # it may quote nodes and clusters

            code = execute(options, work, _COMMAND_NAME.get() or name)
            if code:
                raise typer.Exit(code)

        parameters = [*own, *_build_shared_parameters(output=output)]
        command.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]
        command.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
        del command.__wrapped__  # Typer would look through it to the original signature
        app.command(name, **{"cls": ClusterCommand, **settings})(command)
        return command

    return register


def _refuse_file_as_cluster(name: str) -> None:
    if name.endswith(YAML_SUFFIXES):  # -c is the configuration in k3d and k0sctl
        raise click.UsageError("-c and --cluster take a cluster's name, not a file")


def _run_subcommand(function: Callable[..., Outcome], options: Options, values: dict[str, Any], hints: dict[str, Any]) -> Outcome:
    from sloth.runtime.lock_retry import retry_while_locked
    from sloth.runtime.prompt_for_override_flags import run_with_waivers
    from sloth.runtime.rerun_after_state_update import restart_after_catch_up
    from sloth.runtime.write_audit_log import run_logged

    def attempt(options: Options, /, **values: Any) -> Outcome:
        return restart_after_catch_up(lambda: retry_while_locked(options, lambda: function(options, **values)))

    # In an annotation, an option's first spelling is its `default`.
    declared = [(name, each) for name in values for each in getattr(hints.get(name), "__metadata__", ())]
    parameters = {str(each.default): name for name, each in declared if isinstance(each, typer.models.OptionInfo)}
    is_selected = options.files or options.env or options.cluster or values.get("kubeconfig")
    refuse_empty_targets(
        _EMPTY_TARGETS.get(),
        uses_data_dir=not options.state_dir and "--state-dir" not in list_ineffective_options(_COMMAND_NAME.get()),
        uses_kubeconfig="kubeconfig" in values and not is_selected,
    )
    if (options.env or options.files[1:]) and can_connect_to_nodes(_COMMAND_NAME.get()):
        from sloth.runtime.fetch_state import fetch_main_record

        fetch_main_record(options)
    if options.env and options.cluster:
        from sloth.runtime.spec_overlay_checks import refuse_other_cluster

        refuse_other_cluster(options)
    return run_logged(
        options, _COMMAND_NAME.get(), values, parameters, lambda: run_with_waivers(attempt, options, values, parameters)
    )


def _get_command_path(ctx: Any) -> tuple[str, ...]:
    return (*_get_command_path(ctx.parent), ctx.info_name) if ctx.parent else ()


class ClusterCommand(TyperCommand):
    """A command for one cluster. The cluster's name is an option, because most people work in the folder of its spec."""

    def parse_args(self, ctx: Any, args: list[str]) -> Any:
        """Parse the arguments. Raises Typer's UsageError: exit code 2."""
        _TYPED_WORDS.set((*_get_command_path(ctx), *args))
        _COMMAND_NAME.set(" ".join(_get_command_path(ctx)))
        own = args[: args.index("--")] if "--" in args else list(args)
        has_dashes, rest = "--" in args, super().parse_args(ctx, args)
        if not (has_dashes or ctx.resilient_parsing) and (misread := find_misread_option(self, own)):
            raise click.UsageError(f"{misread} is an option of sloth here; write the other program's options after `--`")
        _EMPTY_TARGETS.set(self._find_empty_targets(ctx, own))
        return rest

    def _find_empty_targets(self, ctx: Any, own: list[str]) -> tuple[str, ...]:
        """List the target options whose value is empty. Typer's parsed values hide this, because "" becomes the path `.`."""
        if not any(not word.strip() or word.rstrip().endswith("=") for word in own):
            return ()
        values, _, given = self.make_parser(ctx).parse_args(own)
        targets = TARGET_OPTIONS - list_ineffective_options(_COMMAND_NAME.get())
        names = []
        for parameter in given:
            value = values.get(parameter.name or "")
            words = value if isinstance(value, (list, tuple)) else [value]
            if not any(isinstance(word, str) and not word.strip() for word in words):
                continue
            if parameter.opts[0] in targets:
                names.append(parameter.opts[0])
            elif parameter.param_type_name == "argument" and "--cluster" in targets:
                names.append("an argument")
        return tuple(dict.fromkeys(names))

    def format_help(self, ctx: Any, formatter: Any) -> None:
        formatter.write(format_command_help(self, " ".join(_get_command_path(ctx))))


class Group(TyperGroup):
    """A group of commands, with sloth's layout of help."""

    def format_help(self, ctx: Any, formatter: Any) -> None:
        formatter.write(format_command_help(self, " ".join(_get_command_path(ctx))))


def take_spec_argument(values: dict[str, Any], key: str = "file") -> None:
    """Treat the positional spec argument as `--file`, so that hints also name the file. Raises Typer's UsageError."""
    path = values[key]
    if path is None:
        return
    if values["files"]:
        raise click.UsageError("a spec of several files needs --file before each, the base first")
    if not os.path.isfile(path) and re.fullmatch(r"\w[\w-]*", str(path)):
        raise click.UsageError(f"there is no file {path}")
    values.update({"files": [path], key: None})
