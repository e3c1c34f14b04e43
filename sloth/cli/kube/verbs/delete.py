"""`sloth kube delete`: objects by name, by selector or by file, and waiting until they are gone."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from functools import partial
from http import HTTPStatus
from typing import TYPE_CHECKING, Annotated, Literal

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, OptionGroup, verb
from sloth.cli.kube.durations import build_wait_option, parse_seconds, parse_whole_seconds
from sloth.cli.kube.report_changed_objects import Printing, Results, format_kind, name_of
from sloth.cli.kube.select_objects import Selected, Selection
from sloth.cli.kube.send_raw_api_request import Raw, send_raw
from sloth.cli.kube.write_options import ServerDryRun
from sloth.errors import SlothError, UsageError
from sloth.kube.faults import ApiError
from sloth.kube.losses import Write, find_all_losses
from sloth.kube.losses.find_api_request_losses import describe_unreadable
from sloth.kube.selectors_patches_and_pages import Propagation
from sloth.kube.threads import outcomes
from sloth.kube.well_known_annotations_kinds import KINDS_WITH_CONTENT
from sloth.kube.wire import Object
from sloth.kube.workloads.deleting import How, Target
from sloth.model import shared_cli_flag_names
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client

CONFIRM_ABOVE_COUNT = 10  # named objects above which a person is asked
_HINT = "fill in `sloth kube delete KIND NAME`"
PROPAGATION: dict[str, Propagation] = {"background": "Background", "foreground": "Foreground", "orphan": "Orphan"}

What = Annotated[list[str] | None, Argument("KIND/NAME", "KIND NAME..., KIND/NAME..., or KIND with --selector or --all.")]
Cascade = Annotated[
    Literal["background", "foreground", "orphan"],
    Option("--propagation", "--cascade", help="Delete owned objects after or before their owner, or keep them."),
]
Grace = Annotated[
    int,
    Option(
        "--grace-period",
        read=parse_whole_seconds,
        metavar="TIME",
        help="Time each pod has to terminate; 0 means 1 without --force.",
    ),
]


class Deleting(msgspec.Struct, OptionGroup, frozen=True):
    """How objects are deleted."""

    cascade: Cascade = "background"
    grace: Grace = -1
    now: Annotated[bool, Option("--now", help="Give pods one second to terminate.")] = False
    force: Annotated[bool, Option("--force", help="Delete pods without waiting for their containers to stop; asks first.")] = (
        False
    )
    uid: Annotated[str, Option("--uid", help="Only if the object has this UID.")] = ""
    version: Annotated[str, Option("--resource-version", help="Only if the object still has this resource version.")] = ""
    missing_ok: Annotated[bool | None, Option("--ignore-not-found", help="Exit 0 if the object does not exist.")] = None
    dry_run: ServerDryRun = "none"
    wait: Annotated[float | None, build_wait_option("all are gone")] = None
    timeout: Annotated[
        float, Option("--timeout", read=parse_seconds, metavar="TIME", help="Time limit for waiting: 60s, 5m.")
    ] = 0.0
    output: Annotated[Literal["text", "name"], Option("--output", "-o", help="Output format.")] = "text"
    interactive: Annotated[bool, Option("--interactive", "-i", help="List the objects and ask, however few they are.")] = False

    def how(self, *, by_selector: bool) -> How:
        """Return the options for the delete requests. Raises UsageError."""
        if (self.now and (self.grace >= 0 or self.force)) or (self.force and self.grace > 0):
            raise UsageError("kube/delete-what", "use only one of --now, --force and --grace-period", hint="leave the others out")
        grace = 0 if self.force else 1 if self.now else normalize_grace_period(self.grace)
        missing_ok = by_selector if self.missing_ok is None else self.missing_ok
        return How(PROPAGATION[self.cascade], grace, self.version, self.dry_run != "none", missing_ok)

    @property
    def seconds_to_wait(self) -> float:
        """How long to wait for the deletion. `--timeout` alone implies waiting, and `--wait=false` overrides it."""
        return 0.0 if self.wait == 0 or self.dry_run != "none" else self.timeout or self.wait or 0.0


def normalize_grace_period(given: int) -> int | None:
    """Return the grace period, or None for the default.

    Never return 0, with which the server would remove a pod while its containers still run.
    """
    return None if given < 0 else max(given, 1)


@verb("delete", "sloth kube delete deploy/web svc/web", "sloth kube delete pods -l app=web", many=True)
def delete(
    target: KubeTarget,
    what: What = None,
    *,
    selection: Selection,
    deleting: Deleting,
    raw: Raw = "",
    yes: Annotated[bool, Option(*shared_cli_flag_names.YES, help="Do not ask for confirmation.")] = False,
) -> Outcome:
    """Delete objects. Asks first for many objects, selectors and namespaces."""
    if raw:
        others = what or selection != Selection(selection.files) or deleting != Deleting()
        return send_raw(target, "DELETE", raw, selection.files, other_options=others)
    how = deleting.how(by_selector=selection.has_selector)
    _check_delete_options(what or (), selection, deleting)
    results = Results(target, Printing("name" if deleting.output == "name" else ""), deleting.dry_run)
    with target.client(warns=False) as client:
        found = selection.resolve(target, client, what or (), results, _HINT, only_one=bool(deleting.uid or deleting.version))
        warn_of_deletion(target, client, found, how.propagation, is_forced=how.grace == 0)
        if deleting.uid:
            found = [msgspec.structs.replace(each, listed={"metadata": {"uid": deleting.uid}}) for each in found]
        if not found:
            results.lines += [] if results.errors else ["No resources found"]
        elif deleting.interactive and not yes and not _confirm_interactively(target, found):
            results.lines.append("deletion is cancelled")
        else:
            question = _build_confirmation_question(
                found, by_selector=selection.has_selector and not selection.has_files, force=deleting.force
            )
            if question and not (yes or how.dry_run or deleting.interactive):
                target.confirm(question, "\n".join(str(Target(*each.place)) for each in found))
            delete_selected(client, found, how, results, deleting.seconds_to_wait)
    return results.outcome()


def warn_of_deletion(
    target: KubeTarget,
    client: Client,
    found: Sequence[Selected],
    propagation: Propagation,
    successors: Sequence[Object] = (),
    *,
    is_forced: bool = False,
) -> None:
    """Warn about the losses from deleting these objects together. `successors` are created to replace the objects."""
    writes = []
    answers = outcomes([partial(item.get, client) for item in found], SlothError)
    for index, (selected, live) in enumerate(zip(found, answers, strict=True)):
        if not isinstance(live, SlothError):
            successor = successors[index] if successors else None
            writes.append(Write("force-replace" if successor else "delete", live, successor, propagation, is_forced=is_forced))
        elif not isinstance(live, ApiError) or live.status not in (HTTPStatus.NOT_FOUND, HTTPStatus.UNAUTHORIZED):
            target.warn_of_loss(describe_unreadable(selected.resource.get_request(selected.namespace, selected.name)))
    for losses in client.run(find_all_losses(writes)):
        for loss in losses:
            target.warn_of_loss(loss)


def delete_selected(client: Client, found: Sequence[Selected], how: How, results: Results, wait: float) -> None:
    """Delete the objects in parallel, and wait up to `wait` seconds until they are gone. Failures go into `results`."""
    targets = [Target(*each.place, each.listed["metadata"]["uid"] if each.listed else "") for each in found]
    answers = outcomes([partial(client.delete_many, [each], how) for each in targets], ApiError)
    results.errors += [each for each in answers if isinstance(each, ApiError)]
    done = [each for answer in answers if not isinstance(answer, ApiError) for each in answer]
    for each in done:
        stub = Selected(each.resource, each.namespace, each.name).stub
        from_namespace = f" from {each.namespace} namespace" if each.namespace else ""
        results.add(stub, "")
        results.add_line(f'{format_kind(stub)} "{each.name}" {"force deleted" if how.grace == 0 else "deleted"}{from_namespace}')
    if wait:
        results.for_each([done], lambda gone: client.wait_deleted(gone, wait))


def _check_delete_options(what: Sequence[str], selection: Selection, deleting: Deleting) -> None:
    """Refuse contradictory options. Raises UsageError."""
    problems = {
        "name objects, or a file with --filename": selection.has_files == bool(what),
        "use --all or a selector, not both": selection.every and (selection.labels or selection.fields),
        "--all-namespaces needs --selector, --field-selector or --all": selection.everywhere and not selection.has_selector,
        "--uid and --resource-version need the name of one object": (deleting.uid or deleting.version)
        and (selection.has_files or selection.has_selector),
        f"no {''.join(what)} named: give a name, --selector or --all": len(what) == 1
        and "/" not in what[0]
        and not selection.has_selector,
    }
    for message, condition in problems.items():
        if condition:
            raise UsageError("kube/delete-what", message, hint=_HINT)


def _confirm_interactively(target: KubeTarget, found: Sequence[Selected]) -> bool:
    """Ask the confirmation question of --interactive. The answer may come from a pipe."""
    names = "\n".join(name_of(each.stub) for each in found)
    with target.once.lock:
        target.say(f"You are about to delete the following {len(found)} resource(s):\n{names}\nDo you want to continue? (y/N): ")
        return sys.stdin.readline().strip().lower() == "y"


def _build_confirmation_question(found: Sequence[Selected], *, by_selector: bool, force: bool) -> str:
    """Return the question that the user must confirm, or "" if no confirmation is needed."""
    if force:
        return f"delete {len(found)} objects without waiting? Their containers may keep running"
    full = [each for each in found if each.resource.kind in KINDS_WITH_CONTENT]
    if full:
        return f"delete {len(found)} objects, {len(full)} of them with everything in them?"
    return f"delete these {len(found)} objects?" if by_selector or len(found) > CONFIRM_ABOVE_COUNT else ""
