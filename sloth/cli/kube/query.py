"""`sloth kube get` in one cluster: what to ask, and the answer."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

import msgspec

from sloth.cli.kube.output import TABLES, exactly, is_exact, renderer
from sloth.cli.kube.target import KubeTarget
from sloth.errors import UsageError
from sloth.kube.api import EVERY, PAGE, Select
from sloth.kube.plain_table import aligned, cell
from sloth.kube.resource import EVERYWHERE, Resource
from sloth.kube.wire import JSON, TABLE, Object, Request, document
from sloth.model.options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client


class Question(msgspec.Struct, frozen=True):
    """What to ask, and the format of the answer. `namespace` is empty for that of the context, `*` for all.

    `columns`: labels that have a column each; `sort`: a JSONPath; `size`: objects a page, 0 for all at once; `managers`: whole
    objects with `managedFields`; `kinds`: the kind before each name, even if there is just one.
    """

    what: Sequence[str]
    namespace: str = ""
    select: Select = EVERY
    form: str = "text"
    head: bool = True
    files: Sequence[str] = ()
    columns: Sequence[str] = ()
    all_labels: bool = False
    sort: str = ""
    size: int = PAGE
    missing_ok: bool = False
    subresource: str = ""
    managers: bool = False
    kinds: bool = False


class Part(msgspec.Struct):
    """The objects of one kind: pages of its table, or whole objects. `place`: the namespace of the names."""

    resource: Resource
    named: Sequence[str]
    place: str = ""
    pages: list[Object] = msgspec.field(default_factory=list)
    items: list[Object] = msgspec.field(default_factory=list)

    def rows(self, question: Question, *, several: bool) -> list[list[str]]:
        """The table, titles first. With `several` kinds, the kind is before each name."""
        columns = next((page["columnDefinitions"] for page in self.pages if page.get("columnDefinitions")), ())
        shown = [at for at, column in enumerate(columns) if question.form == "wide" or not column.get("priority")]
        kind = f"{word(self.resource)}/" if shown and (several or question.kinds) else ""
        spaces = bool(question.namespace) and self.resource.namespaced
        labels = [each.rpartition("/")[2].upper() for each in question.columns] + ["LABELS"] * question.all_labels
        rows = [["NAMESPACE"] * spaces + [str(columns[at]["name"]).upper() for at in shown] + labels]
        for row in (row for page in self.pages for row in page.get("rows") or ()):
            meta = (row.get("object") or {}).get("metadata") or {}
            cells = [str(meta.get("namespace", ""))] * spaces + [cell(row["cells"][at]) for at in shown]
            if kind:
                cells[int(spaces)] = kind + cells[int(spaces)]
            rows.append(cells + (_labels(meta.get("labels") or {}, question) if labels else []))
        return rows


def _labels(there: dict[str, str], question: Question) -> list[str]:
    """Cells for the labels that have a column, and one for all of them."""
    whole = ",".join(f"{key}={value}" for key, value in sorted(there.items())) or "<none>"
    return [cell(there.get(each, "")) for each in question.columns] + [cell(whole)] * question.all_labels


class Answer(msgspec.Struct):
    """The answer of one cluster. `namespace` is the one that was asked for."""

    parts: list[Part]
    namespace: str

    @property
    def single(self) -> bool:
        """Whether it is about one object that was named."""
        return len(self.parts) == 1 and len(self.parts[0].named) == 1

    def items(self, question: Question) -> list[Object]:
        """All objects, without managedFields unless asked for. Raises UsageError if none has the field to sort by."""
        from sloth.cli.kube.formats.objects import without_managers

        found = [item for part in self.parts for item in part.items]
        if question.sort:
            from sloth.cli.kube.formats.ordering import ordered

            found = ordered(found, question.sort, lambda item: item)
        return found if question.managers else [without_managers(item) for item in found]

    def names(self, question: Question) -> list[str]:
        """`pod/web` and so on."""
        from sloth.cli.kube.formats.objects import names

        if question.sort and len(self.parts) == 1:
            return names(self.parts[0].resource, self.items(question)).splitlines()
        return [line for part in self.parts if part.items for line in names(part.resource, part.items).splitlines()]


def word(resource: Resource) -> str:
    """`pod`, `deployment.apps`: what stands before a name."""
    return f"{resource.singular or resource.kind.lower()}.{resource.group}".rstrip(".")


def rendered(question: Question, items: Sequence[Object], *, single: bool) -> Outcome:
    """Whole objects in the form that was asked for."""
    if single and not items:
        return Outcome("KubeGet")  # --ignore-not-found
    render = renderer(question.form)
    text = render(items, single, question.head) if render else ""
    return exactly("KubeGet", text) if is_exact(question.form) else Outcome("KubeGet", text=text)


def print_raw(target: KubeTarget, path: str, beside: Sequence[str] = ()) -> Outcome:
    """Print the response to a path, byte by byte. `beside`: other arguments, which are refused. Raises SlothError."""
    import sys
    from urllib.parse import parse_qsl

    if beside or not path.startswith("/"):
        raise UsageError("kube/raw-path", "--raw takes one path, without other arguments", hint="--raw /readyz?verbose")
    address, _, query = path.partition("?")
    request = Request("GET", address, tuple(parse_qsl(query, keep_blank_values=True)), what=f"get {address}")
    with target.client() as client, client.open(request) as chunks:
        for chunk in chunks:
            sys.stdout.buffer.write(chunk)
            sys.stdout.buffer.flush()
    return Outcome("")


def get_objects(target: KubeTarget, question: Question) -> Outcome:
    """The verb without its command line, in one cluster. Raises SlothError."""
    if question.form not in TABLES:
        renderer(question.form)  # a form that is none is said before anything is asked
    with target.client() as client:
        answer = ask(client, question, target)
    if question.form == "name":
        return Outcome("KubeGet", text="\n".join(answer.names(question)))
    if question.form not in TABLES:
        return rendered(question, answer.items(question), single=answer.single)
    tables = [part.rows(question, several=len(answer.parts) > 1) for part in answer.parts]
    texts = [aligned(rows if question.head else rows[1:]) for rows in tables if len(rows) > 1]
    if not texts and not question.missing_ok:
        place = "anywhere" if question.namespace else f"in namespace {answer.namespace}"
        target.say(f"nothing found {place}" if any(part.resource.namespaced for part in answer.parts) else "nothing found")
    return Outcome("KubeGet", text="\n\n".join(texts))


def ask(client: Client, question: Question, target: KubeTarget) -> Answer:
    """Ask one cluster. Raises SlothError."""
    parts = parts_of(client, question, target)
    tables = question.form in TABLES
    # What the server sends of each object with its table row. Without objects, a table is half as long.
    some = "Metadata" if question.namespace or question.columns or question.all_labels else "None"
    query = {"includeObject": "Object" if question.sort else some} if tables else {}
    for part in parts:
        if part.named:
            found = _named(client, part, question, query)
        elif tables:
            found = _pages(client, part.resource, question, query)
        else:
            select, size = question.select, question.size
            found = client.list(part.resource, question.namespace or None, labels=select.labels, fields=select.fields, limit=size)
        if tables:
            part.pages = sorted_pages(found, question.sort) if question.sort else found
        else:
            part.items = found
    return Answer(parts, client.namespace)


def parts_of(client: Client, question: Question, target: KubeTarget) -> list[Part]:
    """The kinds and names to ask one cluster for. Raises UsageError, KubernetesError."""
    if bool(question.what) == bool(question.files):
        raise UsageError("kube/target", "name a kind, or a file with --filename", hint="sloth kube get pods")
    if question.files:
        from sloth.cli.kube.sources import named_in

        parts = [Part(kind, [name], place) for kind, place, name in named_in(target, client, question.files)]
    else:
        parts = [Part(kind, names) for kind, names in targets(client, question.what)]
    named = any(part.named for part in parts)
    if question.namespace and named:
        raise UsageError("kube/no-namespace", "an object name does not go with --all-namespaces", hint="--namespace NAME")
    if question.select != EVERY and named:
        raise UsageError("kube/target", "use names or a selector, not both", hint="leave one of them out")
    if question.subresource and not named:
        raise UsageError("kube/target", "--subresource needs the name of an object", hint="fill in `sloth kube get KIND NAME`")
    return parts


def sorted_pages(pages: list[Object], path: str) -> list[Object]:
    """One page of all rows by that field of their objects. Raises UsageError."""
    from sloth.cli.kube.formats.ordering import ordered

    rows = ordered([row for page in pages for row in page.get("rows") or ()], path, lambda row: row["object"])
    return [{**page, "rows": rows} for page in pages[:1]]


def targets(client: Client, what: Sequence[str]) -> list[tuple[Resource, list[str]]]:
    """Kinds with names: `pods`, `pods a b`, `pod/a svc/b`, `pods,svc`, `all`. Raises UsageError."""
    if any("/" in word for word in what):
        if not all(word.count("/") == 1 for word in what):
            raise UsageError("kube/target", "KIND/NAME cannot be mixed with plain names", hint="sloth kube get pod/web svc/web")
        pairs: list[tuple[str, list[str]]] = []
        for kind, _, name in (word.partition("/") for word in what):
            if pairs and pairs[-1][0] == kind:
                pairs[-1][1].append(name)
            else:
                pairs.append((kind, [name]))
    else:
        pairs = [(kind, list(what[1:])) for kind in what[0].split(",") if kind]
    found: list[tuple[Resource, list[str]]] = []
    for kind, names in pairs:
        try:
            found.append((client.resource(kind), names))
        except UsageError:
            category = client.category(kind)
            if not category:
                raise
            found += [(each, names) for each in category]
    return found


def _named(client: Client, part: Part, question: Question, query: Mapping[str, str]) -> list[Object]:
    """Get objects by their names in parallel, each as a table or whole. Raises the ApiError of the first that fails."""
    resource, place = part.resource, client.place(part.resource, part.place or None)
    if place == EVERYWHERE:
        raise UsageError(
            "kube/no-namespace", f"a {resource.kind} needs a namespace: add --namespace NAME", hint="--namespace NAME"
        )
    accept, words = {"Accept": TABLE if query else JSON}, tuple(query.items())
    requests = [Request("GET", resource.path(place, name, question.subresource), words, accept) for name in part.named]
    answers = client.send_all(requests)
    return [
        document(answer, request)
        for answer, request in zip(answers, requests, strict=True)
        if not (question.missing_ok and answer.status == 404)
    ]


def _pages(client: Client, resource: Resource, question: Question, query: Mapping[str, str]) -> list[Object]:
    """The server's table of a kind, page by page. Raises ApiError."""
    select, limit = question.select, str(question.size or "")
    query = {**query, "labelSelector": select.labels, "fieldSelector": select.fields, "limit": limit}
    path, pages = resource.path(question.namespace or client.namespace), list[Object]()
    while True:
        words = tuple((key, value) for key, value in query.items() if value)
        pages.append(client.ask(Request("GET", path, words, {"Accept": TABLE})))
        query["continue"] = str((pages[-1].get("metadata") or {}).get("continue") or "")
        if not query["continue"]:
            return pages
