"""Omits empty manifest fields that a controller fills in. Resetting them in every run would break webhooks and roles."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import CRD_KIND, fetch_live_objects
from sloth.kube.applying.field_diff import is_secret
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.kube.losses.removed_keys_and_fields import is_foreign_value

if TYPE_CHECKING:
    from sloth.kube import Client

_KINDS_WITH_CA_BUNDLE = ("ValidatingWebhookConfiguration", "MutatingWebhookConfiguration", "APIService", CRD_KIND)
_EMPTY_CA_BUNDLES = ("", "Cg==")  # the second is a newline, as Kubebuilder writes it


def without_placeholders(objects: Sequence[Object], client: Client) -> list[Object]:
    """Return the objects without an empty `caBundle` or an aggregated role's empty rules.

    An empty TLS Secret keeps its live values.
    """
    return [_without_placeholder(each, client) for each in without_filled_keys(objects, client)]


def without_filled_keys(objects: Sequence[Object], client: Client) -> list[Object]:
    """Return the objects without the empty keys of Secrets that somebody else has filled in."""
    return [_without_filled_keys(fold_string_data(item), client) if is_secret(item) else item for item in objects]


def _without_filled_keys(secret: Object, client: Client) -> Object:
    data = secret.get("data")
    if not isinstance(data, dict) or all(data.values()):
        return secret
    # An issued certificate stays whoever owns it: earlier versions of sloth applied its live values.
    awaits_certificate = secret.get("type") == "kubernetes.io/tls" and not any(data.values())
    found = dict.fromkeys(data, "") if awaits_certificate else dict(data)
    live = fetch_live_objects([secret], client)[0] or {}
    for key, value in (live.get("data") or {}).items():
        is_filled = value and key in data and not data[key]
        if not is_filled or not (awaits_certificate or is_foreign_value(live, key, (client.manager,))):
            continue
        if _is_key_applied_by_sloth(live, key, client):
            found[key] = value  # they applied `stringData`, which leaves the key to us: it would go if it were left out
        else:
            del found[key]
    rest = {field: value for field, value in secret.items() if field != "data"}
    return {**rest, "data": found} if found else rest


def _is_key_applied_by_sloth(live: Object, key: str, client: Client) -> bool:
    entries = live["metadata"].get("managedFields") or ()
    ours = [entry for entry in entries if (entry.get("manager"), entry.get("operation")) == (client.manager, "Apply")]
    return any(f"f:{key}" in entry["fieldsV1"].get("f:data", {}) for entry in ours)


def _without_placeholder(item: Object, client: Client) -> Object:
    if item["kind"] in _KINDS_WITH_CA_BUNDLE:
        return dict(_without_empty_ca_bundle(item))
    if item["kind"] == "ClusterRole" and item.get("aggregationRule") and not item.get("rules"):
        return {key: value for key, value in item.items() if key != "rules"}
    return item


def _without_empty_ca_bundle(value: Any) -> Any:
    if isinstance(value, list):
        return [_without_empty_ca_bundle(each) for each in value]
    if not isinstance(value, dict):
        return value
    return {
        key: inner if key == "versions" else _without_empty_ca_bundle(inner)  # a definition's schemas are large
        for key, inner in value.items()
        if not (key == "caBundle" and inner in _EMPTY_CA_BUNDLES)
    }
