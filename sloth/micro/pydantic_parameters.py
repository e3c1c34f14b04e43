"""Parameters with pydantic's types or constraints, such as `EmailStr` and `Field(le=100)`. pydantic checks and describes them."""

from __future__ import annotations

import copy
import typing
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Annotated, Any

import msgspec

from sloth.micro.actions import MARKERS
from sloth.micro.codecs import Codec
from sloth.micro.encode_and_parse_arguments import REQUIRED, UNREADABLE, Parameter, ParameterLocation
from sloth.micro.find_ignored_declarations import check_default, check_metadata_item, list_annotated_metadata
from sloth.micro.find_invalid_fields import require_finite
from sloth.micro.pydantic_models import InvalidModel, is_model, reveal_secrets
from sloth.micro.type_inspection import Mismatch

_PACKAGES = ("pydantic", "pydantic_core", "pydantic_extra_types", "annotated_types")
Schema = dict[str, Any]


def needs_pydantic(kind: Any, default: Any) -> bool:
    """Whether a parameter has a type or a constraint that only pydantic knows, other than a model."""
    return (
        _is_pydantic_field(default)
        or any(map(_is_pydantic_annotation, list_annotated_metadata(kind)))
        or _has_pydantic_class(kind)
    )


def _is_pydantic_annotation(note: Any) -> bool:
    is_hook = hasattr(note, "__get_pydantic_core_schema__")
    return is_hook or type(note).__module__.partition(".")[0] in _PACKAGES


def _is_pydantic_field(note: Any) -> bool:
    """Return whether `note` is exactly a FieldInfo.

    FastAPI's `Header()` and `Query()` are subclasses, whose location in the request pydantic would ignore.
    """
    return (type(note).__module__, type(note).__name__) == ("pydantic.fields", "FieldInfo")


def _has_pydantic_class(kind: Any) -> bool:
    if isinstance(kind, type) and hasattr(kind, "__get_pydantic_core_schema__") and not is_model(kind):
        return isinstance(msgspec.inspect.type_info(kind), msgspec.inspect.CustomType)
    return any(map(_has_pydantic_class, typing.get_args(kind)))


class PydanticType:
    """A simple type, or a list of one, that pydantic validates. Raises TypeError with the reason if it cannot be a parameter."""

    def __init__(self, kind: Any, default: Any) -> None:
        for note in list_annotated_metadata(kind):
            if isinstance(note, msgspec.Meta):
                raise TypeError("has msgspec.Meta, which pydantic ignores; write Field(...)")
            reason = "" if _is_pydantic_annotation(note) or isinstance(note, MARKERS) else check_metadata_item(note)
            if reason:
                raise TypeError(reason)
        if _is_pydantic_field(default):
            kind, default = Annotated[kind, default], REQUIRED
        try:
            field = self._build_adapter_and_schema(kind)
        except Exception as error:  # such as the ImportError of EmailStr without email-validator
            raise TypeError(f"cannot be checked by pydantic: {str(error).splitlines()[0]}") from None
        self.alias = field.validation_alias or ""
        if not isinstance(self.alias, str) or field.default_factory not in (None, list, set):
            raise TypeError("has a Field with several aliases or a default_factory; use one name, and the default None")
        has_own_default = default is REQUIRED and not field.is_required()
        self.default = field.get_default(call_default_factory=True) if has_own_default else default
        if reasons := check_default(self.default, Any):
            raise TypeError(reasons[0])
        choices = [it for it in _list_schema_alternatives(self.schema) if it.get("type") != "null"]
        self.is_optional = len(choices) < len(list(_list_schema_alternatives(self.schema)))
        self.is_list = len(choices) == 1 and choices[0].get("type") == "array"
        items = _list_schema_alternatives(choices[0].get("items", {"type": "array"})) if self.is_list else choices
        if any(it.get("type") in ("array", "object") for it in items):
            raise TypeError("has pydantic's types or constraints, but is no simple type or list of one; make it a pydantic model")

    def _build_adapter_and_schema(self, kind: Any) -> Any:
        from pydantic import TypeAdapter
        from pydantic.fields import FieldInfo

        field = FieldInfo.from_annotation(kind)
        constrained: Any = Annotated[(field.annotation, "", *field.metadata)]  # without alias and default, at which it warns
        self.adapter: Any = TypeAdapter(constrained)
        schema = self.adapter.json_schema()
        definitions = schema.pop("$defs", {})
        described = {name: getattr(field, name) for name in ("title", "description", "examples")}
        described["deprecated"] = bool(getattr(field, "deprecated", False))
        self.schema: Schema = _inline_schema_refs(schema, definitions) | {
            name: value for name, value in described.items() if value
        }
        if callable(field.json_schema_extra):
            field.json_schema_extra(self.schema)
        else:
            self.schema |= field.json_schema_extra or {}
        return field

    def create_parameter(self, name: str, key: str, location: ParameterLocation) -> Parameter:
        """Create a Parameter of this type, which msgspec sees as `Any` with pydantic's schema. Raises TypeError."""
        if self.is_list and location in ("path", "header"):
            raise TypeError(f"is in the {location}, which takes no list")
        if location == "path" and key != name:
            raise TypeError("is in the path, so it has no alias")
        kind = Annotated[Any, msgspec.Meta(extra_json_schema=self.schema)]
        return _PydanticParameter(name, key, location, kind, self.default, self.is_list and location != "body", declared=self)


def _list_schema_alternatives(schema: Schema) -> Iterator[Schema]:
    alternatives = schema.get("anyOf") or schema.get("oneOf") or ()
    for alternative in alternatives:
        yield from _list_schema_alternatives(alternative)
    if not alternatives:
        yield schema


def _inline_schema_refs(schema: Any, definitions: Schema) -> Any:
    """Replace each `$ref` in a JSON Schema, such as a reference to an enum, with its definition."""
    if isinstance(schema, list):
        return [_inline_schema_refs(item, definitions) for item in schema]
    if not isinstance(schema, dict):
        return schema
    named = definitions[schema["$ref"].rpartition("/")[2]] if "$ref" in schema else {}
    return {key: _inline_schema_refs(value, definitions) for key, value in (named | schema).items() if key != "$ref"}


@dataclass(frozen=True, kw_only=True)
class _PydanticParameter(Parameter):
    """A parameter that pydantic validates.

    A client sends the value as given, because the service would otherwise apply the validators a second time.
    """

    declared: PydanticType

    def absent(self) -> Any:
        if self.default is not REQUIRED:
            return copy.copy(self.default)
        if self.many:
            return self._convert([])
        if not self.declared.is_optional:
            raise self.refuse(f"required in the {self.place}")
        return None

    def decode(self, data: bytes, codec: Codec) -> Any:
        return self._convert(super().decode(data, codec))

    def encode(self, value: Any, codec: Codec) -> bytes:
        return codec.encode(self._to_plain(value))

    def write(self, value: Any) -> list[Any]:
        if value is self.default and value is not REQUIRED and self.place != "path":
            return []
        plain = self._to_plain(value)
        items = plain if isinstance(plain, list) else [plain]
        written = [] if plain is None else [self._write_item(item) for item in items]
        arrived = self.read(written)
        is_absent = not (any(written) if self.place == "form" else written)
        if is_absent and arrived != value:
            raise self.refuse(f"{value!r} cannot be told from the default in a {self.place}")
        return written

    def _to_plain(self, value: Any) -> Any:
        from pydantic_core import to_jsonable_python

        try:
            plain = to_jsonable_python(reveal_secrets(value), fallback=self._serialize)
        except UNREADABLE:
            raise self.refuse(f"a {type(value).__name__} is not of its type") from None
        if isinstance(plain, dict):
            raise self.refuse(f"a {type(value).__name__} is not of its type")
        return plain

    def _serialize(self, item: Any) -> Any:
        """Serialize an instance of a custom class, which only the declared type's adapter can handle."""
        is_list = self.declared.is_list
        plain = self.declared.adapter.dump_python([item] if is_list else item, mode="json", warnings="error")
        return plain[0] if is_list else plain

    def _convert(self, given: Any) -> Any:
        from pydantic_core import ValidationError

        try:
            value = self.declared.adapter.validate_python(given)
            require_finite(value)
        except ValidationError as error:
            raise self._explain(InvalidModel(error).mismatches) from None
        except Mismatch as mismatch:
            raise self._explain([mismatch]) from None
        return value
