"""Writes YAML for other programs: Kubernetes, K3s, kubectl and others.

These are written in Go, whose parsers read more plain words as numbers, booleans and dates than PyYAML: `098765432109`, `1e3`,
`0o17`, `y` (go.yaml.in/yaml/v2, resolve.go). Such texts are quoted here.
"""

from __future__ import annotations

import re
from functools import cache
from typing import Any

# Wider than what they know, as a text in quotes is always a text: numbers of any base with `_` anywhere, and days.
_NOT_TEXT = re.compile(
    r"""(?: [yYnN]
        | [-+]?[0-9_]*\.?[0-9_]*(?:[eE][-+]?[0-9_]+)?
        | [-+]?_*0_*[xX][0-9a-fA-F_.]*(?:[pP][-+]?[0-9_]+)?
        | [-+]?_*0_*[bBoO][0-9_]+
        | [0-9]{4}-[0-9]{1,2}-[0-9]{1,2}(?:[tT\ ].*)?
        )$""",
    re.VERBOSE,
)
_BEGINNINGS = "-+.0123456789yYnN"
_UNLIMITED_WIDTH = 2**30  # no line is folded
# What a block cannot hold: control characters, and the line breaks that a reader or an editor turns into `\n`.
_ESCAPED = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff\ufeff\ufffe\uffff]")


def yaml_text(*documents: Any, width: int = 80) -> str:
    """The documents as one YAML text, with keys in the given order."""
    import yaml

    return str(
        yaml.dump_all(documents, Dumper=_get_dumper(), sort_keys=False, default_flow_style=False, allow_unicode=True, width=width)
    )


def format_editable_yaml(document: Any) -> str:
    """Return YAML for a person to edit. Multi-line strings use block style even if they have tabs, emoji or trailing spaces."""
    import yaml

    text = yaml_text(document, width=_UNLIMITED_WIDTH)
    if "\\n" not in text:  # the other dumper is several times slower
        return text
    return str(yaml.dump(document, Dumper=_get_block_dumper(), sort_keys=False, allow_unicode=True, width=_UNLIMITED_WIDTH))


def format_yaml_line(value: Any) -> str:
    """The value on a single line, for use after a key."""
    import yaml

    whole = isinstance(value, (list, dict)) or "\n" in str(value)
    text = yaml.dump(
        [value] if whole else value,
        Dumper=_get_dumper(),
        sort_keys=False,
        default_flow_style=True,
        allow_unicode=True,
        width=_UNLIMITED_WIDTH,
    )
    return str(text)[1:-2] if whole else str(text).removesuffix("\n").removesuffix("\n...")


@cache
def _get_dumper() -> Any:
    """PyYAML's safe dumper, the fast one if available, with our quoting rules."""
    import yaml

    return _add_quoting_rules(getattr(yaml, "CSafeDumper", yaml.SafeDumper))


@cache
def _get_block_dumper() -> Any:
    import yaml

    class Dumper(_add_quoting_rules(yaml.SafeDumper)):  # type: ignore[misc]
        def choose_scalar_style(self) -> Any:
            if _ESCAPED.search(self.event.value):
                return '"'
            return "|" if self.event.style == "|" and not self.simple_key_context else super().choose_scalar_style()

        def determine_block_hints(self, text: str) -> Any:
            """State the indentation before a leading tab, as before a leading space, because libyaml cannot guess it."""
            return super().determine_block_hints(text.replace("\t", " "))

    return Dumper


def _add_quoting_rules(base: Any) -> Any:
    class Dumper(base):  # type: ignore[misc]
        def ignore_aliases(self, data: object) -> bool:
            return True

    def text(dumper: Any, value: str) -> Any:
        """Write several lines in block style (`|`) if possible, else in double quotes."""
        return dumper.represent_scalar("tag:yaml.org,2002:str", value, style="|" if "\n" in value else None)

    Dumper.add_representer(str, text)
    Dumper.add_implicit_resolver("tag:sloth.dev,2026:not-text", _NOT_TEXT, list(_BEGINNINGS))
    return Dumper
