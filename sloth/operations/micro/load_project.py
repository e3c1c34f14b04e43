"""Loads a user's project from the table `[tool.sloth.micro]` of pyproject.toml, and asks its services for their routes."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
import tomllib
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated, Any

import msgspec

import sloth
from sloth.errors import ConfigError, UsageError
from sloth.micro.route_types_and_checks import Route
from sloth.model.timeout_factor import stretched

FILE = "pyproject.toml"
PACKAGE = Path(sloth.__file__).resolve().parent
LINKED = ".venv/sloth-micro"  # where `sloth micro install` puts a link to that package, and what it needs
_DESCRIBE_SECONDS = 120
_PYTHON = f"3.{sys.version_info.minor}"
_LIBRARIES = f".venv/lib/python{_PYTHON}/site-packages"
_Target = Annotated[str, msgspec.Meta(pattern=r"\A[^\W\d][\w.]*:[^\W\d][\w.]*\Z")]
_Prefix = Annotated[str, msgspec.Meta(pattern=r"\A/[\w./~-]*\Z")]


class _Table(msgspec.Struct, forbid_unknown_fields=True):
    services: Annotated[tuple[_Target, ...], msgspec.Meta(min_length=1)]
    gateway: dict[str, Any] = {}
    deploy: dict[str, Any] = {}
    migrate: str = ""
    owns: dict[str, tuple[_Prefix, ...]] = {}

    def __post_init__(self) -> None:
        if unknown := sorted(set(self.owns) - set(self.services)):
            raise ValueError(f"owns names {', '.join(unknown)}, but the services are {', '.join(self.services)}")
        lexer = shlex.shlex(self.migrate, punctuation_chars=True)
        lexer.whitespace_split = True
        words = list(lexer)
        needs_shell = any(word[0] in "();<>|&$" for word in words)
        if self.migrate and (len(words) < 2 or words[0] not in ("python", "python3") or needs_shell):
            raise ValueError('migrate is one command of Python, without a shell, such as "python -m alembic upgrade head"')
        shlex.split(self.migrate)


class _Metadata(msgspec.Struct, rename="kebab"):
    name: str = ""
    dependencies: tuple[str, ...] = ()
    requires_python: str = ""
    dynamic: tuple[str, ...] = ()


@dataclass(frozen=True, kw_only=True)
class Project:
    """A user's project of services. `name` is a DNS label, and each of `services` is `module:Name`.

    `gateway` and `deploy` are their tables, not yet validated.
    """

    name: str
    folder: Path
    services: tuple[str, ...]
    gateway: dict[str, Any] = field(default_factory=dict)
    deploy: dict[str, Any] = field(default_factory=dict)
    owns: dict[str, tuple[str, ...]] = field(default_factory=dict)  # prefixes, by entry of `services`
    dependencies: tuple[str, ...] = ()
    requires_python: str = ""
    dynamic: tuple[str, ...] = ()
    migrate: tuple[str, ...] = ()  # the arguments of `python`
    document: dict[str, Any] = field(default_factory=dict, repr=False)  # all of its file

    @property
    def python(self) -> str:
        """The interpreter for the project's code: the `.venv`'s if sloth is installed or linked there, else sloth's own."""
        own = self.folder / ".venv"
        has_sloth = (self.folder / LINKED / "sloth").resolve() == PACKAGE or any(
            own.glob("lib/python*/site-packages/sloth/micro")
        )
        return str(own / "bin/python") if has_sloth else sys.executable

    @property
    def environment(self) -> dict[str, str]:
        """Return the environment, extended so that `python` finds the project's modules and its `.venv` libraries."""
        libraries = self.folder / _LIBRARIES
        folders = [self.folder, self.folder / "src", *([libraries] if self.python == sys.executable else [])]
        paths = [*(str(each) for each in folders if each.is_dir()), os.environ.get("PYTHONPATH", "")]
        return {**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, paths))}


class Described(msgspec.Struct, frozen=True, kw_only=True):
    """One service, as `sloth.micro.describe` prints it."""

    name: str
    target: str
    routes: tuple[Route, ...] = ()
    openapi: dict[str, Any] = {}
    handlers: tuple[tuple[str, str], ...] = ()  # group and event
    events: tuple[str, ...] = ()
    issues_tokens: bool = False
    is_guest: bool = False  # an ASGI app that is no Service
    left_out: tuple[str, ...] = ()  # paths of an app that have no route


def find_project_file(folder: Path) -> Path | None:
    """Return the pyproject.toml in `folder` or in the nearest parent directory, or None."""
    start = folder.resolve()
    return next((each / FILE for each in (start, *start.parents) if (each / FILE).is_file()), None)


def load_project(folder: Path) -> Project:
    """Load the project in `folder` or in the nearest parent directory. Raises SlothError."""
    start, file = folder.resolve(), find_project_file(folder)
    document = _read_pyproject(file) if file else {}
    table: Any = document
    for key in ("tool", "sloth", "micro"):
        table = table.get(key) if isinstance(table, dict) else None
    if file is None or table is None:
        detail = f"{file} has no table [tool.sloth.micro]" if file else f"no {FILE} in it or above it"
        raise UsageError("micro/no-project", f"{start} is not a project of services", detail=detail, hint="sloth micro new shop")
    own = convert_table(table, _Table, file, "tool.sloth.micro")
    metadata = convert_table(document.get("project", {}), _Metadata, file, "project")
    return Project(
        name=re.sub(r"[^a-z0-9]+", "-", (metadata.name or file.parent.name).lower())[:63].strip("-") or "services",
        folder=file.parent,
        services=tuple(dict.fromkeys(own.services)),
        gateway=own.gateway,
        deploy=own.deploy,
        owns=own.owns,
        dependencies=metadata.dependencies,
        requires_python=metadata.requires_python,
        dynamic=metadata.dynamic,
        migrate=tuple(shlex.split(own.migrate)[1:]),
        document=document,
    )


def convert_table(table: object, kind: Any, file: Path, name: str) -> Any:
    """Validate a table of pyproject.toml, and convert it to the Struct `kind`. Raises ConfigError."""
    try:
        return msgspec.convert(table, kind)
    except msgspec.ValidationError as error:
        raise _invalid_project_error(file, f"[{name}]: {str(error).replace('`$.', '`')}") from None


def _read_pyproject(file: Path) -> dict[str, Any]:
    try:
        return tomllib.loads(file.read_text(encoding="utf-8-sig"))
    except UnicodeDecodeError:
        raise _invalid_project_error(file, "it is not UTF-8") from None
    except (OSError, tomllib.TOMLDecodeError) as error:
        raise _invalid_project_error(file, str(error)) from None


def _invalid_project_error(file: Path, why: str) -> ConfigError:
    return ConfigError("micro/invalid-project", f"{file} is invalid", detail=why, hint="sloth explain micro/invalid-project")


def describe_project(project: Project, variables: Mapping[str, str] | None = None) -> list[Described]:
    """Ask the project's services for their routes, in a process of their own. Raises SlothError."""
    targets = [f"{each}={','.join(project.owns[each])}" if each in project.owns else each for each in project.services]
    command = [project.python, "-m", "sloth.micro.describe", *targets]
    limit = stretched(_DESCRIBE_SECONDS)
    try:
        done = subprocess.run(
            command,
            cwd=project.folder,
            env={**(variables or {}), **project.environment},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=limit,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise _broken_service_error(project, f"importing them timed out after {limit:.0f} s") from None
    if done.returncode:
        raise _broken_service_error(project, (done.stderr + done.stdout).decode(errors="replace").strip()[-4000:])
    try:
        return msgspec.json.decode(done.stdout, type=list[Described])
    except msgspec.DecodeError as error:
        raise _broken_service_error(project, f"their description is unreadable: {error}") from None


def _broken_service_error(project: Project, detail: str) -> ConfigError:
    summary = f"the services of {project.name} cannot start"
    hint = "correct that, then run `sloth micro routes`"
    if "No module named" in detail and (project.dependencies or project.python != sys.executable):
        detail += "\nThe project's dependencies are read from its .venv."
        hint = "sloth micro install"
    return ConfigError("micro/broken-service", summary, detail=detail, hint=hint)
