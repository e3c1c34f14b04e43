"""Objects in Kubernetes' protobuf form, made by Google's library from the same descriptions that they are read with."""

from __future__ import annotations

from google.protobuf.message_factory import GetMessageClass

from sloth.kube.protobuf.decoding import MAGIC
from sloth.kube.protobuf.descriptors import RUNTIME, load_descriptors


def message_class(name):
    return GetMessageClass(load_descriptors().message(name))


def message(api_version, kind, **fields):
    """A message of that kind."""
    return message_class(load_descriptors().kind(api_version, kind).full_name)(**fields)


def packed(api_version, kind, found):
    """In its envelope."""
    envelope = message_class(f"{RUNTIME}.Unknown")()
    envelope.typeMeta.apiVersion, envelope.typeMeta.kind = api_version, kind
    envelope.raw = found if isinstance(found, bytes) else found.SerializeToString()
    return MAGIC + envelope.SerializeToString()


def config_map(name, version="", more=b"", **data):
    """A ConfigMap; `more`: bytes of fields behind its own."""
    found = message("v1", "ConfigMap", metadata={"name": name, "namespace": "default", "resourceVersion": version}, data=data)
    return packed("v1", "ConfigMap", found.SerializeToString() + more)


NEWER = b"\xfa\x7f\x01x"  # field 2047, a text
