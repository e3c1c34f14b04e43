"""docs/reference/addons.md, from the folders of all addons."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any

from sloth.catalogue.folder import Addon, catalogue
from sloth.model.artifact import Need

_INTRODUCTION = """# Addons

<!-- Generated from addons/*/addon.yaml by `make docs`: change those files, not this page. -->

How to use them: [guide](../guide/addons.md)."""


def markdown() -> str:
    """The whole page."""
    return "\n".join([_INTRODUCTION, *(line for each in catalogue() for line in _section(each))]) + "\n"


def _section(addon: Addon) -> Iterator[str]:
    yield f"\n## `{addon.name}`\n"
    yield f"{addon.summary}. [Details](../../addons/{addon.name}/README.md)\n"
    if addon.tested == "rendered":
        yield "The API server accepts its objects. sloth's tests do not run it.\n"
    yield "| version | Kubernetes |"
    yield "|---|---|"
    for release in addon.releases:
        yield f"| {release.version} | {' to '.join(release.kubernetes)} |"
    for distribution, name in addon.included.items():
        yield f"| part of {distribution}: `{name}` | all |"
    if addon.values:
        yield "\n| value | description | default |"
        yield "|---|---|---|"
        for name, value in addon.values["properties"].items():
            yield f"| `{name}` | {value['description']} | {_default(value)} |"


def _default(value: Mapping[str, Any]) -> str:
    return "a reference to a secret" if value.get("secret") else f"`{json.dumps(value['default'])}`"


def origin(file: Need) -> str:
    """Where one of upstream's files comes from."""
    return file.url.replace("{version}", file.version) or f"{file.module} {file.version}: {file.member}"
