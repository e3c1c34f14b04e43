"""Generates docs/reference/addons.md and the tables that the documentation site adds to each addon's README."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any

from sloth.addon_manager.definition import TEMPLATES, Addon, catalogue, read_template
from sloth.model.addon_plan import TESTED
from sloth.model.bundled_components import BUNDLED
from sloth.model.node_binary_and_image_types import Need

_NOTE = "<!-- Generated from addons/* by `make docs`: change those files, not this page. -->\n"
_USAGE = """This page lists the addons that sloth includes. To install an addon, see the [guide](../guide/addons.md) and the
[addon rules](addon-rules.md). `sloth addons show NAME` prints an addon's versions and values.

In the last column, "run" means that a test suite has used the addon on nodes. The tests build the addon from source, and
[do not always use the newest version](../test-coverage.md#upstreams-manifests-and-charts).
"""


def render_addon_list() -> str:
    """Render the Markdown page that lists all addons."""
    lines = ["# Addons\n", _NOTE, _USAGE]
    lines += ["| addon | what it does | version | in sloth's tests |", "|---|---|---|---|"]
    for each in sorted([*catalogue(), *map(read_template, TEMPLATES)], key=lambda each: each.name):
        link = f"[{each.name}](../../addons/{each.name}/README.md)"
        lines.append(f"| {link} | {each.summary} | {each.releases[0].version} | {_describe_test_coverage(each)} |")
    return "\n".join(lines) + "\n"


def render_reference_section(addon: Addon) -> str:
    """Render a Markdown section with the versions, values and artifacts from the addon's addon.yaml."""
    head = f"## Reference\n\n{addon.summary}. In sloth's tests: {_describe_test_coverage(addon)}.\n"
    return "\n".join([head, *_render_version_value_tables(addon), *_render_artifact_list(addon)]) + "\n"


def _describe_test_coverage(addon: Addon) -> str:
    return TESTED.get(addon.tested, addon.tested)


def _render_artifact_list(addon: Addon) -> Iterator[str]:
    yield f"\n- Namespace: `{addon.namespace}`"
    for title, names in (("Provides", addon.provides), ("Requires", addon.requires), ("On by default with", addon.default)):
        if names:
            yield f"- {title}: {', '.join(names)}"
    for need in addon.needs(addon.releases[0]):
        yield f"- {need.kind.capitalize()}: `{_substitute_version(need.ref, need) or describe_file_origin(need)}`"


def _render_version_value_tables(addon: Addon) -> Iterator[str]:
    yield "| version | Kubernetes |"
    yield "|---|---|"
    for release in addon.releases:
        yield f"| {release.version} | {' to '.join(release.kubernetes)} |"
    for distribution in dict.fromkeys([*BUNDLED, *addon.included]):
        if names := [f"`{component.name}`" for component in addon.list_bundled_components(distribution)]:
            yield f"| part of {distribution}: {' or '.join(names)} | all |"
    if addon.values:
        yield "\n| value | description | default |"
        yield "|---|---|---|"
        for name, value in addon.values["properties"].items():
            yield f"| `{name}` | {value['description']} | {_format_default_value(value)} |"


def _format_default_value(value: Mapping[str, Any]) -> str:
    return "a reference to a secret" if value.get("secret") else f"`{json.dumps(value['default'])}`"


def describe_file_origin(file: Need) -> str:
    """Return the URL of an upstream file, or else its name and version."""
    return _substitute_version(file.url, file) or f"{file.name} {file.version}"


def _substitute_version(text: str, need: Need) -> str:
    return text.replace("{version}", need.version).replace("{number}", need.version.removeprefix("v"))
