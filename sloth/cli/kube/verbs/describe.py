"""Implements `sloth kube describe`, which prints a readable description of objects with their events."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, verb
from sloth.cli.kube.report_changed_objects import Results, with_errors
from sloth.cli.kube.select_objects import Selected, Selection
from sloth.kube.faults import ApiError
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client

What = Annotated[
    list[str] | None, Argument("KIND [NAME]", "KIND, KIND NAME..., KIND/NAME... If no object has a name, it is a prefix.")
]
Events = Annotated[bool, Option("--show-events/--no-show-events", help="Show the events of each object (default).")]


@verb("describe", "sloth kube describe pod web-0", many=True)
def describe(target: KubeTarget, what: What = None, *, events: Events = True, selection: Selection) -> Outcome:
    """Describe objects: state, parts, related objects and events. Values of Secrets are not shown."""
    from sloth.kube.describing import describe_object

    now, results = datetime.now(UTC), Results(target)
    with target.client() as client:

        def describe_one(each: Selected) -> None:
            for name in _find_matching_names(client, each):
                results.lines.append(
                    describe_object.describe(client, each.resource, name, each.namespace or None, now=now, events=events)
                )

        hint = "sloth kube describe pod/web"
        results.for_each(selection.resolve(target, client, what or (), results, hint, whole_kind=True), describe_one)
    if not results.lines and not results.errors:
        target.say("No resources found")
    return with_errors(target, Outcome("KubeDescribe", text="\n\n\n".join(results.lines)), results.errors)


def _find_matching_names(client: Client, each: Selected) -> list[str]:
    """Return the object's name, or all names with that prefix if no such object exists or the name ends with `*`.

    Raises ApiError.
    """
    if each.listed or each.manifest:
        return [each.name]
    missing = None
    if not each.name.endswith("*"):
        try:
            return [each.get(client)["metadata"]["name"]]
        except ApiError as error:
            if error.status != 404:
                raise
            missing = error
    names = (item["metadata"]["name"] for item in client.each(each.resource, each.namespace or None))
    found = [name for name in names if name.startswith(each.name.removesuffix("*"))]
    if missing and not found:
        raise missing
    return found
