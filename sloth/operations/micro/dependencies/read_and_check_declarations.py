"""Reads a project's dependency declarations, and rejects the declarations that uv would ignore."""

from __future__ import annotations

import re
from collections.abc import Iterator
from importlib.metadata import Distribution, distributions
from pathlib import Path
from typing import Any

from sloth.errors import ConfigError
from sloth.operations.micro.load_project import FILE, Project

# Not published: an index would serve whoever registers these names first.
OWN_NAMES = ("sloth-kube", "sloth-kubernetes", "sloth-micro")
_OTHER_LOCKS = ("poetry.lock", "pdm.lock", "Pipfile.lock", "pylock.toml")
_OTHER_TABLES = (("poetry", "dependencies"), ("poetry", "source"), ("pdm", "source"), ("rye", "sources"))


def parse_requirement_name(requirement: str) -> str:
    """Return the normalized package name of a requirement: `shop-common` for `Shop_Common[all]>=1`."""
    return re.sub(r"[-_.]+", "-", re.split(r"[^\w.-]", requirement.strip())[0]).lower()


def read_pyproject_table(project: Project, *keys: str) -> Any:
    """Return the table of pyproject.toml at the path `keys`, or an empty table."""
    found: Any = project.document
    for key in keys:
        found = found.get(key, {}) if isinstance(found, dict) else {}
    return found


def list_installed_packages(project: Project) -> dict[str, Distribution]:
    """Return the libraries in the project's `.venv`, by name."""
    folders = [str(each) for each in project.folder.glob(".venv/lib/python*/site-packages")]
    return {parse_requirement_name(each.name): each for each in distributions(path=folders) if each.name}


def check_declarations(project: Project, lock: Path | None, *, locking: bool = False) -> None:
    """Raise ConfigError, with file and line, if libraries would be left out or come from another source."""
    problems = [] if lock else list(_find_ignored_declarations(project))
    if "dependencies" in project.dynamic and not (lock or locking):
        location = _locate_in_pyproject(project, r"\bdynamic\s*=")
        problems.append(f"{location}: dynamic dependencies need a lock: run `sloth micro install`, or list them in [project]")
    if "sloth" in map(parse_requirement_name, project.dependencies):
        problems.append(f"{locate_requirement(project, 'sloth')}: `sloth` on the index is another project: remove it")
    raise_source_problems(project, [*problems, *_find_unused_sources(project)])


def list_requirements(project: Project) -> list[str]:
    """Return all requirements in pyproject.toml, including extras, groups, build requirements and overrides."""
    groups = [list(project.dependencies), read_pyproject_table(project, "build-system", "requires")]
    groups += [read_pyproject_table(project, "tool", "uv", f"{kind}-dependencies") for kind in ("dev", "override", "constraint")]
    for table in (
        read_pyproject_table(project, "dependency-groups"),
        read_pyproject_table(project, "project", "optional-dependencies"),
    ):
        groups += table.values() if isinstance(table, dict) else ()
    return [each for group in groups if isinstance(group, list) for each in group if isinstance(each, str)]


def list_sources(project: Project) -> list[str]:
    """Return the keys of [tool.uv.sources]."""
    table = read_pyproject_table(project, "tool", "uv", "sources")
    return list(table) if isinstance(table, dict) else []


def _find_unused_sources(project: Project) -> Iterator[str]:
    """Yield a problem for each source without effect.

    uv ignores the source of a misspelt name or of an indirect dependency, and uses the index.
    """
    if read_pyproject_table(project, "tool", "uv", "workspace") or "dependencies" in project.dynamic:
        return  # other files have requirements too
    wanted = set(map(parse_requirement_name, list_requirements(project)))
    for name in list_sources(project):
        if parse_requirement_name(name) not in wanted:
            location = _locate_in_pyproject(project, rf"{re.escape(name)}\W*[=.\]]")
            yield f"{location}: no dependency is named {name}, so this source has no effect: add it to `dependencies`"


def raise_source_problems(project: Project, problems: list[str]) -> None:
    """Raise ConfigError if `problems` lists any problem with the sources of the libraries."""
    if problems:
        summary = f"the libraries of {project.name} cannot be taken from their own sources"
        raise ConfigError("micro/unknown-source", summary, detail="\n".join(problems), hint="sloth explain micro/unknown-source")


def locate_requirement(project: Project, name: str) -> str:
    """Return the file and line that require a library, or else the file and line of the `dependencies` list."""
    spelled = "[-_.]+".join(map(re.escape, name.split("-")))
    return _locate_in_pyproject(project, rf"""["']{spelled}(?![\w.-])""", r"dependencies\s*=")


def _find_ignored_declarations(project: Project) -> Iterator[str]:
    if "dependencies" not in (*read_pyproject_table(project, "project"), *project.dynamic):
        for name in ("requirements.txt", "requirements.in", "Pipfile", "setup.py"):
            if (project.folder / name).is_file():
                yield f"{name}:1: this file is not read: list the libraries as `dependencies` in [project], or write `[]` there"
    for tool, key in _OTHER_TABLES:
        table = read_pyproject_table(project, "tool", tool, key)
        if table and not (isinstance(table, dict) and table.keys() == {"python"}):
            location = _locate_in_pyproject(project, rf"{tool}\.{key}", rf"\b{tool}\b")
            yield f"{location}: uv does not read tool.{tool}.{key}: move it to [project] and [tool.uv]"
    for name in _OTHER_LOCKS:
        if (project.folder / name).is_file():
            yield f"{name}:1: only uv.lock counts as a lock: run `uv lock`, and test with its versions"


def _locate_in_pyproject(project: Project, *patterns: str) -> str:
    """Return `FILE:LINE` of the first match in pyproject.toml. The text is searched because tomllib keeps no positions."""
    lines = (project.folder / FILE).read_text("utf-8-sig").split("\n")
    for pattern in patterns:
        for number, line in enumerate(lines, 1):
            if re.match(rf"[^#]*{pattern}", line, re.I):
                return f"{FILE}:{number}"
    return f"{FILE}:1"
