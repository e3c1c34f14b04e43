"""Preserves the values that were set outside sloth during `pulumi up`.

The values are added to the program, and afterwards removed from the inputs in Pulumi's state. Pulumi stores every value that it
receives or reads as an input, but the inputs must contain only the values that sloth declared. Until the inputs are cleaned, each
affected resource has a note in the state (a "receipt"), so that a killed run loses nothing, even if the next run starts on
another machine.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Any

from sloth.errors import SlothError
from sloth.model.cloud_drift import Marks
from sloth.pulumi.decide_which_drift_to_undo import changed_properties, drifted_properties, find_imported_additions
from sloth.pulumi.property_ownership import Kept, Path, parse_document, remove_kept_from_inputs, serialize_document
from sloth.pulumi.stack import PulumiStack, to_camel_case
from sloth.pulumi.translate_progress_events import Report, contains_secret, get_logical_name

KeptByName = Mapping[str, Sequence[Kept]]
# A receipt poses as an ignored property: that list is the only free text which the engine stores in one write with the inputs.
_RECEIPT = "slothKept"


def add_kept_to_properties(props: Mapping[str, Any], kept: Sequence[Kept]) -> dict[str, Any]:
    """Add the values and list entries that were set outside sloth to the properties that a plugin has declared."""
    result = dict(props)
    for item in kept:
        if not item.is_ignored:
            result = _insert_kept_value(result, item.path, item)
    return result


def _insert_kept_value(value: Any, path: Path, item: Kept) -> Any:
    import pulumi
    from pulumi import _types

    if not path and not item.entries:
        return item.value
    if isinstance(value, pulumi.Output):
        return value.apply(lambda known: _insert_kept_value(known, path, item))
    if not path:
        entries = list(value or ())
        for index, entry in item.entries:
            entries.insert(index, entry)
        return entries
    if item.in_document and path == item.path[1:]:
        return serialize_document(_insert_kept_value(parse_document(value), path, replace(item, in_document=False)))
    block = _types.input_type_to_dict(value) if _types.is_input_type(type(value)) else dict(value or {})
    key = path[0] if path[0] in block else next((key for key in block if to_camel_case(key) == path[0]), path[0])
    return {**block, key: _insert_kept_value(block.get(key), path[1:], item)}


def encode_receipt(kept: Sequence[Kept]) -> str:
    """Encode the kept values as a receipt: a property name that no resource has, from which the inputs can be cleaned."""
    rows = [[item.path, item.own, item.entries] for item in kept if not contains_secret(item.own)]
    return _RECEIPT + base64.b32encode(json.dumps(rows).encode()).decode().replace("=", "_")


def _read_receipts(resource: Mapping[str, Any]) -> list[Kept]:
    texts = [path.removeprefix(_RECEIPT) for path in resource.get("ignoreChanges") or () if path.startswith(_RECEIPT)]
    rows = [row for text in texts for row in json.loads(base64.b32decode(text.replace("_", "=")))]
    return [Kept(path=tuple(path), own=own, entries=entries) for path, own, entries in rows]


def correct_stored_inputs(stack: PulumiStack, report: Report, marks: Mapping[str, Marks]) -> set[str]:
    """Remove the external values that an import or a killed run left in the report's stored inputs. Raises SlothError.

    If any change looks like an edit of the spec, return the URNs of the resources whose stored inputs still come from an import.
    Otherwise, return an empty set.
    """
    pairs = [(change, report.readings[urn]) for urn, change in report.changes.items() if urn in report.readings]
    if all(changed_properties(change) == drifted_properties(change, reading) for change, reading in pairs):
        return set()  # what they have left looks like an edit of the spec
    resources = stack.resources()
    for resource in resources:
        reading = report.readings.get(resource["urn"])
        change = report.changes.get(resource["urn"])
        if reading is None or change is None:
            continue
        imported = find_imported_additions(change, reading, marks) if is_only_imported(resource) else []
        reading.stored = remove_kept_from_inputs(reading.stored, [*_read_receipts(resource), *imported])
    return {resource["urn"] for resource in resources if is_only_imported(resource)}


def is_only_imported(resource: Mapping[str, Any]) -> bool:
    """Return whether a resource in the state was imported, but never declared by a program.

    Pulumi records a resource's property dependencies only once a program declares it.
    """
    return "propertyDependencies" not in resource


@contextmanager
def preserve_kept_values(stack: PulumiStack, kept: KeptByName) -> Iterator[None]:
    """Save receipts of the kept values before an update, and remove those values from the stored inputs afterwards.

    Raises SlothError.
    """
    _remove_kept_from_stack(stack, kept, receipts=True)
    try:
        yield
    except SlothError:
        with suppress(SlothError):
            _remove_kept_from_stack(stack, kept)
        raise
    _remove_kept_from_stack(stack, kept)


def _remove_kept_from_stack(stack: PulumiStack, kept: KeptByName, *, receipts: bool = False) -> None:
    """Remove the kept external values from the inputs in the stack's state. Raises SlothError."""
    if not kept:
        return
    with stack.editing() as resources:
        for resource in resources:
            items = kept.get(get_logical_name(resource["urn"]))
            if items and resource.get("id"):
                remove_kept_from_resource(resource, items)
                if receipts:
                    resource["ignoreChanges"].append(encode_receipt(items))


def remove_kept_from_resource(resource: dict[str, Any], kept: Sequence[Kept]) -> None:
    """Remove the external values that this run or a killed run has kept from the stored inputs of one resource."""
    items = [*_read_receipts(resource), *(item for item in kept if not contains_secret(item.own))]
    resource["inputs"] = remove_kept_from_inputs(resource.get("inputs") or {}, items)
    resource["ignoreChanges"] = [path for path in resource.get("ignoreChanges") or () if not path.startswith(_RECEIPT)]
