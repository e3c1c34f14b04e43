"""Loads the protobuf descriptors of Kubernetes' built-in kinds from `kinds.gz`.

`python -m tools.descriptors VERSION` generates that file. `VERSION` and `DIGEST` identify the file, and a test compares both with
the file. The descriptors are derived from the Go modules k8s.io/api, apimachinery, apiextensions-apiserver and kube-aggregator
(Apache License 2.0).
"""

from __future__ import annotations

import gzip
import threading
from functools import cache
from importlib import resources

import msgspec
from google.protobuf.descriptor import Descriptor
from google.protobuf.descriptor_pool import DescriptorPool

VERSION = "v0.37.2"  # of those modules: Kubernetes 1.37
DIGEST = "6cfb88b7ec2155a34f690685edb42a0bdcae535c2bf75b39722de14567a13fca"
META = "k8s.io.apimachinery.pkg.apis.meta.v1"
RUNTIME = "k8s.io.apimachinery.pkg.runtime"


class _Packed(msgspec.Struct):
    version: str
    sums: dict[str, str]
    groups: dict[str, str]
    lists: set[str]
    traits: dict[str, dict[int, str]]
    files: list[tuple[str, str, list[str], bytes]]


class DescriptorRegistry:
    """The message types by apiVersion and kind. A group's types are loaded on first use. Thread-safe."""

    def __init__(self, data: bytes) -> None:
        packed = msgspec.msgpack.decode(gzip.decompress(data), type=_Packed)
        self.version, self.groups, self.lists, self.traits = packed.version, packed.groups, packed.lists, packed.traits
        self._files = {name: (imports, serialized) for name, _, imports, serialized in packed.files}
        self._names = {package: name for name, package, _, _ in packed.files}
        self._pool = DescriptorPool()
        self._lock = threading.Lock()
        self._added: set[str] = set()

    def kind(self, api_version: str, kind: str) -> Descriptor | None:
        """Return the message type of a kind, or None. Kinds common to all groups, such as Status, are found in meta/v1."""
        for package in (self.groups.get(api_version), META):
            found = self.message(f"{package}.{kind}") if package else None
            if found:
                return found
        return None

    def message(self, name: str) -> Descriptor | None:
        """Return the message type with the given fully qualified name, or None."""
        with self._lock:
            try:
                self._add_file(self._names[name.rpartition(".")[0]])
                found: Descriptor = self._pool.FindMessageTypeByName(name)
            except KeyError:
                return None
            return found

    def get_field_traits(self, message: Descriptor) -> dict[int, str]:
        """Return how the empty fields of a message are converted, by field number; see `convert`."""
        return self.traits.get(message.full_name, {})

    def _add_file(self, name: str) -> None:
        if name in self._added:
            return
        imports, serialized = self._files[name]
        for each in imports:
            self._add_file(each)
        self._pool.AddSerializedFile(serialized)
        self._added.add(name)


@cache
def load_descriptors() -> DescriptorRegistry:
    """Load the message types that ship with this version of sloth."""
    return DescriptorRegistry((resources.files(__package__) / "kinds.gz").read_bytes())
