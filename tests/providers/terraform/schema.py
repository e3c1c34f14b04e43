"""A provider's schemas, and what Terraform itself does with values of a schema."""

from __future__ import annotations

import json
from dataclasses import dataclass
from functools import cached_property

from tests.clouds.sdk import UNKNOWN
from tests.providers.terraform.wire import decode

_NESTING = {2: "list", 3: "set", 4: "map"}


@dataclass
class Field:
    """An attribute or a block."""

    shape: str  # string, number, bool, dynamic; list, set, map (with `item`); object (with `fields`)
    item: Field | None = None
    fields: dict[str, Field] | None = None
    block: bool = False
    settable: bool = True
    required: bool = False
    computed: bool = False
    sensitive: bool = False

    @cached_property
    def names(self) -> dict[str, str]:
        """The names of the fields, by their spelling without underscores."""
        return {name.replace("_", ""): name for name in self.fields}


def parse_schema(data: bytes) -> Field:
    return _parse_block(decode(data)[2][0])


def _parse_block(data: bytes) -> Field:
    message = decode(data)
    fields = {}
    for attribute in map(decode, message[2]):
        field = _parse_type(json.loads(attribute[2][0]))
        field.required = bool(attribute[4])
        field.settable = field.required or bool(attribute[5])
        field.computed = bool(attribute[6])
        field.sensitive = bool(attribute[7])
        fields[attribute[1][0].decode()] = field
    for nested in map(decode, message[3]):
        field = _parse_block(b"".join(nested[2]))
        if shape := _NESTING.get(nested[3][0]):
            field = Field(shape, item=field)
        field.block = True
        fields[nested[1][0].decode()] = field
    return Field("object", fields=fields)


def _parse_type(written) -> Field:
    if isinstance(written, str):
        return Field(written)
    shape, inner = written[:2]
    if shape == "object":
        return Field(shape, fields={name: _parse_type(member) for name, member in inner.items()})
    return Field(shape, item=_parse_type(inner))


def propose(field: Field, prior, config):
    """Build the proposed state: the configuration, with the prior value of what is computed and not configured."""
    if config is None:
        return prior if field.computed else None
    if prior is None or config == UNKNOWN:
        return config
    if field.shape == "object":
        return {name: propose(inner, prior[name], config[name]) for name, inner in field.fields.items()}
    if field.shape == "list":
        kept = [propose(field.item, old, new) for old, new in zip(prior, config, strict=False)]
        return kept + config[len(kept) :]
    if field.shape == "set":
        return [_propose_member(field.item, prior, member) for member in config]
    return config


def _propose_member(field: Field, prior: list, config):
    for old in prior:
        if is_same(field, propose(field, old, config), old):
            return old
    return config


def normalize(field: Field, state):
    """Turn null lists of blocks into empty ones, as Terraform does. Otherwise every plan finds them unknown."""
    if state is None and field.block and field.item:
        return []
    if not state or state == UNKNOWN:
        return state
    if field.shape == "object":
        return {name: normalize(inner, state[name]) for name, inner in field.fields.items()}
    if field.block:
        return [normalize(field.item, item) for item in state]
    return state


def is_same(field: Field, one, other) -> bool:
    return _canonical(field, one) == _canonical(field, other)


def _canonical(field: Field, value):
    if not value:
        return None  # the providers' older SDK does not tell null from empty
    if value == UNKNOWN:
        return value
    if field.shape == "object":
        return {name: _canonical(inner, value[name]) for name, inner in field.fields.items()}
    if field.shape == "list":
        return [_canonical(field.item, item) for item in value]
    if field.shape == "set":
        return sorted((_canonical(field.item, item) for item in value), key=repr)
    return value
