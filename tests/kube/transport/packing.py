"""Objects in Kubernetes' protobuf form, made by Google's library from the same descriptions that they are read with."""

from __future__ import annotations

from functools import cache

from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass

from sloth.testing.kube_protobuf.decoding import MAGIC
from sloth.testing.kube_protobuf.descriptions import RUNTIME, descriptions

POOL = DescriptorPool()


@cache
def _add(file):
    _, needed, text = descriptions()._files[file]
    for each in needed:
        _add(each)
    POOL.AddSerializedFile(text)


def library_type(name):
    """The library's class for the message of that whole name."""
    for file in descriptions()._files:
        _add(file)
    return GetMessageClass(POOL.FindMessageTypeByName(name))


def message(api_version, kind, **fields):
    """A message of that kind."""
    return library_type(descriptions().kind(api_version, kind).full_name)(**fields)


def packed(api_version, kind, found):
    """In its envelope."""
    envelope = library_type(f"{RUNTIME}.Unknown")()
    envelope.typeMeta.apiVersion, envelope.typeMeta.kind = api_version, kind
    envelope.raw = found if isinstance(found, bytes) else found.SerializeToString()
    return MAGIC + envelope.SerializeToString()


def config_map(name, version="", more=b"", **data):
    """A ConfigMap; `more`: bytes of fields behind its own."""
    found = message("v1", "ConfigMap", metadata={"name": name, "namespace": "default", "resourceVersion": version}, data=data)
    return packed("v1", "ConfigMap", found.SerializeToString() + more)


NEWER = b"\xfa\x7f\x01x"  # field 2047, a text
