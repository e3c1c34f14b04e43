"""Implements `sloth app logs` and `sloth app exec`, and finds an application's pods from its name."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime

import msgspec

from sloth.addon_manager.definition import APP
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.applications.application import Application, list_applications
from sloth.applications.deploy_lock_and_history_store import read_journal
from sloth.applications.find_workloads_and_pods import CONTAINER
from sloth.applications.postgres import find_primary
from sloth.applications.render import COMPONENT, build_pod_selector
from sloth.cli.app.find_app_from_kubeconfig import NO_ACCESS, Access, choose_deployed_app, find_kube_target, list_deployed_apps
from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.verbs.exec import run_process
from sloth.cli.kube.verbs.logs import LogSelection, print_logs
from sloth.errors import UsageError
from sloth.kube.workloads.log_lines import LogOptions
from sloth.model.common_command_options import Options, Outcome
from sloth.model.text_formatting import format_age


def find_app(
    options: Options, before: Sequence[str], after: Sequence[str], verb: str, access: Access | None = None
) -> tuple[Application, list[str], KubeTarget]:
    """Return the application that the words before `--` name, the remaining words, and its namespace. Raises SlothError.

    Without `access`, the command needs the cluster's state.
    """
    name, *words = before or [""]
    target = find_kube_target(options, access) if access else None
    if target:
        apps, installed = list_deployed_apps(target, name), None
    else:
        from sloth.operations.addons.app_deploy_and_rollback import (
            choose_application,
            find_cluster,
        )  # a credential needs no engine

        loaded, record = find_cluster(options)
        apps, installed = list_applications(loaded.spec), record.addons if record else {}
        if verb == "psql" and (name or not apps):
            apps += [Application.from_entry(each) for each in loaded.spec.addons if each.enabled and each.use not in ("", APP)]
        target = KubeTarget(replace(options, cluster=loaded.spec.name))
    if verb in ("run", "exec") and not after and len(apps) == 1 and name not in ("", apps[0].name):
        name, words = "", list(before)  # `sloth app run bin/console`
    app = choose_deployed_app(apps, name) if installed is None else choose_application(apps, name, verb)
    if installed is not None and app.name not in installed:
        raise UsageError("addons/not-installed", f"{app.name} is not deployed", hint="sloth plan")
    if verb in ("run", "exec") and not (words or after):
        hint = f"sloth app run {app.name} -- sh" if verb == "run" else f"sloth app exec {app.name} -- sh"
        raise UsageError("usage/command-line", f"`sloth app {verb}` needs a command", hint=hint)
    return app, [*words, *after], msgspec.structs.replace(target, namespace=app.namespace)


def is_interactive() -> bool:
    """Return whether a command gets a terminal. That would change the line ends of output that goes to a file."""
    return bool(sys.stdin) and sys.stdin.isatty() and sys.stdout.isatty()


def print_app_logs(options: Options, name: str, process: str, wanted: LogOptions, access: Access, *, failed: bool) -> Outcome:
    """Print the logs of an application's pods, or the lines that a deploy has saved. Raises SlothError."""
    app, _, target = find_app(options, [name], (), "logs", access)
    components = app.components
    if process == "db" and app.database:
        with target.client() as client:
            primary = find_primary(client, app.database)
        return print_logs(target, LogSelection(primary.pod), wanted)
    _require_known_process(app, process, [*components, *(["db"] if app.database else [])], "logs")
    labels = build_pod_selector(app.name) | ({COMPONENT: components[process]} if process else {})
    selector = ",".join(f"{key}={value}" for key, value in labels.items())
    if failed or wanted.previous or wanted.since:
        with target.client() as client:
            pods, journal = client.list("pods", labels=selector), read_journal(app, client)
        if failed or (wanted.previous and not any(map(_has_restarted, pods))):
            lines, what = (journal.failed_log, "a failed deploy") if failed else (journal.previous_log, "the previous version")
            return _show_saved_log(app, process, lines, what, wanted.tail)
        started = (datetime.fromisoformat(pod["metadata"]["creationTimestamp"]).timestamp() for pod in pods)
        age = client.transport.read_clock() - min(started, default=0)
        if isinstance(wanted.since, float | int) and age < wanted.since:
            target.say(f"the logs reach back only {format_age(max(0, round(age)))}; for older lines, try `--previous`")
    is_mixed = not process and len(components) > 1
    return print_logs(
        target, LogSelection(labels=selector, prefix=is_mixed, ignore_errors=True), replace(wanted, container=CONTAINER)
    )


def _has_restarted(pod: Object) -> bool:
    return any(each["name"] == CONTAINER and each["restartCount"] for each in pod["status"].get("containerStatuses", ()))


def _show_saved_log(app: Application, process: str, lines: Sequence[str], what: str, tail: int | None) -> Outcome:
    """Return the log lines that a deploy saved before deleting the pods that wrote the lines."""
    if process:
        lines = [line for line in lines if line.startswith(f"[{app.get_deployment_name(process)}] ")]
    if not lines:
        raise UsageError("addons/no-previous", f"{app.name} has no saved log of {what}", hint=f"sloth app logs {app.name}")
    lines = lines if tail is None else lines[max(0, len(lines) - tail) :]
    return Outcome("AppLog", data={"app": app.name, "lines": list(lines)}, text="\n".join(lines))


def run_in_pod(
    options: Options, before: Sequence[str], after: Sequence[str], access: Access = NO_ACCESS, *, process: str
) -> Outcome:
    """Run a command in a running pod of the application. Raises SlothError."""
    app, command, target = find_app(options, before, after, "exec", access)
    _require_known_process(app, process, ["web", *app.workers], "exec")
    return run_attached(target, f"deployment/{app.get_deployment_name(process)}", CONTAINER, command)


def run_attached(target: KubeTarget, workload: str, container: str, command: Sequence[str]) -> Outcome:
    """Run a command in a pod of the workload, with this process's stdin and perhaps its terminal. Raises SlothError."""
    tty = is_interactive()
    return run_process(
        target, lambda client: client.start(workload, command, container=container, stdin=True, tty=tty), True, tty
    )


def _require_known_process(app: Application, process: str, known: Sequence[str], verb: str) -> None:
    if process and process not in known:
        summary, detail = f"{app.name} has no process `{process}`", f"it has: {', '.join(known)}"
        raise UsageError("usage/command-line", summary, detail=detail, hint=f"sloth help app {verb}")
