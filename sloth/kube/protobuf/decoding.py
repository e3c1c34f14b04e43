r"""Decodes Kubernetes' protobuf encoding into objects.

Format: kubernetes.io, "Kubernetes API Concepts" (Kubernetes Protobuf encoding): four bytes `k8s\0`, then a runtime.Unknown with
apiVersion, kind and the object's own bytes.
"""

from __future__ import annotations

from functools import cache
from typing import Any

import msgspec
from google.protobuf.descriptor import Descriptor
from google.protobuf.message import DecodeError
from google.protobuf.message_factory import GetMessageClass

from sloth.kube.protobuf.descriptors import META, RUNTIME, load_descriptors
from sloth.kube.protobuf.message_to_dict import Converter
from sloth.kube.wire import Object

MAGIC = b"k8s\x00"
_DECODE_ERRORS = (DecodeError, ValueError, KeyError, TypeError, OverflowError, RecursionError, msgspec.DecodeError)


class NotUnderstoodError(Exception):
    """The bytes do not match the known message types, or contain unknown fields."""


def decode(body: bytes) -> Object:
    """Decode one object or a list. Raises NotUnderstoodError."""
    try:
        return _decode_envelope(body)
    except _DECODE_ERRORS as error:
        raise NotUnderstoodError(f"{type(error).__name__}: {error}") from error


def decode_event(frame: bytes) -> Object:
    """Decode one frame of a watch, which is a WatchEvent without an envelope. Raises NotUnderstoodError."""
    try:
        event = _parse_message(_require_descriptor(f"{META}.WatchEvent"), frame)
        return {"type": event.type, "object": decode_embedded_object(event.object)}
    except _DECODE_ERRORS as error:
        raise NotUnderstoodError(f"{type(error).__name__}: {error}") from error


def _parse_message(descriptor: Descriptor, data: bytes) -> Any:
    """Parse a message. Raises ValueError for unknown fields, which would be lost in the conversion."""
    message = GetMessageClass(descriptor).FromString(data)
    size = message.ByteSize()
    message.DiscardUnknownFields()
    if message.ByteSize() != size:
        raise ValueError(f"{descriptor.full_name} has fields that are not known here")
    return message


def _decode_envelope(body: bytes) -> Object:
    if not body.startswith(MAGIC):
        raise ValueError("it does not begin as the API's protobuf does")
    envelope = _parse_message(_require_descriptor(f"{RUNTIME}.Unknown"), body[len(MAGIC) :])
    api_version, kind = envelope.typeMeta.apiVersion, envelope.typeMeta.kind
    message = load_descriptors().kind(api_version, kind)
    if message is None or envelope.contentEncoding:
        raise ValueError(f"no description of {api_version} {kind} {envelope.contentEncoding}")
    found = _get_converter().of(message)(_parse_message(message, envelope.raw))
    return {"kind": kind, "apiVersion": api_version, **found}


def _require_descriptor(name: str) -> Descriptor:
    found = load_descriptors().message(name)
    if found is None:
        raise ValueError(f"no description of {name}")
    return found


@cache
def _get_converter() -> Converter:
    return Converter(load_descriptors(), decode_embedded_object)


def decode_embedded_object(message: Any) -> Any:
    """Decode an object that is embedded as bytes, either as JSON or as protobuf in its envelope."""
    raw: bytes = message.raw
    if raw.startswith(MAGIC):
        return _decode_envelope(raw)
    return msgspec.json.decode(raw) if raw else None
