"""The variables of a container as `set env --list` prints them, with the values of references for `--resolve`."""

from __future__ import annotations

import base64
import json
import math
import re
from typing import TYPE_CHECKING

from sloth.cli.kube.report_changed_objects import Results
from sloth.errors import KubernetesError, SlothError
from sloth.kube.wire import Object
from sloth.kube.workloads.quantity import parse_quantity
from sloth.model.text_formatting import make_printable

if TYPE_CHECKING:
    from sloth.kube import Client

REFERENCES = {"ConfigMap": "configMapKeyRef", "Secret": "secretKeyRef"}
_METADATA = re.compile(r"metadata\.(?P<field>name|namespace|uid|labels|annotations)(?:\['(?P<key>.+)'\])?")


def list_variables(item: Object, container: Object, results: Results, client: Client | None) -> None:
    """Add a line to `results` for each variable. With `client`, resolve references, and add an error for each that fails."""
    lines = [f"# {item['kind']} {item['metadata']['name']}, container {container['name']}"]
    for each in container.get("env") or ():
        source, value = each.get("valueFrom"), each.get("value", "")
        if source and client:
            try:
                value = _resolve_value_from(client, item, container, source)
                source = None
            except SlothError as error:
                if all(other.summary != error.summary for other in results.errors):
                    results.errors.append(error)
        lines.append(f"# {each['name']} from {_describe_value_from(source)}" if source else f"{each['name']}={value}")
    results.lines += [make_printable(line, lines=True) for line in lines]


def _resolve_value_from(client: Client, item: Object, container: Object, source: Object) -> str:
    """The value of a reference (kubectl: pkg/cmd/set/env/env_resolve.go). Raises KubernetesError."""
    meta = item["metadata"]
    for kind, field in REFERENCES.items():
        if reference := source.get(field):
            value = (client.get(kind, reference["name"], meta.get("namespace")).get("data") or {}).get(reference["key"])
            if value is not None:
                return base64.b64decode(value).decode(errors="replace") if kind == "Secret" else str(value)
    if reference := source.get("resourceFieldRef"):
        part, _, name = reference["resource"].partition(".")
        amount = parse_quantity(((container.get("resources") or {}).get(part) or {}).get(name))
        return str(math.ceil(amount / (parse_quantity(reference.get("divisor")) or 1)))
    if path := _METADATA.fullmatch((source.get("fieldRef") or {}).get("fieldPath", "")):
        value = meta.get(path["field"]) or ""
        if not isinstance(value, dict):
            return str(value)
        pairs = (f"{key}={json.dumps(text, ensure_ascii=False)}" for key, text in sorted(value.items()))
        return str(value.get(path["key"], "")) if path["key"] else "\n".join(pairs)
    raise KubernetesError(
        "kube/not-found",
        f"cannot resolve {_describe_value_from(source)}",
        detail="the key is missing, or only a running pod has the value",
        hint="fill in `sloth kube exec POD -- env`",
    )


def _describe_value_from(source: Object) -> str:
    for kind, field in REFERENCES.items():
        if field in source:
            return f"{kind.lower()} {source[field].get('name', '')}, key {source[field]['key']}"
    if "fieldRef" in source:
        return f"field path {source['fieldRef']['fieldPath']}"
    if reference := source.get("resourceFieldRef"):
        container = f"{reference['containerName']}/" if reference.get("containerName") else ""
        return f"resource field {container}{reference['resource']}"
    return "invalid valueFrom"
