"""Wraps a typed function as a tool. The parameters become the schema, and the docstring becomes the description."""

from __future__ import annotations

import inspect
import json
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Any, get_type_hints

import msgspec

from sloth.assistant.answer_type import Answer
from sloth.errors import UsageError
from sloth.files.msgspec_thread_safety import prepare
from sloth.fleet.request_scope import Scope


@dataclass(frozen=True)
class ToolContext:
    """The context of a tool call. `logs` and `env` say whether the model may see logs and environment variables.

    `hide` masks the secrets in a text from a namespace.
    """

    scope: Scope
    logs: bool = False
    env: bool = False
    hide: Callable[[str, str], Awaitable[str]] | None = None


class Tool:
    """A function that a model can call. `function` takes the tool context, then the model's arguments."""

    def __init__(self, function: Callable[..., Awaitable[Answer]]) -> None:
        self._function, self.name = function, function.__name__
        self.description = " ".join((function.__doc__ or "").split())
        hints = get_type_hints(function, include_extras=True)
        fields: list[Any] = [
            (name, hints[name]) if each.default is each.empty else (name, hints[name], each.default)
            for name, each in list(inspect.signature(function).parameters.items())[1:]
        ]
        self._arguments = msgspec.defstruct(self.name, fields, kw_only=True, forbid_unknown_fields=True)

    @property
    def schema(self) -> dict[str, Any]:
        """The JSON schema of the arguments. It is flat, because small models and some servers do not follow `$ref`."""
        whole = msgspec.json.schema_components([self._arguments])[1][self.name]
        properties = {
            name: {"type": "string", **{key: value for key, value in each.items() if key != "default"}}
            for name, each in whole["properties"].items()
        }
        return {"type": "object", "properties": properties, "required": whole["required"], "additionalProperties": False}

    async def call(self, access: ToolContext, arguments: Mapping[str, Any]) -> Answer:
        """Validate `arguments`, and call the tool's function. Raises SlothError."""
        given = {name: value for name, value in arguments.items() if value is not None}  # models write null for "not given"
        given |= {name: json.dumps(value) for name, value in given.items() if _is_document(value)}  # and JSON unquoted
        try:
            checked = msgspec.convert(given, prepare(self._arguments), strict=False)
        except msgspec.ValidationError as error:
            hint = f"the arguments of {self.name} are: {', '.join(self._arguments.__struct_fields__) or 'none'}"
            raise UsageError("assistant/bad-call", f"{self.name}: {error}", hint=hint) from None
        return await self._function(access, **msgspec.structs.asdict(checked))


def _is_document(value: object) -> bool:
    """Return whether `value` is a JSON object, or a list of objects such as a JSON patch."""
    return isinstance(value[0] if isinstance(value, list) and value else value, dict)
