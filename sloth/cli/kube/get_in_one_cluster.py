"""Implements `sloth kube get` in one cluster: the query and its result."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from sloth.cli.kube.choose_output_renderer import TABLES, build_verbatim_outcome, choose_renderer, is_verbatim_format
from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.report_changed_objects import Results, name_of, with_errors
from sloth.cli.kube.select_objects import Selection, parse_targets
from sloth.errors import SlothError, UsageError
from sloth.kube.faults import ApiError
from sloth.kube.plain_table import align_columns, format_cell
from sloth.kube.resource import EVERYWHERE, Resource
from sloth.kube.selectors_patches_and_pages import EVERY, PAGE, Select
from sloth.kube.wire import JSON, TABLE, Object, Request, document
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client


class Question(msgspec.Struct, frozen=True):
    """The objects to get, and the output format. `namespace` is empty for the context's namespace, or `*` for all.

    `columns` lists the labels that get their own column. `sort` is a JSONPath. `size` is the number of objects per page, or 0 for
    all at once. `managers` keeps `managedFields` in whole objects. `kinds` prints the kind before each name, even if there is
    only one kind.
    """

    what: Sequence[str]
    namespace: str = ""
    select: Select = EVERY
    form: str = "text"
    head: bool = True
    files: Selection | None = None
    columns: Sequence[str] = ()
    all_labels: bool = False
    sort: str = ""
    size: int = PAGE
    missing_ok: bool = False
    subresource: str = ""
    managers: bool = False
    kinds: bool = False
    missing_keys: bool = True

    @property
    def shows_managers(self) -> bool:
        return self.managers or self.form not in ("json", "yaml")


class Part(msgspec.Struct):
    """The objects of one kind, as pages of a table or as full objects. `place` is the namespace of the named objects."""

    resource: Resource
    named: Sequence[str]
    place: str = ""
    pages: list[Object] = msgspec.field(default_factory=list)
    items: list[Object] = msgspec.field(default_factory=list)
    of_many: bool = False
    """Named by a folder or by several files, whose output is a List however many objects they hold."""

    def rows(self, question: Question, *, several: bool) -> list[list[str]]:
        """Return the table's rows, titles first. With `several` kinds, each name is prefixed with the kind."""
        columns = next((page["columnDefinitions"] for page in self.pages if page.get("columnDefinitions")), ())
        shown = [at for at, column in enumerate(columns) if question.form == "wide" or not column.get("priority")]
        kind = f"{format_resource_kind(self.resource)}/" if shown and (several or question.kinds) else ""
        spaces = bool(question.namespace) and self.resource.namespaced
        labels = [each.rpartition("/")[2].upper() for each in question.columns] + ["LABELS"] * question.all_labels
        rows = [["NAMESPACE"] * spaces + [str(columns[at]["name"]).upper() for at in shown] + labels]
        for row in (row for page in self.pages for row in page.get("rows") or ()):
            meta = (row.get("object") or {}).get("metadata") or {}
            cells = [str(meta.get("namespace", ""))] * spaces + [format_cell(row["cells"][at]) for at in shown]
            if kind:
                cells[int(spaces)] = kind + cells[int(spaces)]
            rows.append(cells + (_format_label_cells(meta.get("labels") or {}, question) if labels else []))
        return rows


def _format_label_cells(there: dict[str, str], question: Question) -> list[str]:
    """Return a cell for each label that has its own column, and one cell with all labels if that was requested."""
    whole = ",".join(f"{key}={value}" for key, value in sorted(there.items())) or "<none>"
    return [format_cell(there.get(each, "")) for each in question.columns] + [format_cell(whole)] * question.all_labels


class Answer(msgspec.Struct):
    """The result of a query in one cluster. `namespace` is the namespace that was queried."""

    parts: list[Part]
    namespace: str
    errors: list[SlothError] = msgspec.field(default_factory=list)

    @property
    def single(self) -> bool:
        """Whether the query named exactly one object."""
        return len(self.parts) == 1 and len(self.parts[0].named) == 1 and not self.parts[0].of_many

    def items(self, question: Question) -> list[Object]:
        """Return all objects. JSON and YAML hide managedFields. Raises UsageError if no object has the field to sort by."""
        from sloth.cli.kube.formats.json_yaml import without_managed_fields

        found = [item for part in self.parts for item in part.items]
        if question.sort:
            from sloth.cli.kube.formats.sort_by import sort_by_field

            found = sort_by_field(found, question.sort, lambda item: item)
        return found if question.shows_managers else [without_managed_fields(item) for item in found]

    def names(self, question: Question) -> list[str]:
        """Return the objects' names with their kinds, such as `pod/web`."""
        return [format_cell(name_of(item)) for item in self.items(question)]


def format_resource_kind(resource: Resource) -> str:
    """Return the kind as it precedes a name, such as `pod` or `deployment.apps`."""
    return f"{resource.kind.lower()}.{resource.group}".rstrip(".")


def render_objects(question: Question, items: Sequence[Object], *, single: bool) -> Outcome:
    """Render full objects in the requested output format."""
    if not items and (single or question.missing_ok):
        return Outcome("KubeGet")
    render = choose_renderer(question.form, strict=not question.missing_keys)
    text = render(items, single, question.head) if render else ""
    return build_verbatim_outcome("KubeGet", text) if is_verbatim_format(question.form) else Outcome("KubeGet", text=text)


def get_objects(target: KubeTarget, question: Question) -> Outcome:
    """Run `sloth kube get` in one cluster, from an already parsed query. Raises SlothError."""
    if question.form not in TABLES:
        choose_renderer(question.form)  # a form that is none is said before anything is asked
    with target.client() as client:
        answer = query_cluster(client, question, target)
    return with_errors(target, _format_result(target, question, answer), answer.errors)


def _format_result(target: KubeTarget, question: Question, answer: Answer) -> Outcome:
    if question.form == "name":
        return Outcome("KubeGet", text="\n".join(answer.names(question)))
    if question.form not in TABLES:
        return render_objects(question, answer.items(question), single=answer.single)
    tables = [part.rows(question, several=len(answer.parts) > 1) for part in answer.parts]
    texts = [align_columns(rows if question.head else rows[1:]) for rows in tables if len(rows) > 1]
    if not (texts or question.missing_ok or answer.errors):
        in_one = not question.namespace and any(part.resource.namespaced for part in answer.parts)
        in_namespace = f" in {answer.namespace} namespace." if in_one else ""
        target.say(f"No resources found{in_namespace}")
    return Outcome("KubeGet", text="\n\n".join(texts))


def query_cluster(client: Client, question: Question, target: KubeTarget) -> Answer:
    """Query one cluster. Errors for single objects, or for one of several kinds, are part of the result. Raises SlothError."""
    results = Results(target)
    parts = resolve_query_targets(client, question, target, results)
    tables = question.form in TABLES
    # What the server sends of each object with its table row. Without objects, a table is half as long.
    some = "Metadata" if question.namespace or question.columns or question.all_labels else "None"
    query = {"includeObject": "Object" if question.sort else some} if tables else {}
    for part in parts:
        try:
            found = (
                _get_named_objects(client, part, question, query, results)
                if part.named
                else _list_objects(client, part, question, query)
            )
        except ApiError as error:
            if len(parts) == 1:
                raise
            results.errors.append(error)
        else:
            (part.pages if tables else part.items).extend(found)
    parts = _join_tables(parts) if tables else parts
    for part in parts if tables and question.sort else ():
        part.pages = sort_table_pages(part.pages, question.sort)
    return Answer(parts, client.namespace, results.errors)


def _list_objects(client: Client, part: Part, question: Question, query: Mapping[str, str]) -> list[Object]:
    if query:
        return _fetch_table_pages(client, part.resource, question, query)
    select = question.select
    return client.list(part.resource, question.namespace or None, labels=select.labels, fields=select.fields, limit=question.size)


def _join_tables(parts: Sequence[Part]) -> list[Part]:
    """Merge adjacent parts of the same kind into one table."""
    joined: list[Part] = []
    for part in parts:
        if joined and joined[-1].resource.full_name == part.resource.full_name:
            joined[-1].pages += part.pages
        else:
            joined.append(part)
    return joined


def resolve_query_targets(client: Client, question: Question, target: KubeTarget, results: Results) -> list[Part]:
    """Resolve the query to the kinds and names to request from one cluster. Raises UsageError, KubernetesError."""
    if bool(question.what) == bool(question.files):
        raise UsageError("kube/target", "name a kind, or a file with --filename", hint="sloth kube get pods")
    if question.files:
        names = question.files.files or ()
        many = len(names) != 1 or Path(names[0]).is_dir()
        selected = question.files.resolve(target, client, (), results, "sloth kube get pods")
        return [Part(each.resource, [each.name], each.namespace, of_many=many) for each in selected]
    parts = [Part(kind, names) for kind, names in parse_targets(client, question.what)]
    named = any(part.named for part in parts)
    if question.namespace and any(part.named and part.resource.namespaced for part in parts):
        raise UsageError("kube/no-namespace", "an object name does not go with --all-namespaces", hint="--namespace NAME")
    if question.select != EVERY and named:
        raise UsageError("kube/target", "use names or a selector, not both", hint="leave one of them out")
    if question.subresource and not named:
        raise UsageError("kube/target", "--subresource needs the name of an object", hint="fill in `sloth kube get KIND NAME`")
    return parts


def sort_table_pages(pages: list[Object], path: str) -> list[Object]:
    """Merge the pages into one page, with the rows sorted by the field `path` of their objects. Raises UsageError."""
    from sloth.cli.kube.formats.sort_by import sort_by_field

    rows = sort_by_field([row for page in pages for row in page.get("rows") or ()], path, lambda row: row["object"])
    return [{**page, "rows": rows} for page in pages[:1]]


def _get_named_objects(
    client: Client, part: Part, question: Question, query: Mapping[str, str], results: Results
) -> list[Object]:
    """Get objects by their names in parallel, each as a table or whole. Failures go into `results`."""
    resource, namespace = part.resource, client.place(part.resource, part.place or None)
    if namespace == EVERYWHERE:
        raise UsageError(
            "kube/no-namespace", f"a {resource.kind} needs a namespace: add --namespace NAME", hint="--namespace NAME"
        )
    accept, words = {"Accept": TABLE if query else JSON}, tuple(query.items())
    requests = [Request("GET", resource.path(namespace, name, question.subresource), words, accept) for name in part.named]
    answers = [
        each
        for each in zip(client.send_all(requests), requests, strict=True)
        if not (question.missing_ok and each[0].status == 404)
    ]
    found: list[Object] = []
    results.for_each(answers, lambda each: found.append(document(*each)))
    return found


def _fetch_table_pages(client: Client, resource: Resource, question: Question, query: Mapping[str, str]) -> list[Object]:
    """The server's table of a kind, page by page. Raises ApiError."""
    query = {**query, **dict(question.select.query(question.size))}
    path, pages = resource.path(question.namespace or client.namespace), list[Object]()
    while True:
        words = tuple((key, value) for key, value in query.items() if value)
        pages.append(client.ask(Request("GET", path, words, {"Accept": TABLE})))
        query["continue"] = str((pages[-1].get("metadata") or {}).get("continue") or "")
        if not query["continue"]:
            return pages
