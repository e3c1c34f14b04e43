"""Finds declarations in a user's annotations, defaults and class attributes that sloth would silently ignore."""

from __future__ import annotations

import difflib
import enum
import inspect
import re
import typing
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import Annotated, Any

import msgspec
from msgspec import inspect as types

from sloth.micro.actions import MARKERS
from sloth.micro.encode_and_parse_arguments import REQUIRED
from sloth.micro.files import File
from sloth.micro.find_invalid_fields import NOT_FINITE
from sloth.micro.login import Login
from sloth.micro.provision import Provided
from sloth.micro.pydantic_models import is_model, walk_models
from sloth.micro.route_types_and_checks import parse_duration, parse_rate
from sloth.micro.type_coercion import create_coercer
from sloth.micro.type_inspection import SCALARS, Mismatch, Record, find_class, list_union_members, walk_type

_PLAIN = (*SCALARS.values(), enum.Enum, list, tuple, set, frozenset, Mapping)
_PROVIDE = "write `name: Type = provided(function)`"
# Class attributes with which Litestar, FastAPI, Django REST framework and Flask protect all routes of a class.
_LISTS_OF_FUNCTIONS = {
    **dict.fromkeys(("guards", "guard", "permission_classes", "authentication_classes"), "write service_guards = [...]"),
    **dict.fromkeys(("use", "middleware", "decorators"), "write use=[...] at each route"),
    "dependencies": _PROVIDE,
}
_FOREIGN_HOOKS = {"on_startup": "on_start", "on_shutdown": "on_stop", "before_request": "service_guards"}


def list_annotated_metadata(kind: Any) -> Iterator[Any]:
    """Yield all `Annotated` metadata in a type, also inside unions, containers and aliases. `Header` counts as `Header()`."""
    waiting = [kind]
    seen: list[Any] = []
    while waiting:
        part = waiting.pop()
        if any(part is other for other in seen):
            continue
        seen.append(part)
        if typing.get_origin(part) is Annotated:
            yield from (note() if any(note is marker for marker in MARKERS) else note for note in part.__metadata__)
            waiting.append(part.__origin__)
        else:
            waiting += typing.get_args(part)
            waiting += [getattr(part, name) for name in ("__value__", "__supertype__") if hasattr(part, name)]


def check_annotated_metadata(kind: Any, *, markers: bool = False) -> Iterator[str]:
    """Yield a reason for each `Annotated` metadata item in the type that would be ignored."""
    for note in list_annotated_metadata(kind):
        reason = check_metadata_item(note)
        if reason and not (markers and isinstance(note, MARKERS)):
            yield reason


def check_metadata_item(note: Any) -> str:
    """Return why msgspec would ignore an `Annotated` metadata item, or "" if it would not."""
    is_documentation = isinstance(note, str) or type(note).__name__ == "Doc"  # PEP 727
    if is_documentation or isinstance(note, msgspec.Meta):
        return ""
    return f"has {_format_qualified_name(note)} in its annotation, which would be ignored; {_suggest_replacement(note)}"


def check_type(kind: Any, *, files: bool = False) -> Iterator[str]:
    """Yield the reasons why values of a type cannot be sent as the type declares."""
    try:
        for part in walk_type(types.type_info(kind)):
            cls = find_class(part)
            if isinstance(part, Record):
                yield from _check_record(part)
            elif isinstance(part, types.DictType) and len(list_union_members(part.key_type)) > 1:
                raise TypeError("the keys of a dict need one type, because JSON makes texts of all")
            elif cls is File and not files:
                raise TypeError("a File is the whole body, the whole response, or has the marker Form()")
            elif is_model(cls):
                cls.model_json_schema()
                yield from _check_models(cls)
            elif isinstance(part, types.CustomType) and cls is not File:
                raise TypeError(f"{cls.__name__} is no Struct, dataclass, pydantic model or standard type")
        msgspec.json.schema(kind, schema_hook=lambda _: {"type": "object"})
    except (TypeError, NameError, RuntimeError) as error:
        reason = re.split(r" - |\.\s|:?\n", str(error))[0]  # the rest of msgspec's message is advice on its hooks
        yield f"cannot be sent: {reason}" + "; put a union of pydantic models into a RootModel" * ("custom type" in reason)


def _check_record(info: Record) -> Iterator[str]:
    cls = find_class(info)
    if hasattr(cls, "__pydantic_validator__"):
        raise TypeError(f"{cls.__name__} is a pydantic dataclass, whose validators would not run; make it a BaseModel")
    hints = typing.get_type_hints(cls, include_extras=True)
    for field in info.fields:
        reasons = list(check_annotated_metadata(hints.get(field.name)))
        if field.default is not msgspec.NODEFAULT:
            reasons += _check_default_class(field.default, field.type)
        yield from (f"has the field {cls.__name__}.{field.name}, and that {reason}" for reason in reasons)


def _check_models(kind: Any) -> Iterator[str]:
    """Yield a reason for each annotation or default that pydantic ignores, in every model within a type."""
    for model in walk_models(kind, set()):
        for name, field in model.model_fields.items():
            for note in (*field.metadata, *list_annotated_metadata(field.annotation), field.default):
                if isinstance(note, (*MARKERS, Provided, msgspec.Meta)) or hasattr(note, "dependency"):
                    yield f"has the field {model.__name__}.{name} with {_format_qualified_name(note)}, which pydantic ignores"


def check_default(default: Any, kind: Any) -> list[str]:
    """Return the reasons why a default does not match the type. None and UNSET match every type."""
    if default is REQUIRED or default is None or default is msgspec.UNSET:
        return []
    if reasons := _check_default_class(default, types.type_info(kind)):
        return reasons
    try:
        msgspec.json.encode(create_coercer(kind)(default))
    except (Mismatch, TypeError) as error:
        if str(error) != NOT_FINITE:
            return [f"has a default that is not of its type: {error}"]
    return []


def _check_default_class(default: Any, info: types.Type) -> list[str]:
    if isinstance(default, _PLAIN) or any(find_class(choice) in type(default).__mro__ for choice in list_union_members(info)):
        return []
    return [f"has the default {_format_qualified_name(default)}, which is not of its type; {_suggest_replacement(default)}"]


def _format_qualified_name(thing: Any) -> str:
    named = thing if inspect.isclass(thing) or inspect.isfunction(thing) else type(thing)
    return f"{named.__module__.partition('.')[0]}.{named.__name__}".removeprefix("builtins.")


def _suggest_replacement(thing: Any) -> str:
    name = _format_qualified_name(thing).rpartition(".")[2]
    if isinstance(thing, Provided) or inspect.isfunction(thing) or name in ("Depends", "Security", "Provide"):
        return _PROVIDE
    if name in (marker.__name__ for marker in MARKERS):
        return f"a handler's parameter takes Annotated[Type, {name}()], with {name} from sloth.micro"
    return "Annotated takes msgspec.Meta, and Header, Query, Body and Form from sloth.micro"


def check_attribute(name: str, value: Any, settings: Collection[str]) -> str:
    """Return why an attribute of a service would have no effect, or "". Data such as `cache = {}` or `limit = 10` passes."""
    if name in settings:
        return _check_setting(name, value)
    if name.startswith("_") or isinstance(value, property) or (inspect.isfunction(value) and value.__name__ == name):
        return ""
    items = list(value.values() if isinstance(value, dict) else value) if isinstance(value, (list, tuple, set, dict)) else [value]
    if name in _LISTS_OF_FUNCTIONS and any(callable(item) or hasattr(item, "dependency") for item in items):
        return f"would be ignored; {_LISTS_OF_FUNCTIONS[name]}"
    if _is_route_rule(name.removeprefix("service_"), value):
        return f"would be ignored; write {name.removeprefix('service_')}=... at each route, or rename it if it is data"
    if isinstance(value, Provided) or type(value).__name__ in ("Depends", "Security"):
        return f"would be ignored; {_PROVIDE} in each handler"
    meant = [] if name.isupper() else difflib.get_close_matches(name, settings, n=1, cutoff=0.88)
    if meant == ["service_codecs"] and not any(hasattr(item, "media_type") for item in items):
        meant = []
    if name == "login" and isinstance(value, Login):
        meant = ["service_login"]
    return f"would be ignored; did you mean {meant[0]}?" if meant else ""


def check_hook(name: str, defined: Collection[str]) -> str:
    """Return why a hook that is named as in another framework would never run, or "" if there is no problem.

    The check passes if sloth's equivalent hook is defined, because sloth's hook may call the other hook.
    """
    ours = _FOREIGN_HOOKS.get(name)
    return f"would never run; use {ours}" if ours and ours not in defined else ""


def _check_setting(name: str, value: Any) -> str:
    if name == "service_guards" and not (isinstance(value, (list, tuple)) and all(map(callable, value))):
        return "takes a list of async functions"
    if name == "pass_headers" and isinstance(value, str):
        return "takes a list of names"
    if name == "max_body_bytes" and not isinstance(value, (int, float, property)):
        return "takes a number"
    if name == "threads_per_handler" and not (isinstance(value, int) and value > 0):
        return "takes a whole number above 0"
    if name == "forward_token" and not isinstance(value, int | None):
        return "takes True or False"
    return ""


def _is_route_rule(name: str, value: Any) -> bool:
    """Whether `name=value` would mean something in a route's decorator."""
    if name in ("roles", "middleware"):
        return isinstance(value, (str, list, tuple, set, frozenset)) and bool(value) and all(isinstance(it, str) for it in value)
    if name in ("limit", "cache", "timeout") and isinstance(value, str):
        with suppress(ValueError):
            return bool(parse_rate(value) if name == "limit" else parse_duration(value))
    return (name == "auth" and isinstance(value, str) and bool(value)) or (name in ("auth", "internal") and value is True)
