"""`sloth kube rollout`: shows the status and the revisions of workloads, and undoes, restarts or pauses rollouts."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import GROUPS, Argument, Option, verb
from sloth.cli.kube.durations import build_wait_option
from sloth.cli.kube.report_changed_objects import Printing, Results, name_of
from sloth.cli.kube.select_objects import Seconds, Selected, Selection
from sloth.cli.kube.validate_argument_values import refuse_if
from sloth.cli.kube.write_options import WriteOptions
from sloth.errors import KubernetesError
from sloth.kube.plain_table import align_columns, format_cell
from sloth.kube.wire import Object
from sloth.kube.workloads import revisions
from sloth.kube.workloads.rollout_status import format_status_line, unfinished_rollout_error
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client

What = Annotated[
    list[str] | None,
    Argument("KIND/NAME", "KIND NAME..., KIND/NAME..., or KIND for all: deployments, statefulsets, daemonsets."),
]
Number = Annotated[int, Option("--revision", help="Show the pod template of this revision.")]
Expected = Annotated[int, Option("--revision", help="Fail if the Deployment is at another revision.")]
To = Annotated[int, Option("--to-revision", help="Revision to restore. Default: the previous one.")]
Watch = Annotated[bool, Option("--watch/--no-watch", "-w", help="Wait until the rollout ends (default); --no-watch looks once.")]
Wait = Annotated[float, build_wait_option("it is rolled out")]
_HINT = "sloth kube rollout status deploy/web"

GROUPS["rollout"] = "Follow and control the rollouts of workloads."


@verb("rollout status", "sloth kube rollout status deploy/web", many=True)
def status(
    target: KubeTarget,
    what: What = None,
    *,
    timeout: Seconds = 300.0,
    watch: Watch = True,
    revision: Expected = 0,
    selection: Selection,
) -> Outcome:
    """Wait for a rollout to complete. Exit code 15: it failed or timed out."""
    results = Results(target)
    with target.client() as client:

        def report(each: Selected) -> None:
            _check_revision(client, each, revision)
            line = _wait_for_rollout(target, client, each, timeout if watch else None)
            _check_revision(client, each, revision)
            results.add_line(line)

        results.for_each(_select_workloads(target, client, what, selection, results), report)
    return results.outcome()


@verb("rollout history", "sloth kube rollout history deploy/web", many=True)
def history(target: KubeTarget, what: What = None, *, revision: Number = 0, selection: Selection, printing: Printing) -> Outcome:
    """List the revisions of a workload, or show one."""
    results = Results(target, printing)
    with target.client() as client:

        def report(each: Selected) -> None:
            found, name = client.rollout.history(each.resource, each.name, each.namespace), name_of(each.stub)
            found = [revisions.select_revision(found, revision, name)] if revision else found
            results.items += [one.kept_in for one in found]
            results.lines.append(_format_revision(name, found[0]) if revision else _format_revision_table(name, found))

        results.for_each(_select_workloads(target, client, what, selection, results), report)
    return results.outcome()


@verb("rollout undo", "sloth kube rollout undo deploy/web", many=True)
def undo(
    target: KubeTarget, what: What = None, *, to: To = 0, wait: Wait = 0.0, selection: Selection, writing: WriteOptions
) -> Outcome:
    """Roll back to the previous revision, or to a given one."""

    def act(client: Client, each: Selected, dry_run: bool) -> str:
        revision, changed = client.rollout.undo(each.resource, each.name, each.namespace, to=to, dry_run=dry_run)
        return "rolled back" if changed else f"skipped rollback (current template already matches revision {revision.number})"

    return _change_workloads(target, what, selection, writing, act, wait=wait)


@verb("rollout restart", "sloth kube rollout restart deploy/web", many=True)
def restart(target: KubeTarget, what: What = None, *, wait: Wait = 0.0, selection: Selection, writing: WriteOptions) -> Outcome:
    """Restart all pods of a workload, following its update strategy."""

    def act(client: Client, each: Selected, dry_run: bool) -> str:
        client.rollout.restart(each.resource, each.name, each.namespace, dry_run=dry_run)
        return "restarted"

    return _change_workloads(target, what, selection, writing, act, wait=wait)


@verb("rollout pause", "sloth kube rollout pause deploy/web", many=True)
def pause(target: KubeTarget, what: What = None, *, selection: Selection, writing: WriteOptions) -> Outcome:
    """Pause the rollout of a Deployment; changes wait until it is resumed."""

    def act(client: Client, each: Selected, dry_run: bool) -> str:
        return "paused" if client.rollout.pause(each.resource, each.name, each.namespace, dry_run=dry_run) else "already paused"

    return _change_workloads(target, what, selection, writing, act)


@verb("rollout resume", "sloth kube rollout resume deploy/web", many=True)
def resume(target: KubeTarget, what: What = None, *, selection: Selection, writing: WriteOptions) -> Outcome:
    """Resume the rollout of a Deployment."""

    def act(client: Client, each: Selected, dry_run: bool) -> str:
        changed = client.rollout.resume(each.resource, each.name, each.namespace, dry_run=dry_run)
        return "resumed" if changed else "already resumed"

    return _change_workloads(target, what, selection, writing, act)


def _select_workloads(
    target: KubeTarget, client: Client, what: list[str] | None, selection: Selection, results: Results
) -> list[Selected]:
    found = selection.resolve(target, client, what or (), results, _HINT, whole_kind=True)
    if not found and not results.errors:
        target.say("No resources found")
    return found


def _change_workloads(
    target: KubeTarget,
    what: list[str] | None,
    selection: Selection,
    writing: WriteOptions,
    act: Callable[[Client, Selected, bool], str],
    *,
    wait: float = 0.0,
) -> Outcome:
    """Call `act` for every selected object, then wait for each rollout. `act` returns the result to print."""
    results, dry_run = writing.results(target), writing.dry_run != "none"
    refuse_if({"a dry run has no object to print": dry_run and writing.form not in ("", "name")}, "leave --output out")
    changed: list[Selected] = []
    with writing.client(target) as client:

        def change_one(each: Selected) -> None:
            action = act(client, each, dry_run)
            item = client.get(each.resource, each.name, each.namespace) if writing.form else each.stub
            results.add(writing.record_change(target, client, item), action)
            changed.append(each)

        results.for_each(_select_workloads(target, client, what, selection, results), change_one)
        if wait and not dry_run:
            results.for_each(changed, lambda each: results.add_line(_wait_for_rollout(target, client, each, wait)))
    return results.outcome()


def _wait_for_rollout(target: KubeTarget, client: Client, each: Selected, timeout: float | None) -> str:
    """Wait for the rollout and return its status line. Raises KubernetesError on timeout.

    If `timeout` is None, the status is read once.
    """
    kind, namespace, name = each.place
    state = client.rollout.status(kind, name, namespace, seconds=timeout or 0, say=lambda text: target.say(format_cell(text)))
    item = client.get(kind, name, namespace)
    if timeout is not None and not state.done:
        raise unfinished_rollout_error(item, state, timeout, [])
    return format_status_line(item, state)


def _check_revision(client: Client, each: Selected, expected: int) -> None:
    """Raise KubernetesError if the latest revision is not `expected`, because another rollout has superseded it."""
    if not expected:
        return
    found = client.rollout.history(each.resource, each.name, each.namespace)
    running = max((one.number for one in found), default=0)
    if running != expected:
        name = name_of(each.stub)
        summary = f"{name} is at revision {running}, not {expected}"
        raise KubernetesError("kube/rollout-failed", summary, hint=f"sloth kube rollout history {name}")


def _format_revision(name: str, revision: revisions.Revision) -> str:
    from sloth.cli.kube.formats.json_yaml import format_documents

    return f"{name} with revision #{revision.number}\n{format_documents([revision.template], 'yaml', single=True)}"


def _format_revision_table(name: str, found: list[revisions.Revision]) -> str:
    rows = [["REVISION", "CURRENT", "IMAGES", "CHANGE-CAUSE"]]
    rows += [
        [str(each.number), "*" if each.current else "", _format_images(each.template), format_cell(each.cause or "<none>")]
        for each in found
    ]
    return f"{name}\n{align_columns(rows)}"


def _format_images(template: Object) -> str:
    return ",".join(format_cell(each.get("image", "")) for each in (template.get("spec") or {}).get("containers") or ())
