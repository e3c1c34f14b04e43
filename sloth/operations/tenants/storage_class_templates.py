"""Lists and reads the StorageClass templates in templates/storage."""

from __future__ import annotations

from importlib.resources import files
from pathlib import Path

from sloth.errors import UsageError


def _read_templates() -> dict[str, str]:
    folder = files("sloth.templates").joinpath("storage")
    return {Path(str(item)).stem: item.read_text("utf-8") for item in sorted(folder.iterdir(), key=str)}


def list_templates() -> list[dict[str, str]]:
    """List each template's name and summary. The summary is the comment at the top of the file."""
    return [{"name": name, "summary": text.split("\n", 1)[0].removeprefix("# ")} for name, text in _read_templates().items()]


def read_template(name: str) -> str:
    """Return the text of a StorageClass template. Raises UsageError if no template has that name."""
    known = _read_templates()
    if name not in known:
        raise UsageError(
            "tenants/template",
            f"there is no template `{name}`",
            detail=f"templates: {', '.join(known)}",
            hint="sloth tenants storage",
        )
    return known[name]
