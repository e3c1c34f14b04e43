"""Parses messages with Google's library, which the extra `protobuf` installs. It is several times as fast as `messages`."""

from __future__ import annotations

import threading
from functools import cache
from typing import Any

from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message import DecodeError
from google.protobuf.message_factory import GetMessageClass

from sloth.kube.protobuf.descriptions import descriptions
from sloth.kube.protobuf.messages import Descriptor

_POOL = DescriptorPool()
_LOCK = threading.Lock()


@cache
def _add_file(text: bytes) -> None:
    _POOL.AddSerializedFile(text)


@cache
def message_class(name: str) -> Any:
    """The library's class for the message of that full name."""
    with _LOCK:
        for text in descriptions().files_of(name):
            _add_file(text)
        return GetMessageClass(_POOL.FindMessageTypeByName(name))


def parse(descriptor: Descriptor, data: bytes) -> Any:
    """Raises ValueError for wrong bytes and for unknown fields: none may be lost."""
    try:
        message = message_class(descriptor.full_name).FromString(data)
    except DecodeError as error:
        raise ValueError(str(error)) from error
    size = message.ByteSize()
    message.DiscardUnknownFields()
    if message.ByteSize() != size:
        raise ValueError(f"{descriptor.full_name} has fields that are not known here")
    return message
