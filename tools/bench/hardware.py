"""Names the machine on which a result was measured."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any


def format_hardware(entry: Mapping[str, Any]) -> str:
    processor = f" ({entry['cpu']})" if "cpu" in entry else ""
    linux, python = (".".join(re.findall(r"\d+", entry[key])[:2]) for key in ("kernel", "python"))
    return f"{entry['cores']} cores{processor}, Linux {linux}, Python {python}"
