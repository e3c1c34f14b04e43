"""Inspects users' functions: reads signatures the same way on every Python version, and checks that they can be handlers."""

from __future__ import annotations

import ast
import inspect
import sys
import textwrap
from collections.abc import Callable, Iterator
from typing import Any

if sys.version_info >= (3, 14):
    from annotationlib import Format


def read_signature(function: Callable[..., Any]) -> inspect.Signature:
    """Return the signature, with a reference in place of each name that is not defined.

    From Python 3.14 on, a module needs no `from __future__ import annotations` to name what it imports only for a type checker.
    `inspect.signature` then raises NameError, also for an annotation that sloth does not use.
    """
    if sys.version_info >= (3, 14):
        return inspect.signature(function, annotation_format=Format.FORWARDREF)
    return inspect.signature(function)


def check_handler_function(function: Any, service: type, *, is_stream: bool = False) -> str:
    """Return the reason why `function` cannot be a handler, or an empty string."""
    function = inspect.unwrap(function)
    if not (inspect.isfunction(function) or inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)):
        return "must be a `def` or an `async def`"
    yields = inspect.isasyncgenfunction(function) or inspect.isgeneratorfunction(function)
    if yields != is_stream:
        return "a method that yields needs @stream" if yields else "a stream must be a method that yields"
    return check_unawaited_calls(function, service)


def check_unawaited_calls(function: Any, service: type) -> str:
    """Return a message if a plain `def` ignores an async call or tests it as a condition, as in `if self.users.is_admin():`."""
    if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
        return ""
    try:
        definition = ast.parse(textwrap.dedent(inspect.getsource(function))).body[0]
    except (OSError, TypeError, SyntaxError):
        return ""
    code = function.__code__
    known = {name: function.__globals__.get(name) for name in code.co_names if name not in (*code.co_varnames, *code.co_cellvars)}
    if not inspect.ismethod(function):  # a bound method's `self` is another object
        known["self"] = service
    for node in ast.walk(definition):
        unused = node.value if isinstance(node, ast.Expr) else getattr(node, "test", None)
        for name in _list_called_names(unused):
            first, *attributes = name.split(".")
            called = known.get(first)
            for attribute in attributes:
                called = inspect.getattr_static(called, attribute, None)
            if inspect.iscoroutinefunction(called):
                return f"{name}(...) is async and would never run; write run_async({name}(...))"
    return ""


def _list_called_names(node: ast.AST | None) -> Iterator[str]:
    """Yield the names of the functions that an expression calls, including calls inside `not`, `and` and `or`."""
    if isinstance(node, ast.Call):
        yield ast.unparse(node.func)
    elif isinstance(node, (ast.UnaryOp, ast.BoolOp)):
        for operand in ast.iter_child_nodes(node):
            yield from _list_called_names(operand)
