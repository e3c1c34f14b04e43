"""Keeps each locked library on its original package index when the lock file is renewed.

Otherwise uv would take a package of the same name from any index that is configured on this machine.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from sloth.files.atomic_write import explain_write_errors
from sloth.model.redaction import redact
from sloth.operations.micro.dependencies.read_and_check_declarations import (
    list_requirements,
    list_sources,
    locate_requirement,
    parse_requirement_name,
    raise_source_problems,
    read_pyproject_table,
)
from sloth.operations.micro.dependencies.uv import PYPI_URL, Uv, list_locked_indexes, read_locked_packages
from sloth.operations.micro.load_project import Project


def require_indexes(uv: Uv, project: Project, lock: Path, *, update: bool = False) -> None:
    """Raise ConfigError if relocking needs a private index that is not configured.

    This precedes any request to another index, because uv may build an untrusted package while resolving.
    """
    known, needed = uv.list_indexes(), _list_needed_packages(project, lock)
    missing = {name: places - known for name, places in _list_private_packages(project, lock).items() if name in needed}
    if any(missing.values()) and (update or not uv.is_lock_current()):
        _refuse_index_changes(project, missing, "which is not configured here: add that index")


def renew_lock(uv: Uv, project: Project, lock: Path, python: str, *, update: bool) -> None:
    """Update the lock file, and restore the old file if a library would move to another index. Raises SlothError."""
    require_indexes(uv, project, lock, update=update)
    before = _list_private_packages(project, lock)
    with explain_write_errors(lock):
        content = lock.read_bytes()
    try:
        uv.run("lock", "--python", python, *(["--upgrade"] if update else []), failure=f"cannot renew {lock}")
    finally:
        after = list_locked_indexes(lock)
        if moved := {name: places for name, places in before.items() if after.get(name, places) - places}:
            with explain_write_errors(lock):
                lock.write_bytes(content)
    _refuse_index_changes(project, moved, "and would now come from another index: ask that one first")


def _list_private_packages(project: Project, lock: Path) -> dict[str, set[str]]:
    """Return the indexes of each library that is locked from a private index.

    Only PyPI counts as public, because a mirror looks like a private index. Libraries with a source in the project are the user's
    choice, and are omitted.
    """
    chosen = set(map(parse_requirement_name, list_sources(project)))
    found = list_locked_indexes(lock)
    return {name: places for name, places in found.items() if name not in chosen and not all(map(PYPI_URL.match, places))}


def _list_needed_packages(project: Project, lock: Path) -> set[str]:
    """Return the libraries that the project still needs, so that a library can be removed together with its index."""
    packages = read_locked_packages(lock)
    needed = {each["name"] for each in packages if each["source"].keys() & {"editable", "virtual"}}
    if not any(each.endswith("dependencies") for each in project.dynamic):
        needed.discard(parse_requirement_name(str(read_pyproject_table(project, "project", "name"))))
    needed |= set(map(parse_requirement_name, list_requirements(project)))
    edges = [
        (package["name"], each["name"])
        for package in packages
        for group in (
            package.get("dependencies", ()),
            *package.get("optional-dependencies", {}).values(),
            *package.get("dev-dependencies", {}).values(),
        )
        for each in group
    ]
    while more := {used for user, used in edges if user in needed} - needed:
        needed |= more
    return needed


def _refuse_index_changes(project: Project, indexes: Mapping[str, set[str]], why: str) -> None:
    problems = [
        f"{locate_requirement(project, name)}: {name} is locked from {redact(index)}, {why}, or name one in [tool.uv.sources]"
        for name, places in sorted(indexes.items())
        for index in sorted(places)
    ]
    raise_source_problems(project, problems)
