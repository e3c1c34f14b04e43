"""Finds the stored fields that are lost because a changed CustomResourceDefinition no longer defines them.

The API server drops what a schema does not name, whenever it reads or writes an object. Source: kubernetes.io, "Extend the
Kubernetes API with CustomResourceDefinitions", Field pruning.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping

from sloth.kube.generator_calls import Call
from sloth.kube.losses.cached_cluster_reader import Reader
from sloth.kube.losses.object_properties import spec_of
from sloth.kube.losses.schema_violations import Violation, list_violations
from sloth.kube.losses.write_and_loss_types import Loss, format_named_list, make_loss
from sloth.kube.resource import Resource, format_object_key
from sloth.kube.wire import Object

_PRESERVE = "x-kubernetes-preserve-unknown-fields"
_EMBEDDED = "x-kubernetes-embedded-resource"
_MAX_RULES = 5  # in one sentence


def _list_versions(definition: Object, flag: str) -> list[str]:
    return [version["name"] for version in spec_of(definition).get("versions") or () if version.get(flag)]


def _build_resource(definition: Object, version: str) -> Resource:
    plural, _, group = definition["metadata"]["name"].partition(".")
    return Resource(group, version, plural, (spec_of(definition).get("names") or {}).get("kind", ""))


def _get_version_schemas(definition: Object) -> dict[str, Object]:
    spec = spec_of(definition)
    schemas = {}
    for version in spec.get("versions") or ():
        schema = (version.get("schema") or {}).get("openAPIV3Schema")
        if schema is None or spec.get("preserveUnknownFields"):
            schema = {_PRESERVE: True}
        schemas[version["name"]] = {**schema, _EMBEDDED: True}
    return schemas


def _converts_by_webhook(definition: Object) -> bool:
    return (spec_of(definition).get("conversion") or {}).get("strategy") == "Webhook"


def read_custom_objects(reader: Reader, definition: Object) -> Call[list[Object]]:
    """Read the metadata of all objects of a definition."""
    served = _list_versions(definition, "served")
    if not served:
        reader.unreadable.add(_build_resource(definition, ""))
        return []
    return (yield from reader.read_all([_build_resource(definition, served[0])], ""))


def find_crd_change_losses(reader: Reader, live: Object, result: Object) -> Call[list[Loss]]:
    """Find the fields that stored objects lose under a changed CRD, and the objects that become invalid."""
    if _list_versions(live, "served") and not _list_versions(result, "served"):
        unreachable = yield from read_custom_objects(reader, live)
        return [make_loss("object", item, "can no longer be read: its definition serves no version") for item in unreachable]
    if not _list_versions(live, "served") and _get_version_schemas(live) != _get_version_schemas(result):
        reader.unreadable.add(_build_resource(live, ""))
    items: dict[str, Object] = {}
    paths: dict[str, set[str]] = defaultdict(set)
    violations: dict[str, set[Violation]] = defaultdict(set)
    for version in _list_versions(live, "served"):
        schemas = _list_new_schemas(live, result, version)
        if not schemas:
            continue
        for item in (yield from reader.read_all([_build_resource(live, version)], "", whole=True)):
            items[format_object_key(item)] = item
            for schema in schemas:
                paths[format_object_key(item)].update(_list_pruned_paths(item, schema, ""))
                violations[format_object_key(item)].update(list_violations(item, _get_version_schemas(live)[version], schema))
    losses = []
    for key, item in sorted(items.items()):
        lost = sorted(paths[key])
        if lost:
            predicate = f"loses {format_named_list('field', lost)}, which the new definition {live['metadata']['name']} lacks"
            losses.append(make_loss("field", item, predicate, lost))
    return losses + _describe_violations(live, items, violations)


def _describe_violations(definition: Object, items: Mapping[str, Object], found: Mapping[str, set[Violation]]) -> list[Loss]:
    losses = []
    unchecked: set[Violation] = set()
    for key, violations in sorted(found.items()):
        broken = {violation for violation in violations if violation.certain}
        unchecked |= violations - broken
        if broken:
            predicate = f"is invalid under the new definition {definition['metadata']['name']}: {_format_violations(broken)}"
            losses.append(make_loss("exposure", items[key], predicate, sorted({violation.path for violation in broken})))
    if unchecked:
        predicate = f"gets rules that its stored objects were not checked against: {_format_violations(unchecked)}"
        losses.append(make_loss("exposure", definition, predicate, needs_consent=False))
    return losses


def _format_violations(violations: Collection[Violation]) -> str:
    names = [f"{violation.path} ({violation.rule})" for violation in sorted(violations)]
    more = f" and {len(names) - _MAX_RULES} more" if len(names) > _MAX_RULES else ""
    return ", ".join(names[:_MAX_RULES]) + more


def _list_new_schemas(live: Object, result: Object, version: str) -> list[Object]:
    """List the schemas that objects of this version must pass from now on, and did not have to before."""
    old = _get_version_schemas(live)
    new = _get_version_schemas(result)
    passed = [old[version]]
    names = [version]
    if not _converts_by_webhook(live):
        passed += [old[name] for name in _list_versions(live, "storage")]
    if not _converts_by_webhook(result):  # then a field has the same path in every version
        storage = _list_versions(result, "storage")
        served = _list_versions(result, "served")
        names += storage
        if version not in served and set(storage).isdisjoint(served):
            names += served
    return [new[name] for name in names if name in new and new[name] not in passed]


def list_dropped_crd_fields(live: Object, result: Object) -> list[str]:
    """List the versions and fields that a new definition drops, whether or not an object uses them: `v1`, `v2 spec.backup`."""
    old = _get_version_schemas(live)
    served = _list_versions(result, "served")
    found = []
    for version in _list_versions(live, "served"):
        if version not in served:
            found.append(version)
            continue
        for schema in _list_new_schemas(live, result, version):
            found += [f"{version} {path}" for path in _list_pruned_paths(_build_sample_value(old[version]), schema, "")]
    return list(dict.fromkeys(found))


def _build_sample_value(schema: Object) -> object:
    """Build a value that has every field of a schema. The key `*` stands for the fields that the schema leaves open."""
    if "items" in schema:
        return [_build_sample_value(schema["items"])]
    value = {key: _build_sample_value(inner) for key, inner in (schema.get("properties") or {}).items()}
    additional = schema.get("additionalProperties")
    if additional or schema.get(_PRESERVE):
        value["*"] = _build_sample_value(additional if isinstance(additional, dict) else {})
    return value


def _list_pruned_paths(value: object, schema: Object, path: str) -> Iterator[str]:
    if isinstance(value, list):
        item_schema = schema.get("items") or {}
        if schema.get(_PRESERVE):
            item_schema = {**item_schema, _PRESERVE: True}
        for item in value:
            yield from _list_pruned_paths(item, item_schema, f"{path}[]")
    if not isinstance(value, dict):
        return
    properties = schema.get("properties") or {}
    additional = schema.get("additionalProperties")
    for key, inner in value.items():
        inner_path = f"{path}.{key}" if path else key
        if schema.get(_EMBEDDED) and key in ("apiVersion", "kind", "metadata"):
            continue
        if key in properties:
            yield from _list_pruned_paths(inner, properties[key], inner_path)
        elif additional is not None:
            yield from _list_pruned_paths(inner, additional if isinstance(additional, dict) else {}, inner_path)
        elif not schema.get(_PRESERVE):
            yield inner_path
