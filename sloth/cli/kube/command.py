"""Parses and runs `sloth kube …` without Typer, which takes longer to load than most subcommands take to run."""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import msgspec

from sloth.cli.kube.add_cluster_to_error_hints import add_cluster_to_hints, suggest_real_kubectl
from sloth.cli.kube.cluster_and_user_options import Clusters, Common, KubeTarget
from sloth.cli.kube.declare_subcommands import VERBS
from sloth.cli.kube.help import format_subcommand_help, handle_missing_subcommand
from sloth.cli.kube.parser import Parser
from sloth.cli.kube.subcommand_lookup import find
from sloth.errors import KubernetesError, ManyErrors, SlothError, UsageError
from sloth.model.common_command_options import Options, Outcome
from sloth.model.secret import MASK
from sloth.runtime.execute_and_print_outcome import execute
from sloth.runtime.refuse_empty_option_values import TARGET_OPTIONS, refuse_empty_targets
from sloth.runtime.terminal_prompts_and_progress import say, with_terminal_user

SECRET_OPTIONS = ("--token", "--password", "--docker-password", "--from-literal", "--helm-set")  # whatever their values are
_READING_VERBS = frozenset({
    "api-resources", "api-versions", "apply view-last-applied", "can-i", "cluster-info", "describe", "diff", "events", "explain",
    "get", "logs", "rollout history", "rollout status", "top", "version", "wait", "whoami",
    "config current-context", "config get-clusters", "config get-contexts", "config get-users", "config view",
})  # fmt: skip


def run(words: Sequence[str]) -> int:
    """Run the subcommand that `words` names, and return the exit code."""
    try:
        name, rest = find([*words[1:], "--help"] if [*words[:1]] == ["help"] else words)
        if name not in VERBS:
            return handle_missing_subcommand(name, rest)
        parser = Parser(VERBS[name])
        values = parser.read(rest, say)
    except UsageError as error:
        from sloth.runtime.show_errors import report_error

        suggest_real_kubectl(error, words)
        return report_error(error, Options(no_color="--no-color" in words))
    if values is None:
        sys.stdout.write(format_subcommand_help(parser))
        return 0
    common = msgspec.structs.asdict(Common(**parser.bound(Common, values)))
    options = with_terminal_user(Options(**common | {"env": parser.overlay or common["env"]}))
    target = KubeTarget(options, **parser.bound(KubeTarget, values))
    if values.get("--record"):
        target.once.command_line = _redact_command_line(words)
    work = partial(_run_verb, parser, values, target, words)
    if target.strict_warnings:
        work = partial(_fail_on_warnings, target, work)
    if target.metrics:
        work = partial(_run_with_metrics, target, target.metrics, work)
    return execute(target.options, work, f"kube {name}")


def _run_verb(parser: Parser, values: dict[str, Any], target: KubeTarget, words: Sequence[str]) -> Outcome:
    """Run the subcommand in one or several clusters. The hints of failures name the cluster. Raises SlothError, ManyErrors."""
    verb = parser.verb
    _refuse_empty_target(parser, target)
    if target.options.env:
        from sloth.runtime.fetch_state import fetch_main_record
        from sloth.runtime.spec_overlay_checks import refuse_other_cluster

        fetch_main_record(target.options)
        if target.options.cluster:
            refuse_other_cluster(target.options)
    try:
        given = parser.bound(verb.function, values)  # here, where a wrong value is reported as every other failure
        if not verb.many or {"--clusters", "--all-clusters"}.isdisjoint(values):
            return verb.function(target, **given)
        from sloth.cli.kube.multi_cluster import run_in_clusters
        from sloth.cli.kube.resolve_clusters_option import resolve_cluster_names

        names = resolve_cluster_names(target, Clusters(**parser.bound(Clusters, values)))
        return run_in_clusters(target, names, lambda each: verb.function(each, **given))
    except (SlothError, ManyErrors) as error:
        add_cluster_to_hints(target, error)
        suggest_real_kubectl(error, words)
        raise


def _refuse_empty_target(parser: Parser, target: KubeTarget) -> None:
    """Raise UsageError for an empty target, except where kubectl gives the empty value a harmless meaning."""
    name, options = parser.verb.name, target.options
    if name in _READING_VERBS:
        return
    empty = sorted(TARGET_OPTIONS.intersection(parser.empty_options)) + ["an argument"] * parser.has_empty_argument
    if name.startswith("config "):  # `config set-context --namespace ""` clears a setting
        empty = [option for option in empty if option == "--kubeconfig"]
    is_selected = options.cluster or options.env or target.kubeconfig or target.login.server
    refuse_empty_targets(empty, uses_data_dir=not options.state_dir, uses_kubeconfig=not is_selected)


def _redact_command_line(words: Sequence[str]) -> str:
    """Return the command line for --record without secrets, because everybody who may read the object can read the annotation."""
    from sloth.model.redaction import redact_document

    shown = []
    for before, word in zip(["", *words], words, strict=False):
        name = word.partition("=")[0]
        shown.append(MASK if before in SECRET_OPTIONS else f"{name}={MASK}" if name in SECRET_OPTIONS and name != word else word)
    return " ".join(["sloth", "kube", *redact_document(shown)])


def _fail_on_warnings(target: KubeTarget, work: Callable[[], Outcome]) -> Outcome:
    from sloth.cli.kube.report_changed_objects import with_errors

    outcome, warnings = work(), sorted(target.once.warnings)
    if not warnings or outcome.exit:
        return outcome
    summary = "the server has warned, and --warnings-as-errors is set; changes were made all the same"
    error = KubernetesError("kube/warnings", summary, detail="\n".join(warnings), hint="correct what the warnings name")
    return with_errors(target, outcome, [error])


def _run_with_metrics(target: KubeTarget, path: Path, work: Callable[[], Outcome]) -> Outcome:
    """Run `work` and write its request metrics to `path`, even if it fails. Raises the errors of `work`, and StateError."""
    from sloth.files.atomic_write import explain_write_errors, replace_file
    from sloth.kube.telemetry.metrics import Metrics

    target.once.metrics = Metrics()
    try:
        return work()
    finally:
        with explain_write_errors(path.absolute().parent):
            replace_file(path.absolute(), target.once.metrics.text().encode())
