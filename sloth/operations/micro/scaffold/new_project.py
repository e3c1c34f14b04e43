"""Implements `sloth micro new`."""

from __future__ import annotations

import os
import shlex
import sys
import tomllib
from collections.abc import Iterator
from importlib.resources.abc import Traversable
from pathlib import Path
from string import Template

from sloth.model.common_command_options import Outcome
from sloth.operations.micro.load_project import FILE
from sloth.operations.micro.scaffold.check_names_and_write_files import TEMPLATES, create_files, normalize_name

# Of each template: its services, and its dependencies.
_CONTENTS = {
    "default": (("users:Users", "orders:Orders"), ""),
    "minimal": (("hello:Hello",), ""),
    "fastapi": (("api:app",), '"fastapi"'),
    "app": (("accounts:Accounts", "notes:Notes"), ""),  # it has a pyproject.toml of its own
}
_OWNS = '\nowns = {{ "{}" = ["/"] }}  # all of the app is public: also its docs, mounts and WebSockets'
# A package of such a name would hide one that services or their tests import.
_TAKEN = {
    *sys.stdlib_module_names, "sloth", "src", "test", "tests", "aiohttp", "anyio", "attr", "attrs", "click", "cryptography",
    "dns", "fastapi", "google", "granian", "h11", "h2", "httpx2", "idna", "joserfc", "msgspec", "multidict", "mypy", "nats",
    "opentelemetry", "packaging", "pluggy", "prometheus_client", "py", "pydantic", "pytest", "requests", "starlette", "uvloop",
    "watchfiles", "yaml", "yarl", "aiosqlite", "alembic", "argon2", "dotenv", "mako", "migrations", "psycopg", "sqlalchemy",
}  # fmt: skip


def create_project(folder: Path, template: str) -> Outcome:
    """Create a project in `folder` from a template. Raises UsageError."""
    name, package = normalize_name(os.path.basename(os.path.abspath(folder)), "sloth micro new shop", _TAKEN)
    targets, dependencies = _CONTENTS[template]
    services = [f"{package}.{target}" for target in targets]
    values = {"name": name, "package": package, "dependencies": dependencies, "services": ", ".join(f'"{it}"' for it in services)}
    values["owns"] = _OWNS.format(services[0]) if template == "fastapi" else ""
    texts = {
        Path(*[package if part == "package" else part for part in parts]): Template(text).substitute(values)
        for source in ("common", template)
        for parts, text in _read_template_files(TEMPLATES.joinpath("projects", source))
    }
    # A fresh repository often has these two already; they are the user's.
    texts = {
        path: text
        for path, text in texts.items()
        if path.name not in ("README.md", ".gitignore") or not os.path.lexists(folder / path)
    }
    create_files({folder / path: text for path, text in texts.items()}, f"sloth micro new {name}-2")
    written = sorted(path.as_posix() for path in texts)
    enter = "" if folder == Path() else f"cd {shlex.quote(str(folder))} && "
    install = "sloth micro install && " if tomllib.loads(texts[Path(FILE)])["project"]["dependencies"] else ""
    lines = [f"Created {name} in {folder}:", *(f"  {path}" for path in written), f"Next: {enter}{install}sloth micro run"]
    data = {"name": name, "folder": os.path.abspath(folder), "files": written, "services": services}
    return Outcome("MicroProject", data=data, text="\n".join(lines))


def _read_template_files(folder: Traversable, parts: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], str]]:
    for entry in folder.iterdir():
        if entry.is_dir():
            yield from _read_template_files(entry, (*parts, entry.name))
        elif entry.name.endswith(".tmpl"):
            yield (*parts, entry.name.removesuffix(".tmpl")), entry.read_text(encoding="utf-8")
