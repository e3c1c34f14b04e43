"""`sloth kube get --watch`: prints the existing objects and then every change, for one or several clusters."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from sloth.cli.kube.choose_output_renderer import TABLES, choose_renderer, is_verbatim_format, parse_custom_columns
from sloth.cli.kube.cluster_and_user_options import Clusters, KubeTarget
from sloth.cli.kube.formats import custom_columns
from sloth.cli.kube.formats.json_yaml import without_managed_fields
from sloth.cli.kube.formats.table_watch import TableWatch
from sloth.cli.kube.get_in_one_cluster import Part, Question, format_resource_kind, resolve_query_targets, sort_table_pages
from sloth.cli.kube.report_changed_objects import Results
from sloth.errors import SlothError, UsageError, raise_all
from sloth.kube import Client
from sloth.kube.plain_table import MIN_COLUMN_WIDTH, format_cell
from sloth.kube.selectors_patches_and_pages import Select
from sloth.kube.threads import alarm
from sloth.kube.watch import Deadline, Event, Follow, Relist, Watch
from sloth.kube.wire import JSON, SILENCE, TABLE, Object, Pause
from sloth.model.common_command_options import Outcome

TARGET_CLUSTER_ONLY = Clusters()  # none but the one that the target means


def watch_objects(
    target: KubeTarget,
    question: Question,
    clusters: Clusters = TARGET_CLUSTER_ONLY,
    *,
    only: bool = False,
    words: bool = False,
    stop: threading.Event | None = None,
) -> Outcome:
    """Print objects and their changes until Ctrl-C, --request-timeout or `stop`.

    `only` omits the existing objects, and `words` adds the event type.

    Raises SlothError.
    """
    _check_watch_options(question)
    stop = stop or threading.Event()
    out = Printer(question, words=words, clusters=clusters != TARGET_CLUSTER_ONLY)
    if clusters != TARGET_CLUSTER_ONLY:
        from sloth.cli.kube.multi_cluster import run_in_clusters
        from sloth.cli.kube.resolve_clusters_option import resolve_cluster_names

        names = resolve_cluster_names(target, clusters)
        return run_in_clusters(target, names, lambda each: _watch_cluster(each, question, out, only=only, stop=stop))
    return _watch_cluster(target, question, out, only=only, stop=stop)


def _check_watch_options(question: Question) -> None:
    if question.form not in TABLES:
        choose_renderer(question.form)  # a form that is none is said before anything is asked
    if question.subresource:
        raise UsageError("kube/watch-what", "a subresource cannot be watched", hint="leave --subresource out")


def _watch_cluster(target: KubeTarget, question: Question, out: Printer, *, only: bool, stop: threading.Event) -> Outcome:
    with target.client() as client:
        results = Results(target)
        parts = resolve_query_targets(client, question, target, results)
        raise_all("not everything can be watched", results.errors)
        if len(parts) != 1 or len(parts[0].named) > 1:
            raise UsageError(
                "kube/watch-what", "only one kind or one object can be watched at a time", hint="sloth kube get pods --watch"
            )
        [part] = parts
        if part.named and not question.missing_ok:
            client.get(part.resource, part.named[0], part.place or None)  # else a typo would be watched for ever
        machine, deadline = create_watch(client, part, question), Deadline(threading.Event())
        with alarm(deadline.end, stop, target.patience or None):
            for index, events in enumerate(stream_event_batches(client, machine, question, deadline)):
                if index or not only:
                    out.take(events, machine, target.label, sort="" if index else question.sort)
    return Outcome("")


def create_watch(client: Client, part: Part, question: Question) -> Watch:
    """Create the watch for the output format: a TableWatch for tables, otherwise a Watch of objects."""
    select = Select(fields=f"metadata.name={part.named[0]}") if part.named else question.select
    kind: Callable[..., Watch] = TableWatch if question.form in TABLES else Watch
    namespace = client.place(part.resource, part.place or question.namespace or None)
    return kind(part.resource, namespace, select, client.transport.policy)


def stream_event_batches(client: Client, machine: Watch, question: Question, deadline: Deadline) -> Iterator[list[Event]]:
    """Yield the existing objects as one batch, then each batch of changes until the deadline. Raises SlothError."""
    stop = deadline.ended
    while not stop.is_set():
        wanted = machine.plan()
        try:
            if isinstance(wanted, Pause):
                stop.wait(wanted.seconds)
            elif isinstance(wanted, Relist):
                yield _list_as_events(client, machine, question)
            else:
                yield from _stream_events(client, machine, wanted, deadline)
        except SlothError as error:
            if not stop.is_set():
                machine.failed(error)


def _list_as_events(client: Client, machine: Watch, question: Question) -> list[Event]:
    tables = isinstance(machine, TableWatch)
    query = (("includeObject", "Object"),) if tables and question.sort else ()
    items: list[Object] = []
    version = token = ""
    while True:
        page = client.page(
            machine.resource,
            machine.namespace,
            select=machine.select,
            limit=question.size,
            token=token,
            accept=TABLE if tables else JSON,
            query=query,
        )
        items += machine.rows(page.document) if isinstance(machine, TableWatch) else page.items
        version, token = version or page.version, page.token
        if not token:
            return machine.listed(items, version)


def _stream_events(client: Client, machine: Watch, wanted: Follow, deadline: Deadline) -> Iterator[list[Event]]:
    with client.transport.stream(wanted.request, SILENCE) as chunks:
        deadline.opened(chunks)
        for chunk in chunks:
            events = machine.feed(chunk)
            if events:
                yield events
            machine.check()
            if deadline.ended.is_set():
                return
    machine.ended()


@dataclass
class Printer:
    """Writes the watch events of one or several clusters to stdout. Columns can grow but never shrink."""

    question: Question
    words: bool = False
    clusters: bool = False
    widths: list[int] = field(default_factory=list)
    headed: bool = False
    written: bool = False
    lock: threading.Lock = field(default_factory=threading.Lock)

    def take(self, events: Sequence[Event], machine: Watch, cluster: str, *, sort: str = "") -> None:
        """Write the events to stdout. Raises UsageError if no object has the field to sort by."""
        if not events:
            return
        with self.lock:
            chosen = parse_custom_columns(self.question.form)
            if chosen is not None:
                rows = [custom_columns.format_row(chosen, each.object) for each in self._sort_events(events, sort)]
                self._print_rows(custom_columns.list_titles(chosen), rows, [each.type for each in events], cluster)
            elif isinstance(machine, TableWatch):
                self._print_rows(*self._build_table(events, machine, sort), [each.type for each in events], cluster)
            elif self.question.form == "name":
                self._print_names(events, machine, cluster)
            else:
                self._print_objects(events, cluster, sort)
            sys.stdout.flush()

    def _build_table(self, events: Sequence[Event], machine: TableWatch, sort: str) -> tuple[list[str], list[list[str]]]:
        question = self.question
        page = machine.page([each.object for each in events])
        (page,) = sort_table_pages([page], sort) if sort else [page]
        part = Part(machine.resource, (), pages=[page])
        rows = part.rows(question, several=False)
        return rows[0], rows[1:]

    def _print_rows(self, titles: list[str], rows: list[list[str]], types: Sequence[str], cluster: str) -> None:
        if self.words:
            titles = ["EVENT", *titles]
            rows = [[kind, *row] for kind, row in zip(types, rows, strict=True)]
        if self.clusters:
            titles, rows = ["CLUSTER", *titles], [[cluster, *row] for row in rows]
        head = self.question.head and not self.headed
        self.headed = True
        shown = [titles, *rows] if head else rows
        self.widths = [
            max(old, *(len(row[at]) for row in (titles, *rows)))
            for at, old in enumerate(self.widths or [MIN_COLUMN_WIDTH] * len(titles))
        ]
        for row in shown:
            cells = [cell.ljust(width) for cell, width in zip(row, self.widths, strict=False)]
            sys.stdout.write("   ".join(cells).rstrip() + "\n")

    def _print_names(self, events: Sequence[Event], machine: Watch, cluster: str) -> None:
        for each in events:
            line = f"{format_resource_kind(machine.resource)}/{format_cell(each.object['metadata']['name'])}"
            before = ([cluster] if self.clusters else []) + ([each.type] if self.words else [])
            sys.stdout.write("   ".join([*before, line]) + "\n")

    def _print_objects(self, events: Sequence[Event], cluster: str, sort: str) -> None:
        render = choose_renderer(self.question.form, strict=not self.question.missing_keys)
        for each in self._sort_events(events, sort):
            item = each.object if self.question.shows_managers else without_managed_fields(each.object)
            text = render([self._event_document(item, each.type, cluster)], True, True) if render else ""
            if self.question.form == "yaml" and self.written:
                sys.stdout.write("---\n")
            self.written = True
            sys.stdout.write(text if is_verbatim_format(self.question.form) else text.rstrip("\n") + "\n")

    def _sort_events(self, events: Sequence[Event], sort: str) -> Sequence[Event]:
        if not sort:
            return events
        from sloth.cli.kube.formats.sort_by import sort_by_field

        return sort_by_field(events, sort, lambda each: each.object)

    def _event_document(self, item: Object, kind: str, cluster: str) -> Any:
        if self.clusters:
            from sloth.cli.kube.multi_cluster import with_cluster_annotation

            item = with_cluster_annotation(cluster, item)
        return {"type": kind, "object": item} if self.words else item
