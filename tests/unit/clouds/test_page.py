"""docs/reference/providers.md says what the plugins say: `make docs` writes it again."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

from sloth import registry
from sloth.cli.providers import ABILITIES, describe_provider

COVERS = ("docs/reference/providers.md", "providers")

PAGE = Path(__file__).resolve().parents[3] / "docs" / "reference" / "providers.md"
HEAD = """# Providers

<!-- Generated from the plugins by `make docs`: change the plugin, not this page. -->

The output of `sloth providers list` and `sloth providers show NAME`. See also the [options](spec.md) of each provider and
[clusters in several clouds](multi-cloud.md).
"""


def page() -> Iterator[str]:
    found = [describe_provider(registry.provider(name)) for name in registry.names("providers")]
    clouds = [data for data in found if data["kind"] == "cloud"]
    yield HEAD
    yield "## Features\n"
    yield f"| provider | description | {'  | '.join(ABILITIES.values())} |"
    yield f"|---|---|{'---|' * len(ABILITIES)}"
    for data in clouds:
        marks = ["yes" if words in data["abilities"] else "" for words in ABILITIES.values()]
        yield f"| `{data['name']}` | {data['about']} | {' | '.join(marks)} |"
    yield "\nWithout a cloud:\n"
    yield from (f"- `{data['name']}`: {data['about']}" for data in found if data["kind"] != "cloud")
    yield "\n## Credentials\n"
    yield "Environment variables, or fields of the spec. Secret fields take a reference.\n"
    yield "| provider | variable or field | description |\n|---|---|---|"
    for data in found:
        yield from (f"| `{data['name']}` | `{each['name']}` | {each['description']} |" for each in data["credentials"])
    yield "\n## Install\n"
    yield "Each cloud's SDK is an [extra](install.md#extras) with the cloud's name."


def test_the_page_is_current(golden: Callable[[Path, str], None]) -> None:
    golden(PAGE, "\n".join(page()) + "\n")


def test_no_cell_breaks_its_table() -> None:
    rows = [line for text in page() for line in text.splitlines() if line.startswith("|")]
    widths = {len(row.strip("|").split("|")) for row in rows}
    assert widths == {len(ABILITIES) + 2, 3}
