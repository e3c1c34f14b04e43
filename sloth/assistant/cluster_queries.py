"""Reads objects, events and health from a cluster, and returns them as short texts. All functions raise SlothError."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

from sloth.assistant.answer_type import Answer
from sloth.assistant.step_progress_and_timeouts import read_machines_with_timeout
from sloth.errors import SlothError
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.fleet.quick_health_check import read_health
from sloth.fleet.request_scope import Scope
from sloth.kube import EVERYWHERE, ApiError
from sloth.kube.applying.extract_and_encrypt_secrets import mask_secret_values
from sloth.kube.plain_table import align_columns, format_cell
from sloth.kube.resource import format_object_key
from sloth.kube.selectors_patches_and_pages import Select
from sloth.kube.well_known_annotations_kinds import LAST_APPLIED
from sloth.kube.wire import TABLE, Object
from sloth.kube.workloads import filter_and_format_events as event_rows
from sloth.kube.workloads.times import when
from sloth.model.redaction import WITHHELD, redact_document
from sloth.model.text_formatting import make_printable
from sloth.model.user_interaction import User

MOST_ROWS, MOST_EVENTS = 200, 40
_WIDE_COLUMNS = ("Node", "IP", "Selector", "Images", "Internal-IP")
_UNFOLDED = 2**30  # a value that is broken into lines could not be masked


async def list_as_table(
    scope: Scope, kind: str, namespace: str = "", *, labels: str = "", fields: str = "", wide: bool = False
) -> Answer:
    """Return the API server's table of a kind. Without `namespace`, list all namespaces, or the user's own if that is forbidden.

    `wide`: with labels, and with nodes, addresses, selectors and images where the kind has them.
    """
    resource = await scope.client.resource(kind)
    list_namespace, select = namespace or scope.namespace or EVERYWHERE, Select(labels, fields)
    try:
        page = await scope.client.page(resource, list_namespace, select=select, limit=MOST_ROWS, accept=TABLE)
    except ApiError as error:
        if error.status != 403 or namespace or not resource.namespaced:
            raise
        list_namespace = scope.client.namespace
        page = await scope.client.page(resource, list_namespace, select=select, limit=MOST_ROWS, accept=TABLE)
    heads, rows = _parse_server_table(page.document, namespaces=resource.namespaced and list_namespace == EVERYWHERE, wide=wide)
    where = f" in namespace {list_namespace}" if resource.namespaced and list_namespace != EVERYWHERE else ""
    text = align_columns([heads, *rows]) if rows else format_cell(f"No {resource.plural} found{where}.")
    if not rows and namespace == "all":
        text += " For all namespaces, name none."
    if page.token:
        text += f"\n… and {page.left or 'some'} more: name a namespace or labels"
    data = {"kind": resource.full_name, "columns": heads, "rows": rows, "complete": not page.token}
    return Answer(kind="table", text=text, data=data)


def _parse_server_table(table: Object, *, namespaces: bool, wide: bool) -> tuple[list[str], list[list[str]]]:
    if table.get("kind") != "Table":  # an aggregated API need not make tables
        return ["NAME"], [[format_object_key(item)] for item in table.get("items") or ()]
    shown = {
        at: column["name"].upper()
        for at, column in enumerate(table.get("columnDefinitions") or ())
        if not column.get("priority") or (wide and column["name"] in _WIDE_COLUMNS)
    }
    rows = [
        [
            *([row["object"]["metadata"]["namespace"]] if namespaces else []),
            *(format_cell(redact_document(row["cells"][at])) for at in shown),
            *([_join_labels(row["object"])] if wide else []),
        ]
        for row in table.get("rows") or ()
    ]
    return [*(["NAMESPACE"] if namespaces else []), *shown.values(), *(["LABELS"] if wide else [])], rows


def _join_labels(item: Object) -> str:
    labels = item["metadata"].get("labels") or {}
    return ",".join(f"{key}={value}" for key, value in labels.items() if not key.endswith("-hash")) or "<none>"


async def describe_object(
    scope: Scope, kind: str, name: str, namespace: str = "", *, env: bool = True, output: bool = True
) -> Answer:
    """Return an object as YAML, with its events. `env` shows plain `env` values, and `output` shows termination messages."""
    item = await scope.client.get(kind, name, namespace or scope.namespace or None)
    shown = redact_document(_withhold_sensitive_fields(mask_secret_values(item), env=env, output=output))
    text = make_printable(yaml_text(shown, width=_UNFOLDED), lines=True)
    try:
        text += f"\n{(await list_events(scope, item['metadata'].get('namespace', EVERYWHERE), kind=kind, name=name)).text}"
    except ApiError as error:
        text += f"\nEvents cannot be read: {format_cell(error.summary)}"
    return Answer(kind="object", text=text, data=shown)


def _withhold_sensitive_fields(value: Any, *, env: bool, output: bool, field: str = "") -> Any:
    """Hide sensitive fields at any depth, so that pod templates in custom kinds are covered too."""
    if isinstance(value, list):
        return [_withhold_sensitive_fields(each, env=env, output=output, field=field) for each in value]
    if not isinstance(value, dict) or field in ("labels", "matchLabels", "selector", "nodeSelector"):
        return value
    hidden: Collection[str] = ()
    if field == "annotations":  # kubectl, kapp and others keep whole objects in them, with `env` and a Secret's values
        hidden = [key for key, text in value.items() if _has_embedded_object(text)]
    elif not env and field.lower().endswith(("env", "envvars")):
        hidden = ["value"] if "name" in value else value.keys()
    elif not output and field == "terminated":
        hidden = ["message"]
    return {
        key: WITHHELD if key in hidden else _withhold_sensitive_fields(each, env=env, output=output, field=key)
        for key, each in value.items()
        if key not in ("managedFields", LAST_APPLIED)
    }


def _has_embedded_object(text: object) -> bool:
    return isinstance(text, str) and ('"kind"' in text or '"env"' in text or len(text) > 1000)


async def list_events(
    scope: Scope, namespace: str = "", *, kind: str = "", name: str = "", warnings: bool = False, since: float | None = None
) -> Answer:
    """Return the latest events of an object, a namespace, or all namespaces. `since` is in seconds."""
    event_namespace = namespace or scope.namespace or EVERYWHERE
    found = await scope.client.events(event_namespace, kind=kind, name=name, types=["Warning"] if warnings else ())
    everywhere, now = event_namespace == EVERYWHERE and not name, datetime.now(UTC)
    if since is not None:
        found = [event for event in found if (now - (when(event_rows.get_last_seen_time(event)) or now)).total_seconds() <= since]
    heads = [*(["NAMESPACE"] if everywhere else []), *event_rows.EVENT_COLUMNS]
    rows = [event_rows.format_event_row(redact_document(each), now, namespaces=everywhere) for each in found[-MOST_EVENTS:]]
    data = {"kind": "events", "columns": heads, "rows": rows, "complete": len(found) <= MOST_EVENTS}
    return Answer(kind="table", text=align_columns([heads, *rows]) if rows else "No events found.", data=data)


async def check_health(scope: Scope) -> Answer:
    """Check the cluster's health like `sloth health` if the nodes can be reached, or else through the Kubernetes API."""
    if scope.reaches_nodes:
        from sloth.operations.health.actions import check_cluster  # loads the SSH library

        options = replace(scope.options, user=User(), log_file=False)
        try:
            found, report = await read_machines_with_timeout(lambda: check_cluster(options, "health", quiet=True))
        except SlothError as error:
            if error.code != "fleet/timeout":
                raise
            text = f"{scope.cluster.name} could not be checked: {error.summary}. Next: `{error.hint}`"
            return Answer(kind="health", text=text, data={"healthy": False, "findings": []})
        rows = [[each.severity.word, each.area, each.subject, each.summary] for each in report.findings]
        text = f"{scope.cluster.name} is {report.severity.word}.\n{align_columns(rows)}"
        return Answer(kind="health", text=text, data={key: found[key] for key in ("healthy", "findings")})
    try:
        state = await read_health(scope.client)
        healthy, summary = state.healthy, state.summary
    except SlothError as error:
        healthy, summary = False, error.summary
    return Answer(kind="health", text=format_cell(f"{scope.cluster.name}: {summary}"), data={"healthy": healthy, "findings": []})
