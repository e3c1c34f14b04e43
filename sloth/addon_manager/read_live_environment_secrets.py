"""Reads the secret values that an environment's addons currently have in the cluster.

These values stay in use until the environment defines its own secrets.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.helm_revision_store import Releases
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import fetch_live_objects
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.addon_manager.rendering_diff import get_field
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client

_STEP = re.compile(r"\[(\d+)\]|((?:\\.|[^.[\\])+)")  # of a path as `helm --set` takes it
_MARKER = re.compile(r"@@(\w*)@@")


def read_chart_secrets(spec: AddonSpec, own: Mapping[str, object], key: str, client: Client) -> dict[str, str]:
    """Return the values of the `own` variables from the chart's last good revision. Raises ApiError."""
    good = [release for release in Releases(spec.name, key, client).read() if release.state and release.succeeded]
    found = {}
    for path, reference in spec.secrets.items():
        steps = [int(index) if index else re.sub(r"\\(.)", r"\1", name) for index, name in _STEP.findall(path)]
        value = get_field(good[-1].stored, ("config", *steps)) if good else None
        if reference.get("env") in own and isinstance(value, str):
            found[reference["env"]] = value
    return found


def read_rendered_secrets(
    addon: str,
    render: Callable[[Callable[[Mapping[str, Any]], str]], Sequence[Object]],
    own: Mapping[str, object],
    client: Client,
) -> dict[str, str]:
    """Return the values of the `own` variables, by matching a rendering with markers against the Secrets. Raises ApiError."""
    objects = render(lambda reference: f"@@{reference.get('env', '')}@@")
    secrets = [fold_string_data(item) for item in objects if item["kind"] == "Secret"]
    found: dict[str, str] = {}
    for item, live in zip(secrets, fetch_live_objects(secrets, client), strict=True):
        if not live or get_field(live, ("metadata", "labels", LABEL)) != addon:
            continue
        for name in item.get("data", {}).keys() & (live.get("data") or {}).keys():
            template, text = (base64.b64decode(each["data"][name]).decode(errors="replace") for each in (item, live))
            parts = _MARKER.split(template)
            if match := re.fullmatch("(.*)".join(map(re.escape, parts[::2])), text, re.DOTALL):
                found |= zip(parts[1::2], match.groups(), strict=True)
    return {variable: value for variable, value in found.items() if variable in own}
