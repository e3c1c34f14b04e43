"""Reads messages in protobuf's wire format (protobuf.dev, "Encoding"), as far as Kubernetes' kinds use it.

It stands in for Google's library, which would add 2.3 MB to every installation, and has the same methods. Tests compare the two.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

DOUBLE, INT64, INT32, BOOL, STRING, MESSAGE, BYTES = 1, 3, 5, 8, 9, 11, 12  # descriptor.proto, FieldDescriptorProto.Type
_VARINT, _FIXED, _SIZED = 0, 1, 2
_WIRE = {DOUBLE: _FIXED, INT64: _VARINT, INT32: _VARINT, BOOL: _VARINT, STRING: _SIZED, MESSAGE: _SIZED, BYTES: _SIZED}
_EMPTY = {DOUBLE: 0.0, INT64: 0, INT32: 0, BOOL: False, STRING: "", BYTES: b""}


@dataclass(eq=False)
class Field:
    """One field of a message type."""

    name: str
    full_name: str
    json_name: str
    number: int
    type: int
    is_repeated: bool
    message_type: Descriptor | None


@dataclass(eq=False)
class Descriptor:
    """A message type."""

    full_name: str
    map_entry: bool = False
    fields: dict[int, Field] = field(default_factory=dict, repr=False)

    def named(self, name: str) -> Field:
        return {each.name: each for each in self.fields.values()}[name]


class Message:
    """The fields of a message, as attributes. Raises ValueError for wrong bytes and for unknown fields: none may be lost."""

    def __init__(self, descriptor: Descriptor, data: bytes = b"") -> None:
        self._descriptor = descriptor
        self.present: dict[Field, Any] = {}
        for number, wire, raw in records(data):
            known = descriptor.fields.get(number)
            if known is None or _WIRE[known.type] != wire or (known in self.present and not known.is_repeated):
                raise ValueError(f"{descriptor.full_name} has fields that are not known here")
            value = _value(known, raw)
            if known.message_type and known.message_type.map_entry:
                self.present.setdefault(known, {})[value.key] = value.value
            elif known.is_repeated:
                self.present.setdefault(known, []).append(value)
            else:
                self.present[known] = value

    def ListFields(self) -> list[tuple[Field, Any]]:
        return list(self.present.items())

    def HasField(self, name: str) -> bool:
        return self._descriptor.named(name) in self.present

    def __getattr__(self, name: str) -> Any:
        known = self._descriptor.named(name)
        if known in self.present or known.is_repeated:
            return self.present.get(known, ())
        return Message(known.message_type) if known.message_type else _EMPTY[known.type]


def _value(known: Field, raw: Any) -> Any:
    if known.message_type:
        return Message(known.message_type, raw)
    if known.type in (INT32, INT64):
        return raw - (1 << 64) if raw >> 63 else raw
    if known.type == DOUBLE:
        return struct.unpack("<d", raw)[0]
    return raw.decode() if known.type == STRING else bool(raw) if known.type == BOOL else raw


def records(data: bytes) -> Iterator[tuple[int, int, Any]]:
    """Number, wire type and value (a number or bytes) of each field. Raises ValueError."""
    at = 0
    while at < len(data):
        tag, at = _varint(data, at)
        number, wire = divmod(tag, 8)
        value, at = (8, at) if wire == _FIXED else _varint(data, at)
        end = at if wire == _VARINT else at + value
        if wire > _SIZED or end > len(data):
            raise ValueError(f"field {number} is damaged")
        yield number, wire, value if wire == _VARINT else data[at:end]
        at = end


def _varint(data: bytes, at: int) -> tuple[int, int]:
    value = 0
    for count, byte in enumerate(data[at : at + 10]):
        value |= (byte & 0x7F) << 7 * count
        if byte < 0x80:
            return value % (1 << 64), at + count + 1
    raise ValueError("a number does not end")
