"""Determines the project's Python version. uv chooses the version for `.venv`, and the image uses the same version."""

from __future__ import annotations

import json
import operator
import os
import re
import shlex
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

from uv import find_uv_bin

from sloth.artifacts.build_container_image import OWN_PYTHON
from sloth.errors import ConfigError
from sloth.model.kubernetes_version_rules import parse_version_numbers
from sloth.operations.micro.dependencies.read_and_check_declarations import list_installed_packages
from sloth.operations.micro.dependencies.uv import Uv, read_locked_packages
from sloth.operations.micro.load_project import Project

PIN = ".python-version"
_SUPPORTED = tuple(f"3.{minor}" for minor in range(11, 100))  # by sloth.micro
_SEEDED = {"pip", "setuptools", "wheel"}  # by `python -m venv` and virtualenv
_ORDERINGS = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}


@dataclass(frozen=True)
class ProjectPython:
    """A Python version such as `3.12`, with the file that sets the version and the local executable, if they are known."""

    version: str
    named_by: str = ""
    program: str = ""


def choose_interpreter(uv: Uv, project: Project, lock: Path | None, say: Callable[[str], None]) -> str:
    """Return the Python executable that uv chooses for `.venv`. Raises SlothError."""
    environment = project.folder / ".venv"
    own = environment / "bin/python"
    exists = own.exists()
    if exists:  # in a workspace, uv would look at that of the root
        uv = replace(uv, variables={**uv.variables, "VIRTUAL_ENV": str(environment)})
    wanted = _read_pin(project, lock) or _choose_default_python(project)
    failure = f"no Python for {project.name} was found on this machine"
    hint = shlex.join([find_uv_bin(), "python", "install", wanted])
    request = [os.environ["UV_PYTHON"]] if os.environ.get("UV_PYTHON") else []
    program = uv.run("python", "find", *request, failure=failure, hint=hint).rstrip("\n")
    version = _parse_minor(uv.run("python", "find", "--show-version", program, failure=failure, hint=hint))
    _require_allowed_python(project, version, program)
    if not exists:
        return program
    if Path(program).is_relative_to(environment) or own.samefile(program):
        return str(own)
    _refuse_losing_venv_extras(project, lock, version)
    say(f"recreating .venv with Python {version}")
    return program


def find_project_python(project: Project, lock: Path | None) -> ProjectPython:
    """Return the Python of `.venv`, else of `.python-version`, else a version that `requires-python` allows.

    Raises ConfigError.
    """
    matching = _resolve_pin(project, _read_pin(project, lock))
    pinned = matching[0] if len(matching) == 1 else ""
    if pinned:
        _require_allowed_python(project, pinned, PIN)
    for folder in _list_workspace_directories(project, lock):
        settings = re.search(r"^version(?:_info)? *= *(3\.\d+)", _read_text(folder / ".venv/pyvenv.cfg"), re.M)
        if not settings:
            continue
        tested = settings[1]
        if matching and tested not in matching:
            summary = f".venv has Python {tested}, and {PIN} names {' or '.join(matching)}"
            raise ConfigError("micro/wrong-python", summary, hint="sloth micro install")
        _require_allowed_python(project, tested, ".venv")
        program = folder / ".venv/bin/python"
        return ProjectPython(tested, ".venv", str(program) if program.exists() else "")
    if pinned:
        return ProjectPython(pinned, PIN)
    default = _choose_default_python(project)
    if not matching or default in matching:
        return ProjectPython(default)
    oldest = next((each for each in matching if is_python_allowed(project, each)), matching[-1])
    _require_allowed_python(project, oldest, PIN)
    return ProjectPython(oldest, PIN)


def _resolve_pin(project: Project, pin: str) -> list[str]:
    """Return the Python minor versions that match a pin such as `cp312`, oldest first.

    The list is empty if the pin is a path or an environment's name.
    """
    if not pin:
        return []
    if minor := _parse_minor(pin):  # it may be newer than all that uv knows
        return [minor]
    # This prints uv's built-in table, which needs neither the network nor an installed Python.
    uv = Uv(project.folder, {"UV_PYTHON_DOWNLOADS": "manual"})
    words = ("python", "list", "--offline", "--no-config", "--only-downloads", "--output-format", "json", "--", pin)
    listed = json.loads(uv.run(*words, failure=f"uv cannot resolve {PIN}", hint="sloth explain micro/wrong-python"))
    return sorted({_parse_minor(each["version"]) for each in listed}, key=parse_version_numbers)


def is_python_allowed(project: Project, version: str) -> bool:
    """Return whether sloth.micro and `requires-python` allow some patch of a version such as `3.12`."""
    clauses = re.findall(r"([<>=!~]+)\s*(\d+(?:\.\d+)*)(\.\*)?", project.requires_python)
    releases = [(*parse_version_numbers(version), patch) for patch in range(100)]
    return version in _SUPPORTED and any(all(_satisfies_clause(release, *clause) for clause in clauses) for release in releases)


def suggest_pin_command(version: str) -> str:
    """Return the command that moves a project to this Python."""
    return f"echo {version} > {PIN} && sloth micro install"


def _satisfies_clause(release: tuple[int, ...], sign: str, written: str, wildcard: str) -> bool:
    """Return whether a release satisfies one version clause, by the rules of PEP 440 for final releases."""
    prefix = parse_version_numbers(written)
    bound = (*prefix, 0, 0)[:3]
    if sign in _ORDERINGS:
        return bool(_ORDERINGS[sign](release, bound))
    if sign == "~=":
        return release >= bound and release[: len(prefix) - 1] == prefix[:-1]
    is_equal = release[: len(prefix)] == prefix if wildcard else release == bound
    return not is_equal if sign == "!=" else is_equal


def _choose_default_python(project: Project) -> str:
    """Return an allowed Python version. sloth's own version is preferred, because it runs a project that has no `.venv`."""
    for version in (OWN_PYTHON, *_SUPPORTED):
        if is_python_allowed(project, version):
            return version
    summary = f"sloth.micro needs Python {_SUPPORTED[0]} or newer, and {project.name} requires {project.requires_python}"
    raise ConfigError("micro/wrong-python", summary, hint="change `requires-python` in pyproject.toml")


def _require_allowed_python(project: Project, version: str, origin: str) -> None:
    if not is_python_allowed(project, version):
        needed = project.requires_python if version in _SUPPORTED else f"{_SUPPORTED[0]} or newer"
        summary = f"{project.name} needs Python {needed}, and {origin} has {version}"
        raise ConfigError("micro/wrong-python", summary, hint=suggest_pin_command(_choose_default_python(project)))


def _refuse_losing_venv_extras(project: Project, lock: Path | None, version: str) -> None:
    """Raise ConfigError if `.venv` holds anything that the lock cannot restore.

    uv deletes an environment of another Python version.
    """
    locked = {each["name"] for each in read_locked_packages(lock)} if lock else set()
    added = sorted(list_installed_packages(project).keys() - locked - _SEEDED)
    added += [file.name for file in project.folder.glob(".venv/pip.conf")]
    if added:
        environment = str(project.folder / ".venv")
        raise ConfigError(
            "micro/wrong-python",
            f".venv must be recreated for Python {version}, and has more than uv.lock names",
            detail=", ".join(added),
            hint=f"{shlex.join(['mv', environment, environment + '.old'])} && sloth micro install",
        )


def _list_workspace_directories(project: Project, lock: Path | None) -> list[Path]:
    """Return the project's directory and its parent directories within the workspace."""
    return [project.folder, *(each for each in project.folder.parents if lock and each.is_relative_to(lock.parent))]


def _read_pin(project: Project, lock: Path | None) -> str:
    for folder in _list_workspace_directories(project, lock):
        if found := re.search(r"^\s*([^#\s]\S*)", _read_text(folder / PIN), re.M):
            return found[1]
    return ""


def _parse_minor(request: str) -> str:
    """Return `3.12` for `3.12.4` or `cpython@3.12`; nothing for a range, a path or the name of an environment."""
    found = re.match(r"(?:c?python[-@]?|==)?(\d\.\d+)", request)
    return found[1] if found else ""


def _read_text(file: Path) -> str:
    try:
        return file.read_text("utf-8-sig") if file.is_file() else ""
    except (OSError, UnicodeDecodeError):
        raise ConfigError("micro/wrong-python", f"cannot read {file} as UTF-8", hint="sloth explain micro/wrong-python") from None
