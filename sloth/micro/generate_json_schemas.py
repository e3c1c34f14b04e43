"""The JSON Schemas of a service's types: msgspec's and pydantic's in one set of components."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import msgspec

from sloth.micro.files import BINARY, File
from sloth.micro.pydantic_models import Mode, create_model_schemas, is_model
from sloth.micro.type_inspection import find_class, walk_type

_REFERENCE = "#/components/schemas/"
_FILE = {"type": "string", "format": "binary", "contentMediaType": BINARY}
Schema = dict[str, Any]


class Schemas:
    """The JSON Schemas of a service's input and output types.

    A pydantic model may have two, because responses include its computed fields and omit its excluded fields.
    """

    def __init__(self, inputs: Sequence[Any], outputs: Sequence[Any]) -> None:
        self._kinds = [*inputs, *outputs]
        self._models: dict[Any, Schema] = {}
        self.components: dict[str, Schema] = {}
        modes = dict.fromkeys([*_find_models(inputs, "validation"), *_find_models(outputs, "serialization")])
        if modes:
            taken = self._generate_schemas("validation")[1].keys()
            prefix = "pydantic." if taken & create_model_schemas(modes, "{model}")[1].keys() else ""
            self._models, shared = create_model_schemas(modes, _REFERENCE + prefix + "{model}")
            self.components = {prefix + name: schema for name, schema in shared.items()}
        self._inputs, components = self._generate_schemas("validation")
        self._outputs = self._generate_schemas("serialization")[0] if modes else self._inputs
        self.components |= components

    def get_input_schema(self, kind: Any) -> Schema:
        """Return the schema of an argument type."""
        return self._inputs[id(kind)]

    def get_output_schema(self, kind: Any) -> Schema:
        """Return the schema of a response type."""
        return self._outputs[id(kind)]

    def _generate_schemas(self, mode: Mode) -> tuple[dict[int, Schema], dict[str, Schema]]:
        def describe_class(cls: type) -> Schema:
            known = (self._models[cls, each] for each in (mode, "validation", "serialization") if (cls, each) in self._models)
            return dict(_FILE if cls is File else next(known, {"type": "object"}))

        found, components = msgspec.json.schema_components(
            self._kinds, schema_hook=describe_class, ref_template=_REFERENCE + "{name}"
        )
        return {id(kind): schema for kind, schema in zip(self._kinds, found, strict=True)}, components


def _find_models(kinds: Sequence[Any], mode: Mode) -> list[tuple[Any, Mode]]:
    classes = (find_class(part) for info in msgspec.inspect.multi_type_info(kinds) for part in walk_type(info))
    return [(cls, mode) for cls in classes if is_model(cls)]
