"""Implements `sloth micro generate service`."""

from __future__ import annotations

import re
import tomllib
from contextlib import suppress
from pathlib import Path
from string import Template

from sloth.micro.service import to_service_name
from sloth.model.common_command_options import Outcome
from sloth.operations.micro.load_project import FILE, load_project
from sloth.operations.micro.scaffold.check_names_and_write_files import (
    TEMPLATES,
    already_exists_error,
    create_files,
    find_module_file,
    normalize_name,
    update_file,
)

_TAKEN = ("service", "struct", "item", "none", "true", "false")  # as a class, each would clash in the generated file


def add_service(folder: Path, text: str) -> Outcome:
    """Add a service module and its test. The module goes beside the module of the project's first service. Raises SlothError."""
    project, hint = load_project(folder), "sloth micro generate service billing"
    name, identifier = normalize_name(text, hint, _TAKEN)
    if name in (to_service_name(target.partition(":")[2]) for target in project.services):
        raise already_exists_error(f"the service {name}", f"sloth micro generate handler search --service {name}")
    first = project.services[0].partition(":")[0]
    beside = find_module_file(project, first) or project.folder / "-"
    package = first if beside.name == "__init__.py" else first.rpartition(".")[0] if beside.exists() else ""
    kind, module = name.title().replace("-", ""), f"{package}.{identifier}".lstrip(".")
    if find_module_file(project, module):
        raise already_exists_error(f"the module {module}", hint)
    naming = "" if to_service_name(kind) == name else f', name="{name}"'
    places = {"service": beside.with_name(f"{identifier}.py"), "test_service": project.folder / f"tests/test_{identifier}.py"}
    values = {"name": name, "kind": kind, "module": module, "naming": naming}
    texts = {
        path: Template(TEMPLATES.joinpath("generate", f"{source}.py.tmpl").read_text(encoding="utf-8")).substitute(values)
        for source, path in places.items()
    }
    create_files(texts, hint)
    target, written = f"{module}:{kind}", [path.relative_to(project.folder).as_posix() for path in texts]
    lines, warnings = [f"Created {path}" for path in written], []
    if listed := _add_service_to_pyproject((project.folder / FILE).read_bytes().decode(), target):
        update_file(project.folder / FILE, listed.encode())
        lines.append(f"Added {target} to {FILE}")
    else:
        warnings.append(f'add "{target}" to `services` in {FILE}')
    data = {"name": name, "target": target, "files": written}
    return Outcome("MicroService", data=data, text="\n".join(lines), warnings=tuple(warnings))


def _add_service_to_pyproject(text: str, target: str) -> str | None:
    """Return pyproject.toml with `target` added to `services`, keeping comments and layout, or None.

    The TOML parser verifies each candidate position.
    """
    wanted = tomllib.loads(text.removeprefix("\ufeff"))
    services = wanted["tool"]["sloth"]["micro"]["services"]
    last = re.escape(services[-1])
    services.append(target)
    for found in re.finditer(rf"""(^[ \t]*)?(["']){last}\2(,[ \t]*(#[^\r\n]*)?(\r?\n))?""", text, re.MULTILINE):
        if found[1] is not None and found[3]:  # one on each line
            edited = f'{text[: found.end()]}{found[1]}"{target}",{found[5]}{text[found.end() :]}'
        else:
            end = found.start(3) if found[3] else found.end()
            edited = f'{text[:end]}, "{target}"{text[end:]}'
        with suppress(tomllib.TOMLDecodeError):
            if tomllib.loads(edited.removeprefix("\ufeff")) == wanted:
                return edited
    return None
