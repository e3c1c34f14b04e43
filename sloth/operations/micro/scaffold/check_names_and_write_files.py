"""Validates the names of generated code, and writes files without overwriting existing files."""

from __future__ import annotations

import keyword
import os
import re
import stat
import unicodedata
from collections.abc import Container, Iterator, Mapping
from contextlib import contextmanager
from importlib.resources import files
from pathlib import Path

from sloth.errors import UsageError
from sloth.files.atomic_write import replace_file
from sloth.micro.service import to_service_name
from sloth.operations.micro.load_project import Project

TEMPLATES = files("sloth.templates").joinpath("micro")
_LONGEST = 40  # leaves room in a Kubernetes name, which ends at 63


def normalize_name(text: str, hint: str, reserved: Container[str] = ()) -> tuple[str, str]:
    """Return the service name and the identifier, such as `order-history` and `order_history` for `Order History`.

    Raises UsageError.
    """
    plain = "".join(sign for sign in unicodedata.normalize("NFKD", text) if not unicodedata.combining(sign))
    name = to_service_name(plain)
    identifier = name.replace("-", "_")
    if not re.fullmatch(rf"[a-z][a-z0-9-]{{0,{_LONGEST - 1}}}", name):
        why = f"a name starts with a letter, and has at most {_LONGEST} Latin letters, digits and hyphens"
    elif keyword.iskeyword(identifier) or identifier in reserved:
        why = f"`{identifier}` already has a meaning in Python, or in a library that services use"
    else:
        return name, identifier
    raise UsageError("micro/bad-name", f"{text[:80]!r} cannot be used as a name", detail=why, hint=hint)


def already_exists_error(what: str, hint: str) -> UsageError:
    """Return the error for a file, service or route that already exists and would be overwritten."""
    return UsageError("micro/already-exists", f"{what} already exists", detail="nothing was written", hint=hint)


def create_files(texts: Mapping[Path, str], hint: str) -> None:
    """Create all the files, or none if any of them exists. Raises UsageError."""
    with _explain_write_errors():
        for path in texts:
            blocked = [parent for parent in path.parents if os.path.lexists(parent) and not parent.is_dir()]
            if blocked or os.path.lexists(path):
                raise already_exists_error(str(blocked[0] if blocked else path), hint)
        for path, text in texts.items():
            path.parent.mkdir(parents=True, exist_ok=True)
            with path.open("x", encoding="utf-8") as file:
                file.write(text)


def update_file(path: Path, data: bytes) -> None:
    """Replace the content and keep the mode. Raises UsageError."""
    with _explain_write_errors():
        mode = stat.S_IMODE(path.stat().st_mode)
        replace_file(path, data)
        path.chmod(mode)


def find_module_file(project: Project, module: str) -> Path | None:
    """The file of a module of the project."""
    stems = [root.joinpath(*module.split(".")) for root in (project.folder, project.folder / "src")]
    return next((path for stem in stems for path in (stem / "__init__.py", stem.with_suffix(".py")) if path.is_file()), None)


@contextmanager
def _explain_write_errors() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        hint = "choose a directory that you may write to"
        raise UsageError("micro/cannot-write", f"cannot write {error.filename}", detail=str(error.strerror), hint=hint) from None
