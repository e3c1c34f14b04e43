"""Prevents a member from guessing secrets, by refusing the member's text in a spec that has secrets in its files.

The editor, errors, plans and logs mask every copy of such a secret, so a right guess would come back masked.
Small numbers and switches are too short to be masked, and may change.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

import yaml

from sloth.config.load import Loaded, read_spec_file
from sloth.config.preserve_file_encoding import decode_text
from sloth.errors import UsageError
from sloth.fleet.plans.mask_spec_secrets import HiddenText, hide_secrets_in_files
from sloth.model.change import EditSpec

_NEVER_MASKED = re.compile(r"[0-9]{1,4}|true|false", re.IGNORECASE)


def check_typed_text(files: Iterable[HiddenText], shown: str, typed: str) -> None:
    """Refuse a member's new text if the files have secrets. Call this before anything can quote the text. Raises UsageError."""
    if any(file.parts for file in files) and _split_at_numbers(typed) != _split_at_numbers(shown):
        raise _build_owner_only_error()


def check_planned_values(loaded: Loaded, edit: EditSpec) -> None:
    """Refuse text values in a member's assistant plan if the spec's files contain secrets. Raises SlothError."""
    names_label = any("labels" in path.split(".") for path in edit.values)  # its key is free text
    if not names_label and all(_NEVER_MASKED.fullmatch(str(value)) for value in edit.values.values()):
        return
    refuse_text_beside_secrets(loaded)


def refuse_text_beside_secrets(loaded: Loaded) -> None:
    """Refuse a member's new text if the spec's files have secrets. Raises SlothError."""
    files = hide_secrets_in_files({name: decode_text(read_spec_file(name)) for name in loaded.files})
    if any(file.parts for file in files.values()):
        raise _build_owner_only_error()


def _split_at_numbers(text: str) -> list[str]:
    """Return the text around the values that are small numbers or switches."""
    try:
        scalars = [token for token in yaml.scan(text) if isinstance(token, yaml.ScalarToken)]
    except (yaml.YAMLError, ValueError, OverflowError):  # the last two: an escape beyond Unicode
        return [text]
    pieces = []
    done = 0
    for token in scalars:
        if token.plain and _NEVER_MASKED.fullmatch(token.value):
            pieces.append(text[done : token.start_mark.index])
            done = token.end_mark.index
    return [*pieces, text[done:]]


def _build_owner_only_error() -> UsageError:
    return UsageError(
        "web/spec-field",
        "this spec has secrets in its files, so only the owner of the server may change its text",
        detail="you may change numbers up to 9999, and switch between true and false",
        hint="ask the owner to replace the secrets by references such as {env: NAME}, and to delete those in comments",
    )
