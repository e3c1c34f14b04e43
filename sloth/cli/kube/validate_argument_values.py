"""Validates and parses command-line values that several subcommands share."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from sloth.errors import UsageError
from sloth.model.validate_image_reference import is_image_reference


def refuse_if(problems: Mapping[str, object], hint: str) -> None:
    """Raise UsageError with the first message whose condition is true."""
    for message, condition in problems.items():
        if condition:
            raise UsageError("kube/target", message, hint=hint)


def check_image(image: str, hint: str) -> None:
    refuse_if({f"`{image}` is not a valid image name": not is_image_reference(image)}, hint)


def split_commas(values: Iterable[str] | None) -> list[str]:
    """Return the items of an option that may be repeated and may hold several items: `--verb get,list --verb watch`."""
    return [item for value in values or () for item in value.split(",") if item]


def parse_pairs(words: Iterable[str] | None, hint: str) -> dict[str, str]:
    """Parse `KEY=VALUE` words. If a key is repeated, the last value wins. Raises UsageError."""
    pairs = {}
    for word in words or ():
        key, sign, value = word.partition("=")
        refuse_if({f"`{word}` is not KEY=VALUE": not (key and sign)}, hint)
        pairs[key] = value
    return pairs


def read_file(name: str | Path) -> bytes:
    """The content of a file or a pipe, or of stdin for `-`. Raises UsageError."""
    try:
        return sys.stdin.buffer.read() if str(name) == "-" else Path(name).read_bytes()
    except OSError as error:
        raise UsageError("kube/no-file", f"cannot read {name}", detail=str(error), hint=f"ls {name}") from error


def parse_document(text: bytes, what: str, hint: str) -> Any:
    """Parse one JSON or YAML document by the rules of Go's parsers. Raises UsageError."""
    import json

    from sloth.files.parse_yaml_like_go import UnreadableYaml, decode_yaml_bytes, parse_documents

    try:
        content = decode_yaml_bytes(text)
        if content.lstrip().startswith("["):  # YAML allows neither tabs nor surrogate pairs, JSON does
            try:
                return json.loads(content, parse_constant=str)
            except (ValueError, RecursionError):
                pass
        values = [value for value, _ in parse_documents(content)]
    except UnreadableYaml as error:
        detail = f"line {error.line}: {error.why}"
        raise UsageError("kube/patch", f"{what} is neither JSON nor YAML", detail=detail, hint=hint) from None
    if len(values) != 1:
        raise UsageError("kube/patch", f"{what} must be one document, not {len(values)}", hint=hint)
    return values[0]
