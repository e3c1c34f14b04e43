"""Serializes and parses the arguments of a call. A value that would be read back differently is not sent."""

from __future__ import annotations

import copy
import inspect
import itertools
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Literal

import msgspec
from msgspec import UNSET
from msgspec import inspect as types

from sloth.micro.codecs import JSON, Codec
from sloth.micro.faults import Fault, FieldError
from sloth.micro.files import File, build_file_headers
from sloth.micro.find_invalid_fields import create_fields_fault, find_mismatches, parse_validation_error, require_finite
from sloth.micro.forms import Fields
from sloth.micro.normalize_parameter_values import normalize_value_text
from sloth.micro.type_coercion import Coercer, create_coercer
from sloth.micro.type_inspection import Mismatch, find_class, list_union_members, walk_type

REQUIRED: Any = inspect.Parameter.empty
MAX_EXPLAINED_BYTES = 64 * 1024  # looking for more wrong fields is slow, and any caller can ask for it
UNREADABLE = (ValueError, ArithmeticError, RecursionError, TypeError)  # TypeError: a map's key that has no hash
ParameterLocation = Literal["path", "query", "header", "form", "body", "messages"]


@dataclass(frozen=True)
class Parameter:
    """A handler's parameter. `key` is its name on the wire. For `messages`, `kind` is the type of one message."""

    name: str
    key: str
    place: ParameterLocation
    kind: Any
    default: Any = REQUIRED
    many: bool = False  # a key that the query or the form may repeat
    members: tuple[Parameter, ...] = ()  # of a class whose fields are those of a form

    @cached_property
    def info(self) -> types.Type:
        """Msgspec's description of the parameter's type."""
        return types.type_info(self.kind)

    @cached_property
    def takes_files(self) -> bool:
        """Whether the parameter's type contains a File."""
        return any(find_class(part) is File for part in walk_type(self.info))

    @cached_property
    def _parts(self) -> frozenset[type]:
        return frozenset(map(type, walk_type(self.info)))

    @cached_property
    def _shape(self) -> Coercer:
        return create_coercer(self.kind, is_argument=True)

    def refuse(self, reason: str) -> Fault:
        """Return a 422 Fault that names this parameter."""
        return create_fields_fault([FieldError(self.key, reason)])

    def read(self, values: list[Any] | None) -> Any:
        """Parse the argument from this key's `values` in the path, query, header or form. Raises Fault (400, 422)."""
        if values and self.place == "form":
            values = self._clean_form_values(values)
        if not values:
            return self.absent()
        try:
            if not self.takes_files:
                "".join(values).encode()
        except UnicodeError:
            raise Fault(400, f"{self.key}: not valid UTF-8", code="malformed", field=self.key) from None
        if len(values) > 1 and not self.many:
            raise self.refuse(f"given {len(values)} times, expected once")
        return self._convert(values if self.many else values[0])

    def decode(self, data: bytes, codec: Codec) -> Any:
        """Decode a request body or a message into the argument. Raises Fault (400, 422)."""
        try:
            value = codec.decode(data, self.kind)
            if self._may_be_nan(codec):
                require_finite(value)
        except (msgspec.ValidationError, Mismatch) as error:
            raise self._explain(
                itertools.chain(parse_validation_error(error), self._find_further_mismatches(data, codec))
            ) from None
        except UNREADABLE:
            raise Fault(400, f"{self.key}: not valid {codec.media_type}", code="malformed", field=self.key) from None
        return value

    def absent(self) -> Any:
        """Return the value to use when the request omits the parameter. Raises Fault (422) if it is required."""
        if self.default is not REQUIRED:
            return copy.deepcopy(self.default) if self.many or self.place == "body" else self.default
        if self.many:  # a query cannot tell an empty list from none
            return self._convert([])
        if any(_accepts_none(choice) for choice in list_union_members(self.info)):
            return None
        raise self.refuse(f"required in the {self.place}")

    def encode(self, value: Any, codec: Codec) -> bytes:
        """Encode `value` as a request body or a message. Raises Fault (422)."""
        try:
            return codec.encode(self._shape(value))
        except UNREADABLE as error:
            raise self._explain(parse_validation_error(error)) from None

    def write(self, value: Any) -> list[Any]:
        """Serialize `value` to the strings or files that `read` parses back into the same value. Raises Fault (422)."""
        try:
            meant = value if value is None or value is UNSET else self._cut(value)
            items = [] if meant is None or meant is UNSET else list(meant) if self.many else [meant]
            written = [self._write_item(item) for item in items]
        except UNREADABLE as error:
            if value is self.default:  # such as `math.inf`
                return []
            raise self._explain(parse_validation_error(error)) from None
        if not _is_same_value_and_type(self.read(written), meant) and not (written and types.AnyType in self._parts):
            what = "this value would arrive as another" if written else f"{value!r} cannot be told from the default"
            raise self.refuse(f"{what} in a {self.place}")
        return written

    def _cut(self, value: Any) -> Any:
        try:
            return self._shape(value)
        except Mismatch:
            if self.many or self.takes_files or type(value) not in (str, int):
                raise
            return self._convert(str(value))  # `7` and `"7"` are the same in a URL

    def _write_item(self, item: Any) -> Any:
        if self.takes_files:
            build_file_headers(item)
            return item
        plain = msgspec.to_builtins(item)
        return JSON.encode(plain).decode() if plain is None or isinstance(plain, bool) else str(plain)

    def _clean_form_values(self, values: list[Any]) -> list[Any]:
        """Drop blank form values unless the type is a string, because browsers send a blank number as an empty string."""
        if types.StrType not in self._parts:
            values = [value for value in values if value != ""]
        if any(isinstance(value, File) != self.takes_files for value in values):
            raise self.refuse("expected a file, in multipart/form-data" if self.takes_files else "expected a text, got a file")
        return values

    def _convert(self, given: Any) -> Any:
        if self.kind is str:
            return given
        try:
            value = self._parse(given)
            require_finite(value)
        except (ValueError, ArithmeticError) as error:
            raise self._explain(parse_validation_error(error)) from None
        return value

    def _parse(self, given: Any) -> Any:
        try:
            return msgspec.convert(given, self.kind, strict=False)
        except msgspec.ValidationError:
            if self.takes_files or types.StrType in self._parts:
                raise
        respelled = (
            [normalize_value_text(text, self._parts) for text in given] if self.many else normalize_value_text(given, self._parts)
        )
        return msgspec.convert(respelled, self.kind, strict=False)

    def _may_be_nan(self, codec: Codec) -> bool:
        """Return whether a decoded value could hold NaN.

        In JSON, `NaN` exists only as a string: for a Decimal, in a model, or as the key of a dict.
        """
        parts = self._parts
        if types.DecimalType in parts or types.CustomType in parts:
            return True
        if codec is JSON:
            return types.FloatType in parts and types.DictType in parts
        return types.FloatType in parts or types.AnyType in parts

    def _find_further_mismatches(self, data: bytes, codec: Codec) -> Iterator[Mismatch]:
        if len(data) <= MAX_EXPLAINED_BYTES:
            with suppress(*UNREADABLE):
                yield from find_mismatches(codec.decode(data, Any), self.info)

    def _explain(self, mismatches: Iterable[Mismatch]) -> Fault:
        prefix = "" if self.place in ("body", "messages") else self.key
        return create_fields_fault(
            FieldError((prefix + it.path).lstrip(".")[:200] or self.key, it.reason[:300]) for it in mismatches
        )


def read_parameters(parameters: Iterable[Parameter], fields_by_location: Mapping[str, Fields]) -> dict[str, Any]:
    """Parse a request's arguments, and return them by name. Raises Fault: 400, or 422 that lists every invalid argument."""
    arguments, errors = {}, []
    for parameter in parameters:
        try:
            if parameter.members:
                arguments[parameter.name] = _create_form_object(parameter, read_parameters(parameter.members, fields_by_location))
            else:
                arguments[parameter.name] = parameter.read(fields_by_location[parameter.place].get(parameter.key))
        except Fault as fault:
            if fault.status != 422 or not fault.errors:
                raise
            errors += fault.errors
    if errors:
        raise create_fields_fault(errors)
    return arguments


def _accepts_none(info: types.Type) -> bool:
    return isinstance(info, (types.NoneType, types.AnyType)) or (isinstance(info, types.LiteralType) and None in info.values)


def _create_form_object(parameter: Parameter, fields: dict[str, Any]) -> Any:
    cls = find_class(list_union_members(parameter.info)[0])
    try:
        return cls(**{name: value for name, value in fields.items() if value is not UNSET})
    except ValueError as error:  # of `__post_init__`
        raise parameter.refuse(str(error)[:300]) from None


def _is_same_value_and_type(arrived: Any, sent: Any) -> bool:
    """Compare value and class: `1`, `1.0` and `True` are equal for Python."""
    arrays = (list, tuple, set, frozenset)
    if isinstance(arrived, arrays) and isinstance(sent, arrays):
        collect: Any = set if isinstance(arrived, (set, frozenset)) else list
        return bool(collect((type(it), it) for it in arrived) == collect((type(it), it) for it in sent))
    return type(arrived) is type(sent) and arrived == sent
