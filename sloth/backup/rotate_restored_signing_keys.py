"""Replaces the signing keys of service projects that a restore may have brought back.

A restore has neither the projects' source code nor the extra `micro`, so this module edits the objects of `sloth micro deploy`.
"""

from __future__ import annotations

import base64
import hashlib
import json
import secrets
from collections.abc import Collection, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from sloth.micro.route_types_and_checks import PROJECT_LABEL

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.wire import Object

_KEY_FIELD = "key.json"
_GATEWAY, _GATEWAY_SECRET = "sloth-gateway", "sloth-gateway-key"
_SETTINGS_KEY, _CHECKSUM = "settings.json", "micro.sloth.dev/settings"
# On a key's Secret while other objects may still trust the previous key: the public parts of that key, as JSON.
_REPLACES = "micro.sloth.dev/replaces"
_PUBLIC_PARTS = ("x", "y", "kid")
_SHORTEST_PART = 43  # 256 bits in base64; a shorter `kid` was chosen by a person, may occur in any text, and stays
_KINDS_WITH_PUBLIC_KEY = (
    "configmaps",
    "services",
    "cronjobs.batch",
    "deployments.apps",
)  # the gateway's settings precede its restart


def list_key_ids(client: Client) -> list[str]:
    """Identify the keys that the cluster trusts now, by their public parts. Raises ApiError."""
    return [_read_public_parts(secret)["x"] for secret in _list_key_secrets(client)]


def replace_keys_except(valid: Collection[str], client: Client) -> dict[str, str]:
    """Replace the keys whose IDs are not in `valid`.

    Return a map from each Secret's `NAMESPACE/NAME` to the API's error, or to "" for success.
    """
    from sloth.kube import ApiError  # loads the Kubernetes client

    results = {}
    for secret in _list_key_secrets(client):
        name = f"{secret['metadata']['namespace']}/{secret['metadata']['name']}"
        try:
            _propagate_public_key(secret, client)  # of an interrupted run
            if _read_public_parts(secret)["x"] not in valid:
                _propagate_public_key(_replace_secret(secret, client), client)
                results[name] = ""
        except ApiError as error:  # a webhook or an immutable Secret must not undo the restore
            results[name] = error.summary
    return results


def _replace_secret(secret: Object, client: Client) -> Object:
    """Store a new key in the Secret. The Secret is changed first, because new pods read the Secret when they start."""
    notes = {_REPLACES: json.dumps(_read_public_parts(secret))}
    patch = {
        "metadata": {"annotations": notes},
        "data": {_KEY_FIELD: base64.b64encode(_regenerate_jwk(secret).encode()).decode()},
    }
    return client.patch("secrets", secret["metadata"]["name"], patch, secret["metadata"]["namespace"])


def _regenerate_jwk(secret: Object) -> str:
    """Return the Secret's JWK with a new P-256 key. The order of the fields stays, so that the next deploy changes nothing."""
    from cryptography.hazmat.primitives.asymmetric import ec  # slow to import

    private = ec.generate_private_key(ec.SECP256R1()).private_numbers()
    numbers = {"x": private.public_numbers.x, "y": private.public_numbers.y, "d": private.private_value}
    parts = {name: base64.urlsafe_b64encode(number.to_bytes(32)).decode().rstrip("=") for name, number in numbers.items()}
    key = json.loads(base64.b64decode(secret["data"][_KEY_FIELD]))
    key_id = key["kid"] if len(str(key["kid"])) < _SHORTEST_PART else secrets.token_urlsafe(32)
    return json.dumps({**key, **parts, "kid": key_id})


def _list_key_secrets(client: Client) -> Iterator[Object]:
    for secret in client.list("secrets", "*", labels=PROJECT_LABEL):
        names = (_GATEWAY_SECRET, f"{secret['metadata']['labels'][PROJECT_LABEL]}-login-key")
        if secret["metadata"]["name"] in names and _read_public_parts(secret):
            yield secret


def _read_public_parts(secret: Object) -> dict[str, str]:
    return _parse_public_parts(base64.b64decode(secret.get("data", {}).get(_KEY_FIELD, "")))


def _parse_public_parts(text: str | bytes) -> dict[str, str]:
    """Return the public parts of a JWK, or nothing if `text` is not a key. A tenant's Secret must not stop the restore."""
    try:
        key = json.loads(text)
        return {part: str(key[part]) for part in _PUBLIC_PARTS}
    except (ValueError, TypeError, KeyError):
        return {}


def _propagate_public_key(secret: Object, client: Client) -> None:
    """Write the Secret's public key to every object in which `deploy` wrote the previous public key.

    This change replaces the affected pods.
    """
    meta = secret["metadata"]
    if _REPLACES not in meta.get("annotations", {}):
        return
    old, new = _parse_public_parts(meta["annotations"][_REPLACES]), _read_public_parts(secret)
    texts = {text: new[part] for part, text in old.items() if len(text) >= _SHORTEST_PART}
    # All projects trust the gateway's key. Any other Secret may be a tenant's, and must not change other namespaces.
    is_shared = meta["name"] == _GATEWAY_SECRET and meta["namespace"] == _find_gateway_namespace(client)
    for kind in _KINDS_WITH_PUBLIC_KEY:
        for item in client.list(kind, "*" if is_shared else meta["namespace"], labels=PROJECT_LABEL):
            item_meta = item["metadata"]
            parts = {
                "data": item.get("data"),
                "spec": item.get("spec"),
                "metadata": {"annotations": item_meta.get("annotations")},
            }
            if changes := [*_list_replace_patches(parts, texts), *_list_checksum_patches(kind, item, client)]:
                client.patch(kind, item_meta["name"], changes, item_meta["namespace"], how="json")
    client.patch("secrets", meta["name"], {"metadata": {"annotations": {_REPLACES: None}}}, meta["namespace"])


def _find_gateway_namespace(client: Client) -> str:
    (binding,) = client.look_up([(client.resource("clusterrolebindings"), "", _GATEWAY)])
    return str(((binding or {}).get("subjects") or [{}])[0].get("namespace", ""))


def _list_replace_patches(value: Any, texts: Mapping[str, str], path: str = "") -> Iterator[Object]:
    """Yield the JSON patch that replaces these texts in all strings below `value`."""
    if isinstance(value, str):
        changed = value
        for old, new in texts.items():
            changed = changed.replace(old, new)
        if changed != value:
            yield {"op": "replace", "path": path, "value": changed}
    elif isinstance(value, dict | list):
        for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _list_replace_patches(inner, texts, f"{path}/{_escape_json_pointer(str(key))}")


def _list_checksum_patches(kind: str, item: Object, client: Client) -> Iterator[Object]:
    """Yield the patch that restarts a gateway whose settings have changed."""
    if (kind, item["metadata"]["name"]) != ("deployments.apps", _GATEWAY):
        return
    (config,) = client.look_up([(client.resource("configmaps"), item["metadata"]["namespace"], _GATEWAY)])
    checksum = hashlib.sha256((config or {}).get("data", {}).get(_SETTINGS_KEY, "").encode()).hexdigest()
    if item["spec"]["template"]["metadata"].get("annotations", {}).get(_CHECKSUM, checksum) != checksum:
        yield {
            "op": "replace",
            "path": f"/spec/template/metadata/annotations/{_escape_json_pointer(_CHECKSUM)}",
            "value": checksum,
        }


def _escape_json_pointer(key: str) -> str:
    return key.replace("~", "~0").replace("/", "~1")
