"""Facts about an object that several rules need."""

from __future__ import annotations

from sloth.kube.wire import Object

# The groups of Kubernetes itself that end in `.k8s.io`. Others with that ending, such as the Gateway API's, are custom.
_BUILT_IN = {
    "admissionregistration", "apiextensions", "apiregistration", "authentication", "authorization", "certificates",
    "coordination", "discovery", "events", "flowcontrol.apiserver", "internal.apiserver", "metrics", "networking", "node",
    "rbac.authorization", "resource", "scheduling", "storage", "storagemigration",
}  # fmt: skip


def is_custom_group(group: str) -> bool:
    """Tell whether an API group was added to Kubernetes."""
    return "." in group and group.removesuffix(".k8s.io") not in _BUILT_IN


def group_of(item: Object) -> str:
    """Return the API group of an object or of an owner reference."""
    return str(item.get("apiVersion", "")).rpartition("/")[0]


def is_custom(item: Object) -> bool:
    """Tell whether the object's kind was added to Kubernetes."""
    return is_custom_group(group_of(item))


def get_built_in_kind(item: Object) -> str:
    """Return the kind of a built-in object, or "" for a custom object, so that Longhorn's `Node` is not taken for a node."""
    return "" if is_custom(item) else str(item["kind"])


def spec_of(item: Object) -> Object:
    """Return `spec`, or an empty map."""
    spec = item.get("spec")
    return spec if isinstance(spec, dict) else {}


def uid_of(item: Object) -> str:
    """Return `metadata.uid`."""
    return str(item["metadata"].get("uid", ""))


def namespace_of(item: Object) -> str:
    """Return the namespace; empty for an object of the whole cluster."""
    return str(item["metadata"].get("namespace", ""))


def owners_of(item: Object) -> list[Object]:
    """Return the owner references."""
    return list(item["metadata"].get("ownerReferences") or ())
