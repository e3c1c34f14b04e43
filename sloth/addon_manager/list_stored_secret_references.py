"""Lists the secrets that addons store in the cluster, by their references."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from sloth.addon_manager.select_and_order_addons import SelectedAddon


def list_stored_secrets(addons: Iterable[SelectedAddon]) -> list[dict[str, str]]:
    """Return the `addon`, `value` and `source` of each secret that the addons store, for display in a plan."""
    return [
        {"addon": each.name, "value": name, "source": _describe_secret_source(ref)}
        for each in addons
        for name, ref in sorted({**each.spec.secrets, **{x: each.spec.values.get(x) for x in each.addon.secrets()}}.items())
        if ref
    ]


def _describe_secret_source(ref: Mapping[str, Any]) -> str:
    """Describe where a secret comes from. For a command, name only the program, because the arguments may be confidential."""
    return " ".join(f"{kind} {source if isinstance(source, str) else source[0]}" for kind, source in ref.items())
