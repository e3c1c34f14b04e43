"""Finds event classes that would be confused with each other or would miss their handlers, since events are routed by name."""

from __future__ import annotations

import ast
import inspect
import os
import re
import sys
from collections.abc import Collection, Iterator
from contextlib import suppress
from functools import lru_cache
from itertools import product
from pathlib import Path
from types import ModuleType
from typing import Any
from urllib.parse import quote, unquote

import msgspec

from sloth.micro.pydantic_models import is_model
from sloth.micro.read_and_validate_routes import format_source, locate_class

_NAME = re.compile(r"[\w-]+(\.[\w-]+)*")


def get_event_name(kind: Any) -> str:
    """Return an event class's own `event_name`, or else its class name. Raises TypeError."""
    if not _is_event(kind):
        raise TypeError("an event is a Struct, a dataclass or a pydantic model, as in @on(Paid) and publish(Paid(7))")
    name = vars(kind).get("event_name", kind.__name__)
    if not (isinstance(name, str) and _NAME.fullmatch(name)) or "event_name" in getattr(kind, "model_fields", ()):
        raise TypeError(f"{kind.__name__}.event_name must be a ClassVar of words joined by dots, such as orders.paid")
    return name


def find_name_clash(kind: type, subscribed: Collection[type], *, in_one_service: bool = False) -> str:
    """Return why events of this class would reach the wrong handlers or no handler, or "" if there is no clash.

    Two services may each have a class for one event, if both classes say so with `event_name`.
    """
    name = get_event_name(kind)
    for other in subscribed:
        is_meant = "event_name" in vars(kind) and "event_name" in vars(other) and not in_one_service
        if other is not kind and get_event_name(other) == name and not is_meant:
            return (
                f"{_format_class_location(kind)} and {_format_class_location(other)} are both the event {name}; "
                "rename one, or give each an event_name"
            )
    return ""


def explain_lost_subclass(kind: type, subscribed: Collection[type]) -> str:
    """Return why a published subclass would not reach the handlers of its base class, or "" if there is no such problem."""
    base = next((each for each in kind.__mro__ if each in subscribed), kind)
    if base is kind or "event_name" in vars(kind):
        return ""
    return (
        f"{_format_class_location(kind)} would not reach the handlers of {_format_class_location(base)}; "
        f"add @on({kind.__name__}), or give it an event_name"
    )


def format_event_origin(kind: type) -> str:
    """Identify an event's class for subscribers, as `shop.orders:Paid`, plus `:named` if the class has an `event_name`."""
    return f"{quote(kind.__module__)}:{quote(kind.__qualname__)}" + ":named" * ("event_name" in vars(kind))


def is_other_class(origin: str, kind: type) -> bool:
    """Return whether an event's `origin` is a different class with the same name as `kind`. Older publishers send no origin."""
    own = format_event_origin(kind)
    is_meant = origin.endswith(":named") and own.endswith(":named")
    return bool(origin) and not is_meant and origin.removesuffix(":named") != own.removesuffix(":named")


@lru_cache(1024)
def is_defined_here(origin: str) -> bool:
    """Return whether this project's source defines the class in `origin`.

    If not, the class has moved or is another project's copy.

    The name comes from the network, so nothing is imported.
    """
    module, name, *_ = map(unquote, f"{origin}:".split(":"))
    if not all(map(str.isidentifier, module.split("."))):
        return False
    for folder, ending in product(sys.path, (".py", "/__init__.py")):
        with suppress(OSError, SyntaxError, ValueError):
            tree = ast.parse(Path(folder, module.replace(".", "/") + ending).read_bytes())
            return name.replace(".<locals>", "") in _list_class_names(tree)
    return False


def _list_class_names(node: ast.AST, prefix: str = "") -> Iterator[str]:
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.ClassDef):
            yield prefix + child.name
        if isinstance(child, (ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)):
            yield from _list_class_names(child, f"{prefix}{child.name}.")
        else:
            yield from _list_class_names(child, prefix)


def find_publish_calls(publish: object) -> Iterator[tuple[str, type | None]]:
    """Yield the location and event class of each `publish(Paid(...))` in the project. The class is None if it is unknown.

    In a cluster, publisher and subscriber are different processes, so only the source shows a clash before the start.
    """
    for file, module in _list_project_modules():
        with suppress(OSError, TypeError, SyntaxError):
            yield from ((format_source(file, line), kind) for line, kind in _find_module_publish_calls(module, publish))


def list_possible_events() -> list[type]:
    """The classes in the project's modules that `publish` would take."""
    kinds = []
    for _, module in _list_project_modules():
        for value in list(vars(module).values()):
            with suppress(TypeError):
                get_event_name(value)
                kinds.append(value)
    return list(dict.fromkeys(kinds))


def _list_project_modules() -> Iterator[tuple[str, ModuleType]]:
    """Yield the imported modules below the working folder, with their files."""
    for name, module in list(sys.modules.items()):
        file = getattr(module, "__dict__", {}).get("__file__") or ""
        if file.startswith(os.getcwd() + os.sep) and "site-packages" not in file and not name.startswith("sloth."):
            yield file, module


def _find_module_publish_calls(module: ModuleType, publish: object) -> Iterator[tuple[int, type | None]]:
    source = inspect.getsource(module)
    tree = list(ast.walk(ast.parse(source if "publish" in source else "")))
    unclear = [node for node in tree if isinstance(node, ast.expr) and _resolve_dotted_name(node, module) is publish]
    for function in tree:
        nodes = list(ast.walk(function)) if isinstance(function, ast.AsyncFunctionDef) else []
        variables = {it.arg: it.annotation for it in nodes if isinstance(it, ast.arg)}
        variables |= {ast.unparse(it.targets[0]): it.value for it in nodes if isinstance(it, ast.Assign)}
        for call in nodes:
            if isinstance(call, ast.Call) and call.args and call.func in unclear:
                event = variables.get(ast.unparse(call.args[0]), call.args[0])
                kind = _resolve_dotted_name(event.func if isinstance(event, ast.Call) else event, module)
                if _is_event(kind):
                    yield call.lineno, kind
                    if event is call.args[0]:  # a variable may also hold a subclass, or another branch's value
                        unclear.remove(call.func)
    yield from ((node.lineno, None) for node in unclear)


def _resolve_dotted_name(node: ast.expr | None, module: ModuleType) -> Any:
    """Resolve a dotted name in a module. Only modules and classes are inspected, so that no property runs."""
    if isinstance(node, ast.Attribute):
        owner = _resolve_dotted_name(node.value, module)
        return getattr(owner, node.attr, None) if isinstance(owner, (ModuleType, type)) else None
    return vars(module).get(node.id) if isinstance(node, ast.Name) else None


def _is_event(kind: Any) -> bool:
    return isinstance(kind, type) and (
        issubclass(kind, msgspec.Struct) or hasattr(kind, "__dataclass_fields__") or is_model(kind)
    )


def _format_class_location(kind: type) -> str:
    return f"{kind.__name__} ({locate_class(kind)})"
