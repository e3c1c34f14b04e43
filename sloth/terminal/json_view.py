"""The JSON document that every command prints with `--output json`. Its schema is sloth/ui/envelope.schema.json."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, is_dataclass
from typing import Any

from sloth.errors import CONSENT_CODES, ConfigError, ManyErrors, SlothError, flat
from sloth.model.mask_guessable_secrets import has_guessable_secret
from sloth.model.secret import mask

API_VERSION = "sloth.dev/v1"
_MSGSPEC_THRESHOLD = 500_000  # characters, from which loading msgspec pays


def format_json_envelope(
    kind: str, *, data: Any = None, warnings: Sequence[str] = (), error: SlothError | ManyErrors | None = None
) -> str:
    """Return a command's result as a JSON document. Everything but `data` is masked, because `data` may be a requested secret."""
    document = {
        "apiVersion": API_VERSION,
        "kind": kind,
        "ok": error is None,
        "data": get_error_data(error) if data is None else data,
        "warnings": [mask(text) for text in warnings],
        "errors": [_describe_error(each) for each in list_individual_errors(error)],
    }
    return _dump_indented(document)


def _describe_error(error: SlothError) -> dict[str, object]:
    """Return an error's JSON form. The detail counts as program output, except for a confirmation prompt or a spec problem."""
    if not has_guessable_secret() or error.code in CONSENT_CODES or error.code.startswith("config/"):
        return error.as_dict()
    from sloth.model.withhold_program_output import quote_output

    return {**error.as_dict(), "detail": quote_output(error.detail)}


def _dump_indented(document: Mapping[str, Any]) -> str:
    """Serialize to indented JSON.

    Large documents use msgspec, because `json` skips its C encoder when indenting and is much slower.
    """
    compact = json.dumps(document, ensure_ascii=False, default=_to_json_value)
    if len(compact) > _MSGSPEC_THRESHOLD:
        import msgspec

        with suppress(msgspec.DecodeError, UnicodeError):  # NaN, half a surrogate pair
            return msgspec.json.format(compact, indent=2)
    return json.dumps(document, indent=2, ensure_ascii=False, default=_to_json_value)


def get_error_data(error: BaseException | None) -> dict[str, object] | None:
    """Return the data that comes with an error, if any does."""
    return error.as_data() if isinstance(error, SlothError) else None


def list_individual_errors(error: SlothError | ManyErrors | None) -> list[SlothError]:
    """All individual errors in an error: members of groups, problems of a spec."""
    if error is None:
        return []
    if isinstance(error, ManyErrors):
        return [single for each in flat([error]) for single in list_individual_errors(each)]
    return list(error.problems) if isinstance(error, ConfigError) and error.problems else [error]


def _to_json_value(value: Any) -> Any:
    """Convert other types: read-only mappings, dataclasses, paths, and secrets (masked by their `str`)."""
    if isinstance(value, Mapping):
        return dict(value)
    if is_dataclass(value) and not isinstance(value, type):
        return asdict(value)
    return sorted(value) if isinstance(value, (set, frozenset)) else str(value)
