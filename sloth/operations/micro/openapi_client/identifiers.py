"""Converts text from an OpenAPI document to ASCII identifiers and literals.

The document's text enters the generated code only in these two forms.
"""

from __future__ import annotations

import keyword
import re
import unicodedata

# What annotations and decorators of the module use. A member of that name would hide it in its class.
RESERVED_NAMES = frozenset("Annotated Any AsyncIterator Literal UUID bool dict dt float int list micro msgspec self str".split())  # noqa: SIM905


def _split_words(text: str) -> list[str]:
    plain = unicodedata.normalize("NFKD", text[:200]).encode("ascii", "ignore").decode()
    return re.findall(r"[A-Z]+[0-9]*(?![a-z])|[A-Z]?[a-z0-9]+", plain)


def claim_member_name(text: str, taken: set[str]) -> str:
    """Return a unique snake_case name for `text`, and add the name to `taken`."""
    return _claim_unique_name("_".join(_split_words(text)).lower(), "value", taken)


def claim_class_name(text: str, taken: set[str]) -> str:
    """Return a unique CamelCase name for `text`, and add the name to `taken`."""
    return _claim_unique_name("".join(word[0].upper() + word[1:] for word in _split_words(text)), "Model", taken)


def _claim_unique_name(name: str, fallback: str, taken: set[str]) -> str:
    name = name if name[:1].isalpha() else fallback + name
    base = name = f"{name}_" if keyword.iskeyword(name) or name in RESERVED_NAMES else name
    number = 1
    while name in taken:
        number += 1
        name = f"{base}{number}"
    taken.add(name)
    return name


def render_literal(value: str | float) -> str:
    """Return the value as a Python literal, with double quotes where possible, as formatters write it."""
    text = repr(value)
    return f'"{text[1:-1]}"' if isinstance(value, str) and '"' not in value else text


def render_docstring(text: object, indent: str) -> list[str]:
    """Return a one-line docstring from the first paragraph of `text`, or an empty list if there is no text."""
    line = " ".join(text.strip().partition("\n\n")[0].split())[:500] if isinstance(text, str) else ""
    literal = render_literal(line)
    return [indent + (f'""{literal}""' if literal.startswith('"') else literal)] if line else []
