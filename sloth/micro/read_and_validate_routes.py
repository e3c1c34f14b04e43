"""Reads the routes (actions) that a service class declares, and reports all mistakes in the class at once."""

from __future__ import annotations

import ast
import inspect
import os
import re
import textwrap
import typing
from collections import abc
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Any

import msgspec
from msgspec import inspect as types

from sloth.errors import ConfigError
from sloth.micro.actions import MARKERS, PLACEHOLDER, Action, Body, Form, Header, Query
from sloth.micro.context import Caller, Context
from sloth.micro.decorators import MARKS, RouteMark
from sloth.micro.encode_and_parse_arguments import REQUIRED, Parameter, ParameterLocation
from sloth.micro.files import File
from sloth.micro.find_ignored_declarations import (
    check_annotated_metadata,
    check_attribute,
    check_default,
    check_hook,
    check_type,
    list_annotated_metadata,
)
from sloth.micro.handler_signature_checks import check_handler_function, read_signature
from sloth.micro.provision import Provided, Recipe, read_provider_recipes
from sloth.micro.pydantic_parameters import PydanticType, needs_pydantic
from sloth.micro.route_types_and_checks import Route, Rules, check_route, parse_duration
from sloth.micro.type_inspection import find_class, is_simple_collection, is_simple_type, strip_metadata, strip_none

_INHERITED_RULES = ("auth", "roles", "internal", "login")
_ITERATORS = (abc.AsyncIterator, abc.AsyncIterable, abc.AsyncGenerator)
_BLOCKING_ITERATORS = (abc.Iterator, abc.Iterable, abc.Generator)


def read_actions(service: type, service_name: str, root: type) -> tuple[Action, ...]:
    """The actions of a class and its bases, in the order written. Raises ConfigError with every mistake."""
    actions, mistakes = [], [*_check_attributes(service, root), *_check_error_body(service)]
    seen: dict[tuple[str, str], str] = {}
    for name, function in _find_route_methods(service).items():
        reader = _ActionReader(service, name, function)
        if name in vars(root):
            reader.mistakes.append(f"the name belongs to Service itself; call the method `{name}_` or the like")
        if action := reader.read():
            actions.append(action)
        shape = reader.mark.method, PLACEHOLDER.sub("{}", str(reader.mark.path))
        if shape in seen:
            reader.mistakes.append(f"{reader.mark.method} {reader.mark.path} is also the route of {seen[shape]}")
        seen.setdefault(shape, f"{name} ({reader.source})")
        mistakes += [(reader.source, f"{service.__name__}.{name}: {text}") for text in reader.mistakes]
    if not re.fullmatch(r"[a-z]([a-z0-9-]{0,61}[a-z0-9])?", service_name):
        text = f'{service_name!r} is not a DNS label; choose one: class {service.__name__}(Service, name="users")'
        mistakes.append((locate_class(service), text))
    if mistakes:
        raise build_mistakes_error(service.__name__, mistakes)
    return tuple(actions)


def build_mistakes_error(name: str, mistakes: list[tuple[str, str]]) -> ConfigError:
    """Build one error from a list of mistakes, each a pair of source location and text."""
    code, hint = "micro/invalid-service", "correct these lines, then: sloth micro run"
    problems = tuple(ConfigError(code, text, where=where, hint=hint) for where, text in mistakes)
    detail = "\n".join(f"{where}: {text}" for where, text in mistakes)
    summary = f"{name} has {len(mistakes)} mistake{'s' * (len(mistakes) > 1)}"
    error = ConfigError(code, summary, detail=detail, hint=hint, problems=problems)
    error.add_note(detail)  # for a traceback, as in a user's test
    return error


def check_path_template(path: str) -> str:
    """Return why a service class cannot use this path although the gateway could route it, or "" if the path is valid."""
    whole = all(re.fullmatch(r"[^{}]*|\{[^\W\d]\w*\}", segment) for segment in path.split("/"))
    return "" if whole else "a parameter is a whole segment with a plain name, as in /files/{name}"


def format_source(file: str, line: int) -> str:
    """Format a source location as `shop/users.py:14`, relative to the working directory if the file is inside it."""
    return f"{Path(file.removeprefix(os.getcwd() + os.sep)).as_posix()}:{line}"


def locate_class(service: type) -> str:
    """Return the file and line where a class is defined."""
    try:
        return format_source(inspect.getfile(service), inspect.getsourcelines(service)[1])
    except (OSError, TypeError):
        return service.__module__


def read_error_type(service: type) -> Any:
    """The return type of the class's own `error_body`; None without one."""
    function = _find_error_body(service)
    if function is None:
        return None
    annotation = read_signature(function).return_annotation
    return Any if annotation is REQUIRED else _resolve_annotation(annotation, inspect.unwrap(function), service)


def _find_error_body(service: Any) -> Any:
    is_own = sum("error_body" in vars(base) for base in service.__mro__) > 1
    return service.error_body if is_own else None


def _check_error_body(service: type) -> list[tuple[str, str]]:
    function = _find_error_body(service)
    if function is None:
        return []
    if not inspect.isfunction(function) or inspect.iscoroutinefunction(function) or len(read_signature(function).parameters) != 2:
        reasons = ["must be `def error_body(self, fault)`, without `async`"]
    else:
        try:
            reasons = [f"the type of the response {reason}" for reason in check_type(read_error_type(service))]
        except Exception as error:  # an annotation is any expression
            reasons = [f"the type of the response is not found at run time ({error})"]
    return [(_locate_attribute(service, "error_body"), f"{service.__name__}.error_body: {reason}") for reason in reasons]


def _check_attributes(service: type, root: type) -> Iterator[tuple[str, str]]:
    bases = [base for base in service.__mro__ if base not in root.__mro__]
    defined = {name for base in bases for name in vars(base)}
    settings = [name for name in root.__annotations__ if not name.startswith("_")]
    for base in bases:
        for name, value in vars(base).items():
            if inspect.isfunction(value) and vars(value):  # a handler of a route or an event
                continue
            if reason := check_attribute(name, value, settings) or check_hook(name, defined):
                yield _locate_attribute(base, name), f"{base.__name__}.{name}: {reason}"


def _locate_attribute(cls: type, name: str) -> str:
    with suppress(OSError, TypeError, SyntaxError):
        lines, first = inspect.getsourcelines(cls)
        definition: Any = ast.parse(textwrap.dedent("".join(lines))).body[0]
        for statement in definition.body:
            if getattr(statement, "name", "") == name or re.match(rf"{re.escape(name)}\b", ast.unparse(statement)):
                return format_source(inspect.getfile(cls), first + statement.lineno - 1)
    return locate_class(cls)


def _resolve_annotation(annotation: Any, function: Any, service: type) -> Any:
    """The type that an annotation names, in the function's module or the class."""
    names = {key: value for base in reversed(service.__mro__) for key, value in vars(base).items() if inspect.isclass(value)}
    holder = type("Holder", (), {"__annotations__": {"it": annotation}})
    return typing.get_type_hints(holder, function.__globals__, names, include_extras=True)["it"]


def _inherit_options(service: type, name: str, mark: RouteMark) -> dict[str, Any]:
    """Merge a route's options with those of the methods it overrides.

    An override with its own decorator keeps the guards of its bases, and every access rule that it does not set itself.
    """
    options = dict[str, Any](mark.options)
    for base in service.__mro__:
        for earlier in getattr(vars(base).get(name), MARKS, ()):
            options = {key: earlier.options[key] for key in _INHERITED_RULES if key in earlier.options} | options
            theirs, ours = earlier.options.get("guards", ()), options.get("guards", ())
            if not isinstance(theirs, (list, tuple)):
                options["guards"] = theirs  # reported as a mistake
            elif isinstance(ours, (list, tuple)):
                options["guards"] = [*(guard for guard in theirs if guard not in ours), *ours]
    return options


def _find_route_methods(service: type) -> dict[str, Any]:
    """Find the methods that have a route. An undecorated override keeps its base's route; `name = None` removes the route."""
    found = {}
    for base in reversed(service.__mro__):
        for name, value in vars(base).items():
            if isinstance(getattr(value, MARKS, None) or getattr(getattr(value, "__func__", None), MARKS, None), tuple):
                found[name] = value
            elif value is None:
                found.pop(name, None)
    return found


class _ActionReader:
    """Reads one method into an Action, and collects the method's mistakes."""

    def __init__(self, service: type, name: str, function: Any) -> None:
        self.service, self.name = service, name
        self.mistakes: list[str] = []
        self._limits: list[int] = []
        marks = getattr(function, MARKS, None) or getattr(function.__func__, MARKS)
        if isinstance(function, (staticmethod, classmethod)):
            self.mistakes.append("a handler is a plain method, without @staticmethod or @classmethod")
        if len(marks) > 1:
            self.mistakes.append("a method has one route; write a second method")
        self.mark: RouteMark = marks[0]
        if self.mark.replaces:
            self.mistakes.append(f"replaces the method of the same name in line {self.mark.replaces}, and its route")
        self.function: Callable[..., Any] = inspect.unwrap(function)
        self._iterators = _BLOCKING_ITERATORS if inspect.isgeneratorfunction(self.function) else _ITERATORS
        self.source = format_source(self.function.__code__.co_filename, self.function.__code__.co_firstlineno)

    def read(self) -> Action | None:
        mark, options = self.mark, _inherit_options(self.service, self.name, self.mark)
        if not isinstance(mark.path, str):
            self.mistakes.append(f'the decorator needs a path: @{mark.method.lower()}("/{self.name}")')
            return None
        status = options.pop("status", 0)
        guards, use = self._pop_functions(options, "guards"), self._pop_functions(options, "use")
        if status and not (isinstance(status, int) and 200 <= status < 400):
            self.mistakes.append(f"status={status!r} must be from 200 to 399; raise Fault for an error")
        rules = self._read_rules(options)
        route = Route(service="", method=mark.method, path=mark.path, rules=rules, websocket=mark.websocket)
        self.mistakes += check_route(route) or filter(None, [check_path_template(mark.path)])
        self._check_function_kind()
        signature = read_signature(self.function)
        if next(iter(signature.parameters), "") not in ("self", "_", "cls"):
            self.mistakes.append("its first parameter must be `self`")
        recipes = self._read_recipes(signature)
        signature = _remove_provided_parameters(signature)
        parameters = tuple(self._read_parameters(signature))
        returns = self._read_response_type(signature)
        if self.mistakes:
            return None
        return Action(
            name=self.name,
            method=mark.method,
            path=mark.path,
            rules=rules,
            websocket=mark.websocket,
            source=self.source,
            parameters=parameters,
            returns=returns,
            status=status or (204 if returns is type(None) else 200),
            signature=signature,
            timeout=parse_duration(rules.timeout) if rules.timeout else None,
            doc=inspect.getdoc(self.function) or "",
            guards=guards,
            use=use,
            recipes=recipes,
            max_body_bytes=min(self._limits, default=None),
            has_error_body=_find_error_body(self.service) is not None,
        )

    def _pop_functions(self, options: dict[str, Any], key: str) -> tuple[Any, ...]:
        given = options.pop(key, ())
        if isinstance(given, (list, tuple)) and all(map(callable, given)):
            return tuple(given)
        self.mistakes.append(f"{key}= takes a list of async functions")
        return ()

    def _read_rules(self, options: dict[str, Any]) -> Rules:
        if "roles" in options and not options["roles"]:
            self.mistakes.append('roles=[] would let everybody in; name a role, or write auth="jwt"')
        try:
            return msgspec.convert({"login": getattr(self.service, "service_login", None), **options}, Rules)
        except msgspec.ValidationError as error:
            self.mistakes.append(f"wrong argument of the decorator: {str(error).replace('$.', '')}")
            return Rules()

    def _check_function_kind(self) -> None:
        for function in dict.fromkeys([self.function, inspect.unwrap(getattr(self.service, self.name))]):
            if reason := check_handler_function(function, self.service, is_stream=self.mark.websocket):
                self.mistakes.append(reason)

    def _resolve_type(self, what: str, annotation: Any) -> Any:
        """The type that an annotation names; `Any` after a mistake."""
        if annotation is inspect.Parameter.empty:
            self.mistakes.append(f"{what} has no type annotation")
            return Any
        try:
            return _resolve_annotation(annotation, self.function, self.service)
        except Exception as error:  # an annotation is any expression
            self.mistakes.append(f"the type of {what} is not found at run time ({error}); define or import it in the module")
            return Any

    def _check_type(self, what: str, kind: Any, *, files: bool = False, markers: bool = False) -> bool:
        """Record the mistakes of a type, and return whether the type has none."""
        mistakes = [f"{what} {reason}" for reason in check_annotated_metadata(kind, markers=markers)]
        mistakes = mistakes or [f"the type of {what} {reason}" for reason in check_type(kind, files=files)]
        self.mistakes += mistakes
        return not mistakes

    def _read_recipes(self, signature: inspect.Signature) -> dict[str, Recipe]:
        """Read the providers of the route's method, plus those added by an override that has no decorator."""
        override = inspect.unwrap(getattr(self.service, self.name))
        try:
            recipes = read_provider_recipes(self.service, self.function)
            if inspect.isfunction(override) and override is not self.function:
                recipes |= read_provider_recipes(self.service, override)
                self._check_override(override, signature)
        except TypeError as error:
            self.mistakes.append(str(error))
            return {}
        return recipes

    def _check_override(self, override: Any, signature: inspect.Signature) -> None:
        what = f"the override in {format_source(override.__code__.co_filename, override.__code__.co_firstlineno)}"
        own = read_signature(override)
        try:
            own.bind("self", **dict.fromkeys(list(signature.parameters)[1:]))
        except TypeError as error:
            self.mistakes.append(f"{what} does not take the route's arguments: {error}")
        for given in _remove_provided_parameters(own).parameters.values():
            with suppress(NameError, TypeError):  # its annotations may be for a type checker alone
                kind = Any if given.annotation is REQUIRED else _resolve_annotation(given.annotation, override, self.service)
                if needs_pydantic(kind, given.default) and self._matches_route_parameter(given, kind, signature):
                    continue
                is_in_route = given.name in signature.parameters
                reasons = list(check_annotated_metadata(kind, markers=is_in_route)) or check_default(given.default, kind)
                self.mistakes += [f"`{given.name}` of {what} {reason}" for reason in reasons]

    def _matches_route_parameter(self, given: inspect.Parameter, kind: Any, signature: inspect.Signature) -> bool:
        """Return whether an override declares a parameter as the route does. Compared as text, as no two Fields are equal."""
        base = signature.parameters.get(given.name)
        declared = base and (_resolve_annotation(base.annotation, self.function, self.service), base.default)
        return repr(declared) == repr((kind, given.default))

    def _read_response_type(self, signature: inspect.Signature) -> Any:
        kind = self._resolve_type("the response", signature.return_annotation)
        if typing.get_origin(kind) in self._iterators:
            kind = (*typing.get_args(kind), Any)[0]
        elif self.mark.websocket and kind is not Any:
            self.mistakes.append(f"a stream returns {self._iterators[0].__name__}[...]")
        self._check_type("the response", kind, files=kind is File and not self.mark.websocket)
        return kind

    def _read_parameters(self, signature: inspect.Signature) -> Iterator[Parameter]:
        in_path = PLACEHOLDER.findall(self.mark.path)
        self.mistakes += [
            f"the path has {{{name}}}, but no parameter has that name" for name in in_path if name not in signature.parameters
        ]
        taken: dict[tuple[str, str], str] = {}
        for name, given in signature.parameters.items():
            if given.kind not in (given.POSITIONAL_OR_KEYWORD, given.KEYWORD_ONLY):
                self.mistakes.append(f"`{name}` must be a parameter with a name of its own, without `*` or `/`")
                continue
            parameter = self._read_parameter(given, in_path=name in in_path)
            for part in parameter.members or [parameter]:
                spot = part.place, "" if part.place in ("body", "messages") else part.key
                if taken.setdefault(spot, name) != name:
                    self.mistakes.append(f"`{taken[spot]}` and `{name}` are both the {' '.join(spot).strip()}; make them one")
            yield parameter
        if {"body", "form"} <= {location for location, _ in taken}:
            self.mistakes.append(f"`{taken['body', '']}` is the body, and so is the form; give it the marker Form()")

    def _read_parameter(self, given: inspect.Parameter, *, in_path: bool) -> Parameter:
        name, what = given.name, f"`{given.name}`"
        kind = self._resolve_type(what, given.annotation)
        if self.mark.websocket and typing.get_origin(kind) in self._iterators:
            kind = (*typing.get_args(kind), Any)[0]
            self._check_type(what, kind)
            return Parameter(name, name, "messages", kind)
        marker = self._read_marker(what, kind, in_path=in_path)
        if any(part is Caller or part is Context for part in (kind, *typing.get_args(kind))):  # both are dataclasses
            self.mistakes.append(f"{what} would come from the caller; use current(), or `= provided(function)`")
            return Parameter(name, name, "query", str)
        if needs_pydantic(kind, given.default):
            return self._read_pydantic_parameter(given, kind, marker, in_path=in_path)
        return self._read_msgspec_parameter(given, kind, marker, in_path=in_path)

    def _read_msgspec_parameter(self, given: inspect.Parameter, kind: Any, marker: Any, *, in_path: bool) -> Parameter:
        name, what = given.name, f"`{given.name}`"
        is_file = kind is File or (typing.get_origin(kind) is Annotated and kind.__origin__ is File)
        if not self._check_type(what, kind, files=is_file or isinstance(marker, Form), markers=True):
            return Parameter(name, name, "query", str)
        if reasons := check_default(given.default, kind):
            self.mistakes += [f"{what} {reason}" for reason in reasons]
            return Parameter(name, name, "query", str)
        info = strip_metadata(types.type_info(kind))
        location = self._choose_parameter_location(name, marker, in_path=in_path, is_text=is_simple_type(info))
        if location == "form" and isinstance(info, (types.StructType, types.DataclassType)):
            if marker.name or given.default is not REQUIRED:
                self.mistakes.append(f"{what} stands for several fields of the form, so it has no name there and no default")
            return Parameter(name, name, location, kind, members=tuple(self._read_form_fields(info)))
        key = _choose_wire_name(name, getattr(marker, "name", ""), location)
        return self._create_parameter(name, key, location, kind, given.default)

    def _read_pydantic_parameter(self, given: inspect.Parameter, kind: Any, marker: Any, *, in_path: bool) -> Parameter:
        name = given.name
        try:
            declared = PydanticType(kind, given.default)
            location = self._choose_parameter_location(name, marker, in_path=in_path, is_text=not declared.is_list)
            key = _choose_wire_name(name, getattr(marker, "name", "") or declared.alias, location)
            return declared.create_parameter(name, key, location)
        except TypeError as error:
            self.mistakes.append(f"`{name}` {error}")
            return Parameter(name, name, "query", str)

    def _choose_parameter_location(self, name: str, marker: Any, *, in_path: bool, is_text: bool) -> ParameterLocation:
        locations: dict[type, ParameterLocation] = {Header: "header", Query: "query", Body: "body", Form: "form"}
        usual: ParameterLocation = "body" if self.mark.method in ("POST", "PUT", "PATCH") and not is_text else "query"
        location = "path" if in_path else next((locations[it] for it in locations if isinstance(marker, it)), usual)
        if location in ("body", "form") and self.mark.method == "GET":
            self.mistakes.append(f"`{name}` cannot be the body: GET has none")
        return location

    def _read_marker(self, what: str, kind: Any, *, in_path: bool) -> Any:
        markers = [note for note in list_annotated_metadata(kind) if isinstance(note, MARKERS)]
        if len(set(map(repr, markers))) + in_path > 1:
            self.mistakes.append(f"{what} is in two places; keep one of the path, Header, Query, Body and Form")
        marker = markers[0] if markers else None
        if not isinstance(getattr(marker, "name", ""), str):
            self.mistakes.append(f"the marker of {what} takes a name; a default stands after `=`")
            return None
        limit = getattr(marker, "max_bytes", None)
        if isinstance(limit, int) and limit > 0:
            self._limits.append(limit)
        elif limit is not None:
            self.mistakes.append(f"max_bytes of {what} must be a whole number above 0")
        return marker

    def _read_form_fields(self, info: types.StructType | types.DataclassType) -> Iterator[Parameter]:
        hints = typing.get_type_hints(find_class(info), include_extras=True)
        if getattr(info, "forbid_unknown_fields", False):
            self.mistakes.append(f"forbid_unknown_fields of {info.cls.__name__} would be ignored in a form")
        for field in info.fields:
            default = REQUIRED if field.required else field.default
            if default is msgspec.NODEFAULT:  # UNSET leaves the field to the class's factory
                default = field.default_factory() if field.default_factory in (list, set) else msgspec.UNSET
            yield self._create_parameter(field.name, field.encode_name, "form", hints[field.name], default)

    def _create_parameter(self, name: str, key: str, location: ParameterLocation, kind: Any, default: Any) -> Parameter:
        info = strip_none(types.type_info(kind))
        is_list = isinstance(info, types.CollectionType)
        has_files = location == "form" and find_class(getattr(info, "item_type", info)) is File
        many = location in ("query", "form") and (is_simple_collection(info) or (has_files and is_list))
        if location != "body" and not (is_simple_type(info) or kind is Any or many or has_files):
            more = ", File, and a Struct or dataclass of those" if location == "form" else ""
            self.mistakes.append(f"`{name}` is in the {location}, which takes only simple types such as str, int and UUID{more}")
        return Parameter(name, key, location, kind, default, many)


def _choose_wire_name(name: str, alias: str, location: ParameterLocation) -> str:
    return (alias or name.replace("_", "-")).lower() if location == "header" else alias or name


def _remove_provided_parameters(signature: inspect.Signature) -> inspect.Signature:
    """Return the signature that callers see. Parameters after a provided one become keyword-only, so that none shifts."""
    kept, follows = [], False
    for given in list(signature.parameters.values())[1:]:
        if isinstance(given.default, Provided):
            follows = True
        else:
            kept.append(
                given.replace(kind=given.KEYWORD_ONLY) if follows and given.kind is given.POSITIONAL_OR_KEYWORD else given
            )
    return signature.replace(parameters=sorted(kept, key=lambda given: given.kind))
