"""Defines the inventory of an apply set: a ConfigMap that lists the members, labelled so that other tools recognize it.

Labels and annotations are those of KEP-3659 (ApplySet): the parent has the id and the kinds of its members, each member
`part-of`.
"""

from __future__ import annotations

import base64
import hashlib
import json
from collections.abc import Iterable
from dataclasses import asdict, dataclass, fields

from sloth.kube.wire import Object

PART_OF = "applyset.kubernetes.io/part-of"
KEEP = "sloth.dev/keep"


@dataclass(frozen=True, slots=True, order=True)
class Entry:
    """One member of an apply set. `uid` distinguishes it from a later object of the same name, and is empty until applied."""

    group: str
    version: str
    kind: str
    namespace: str
    name: str
    uid: str = ""

    @property
    def key(self) -> tuple[str, str, str, str]:
        """The identity of the member, regardless of its API version."""
        return self.group, self.kind, self.namespace, self.name

    @property
    def resource(self) -> str:
        """A name for `Kinds.find`."""
        return f"{self.group}/{self.version}/{self.kind}" if self.group else f"{self.version}/{self.kind}"


def has_keep_annotation(item: Object) -> bool:
    """Return whether sloth's or Helm's annotation exempts the object from pruning (helm/helm, pkg/action/resource_policy.go)."""
    annotations = item["metadata"].get("annotations") or {}
    return annotations.get(KEEP) == "true" or annotations.get("helm.sh/resource-policy", "").strip().lower() == "keep"


def compute_apply_set_id(name: str, namespace: str) -> str:
    """The id of a set whose parent is this ConfigMap (KEP-3659: SHA-256 of name, namespace, kind and group, base64url)."""
    digest = hashlib.sha256(f"{name}.{namespace}.ConfigMap.".encode()).digest()
    return f"applyset-{base64.urlsafe_b64encode(digest).decode().rstrip('=')}-v1"


def parent(name: str, namespace: str, entries: Iterable[Entry]) -> Object:
    """Build the parent ConfigMap that lists the members of an apply set."""
    listed = sorted(entries)
    kinds = sorted({f"{each.kind}.{each.group}".rstrip(".") for each in listed})
    others = sorted({each.namespace for each in listed} - {namespace, ""})
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {
            "name": name,
            "namespace": namespace,
            "labels": {"applyset.kubernetes.io/id": compute_apply_set_id(name, namespace)},
            "annotations": {
                "applyset.kubernetes.io/tooling": "sloth/v1",
                "applyset.kubernetes.io/contains-group-kinds": ",".join(kinds),
                "applyset.kubernetes.io/additional-namespaces": ",".join(others),
            },
        },
        "data": {"members": json.dumps([asdict(each) for each in listed])},
    }


def members(found: Object | None) -> list[Entry]:
    """Return the entries of an inventory ConfigMap. An unreadable inventory yields no entries, so that nothing is pruned."""
    try:
        listed = json.loads(((found or {}).get("data") or {}).get("members", "[]"))
        known = [each.name for each in fields(Entry)]
        return [Entry(**{name: each[name] for name in known if name in each}) for each in listed]  # a newer sloth may write more
    except (ValueError, TypeError, AttributeError):
        return []
