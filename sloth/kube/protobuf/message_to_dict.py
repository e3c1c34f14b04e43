"""Converts a protobuf message to the dict that the same object's JSON would give.

Protobuf does not distinguish an empty list from a missing list, and Kubernetes writes empty strings and zeros that JSON omits.
The tags of the Go types say how JSON treats an empty field, and give each field a trait. `n` means null if absent, `z` means
omitted if empty, and `i` means a struct whose fields are inlined into the enclosing struct. A field without a trait is present if
the server sent the field.
"""

from __future__ import annotations

import threading
from base64 import b64encode
from collections.abc import Callable
from typing import Any

from google.protobuf.descriptor import Descriptor, FieldDescriptor

from sloth.kube.protobuf import special_types
from sloth.kube.protobuf.descriptors import META, RUNTIME, DescriptorRegistry
from sloth.kube.protobuf.special_types import ConvertFunction

_SCHEMAS = "k8s.io.apiextensions_apiserver.pkg.apis.apiextensions."
_SCALAR_CONVERTERS: dict[str, ConvertFunction] = {
    "k8s.io.apimachinery.pkg.api.resource.Quantity": special_types.convert_quantity,
    "k8s.io.apimachinery.pkg.api.resource.QuantityValue": special_types.convert_quantity,
    "k8s.io.apimachinery.pkg.util.intstr.IntOrString": special_types.convert_int_or_string,
    f"{META}.Time": special_types.convert_time,
    f"{META}.MicroTime": special_types.convert_micro_time,
    f"{META}.Duration": special_types.convert_duration,
    f"{META}.FieldsV1": special_types.convert_fields_v1,
    **{f"{_SCHEMAS}{version}.JSON": special_types.within for version in ("v1", "v1beta1")},
}
# Protobuf says what an object is in its envelope alone. Of objects within objects that are stored, these are the only ones whose
# JSON says it too (k8s.io/kubernetes, pkg/apis/apps/v1, conversion.go).
_TYPED = {"k8s.io.api.apps.v1.StatefulSetSpec.volumeClaimTemplates": {"kind": "PersistentVolumeClaim", "apiVersion": "v1"}}
_SCHEMA_UNION_CONVERTERS: dict[str, Callable[[ConvertFunction], ConvertFunction]] = {
    f"{_SCHEMAS}{version}.JSONSchemaPropsOr{what}": made
    for version in ("v1", "v1beta1")
    for what, made in (
        ("Array", special_types.make_schema_or_array_converter),
        ("Bool", special_types.make_schema_or_bool_converter),
        ("StringArray", special_types.make_schema_or_names_converter),
    )
}


class Plan:
    """Converts the messages of one type to dicts."""

    __slots__ = ("nulls", "takes")

    def __init__(self) -> None:
        self.takes: dict[int, tuple[str, ConvertFunction | None, bool, bool]] = {}
        self.nulls: tuple[tuple[str, type[list[Any]] | None], ...] = ()

    def __call__(self, message: Any) -> dict[str, Any]:
        """Convert one message to a dict."""
        found: dict[str, Any] = {}
        takes = self.takes
        for field, value in message.ListFields():
            name, take, dropped, inline = takes[field.number]
            if take:
                value = take(value)  # noqa: PLW2901  what it is in JSON
            if dropped and not value:
                continue
            if inline:
                found.update(value)
            else:
                found[name] = value
        for name, kind in self.nulls:
            if name not in found:
                found[name] = kind() if kind else None
        return found


class Converter:
    """Builds and caches a converter for each message type. Thread-safe: a converter is published only when it is complete."""

    def __init__(self, known: DescriptorRegistry, embedded: ConvertFunction) -> None:
        self._known, self._embedded = known, embedded
        self._lock = threading.Lock()
        self._plans: dict[str, ConvertFunction] = {}
        self._making: dict[str, ConvertFunction] = {}

    def of(self, descriptor: Descriptor) -> ConvertFunction:
        """Return the function that converts messages of this type to their JSON form."""
        found = self._plans.get(descriptor.full_name)
        if found:
            return found
        with self._lock:
            made = self._made(descriptor)
            self._plans.update(self._making)
        return made

    def _made(self, descriptor: Descriptor) -> ConvertFunction:
        name = descriptor.full_name
        found = self._making.get(name)
        if found:
            return found
        special = self._find_special_converter(descriptor)
        if special:
            self._making[name] = special
            return special
        plan = self._making[name] = Plan()  # before it is filled: types may hold themselves
        self._add_field_converters(plan, descriptor)
        return plan

    def _find_special_converter(self, descriptor: Descriptor) -> ConvertFunction | None:
        name = descriptor.full_name
        if name == f"{RUNTIME}.RawExtension":
            return self._embedded
        if name in _SCHEMA_UNION_CONVERTERS:
            schema: Any = descriptor.fields_by_name["schema"].message_type
            return _SCHEMA_UNION_CONVERTERS[name](self._made(schema))
        return special_types.items if name in self._known.lists else _SCALAR_CONVERTERS.get(name)

    def _add_field_converters(self, plan: Plan, descriptor: Descriptor) -> None:
        traits = self._known.get_field_traits(descriptor)
        nulls = []
        for field in descriptor.fields:
            trait, name = traits.get(field.number, ""), field.json_name
            if trait == "n":
                # Lists of objects come from the server itself, which never has none there.
                nulls.append((name, list if (name == "items" and descriptor.full_name.endswith("List")) else None))
            plan.takes[field.number] = (name, self._build_field_converter(field), trait == "z", trait == "i")
        plan.nulls = tuple(nulls)

    def _build_field_converter(self, field: FieldDescriptor) -> ConvertFunction | None:
        """Return the function that converts a field's value, or None if no conversion is needed."""
        inner = field.message_type
        if inner is not None and inner.GetOptions().map_entry:
            value = self._build_value_converter(inner.fields_by_name["value"])
            return _make_map_converter(value) if value else dict
        one = self._build_value_converter(field)
        head = _TYPED.get(field.full_name)
        if head and one:
            one = _add_type_meta(head, one)
        if field.is_repeated:
            return _make_list_converter(one) if one else list
        return one

    def _build_value_converter(self, field: FieldDescriptor) -> ConvertFunction | None:
        if field.message_type is not None:
            return self._made(field.message_type)
        if field.type == FieldDescriptor.TYPE_BYTES:
            return _encode_base64
        return _normalize_number if field.type == FieldDescriptor.TYPE_DOUBLE else None


def _add_type_meta(head: dict[str, str], one: ConvertFunction) -> ConvertFunction:
    return lambda value: {**head, **one(value)}


def _make_list_converter(one: ConvertFunction) -> ConvertFunction:
    return lambda value: [one(each) for each in value]


def _make_map_converter(one: ConvertFunction) -> ConvertFunction:
    return lambda value: {key: one(each) for key, each in value.items()}


def _encode_base64(value: bytes) -> str:
    return b64encode(value).decode("ascii")


def _normalize_number(value: float) -> int | float:
    return int(value) if value.is_integer() else value
