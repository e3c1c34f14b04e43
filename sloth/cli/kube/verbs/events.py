"""Implements `sloth kube events`, which lists or follows the cluster's events."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Option, verb
from sloth.cli.kube.formats.json_yaml import without_managed_fields
from sloth.cli.kube.report_changed_objects import Printing
from sloth.cli.kube.validate_argument_values import refuse_if, split_commas
from sloth.errors import UsageError
from sloth.model.common_command_options import Outcome
from sloth.runtime.execute_and_print_outcome import show_outcome

if TYPE_CHECKING:
    import threading

    from sloth.kube import Client
    from sloth.kube.wire import Object
    from sloth.kube.workloads.filter_and_format_events import EventSubject

For = Annotated[str, Option("--for", help="Events of this object only: KIND/NAME.")]
Types = Annotated[list[str] | None, Option("--types", help="Events of these types only: Warning, or Normal,Warning.")]
Watch = Annotated[bool, Option("--watch", "-w", help="Keep following until Ctrl-C.")]
Everywhere = Annotated[bool, Option("--all-namespaces", "-A", help="In all namespaces.")]
NoHead = Annotated[bool, Option("--no-headers", help="Omit the header row.")]


@verb("events", "sloth kube events --for pod/web-0", "sloth kube events -A --types Warning", many=True)
def events(
    target: KubeTarget,
    *,
    about: For = "",
    types: Types = None,
    watch: Watch = False,
    everywhere: Everywhere = False,
    no_headers: NoHead = False,
    printing: Printing,
) -> Outcome:
    """Show events, latest last."""
    names = [each.strip() for each in split_commas(types)]
    refuse_if(
        {f"`{name}` is not a type of events": name.lower() not in ("normal", "warning") for name in names}, "--types Warning"
    )
    wanted = EventQuery(about, names, "*" if everywhere else "", printing, not no_headers)
    return follow_events(target, wanted) if watch else show_events(target, wanted)


@dataclass(frozen=True)
class EventQuery:
    """The events to show, and the output format. `about` is KIND/NAME.

    `namespace` is empty for the context's namespace, or `*` for all namespaces.
    """

    about: str = ""
    types: Sequence[str] = ()
    namespace: str = ""
    printing: Printing = field(default_factory=Printing)
    head: bool = True


def show_events(target: KubeTarget, wanted: EventQuery) -> Outcome:
    """List the selected events once, for `sloth kube events`. Raises SlothError."""
    from sloth.cli.kube.multi_cluster import build_table_outcome

    with target.client() as client:
        found = _list_events(client, wanted, _resolve_involved_object(client, wanted))
    if wanted.printing.form.startswith(("name", "custom-columns")):
        return wanted.printing.render(found)
    if wanted.printing.form:
        hide = wanted.printing.form in ("json", "yaml") and not wanted.printing.managers
        items = [without_managed_fields(each) for each in found] if hide else found
        return wanted.printing.render([{"apiVersion": "v1", "kind": "EventList", "metadata": {}, "items": items}])
    if not found:
        target.say("no events")
    return (
        build_table_outcome("KubeEvents", build_event_rows(found, wanted.namespace), head=wanted.head) if found else Outcome("")
    )


def _resolve_involved_object(client: Client, wanted: EventQuery) -> EventSubject | None:
    from sloth.kube.workloads.filter_and_format_events import EventSubject

    if not wanted.about:
        return None
    kind, slash, name = wanted.about.partition("/")
    if not slash or not name:
        raise UsageError("kube/target", "--for takes one object", hint="sloth kube events --for pod/web")
    return EventSubject(client.resource(kind), name)


def _list_events(client: Client, wanted: EventQuery, about: EventSubject | None) -> list[Object]:
    if about is None:
        return client.events(wanted.namespace or None, types=wanted.types)
    return client.events(wanted.namespace or None, kind=about.resource, name=about.name, types=wanted.types)


def build_event_rows(found: Sequence[Object], namespace: str) -> list[list[str]]:
    """The events as a table, titles first."""
    from datetime import UTC, datetime

    from sloth.kube.plain_table import format_cell
    from sloth.kube.workloads.filter_and_format_events import EVENT_COLUMNS, format_event_row

    now, spaces = datetime.now(UTC), bool(namespace)
    return [(["NAMESPACE"] if spaces else []) + EVENT_COLUMNS] + [
        [format_cell(word) for word in format_event_row(each, now, namespaces=spaces)] for each in found
    ]


def follow_events(target: KubeTarget, wanted: EventQuery, stop: threading.Event | None = None) -> Outcome:
    """Print the existing events, then each new event as it arrives, until Ctrl-C or `stop`. Raises SlothError."""
    from sloth.kube.workloads.filter_and_format_events import wanted as of_types

    with target.client() as client:
        about = _resolve_involved_object(client, wanted)
        found = _list_events(client, wanted, about)
        _print_events(target, wanted, found, head=wanted.head)
        seen = {(each["metadata"]["uid"], each["metadata"]["resourceVersion"]) for each in found}
        namespace = "*" if about and not about.resource.namespaced else wanted.namespace or None
        for event in client.watch(
            "events", namespace, fields=about.fields() if about else "", stop=stop, seconds=target.patience or None
        ):
            meta = event.object["metadata"]
            known = (meta["uid"], meta["resourceVersion"]) in seen
            if event.type != "DELETED" and not known and of_types(event.object, wanted.types):
                _print_events(target, wanted, [event.object], head=False)
    return Outcome("")


def _print_events(target: KubeTarget, wanted: EventQuery, found: Sequence[Object], *, head: bool) -> None:
    """Print events under a lock, so that the lines of several clusters do not interleave."""
    import sys

    from sloth.kube.plain_table import align_columns

    if wanted.printing.form:
        with target.once.lock:
            for each in found:
                sys.stdout.write("---\n" if wanted.printing.form == "yaml" else "")
                show_outcome(target.options, wanted.printing.render([each]))
            sys.stdout.flush()
        return
    rows = build_event_rows(found, wanted.namespace)
    if target.label:
        rows = [["CLUSTER", *rows[0]], *([target.label, *row] for row in rows[1:])]
    with target.once.lock:
        if found:
            sys.stdout.write(align_columns(rows if head else rows[1:]) + "\n")
            sys.stdout.flush()
