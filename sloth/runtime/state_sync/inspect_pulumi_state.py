"""Inspects Pulumi's state. Its format is `CheckpointV3` of pulumi/pulumi, sdk/go/common/apitype/core.go."""

from __future__ import annotations

import gzip
import json
import re
import zlib
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from sloth import registry
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import SlothError
from sloth.runtime.state_sync.list_spec_local_actions import Effect, select_values

_PROVIDER = "pulumi:providers:"
_GZIP = b"\x1f\x8b"
_CHECKED = ("urn", "type", "inputs", "secrets_providers")
# The values that mark an asset and an archive, which may name a local file (sdk/go/common/resource/sig/sig.go).
_ASSETS = ("c44067f5952c0a294b673a41bacd8c17", "0def7320c3a5731c473e5ecbe6d01bc7")
_CREDENTIAL = re.compile(r"(token|password|secret|(api|access|secret)key|^credentials)$", re.IGNORECASE)
_LOCATION_SETTING = re.compile(r"(endpoints?|url|host|proxy|files?|path|profile|bundle|cert|^key|identity)$", re.IGNORECASE)


def remove_credentials(data: bytes) -> bytes:
    """Remove credentials from the plugins' settings. Credentials come from the environment, but a plugin may store them."""
    stack = _parse_checkpoint(data)
    settings = [
        part for each in _walk_dicts(stack) if _get_configured_plugin(each) for part in select_values(each, "inputs", "outputs")
    ]
    removed = [part.pop(name) for part in settings for name in list(part) if _CREDENTIAL.search(name)]
    if not removed:
        return data
    plain = json.dumps(stack).encode()
    return gzip.compress(plain, mtime=0) if data.startswith(_GZIP) else plain


def list_stack_problems(data: bytes) -> Iterator[str]:
    """Yield a description of each feature in a stack's state that sloth never lets Pulumi write."""
    for part in _walk_dicts(_parse_checkpoint(data)):
        if any(kind != "passphrase" for kind in select_values(part, "secrets_providers.type")):
            yield "a key service"
        if any(value in _ASSETS for value in part.values()):
            yield "an asset"
        if _get_resource_plugin(part).startswith("pulumi-"):  # pulumi-python and pulumi-nodejs run code from the state
            yield "a dynamic provider"


def list_stack_effects(name: str, data: bytes) -> Iterator[Effect]:
    """List the plugins that no installed provider uses, and the settings that point a plugin at a file or a server."""
    field, stack, servers = f"Pulumi's {name}", _parse_checkpoint(data), _find_plugin_servers()
    if stack is None:
        yield Effect.of(field, "gives Pulumi a file that sloth cannot inspect:", name)
    for part in _walk_dicts(stack):
        if (package := _get_resource_plugin(part)) not in ("", "pulumi", *servers):
            yield Effect.of(field, "runs the plugin", package)
        if not _get_configured_plugin(part):
            continue
        for setting, value in (item for each in _walk_dicts(part.get("inputs")) for item in each.items()):
            # Some plugins note their default, such as https://api.NAME.com.
            is_usual = value == servers.get(package) or re.fullmatch(
                rf"https://[\w.{{}}-]+\.{re.escape(package)}(spaces)?\.com/?", str(value)
            )
            is_place = _LOCATION_SETTING.search(setting) or setting in (
                "name",
                "parameterization",
            )  # these two choose another plugin
            if is_place and value and value not in ("true", "false") and not is_usual:
                yield Effect.of(field, f"sets {setting} of the plugin {package} to", value)


def _find_plugin_servers() -> dict[str, str]:
    servers = {}
    for name in registry.names("providers"):
        with suppress(SlothError):
            if isinstance(cloud := registry.provider(name), Cloud):
                servers[cloud.sdk.plugin] = cloud.sdk.server
    return servers


def _get_configured_plugin(part: Mapping[str, Any]) -> str:
    """Return the plugin whose settings this part has, or ""."""
    return _get_resource_plugin(part) if str(part.get("type")).startswith(_PROVIDER) else ""


def _get_resource_plugin(part: Mapping[str, Any]) -> str:
    """Return the plugin that manages this resource; "" for other parts."""
    urn = str(part.get("urn"))
    if not urn.startswith("urn:pulumi:") or urn.count("::") < 3:
        return ""
    return urn.split("::")[2].rpartition("$")[2].removeprefix(_PROVIDER).partition(":")[0]


def _parse_checkpoint(data: bytes) -> Any:
    """Parse a stack's state. Return None if the data cannot be read, for example if it is compressed with zstd."""
    try:
        return json.loads(gzip.decompress(data) if data.startswith(_GZIP) else data, object_pairs_hook=_reject_ambiguous_keys)
    except (ValueError, OSError, EOFError, zlib.error):
        return None


def _reject_ambiguous_keys(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Raise ValueError for keys that Pulumi would read differently: Go treats `URN` as `urn`, and merges duplicate keys."""
    names = [name for name, _ in pairs]
    folded = [name.casefold() for name in names]
    is_misspelled = any(low != name and low in _CHECKED for name, low in zip(names, folded, strict=True))
    if len(set(names)) < len(names) or (is_misspelled and {"urn", "secrets_providers", "state"} & set(folded)):
        raise ValueError("ambiguous keys")
    return dict(pairs)


def _walk_dicts(value: Any) -> Iterator[dict[str, Any]]:
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    if isinstance(value, list):
        for child in value:
            yield from _walk_dicts(child)
