"""Renders the manifests of a template, one file at a time."""

from __future__ import annotations

from typing import Any

from sloth.addon_manager.definition import read_template
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.render_manifest_templates import render_file


def render_template_manifest(template: str, part: str, /, **values: Any) -> list[Object]:
    """Return the objects of `addons/TEMPLATE/manifests/PART.yaml`, with these values over the template's defaults."""
    declared = read_template(template)
    scope = {f"values.{name}": value for name, value in (declared.defaults() | values).items()}
    path = f"manifests/{part}.yaml"
    return list(render_file(f"{template}/{path}", (declared.folder / path).read_text(encoding="utf-8"), scope))
