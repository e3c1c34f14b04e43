"""Encodes the messages of plugin protocol 5 (tfplugin5.proto): protobuf by field number, with values in msgpack."""

from collections import defaultdict

from google.protobuf.empty_pb2 import Empty
from google.protobuf.unknown_fields import UnknownFieldSet
from google.protobuf.wrappers_pb2 import BytesValue
from msgspec import msgpack

from tests.clouds.sdk import UNKNOWN

_LENGTH_DELIMITED = 2
_PACKED_UNKNOWN = msgpack.encode(msgpack.Ext(0, b"\0"))


def encode(*fields: bytes) -> bytes:
    """Encode a message whose fields have the numbers 1, 2, and so on."""
    message = b""
    for number, data in enumerate(fields, 1):
        if data:
            length_and_data = BytesValue(value=data).SerializeToString()[1:]
            message += bytes([number << 3 | _LENGTH_DELIMITED]) + length_and_data
    return message


def decode(data: bytes) -> dict[int, list]:
    """Decode a message into field number -> values."""
    fields = defaultdict(list)
    for field in UnknownFieldSet(Empty.FromString(data)):
        fields[field.field_number].append(field.data)
    return fields


def pack(value) -> bytes:
    """Encode a DynamicValue. Pulumi's mark for an unknown value becomes Terraform's."""
    return encode(msgpack.encode(value).replace(msgpack.encode(UNKNOWN), _PACKED_UNKNOWN))


def unpack(field: list[bytes]):
    """Decode a field that holds a DynamicValue, or none."""
    if not any(field):
        return None
    return msgpack.decode(decode(field[0])[1][0], ext_hook=lambda code, data: UNKNOWN)


def decode_path(data: bytes) -> list[str | int]:
    """Decode an AttributePath into names, keys and indexes."""
    path = []
    for step in map(decode, decode(data)[1]):
        names = step[1] + step[2]
        path.append(names[0].decode() if names else step[3][0])
    return path
