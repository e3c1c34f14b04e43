"""Resolves a project's libraries into a pylock.toml, which has the address and hash of every file."""

from __future__ import annotations

import json
import os
import re
import tomllib
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from sloth.operations.micro.dependencies.pinned_framework_libraries import read_pins
from sloth.operations.micro.dependencies.read_and_check_declarations import (
    OWN_NAMES,
    list_installed_packages,
    locate_requirement,
    parse_requirement_name,
    raise_source_problems,
    read_pyproject_table,
)
from sloth.operations.micro.dependencies.uv import Uv, list_setting_files
from sloth.operations.micro.load_project import FILE, Project

Package = dict[str, Any]


def read_packages(file: Path) -> list[Package]:
    packages: list[Package] = tomllib.loads(file.read_text("utf-8")).get("packages", [])
    return packages


def has_own_source(package: Package) -> bool:
    """Return whether a package comes from a directory, a file, a URL or Git, rather than from an index."""
    return bool(package.keys() & {"directory", "archive", "vcs"})


def is_local(package: Package) -> bool:
    """Return whether a package is a local directory or archive, whose content can change while its entry stays the same."""
    return "directory" in package or "path" in package.get("archive", {})


def export_lock(uv: Uv, lock: Path, file: Path, interpreter: str) -> None:
    """Export uv.lock to `file`, without the development groups. Raises MachinesError, also if the lock is outdated."""
    words = ["export", "--locked", "--no-default-groups", "--no-emit-project", "--no-editable", "--no-header"]
    words += [f"--prune={name}" for name in OWN_NAMES]
    words += ["--python", interpreter] if interpreter else []
    uv.run(*words, "--output-file", file, failure=f"{lock} is unusable, or does not match {FILE}", hint="sloth micro install")


def resolve_unlocked(uv: Uv, project: Project, file: Path, earlier: Sequence[Package], platform: Sequence[str]) -> None:
    """Resolve the libraries of a project without a lock.

    Prefers the tested versions in `.venv`, then the versions of the last image, then sloth's pins. Raises SlothError.
    """
    versions = dict(re.findall(r"^([\w.-]+)==([^\s;]+)", "\n".join(read_pins()), re.M))
    versions |= {each["name"]: each["version"] for each in earlier if "version" in each}
    versions |= {name: each.version for name, each in list_installed_packages(project).items()}
    _write_preferred_versions(file, versions)
    excluded = file.with_name("excluded.txt")
    excluded.write_text("\n".join(OWN_NAMES), encoding="utf-8")
    words = ["pip", "compile", "--no-header", *platform]
    failure = f"cannot resolve the libraries of {project.name} from their sources"
    uv.run(
        *words, _choose_requirements_file(project, file.parent), "--excludes", excluded, "--output-file", file, failure=failure
    )


def check_installed_sources(project: Project, packages: Sequence[Package]) -> None:
    """Raise ConfigError if a library that was installed by hand, as with `pip install ../common`, would come from an index."""
    by_hand = {name for name, each in list_installed_packages(project).items() if each.read_text("direct_url.json")}
    swapped = by_hand & {each["name"] for each in packages} - {each["name"] for each in packages if has_own_source(each)}
    why = "in .venv is from a directory or an address, and the image would get the index's: name its source in [tool.uv.sources]"
    raise_source_problems(project, [f"{locate_requirement(project, name)}: {name} {why}" for name in sorted(swapped)])


def list_resolution_inputs(uv: Uv, project: Project) -> list[object]:
    """Return what a resolution without a lock depends on, apart from the content of the sources."""
    return [
        project.dependencies,
        repr(read_pyproject_table(project, "tool", "uv")),
        [each.read_text("latin-1") for each in list_setting_files(project.folder) if os.access(each, os.R_OK)],
        {**uv.variables, **{name: value for name, value in os.environ.items() if name.startswith("UV_")}},
        uv.options,
        {name: each.version for name, each in list_installed_packages(project).items()},
    ]


def _write_preferred_versions(file: Path, versions: Mapping[str, str]) -> None:
    """Write the preferred versions to uv's output file. uv keeps the versions that it finds there, if they fit."""
    tables = [f"[[packages]]\nname = {json.dumps(name)}\nversion = {json.dumps(each)}\n" for name, each in versions.items()]
    file.write_text('lock-version = "1.0"\ncreated-by = "sloth"\n' + "".join(tables), encoding="utf-8")


def _choose_requirements_file(project: Project, scratch: Path) -> Path:
    """Return the file that uv compiles.

    uv rejects a project without a name or version, so a plain list of requirements replaces such a pyproject.toml unless it has
    sources.
    """
    if {"name", "version"} <= {*read_pyproject_table(project, "project"), *project.dynamic} or read_pyproject_table(
        project, "tool", "uv", "sources"
    ):
        return project.folder / FILE
    wanted = [each for each in project.dependencies if parse_requirement_name(each) not in OWN_NAMES]
    (scratch / "requirements.in").write_text("\n".join(wanted), encoding="utf-8")
    return scratch / "requirements.in"
