"""The row of the table with a site's outages when one of its three servers fails or reboots."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

SERVER_HEADER = ("three power cuts", "reboots", "lost writes")


def list_server_rows(results: Mapping[str, Any]) -> list[tuple[str, list[str]]]:
    if "lost-server" not in results:
        return []
    found = results["lost-server"]["result"]
    cuts = ", ".join(f"{seconds:.0f} s" for seconds in found["cuts"])
    return [("lost-server", [cuts, f"{found['reboot']:.0f} s", f"{found['lost']} of {found['written']:,}"])]
