"""`sloth kube get`: shows objects of one or several clusters, as tables or in full."""

from __future__ import annotations

from typing import Annotated

from sloth.cli.kube.choose_output_renderer import TABLES
from sloth.cli.kube.cluster_and_user_options import Clusters, KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, parse_non_negative_int, verb
from sloth.cli.kube.get_in_one_cluster import Question, get_objects
from sloth.cli.kube.report_changed_objects import MissingKeys, output_format
from sloth.cli.kube.select_objects import Filenames, Selection
from sloth.cli.kube.send_raw_api_request import send_raw
from sloth.cli.kube.validate_argument_values import refuse_if, split_commas
from sloth.kube.selectors_patches_and_pages import Select
from sloth.model.common_command_options import Outcome

What = Annotated[
    list[str] | None, Argument("KIND [NAME]", "KIND, KIND NAME..., KIND/NAME..., KIND,KIND or a category such as all.")
]
Everywhere = Annotated[bool, Option("--all-namespaces", "-A", help="In all namespaces.")]
Labels = Annotated[str, Option("--selector", "-l", help="Label selector: app=web,tier!=db.")]
Fields = Annotated[str, Option("--field-selector", help="Field selector: status.phase=Running.")]
FORMS = "text, wide, name, json, yaml, jsonpath=TEMPLATE, go-template=TEMPLATE, custom-columns=TITLE:PATH, or *-file=FILE"
Form = Annotated[str, Option("--output", "-o", help=f"Output format: {FORMS}.")]
Template = Annotated[
    str, Option("--template", metavar="TEMPLATE", help="The template for -o go-template, which may be left out then.")
]
NoHead = Annotated[bool, Option("--no-headers", help="Omit the header row.")]
Watch = Annotated[bool, Option("--watch", "-w", help="Keep watching for changes until Ctrl-C.")]
WatchOnly = Annotated[bool, Option("--watch-only", help="Watch for changes without listing first, until Ctrl-C.")]
Words = Annotated[bool, Option("--output-watch-events", help="Show the event type (ADDED, MODIFIED, DELETED).")]
Sort = Annotated[str, Option("--sort-by", help="Sort by this field: .metadata.creationTimestamp")]
Columns = Annotated[list[str] | None, Option("--label-columns", "-L", help="Show these labels as columns: a,b; repeatable.")]
AllLabels = Annotated[bool, Option("--show-labels", help="Show all labels in a column.")]
Chunk = Annotated[
    int, Option("--chunk-size", read=parse_non_negative_int, metavar="NUMBER", help="Objects per request; 0 for all at once.")
]
MissingOk = Annotated[bool, Option("--ignore-not-found", help="Exit 0 if the object does not exist.")]
Part = Annotated[str, Option("--subresource", help="Subresource of the object: status, scale.")]
Managers = Annotated[bool, Option("--show-managed-fields", help="Include managedFields in whole objects.")]
Kinds = Annotated[bool, Option("--show-kind", help="Show the kind before each name.")]
Raw = Annotated[str, Option("--raw", help="Print the server's response to this path: /readyz?verbose")]
_HINT = "sloth kube get --help"


@verb("get", "sloth kube get pods -A -o wide", "sloth kube get deploy web -o yaml", "sloth kube get pods -l app=web --watch")
def get(
    target: KubeTarget,
    what: What = None,
    *,
    files: Filenames,
    everywhere: Everywhere = False,
    labels: Labels = "",
    fields: Fields = "",
    output: Form = "text",
    template: Template = "",
    missing_keys: MissingKeys = True,
    watch: Watch = False,
    watch_only: WatchOnly = False,
    watch_words: Words = False,
    sort: Sort = "",
    columns: Columns = None,
    all_labels: AllLabels = False,
    kinds: Kinds = False,
    no_headers: NoHead = False,
    missing_ok: MissingOk = False,
    part: Part = "",
    managers: Managers = False,
    chunk: Chunk = 500,
    raw: Raw = "",
    clusters: Clusters,
) -> Outcome:
    """Show objects as a table, or whole as YAML or JSON."""
    output = output_format(output, template) or "text"
    if raw:
        others = what or files.has_files or labels or fields or output != "text" or watch or watch_only or clusters != Clusters()
        return send_raw(target, "GET", raw, None, other_options=others)
    refuse_if({"--output-watch-events needs --watch or --watch-only": watch_words and not (watch or watch_only)}, _HINT)
    refuse_if({"--show-labels is for tables": all_labels and output not in TABLES}, _HINT)
    selection = Selection(files.files, files.kustomize, files.recursive, labels, fields, everywhere=everywhere)
    question = Question(
        what or (),
        "*" if everywhere else "",
        Select(labels, fields),
        output,
        not no_headers,
        selection if files.has_files else None,
        split_commas(columns),
        all_labels,
        sort,
        chunk,
        missing_ok,
        part,
        managers,
        kinds,
        missing_keys,
    )
    if watch or watch_only:
        from sloth.cli.kube.watch import watch_objects

        return watch_objects(target, question, clusters, only=watch_only, words=watch_words)
    if clusters.names or clusters.every:
        from sloth.cli.kube.get_in_clusters import get_from_all_clusters

        return get_from_all_clusters(target, clusters, question)
    return get_objects(target, question)
