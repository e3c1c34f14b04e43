"""Collects the guards that a user has declared, and interprets their results."""

from __future__ import annotations

import ast
import inspect
import linecache
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache, partial, reduce
from types import CodeType, FunctionType
from typing import Any

from sloth.micro.actions import Guard
from sloth.micro.context import Context
from sloth.micro.faults import Fault
from sloth.micro.handler_signature_checks import read_signature

_Function = ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda


def list_service_guards(service: object) -> list[Guard]:
    """The `service_guards` of every base, the class and the instance, in that order and each once."""
    guards: list[Guard] = []
    kind = service if isinstance(service, type) else type(service)
    for owner in (*reversed(kind.__mro__), service):
        given = vars(owner).get("service_guards", ())
        guards += [guard for guard in given if guard not in guards]
    return guards


def make_guards_fail_closed(guards: Sequence[Guard]) -> list[Guard]:
    """Wrap guards so that each raises unless it clearly allows the request."""
    return [partial(_run_guard, guard, _is_predicate(guard)) for guard in guards]


async def _run_guard(guard: Guard, is_predicate: bool, context: Context) -> None:
    result: object = await guard(context)
    context.refuse_dropped_call()
    if result is True or (result is None and not is_predicate):
        return
    if not result:
        raise Fault(403, "a guard refused the request")
    name = getattr(guard, "__name__", type(guard).__name__)
    raise TypeError(f"the guard {name} returned a {type(result).__name__}; return True or False, or raise Fault")


def _is_predicate(guard: Any, callers: tuple[object, ...] = ()) -> bool:
    """Return whether a guard allows a request by returning True.

    For such a guard, None refuses the request, as in `return key and key == "right"` without a key. A guard that returns the
    result of a call is classified by the called function. If the called function is unknown, None may mean a missing row.
    """
    guard = inspect.unwrap(guard, stop=inspect.ismethod)
    if isinstance(guard, partial):
        return _is_predicate(guard.func, callers)
    if callable(guard) and not inspect.isroutine(guard):
        guard = guard.__call__
    function = inspect.unwrap(getattr(guard, "__func__", guard))
    if not inspect.isfunction(function):
        return True
    if guard in callers:
        return False
    annotation = read_signature(function).return_annotation
    declared = "" if annotation is inspect.Signature.empty else str(annotation)
    if declared in ("bool", str(bool)):
        return True
    names = _resolve_visible_names(function, getattr(guard, "__self__", None))
    for value in _list_return_expressions(function.__code__):
        if isinstance(value, ast.Constant):
            admits = value.value is True
        elif isinstance(value, ast.Await) or not inspect.iscoroutinefunction(function):
            admits = declared != "None" and _is_predicate(_find_callee(value, names), (*callers, guard))
        else:
            admits = True
        if admits:
            return True
    return False


def _resolve_visible_names(function: FunctionType, instance: object) -> Mapping[str, Any]:
    """Map the names that a function can use to their values before it runs. Local variables map to None."""
    code = function.__code__
    names: dict[str, Any] = dict.fromkeys((*code.co_varnames, *code.co_cellvars, *code.co_freevars))
    for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # not assigned yet
            names[name] = cell.cell_contents
    return function.__globals__ | names | dict.fromkeys(code.co_varnames[:1], instance)


def _find_callee(value: ast.expr, names: Mapping[str, Any]) -> object:
    """Return `a.b` for `await a.b()`, or None."""
    call = value.value if isinstance(value, ast.Await) else value
    if isinstance(call, ast.Call):
        first, *attributes = ast.unparse(call.func).split(".")
        with suppress(Exception):  # a property may need what `on_start` sets
            return reduce(getattr, attributes, names[first])
    return None


def _list_return_expressions(code: CodeType) -> Iterator[ast.expr]:
    """Yield the expressions that a function returns, or nothing if its source is unavailable."""
    for node in _list_functions("".join(linecache.getlines(code.co_filename))):
        start = min(each.lineno for each in (node, *getattr(node, "decorator_list", ())))
        if (start, getattr(node, "name", "<lambda>")) == (code.co_firstlineno, code.co_name):
            yield from [node.body] if isinstance(node, ast.Lambda) else _find_return_values(node)


@lru_cache(16)
def _list_functions(source: str) -> list[_Function]:
    """Return all functions in a source file.

    The whole file is parsed, because the lines of a lambda, or of a method with an unindented string, are not valid Python alone.
    """
    with suppress(SyntaxError):
        return [node for node in ast.walk(ast.parse(source)) if isinstance(node, _Function)]
    return []


def _find_return_values(node: ast.AST) -> Iterator[ast.expr]:
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.Return) and child.value:
            yield child.value
        elif not isinstance(child, _Function):
            yield from _find_return_values(child)
