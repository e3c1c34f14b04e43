"""Implements `sloth micro generate handler`. The user's file is parsed, never imported."""

from __future__ import annotations

import ast
import io
import json
import keyword
import re
import tokenize
from pathlib import Path
from typing import NamedTuple

from sloth.errors import UsageError
from sloth.micro.actions import PLACEHOLDER
from sloth.micro.read_and_validate_routes import check_path_template
from sloth.micro.route_types_and_checks import check_path
from sloth.micro.service import Service, to_service_name
from sloth.model.common_command_options import Outcome
from sloth.operations.micro.load_project import Project, load_project
from sloth.operations.micro.scaffold.check_names_and_write_files import (
    already_exists_error,
    find_module_file,
    normalize_name,
    update_file,
)

_HINT = "sloth micro generate handler search --service {}"
# In a class, a method of such a name hides the decorator or the type from the methods below it.
_TAKEN = {*dir(Service), "get", "post", "put", "patch", "delete", "stream", "on", "str", "dict"}


class _ServiceClass(NamedTuple):
    file: Path
    encoding: str
    lines: list[str]
    module: ast.Module
    node: ast.ClassDef


def add_handler(folder: Path, text: str, *, service: str, method: str, path: str) -> Outcome:
    """Add a handler method with a route to a service's class. Raises SlothError."""
    project = load_project(folder)
    service, found = _choose_service_class(_find_service_classes(project), to_service_name(service))
    hint = _HINT.format(service)
    name, identifier = normalize_name(text, hint, _TAKEN)
    path = path or f"/{service}/{name}"
    names = PLACEHOLDER.findall(path)
    why = check_path(path) or check_path_template(path)
    if why or any(keyword.iskeyword(each) or each == "self" for each in names):
        raise UsageError(
            "micro/bad-name", f"{path[:80]!r} cannot be a route", detail=why or "a parameter is a keyword", hint=hint
        )
    _refuse_duplicate_handler(found.node, identifier, method, path, hint)
    lines, first = list(found.lines), found.node.body[0]
    newline = "\r\n" if lines[0].endswith("\r\n") else "\n"
    indent, end = lines[first.lineno - 1][: first.col_offset], found.node.end_lineno or len(lines)
    if indent.strip():
        raise _no_service_class_error(f"the body of {found.node.name} must start on a line of its own", hint)
    parameters = "".join(f", {each}: str" for each in names)
    answer = ", ".join(f'"{each}": {each}' for each in names) or f'"handler": "{name}"'
    added = [
        f"{indent}@{method}({json.dumps(path, ensure_ascii=False)})",
        f"{indent}async def {identifier}(self{parameters}) -> dict[str, str]:",
        f"{indent * 2}return {{{answer}}}",
    ]
    lines[end - 1] = newline.join([lines[end - 1].rstrip("\r\n"), "", *added, ""])
    _add_decorator_import(found, lines, method, newline)
    update_file(found.file, "".join(lines).encode(found.encoding))
    file = found.file.relative_to(project.folder).as_posix()
    data = {"service": service, "handler": identifier, "method": method.upper(), "path": path, "files": [file]}
    return Outcome("MicroHandler", data=data, text=f"Added {found.node.name}.{identifier} ({method.upper()} {path}) to {file}")


def _no_service_class_error(detail: str, hint: str) -> UsageError:
    return UsageError("micro/no-service", "found no class to add the handler to", detail=detail, hint=hint)


def _find_service_classes(project: Project) -> dict[str, _ServiceClass]:
    classes = {}
    for target in project.services:
        module, _, kind = target.partition(":")
        if (file := find_module_file(project, module)) is None:
            continue
        try:
            data = file.read_bytes()
            tree, encoding = ast.parse(data, file.name), tokenize.detect_encoding(io.BytesIO(data).readline)[0]
        except (OSError, SyntaxError, ValueError) as error:
            raise _no_service_class_error(
                f"{file} cannot be read: {error}", "correct that, then run `sloth micro routes`"
            ) from None
        lines = io.StringIO(data.decode(encoding), newline="").readlines()
        for node in tree.body:
            if isinstance(node, ast.ClassDef) and node.name == kind:
                named = [it.value.value for it in node.keywords if it.arg == "name" and isinstance(it.value, ast.Constant)]
                classes[str(named[0]) if named else to_service_name(kind)] = _ServiceClass(file, encoding, lines, tree, node)
    return classes


def _choose_service_class(classes: dict[str, _ServiceClass], name: str) -> tuple[str, _ServiceClass]:
    if not classes:
        raise _no_service_class_error("the project lists no Service class", "sloth micro generate service billing")
    first = next(iter(classes))
    name = name or (first if len(classes) == 1 else "")
    if name not in classes:
        raise _no_service_class_error(f"--service must be one of: {', '.join(classes)}", _HINT.format(first))
    return name, classes[name]


def _refuse_duplicate_handler(node: ast.ClassDef, identifier: str, method: str, path: str, hint: str) -> None:
    for inner in ast.walk(node):
        match inner:
            case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name) if name == identifier:
                raise already_exists_error(f"{node.name}.{name}", hint)
            case ast.Attribute(value=ast.Name(id="self"), attr=name) | ast.AnnAssign(target=ast.Name(id=name)) if (
                name == identifier
            ):
                raise already_exists_error(f"{node.name}.{name}", hint)
            case ast.Call(func=ast.Name(id=used), args=[ast.Constant(value=str(other)), *_]):
                if used.replace("stream", "get") == method and PLACEHOLDER.sub("{}", other) == PLACEHOLDER.sub("{}", path):
                    raise already_exists_error(f"the route {method.upper()} {other}", hint)


def _add_decorator_import(found: _ServiceClass, lines: list[str], name: str, newline: str) -> None:
    """Add the decorator to the file's import from sloth.micro, in isort's order; or else import it above the class."""
    imports = [it for it in found.module.body if isinstance(it, ast.ImportFrom) and it.module == "sloth.micro"]
    if any(alias.name in (name, "*") and not alias.asname for it in imports for alias in it.names):
        return
    for node in imports:
        if re.fullmatch(r"from sloth\.micro import [\w, ]+\s*", lines[node.lineno - 1]):
            names = sorted([*map(ast.unparse, node.names), name], key=lambda it: (not it.isupper(), it[0].islower(), it.lower()))
            lines[node.lineno - 1] = f"from sloth.micro import {', '.join(names)}{newline}"
            return
    above = [it for it in found.module.body if isinstance(it, (ast.Import, ast.ImportFrom)) and it.lineno < found.node.lineno]
    lines.insert((above[-1].end_lineno or 0) if above else 0, f"from sloth.micro import {name}{newline}")
