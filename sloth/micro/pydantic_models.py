"""Supports pydantic models inside msgspec types. pydantic is the user's dependency, so it is imported only for a model."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any, Literal, get_args

from sloth.micro.type_inspection import Mismatch

Mode = Literal["validation", "serialization"]


class InvalidModel(Mismatch):
    """The validation errors of a pydantic model, without the input values that pydantic's own message quotes."""

    def __init__(self, error: Any) -> None:
        self.mismatches = [
            Mismatch(each["msg"], "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in each["loc"]))
            for each in error.errors(include_url=False, include_input=False, include_context=False)
        ]
        super().__init__(self.mismatches[0].reason, self.mismatches[0].path)


def is_model(kind: Any) -> bool:
    """Whether this is a model class of pydantic 2."""
    return isinstance(kind, type) and hasattr(kind, "model_validate_json") and "pydantic" in sys.modules


def walk_models(kind: Any, seen: set[type]) -> Iterator[Any]:
    """Yield the models in an annotation and in their fields, each once."""
    for part in get_args(kind):
        yield from walk_models(part, seen)
    if is_model(kind) and kind not in seen:
        seen.add(kind)
        yield kind
        for field in kind.model_fields.values():
            yield from walk_models(field.annotation, seen)


def find_alias_mismatches(kind: Any) -> Iterator[str]:
    """Yield the fields that are written under one name and read under another, and so would arrive as their defaults."""
    for model in walk_models(kind, set()):
        by_name = model.model_config.get("populate_by_name") or model.model_config.get("validate_by_name")
        for name, field in model.model_fields.items():
            read = [*getattr(field.validation_alias, "choices", [field.validation_alias or name]), by_name and name]
            if (field.serialization_alias or name) not in read and not (field.exclude or field.is_required()):
                yield f"{model.__name__}.{name}"


def read_model(kind: Any, plain: Any) -> Any:
    """Validate decoded data as a model; this is msgspec's `dec_hook`. Raises InvalidModel."""
    if not is_model(kind):
        raise NotImplementedError
    from pydantic_core import ValidationError, to_json

    try:
        return kind.model_validate_json(to_json(plain))  # by JSON's rules, or a strict model would refuse every date
    except ValidationError as error:
        raise InvalidModel(error) from None


def to_model(kind: Any, value: Any) -> Any:
    """Convert `value` to the model class `kind` by its keys or attributes, unless it is one already. Raises InvalidModel."""
    from pydantic_core import ValidationError

    try:
        return value if isinstance(value, kind) else kind.model_validate(value, from_attributes=True)
    except ValidationError as error:
        raise InvalidModel(error) from None


def serialize_response_model(kind: Any, model: Any) -> Any:
    """Serialize a response model as its declared class, which omits the fields of subclasses. Raises Mismatch."""
    try:
        return kind.__pydantic_serializer__.to_python(model, mode="json", by_alias=True, warnings="error")
    except ValueError:
        raise Mismatch(f"a field of {kind.__name__} is not of its declared type") from None


def serialize_argument_model(kind: Any, model: Any) -> Any:
    """Serialize a model, including its secrets, so that the receiver reads an equal model. Raises Mismatch."""
    from pydantic_core import to_jsonable_python

    # Unset fields stay unset, as a PATCH needs it, unless the receiver's defaults would differ.
    generated = {
        name: getattr(model, name)
        for name, field in kind.model_fields.items()
        if field.default_factory not in (None, list, dict, set) and name not in model.model_fields_set
    }
    for sent, exclude_unset in ((model, True), (model.model_copy(update=generated), True), (model, False)):
        for mode, by_alias in (("json", True), ("python", True), ("python", False)):
            with suppress(ValueError):
                fields = kind.__pydantic_serializer__.to_python(
                    sent, mode=mode, by_alias=by_alias, exclude_unset=exclude_unset, round_trip=True, warnings="error"
                )
                plain = to_jsonable_python(reveal_secrets(fields))
                if _has_equal_fields(read_model(kind, plain), model):
                    return plain
    raise Mismatch(f"this {kind.__name__} would arrive as another value; check its validators, aliases and excluded fields")


def reveal_secrets(value: Any) -> Any:
    """Replace each secret by its value. pydantic would send asterisks."""
    if isinstance(value, dict):
        return {key: reveal_secrets(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [reveal_secrets(item) for item in value]
    return value.get_secret_value() if hasattr(value, "get_secret_value") else value


def _has_equal_fields(arrived: Any, sent: Any) -> bool:
    """Compare two values by their declared fields only. A model's own `==` also compares its class and private attributes."""
    if is_model(type(arrived)):
        return isinstance(sent, type(arrived)) and all(
            _has_equal_fields(value, getattr(sent, name, None)) for name, value in arrived
        )
    if isinstance(arrived, (list, tuple)) and isinstance(sent, (list, tuple)):
        return len(arrived) == len(sent) and all(map(_has_equal_fields, arrived, sent))
    if isinstance(arrived, dict) and isinstance(sent, dict):
        return arrived.keys() == sent.keys() and all(_has_equal_fields(value, sent[key]) for key, value in arrived.items())
    return bool(arrived == sent)


def create_model_schemas(modes: Iterable[tuple[Any, Mode]], ref_template: str) -> tuple[dict[Any, Any], dict[str, Any]]:
    """Return the JSON Schema of each pair of model and mode, and the shared definitions that these schemas refer to."""
    from pydantic.json_schema import models_json_schema

    schemas, shared = models_json_schema(list(modes), ref_template=ref_template)
    return schemas, shared.get("$defs", {})
