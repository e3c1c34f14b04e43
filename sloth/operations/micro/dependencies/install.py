"""Implements `sloth micro install`."""

from __future__ import annotations

import shutil
from dataclasses import replace
from pathlib import Path

from sloth.files.atomic_write import explain_write_errors
from sloth.model.common_command_options import Options, Outcome
from sloth.operations.micro.dependencies.choose_python_version import choose_interpreter
from sloth.operations.micro.dependencies.keep_indexes_on_relock import renew_lock
from sloth.operations.micro.dependencies.pinned_framework_libraries import install_pins, read_pins
from sloth.operations.micro.dependencies.read_and_check_declarations import (
    OWN_NAMES,
    check_declarations,
    list_installed_packages,
    list_requirements,
    list_sources,
    locate_requirement,
    parse_requirement_name,
    raise_source_problems,
)
from sloth.operations.micro.dependencies.uv import configure_uv, find_lock
from sloth.operations.micro.load_project import LINKED, PACKAGE, Project, load_project


def install_project(options: Options, *, update: bool) -> Outcome:
    """Lock the libraries, and fill `.venv` like an image: the project's libraries, then sloth's. Raises SlothError."""
    project = load_project(Path())
    lock = find_lock(project.folder)
    check_declarations(project, lock, locking=True)
    _refuse_unsafe_index_names(project, lock)
    environment = project.folder / ".venv"
    options.user.notify(f"installing the libraries of {project.name} into {environment}")
    uv = configure_uv(project.folder, None if update else lock)
    uv = replace(uv, variables={**uv.variables, "UV_PROJECT_ENVIRONMENT": str(environment)})  # also in a workspace
    python = choose_interpreter(uv, project, lock, options.user.notify)
    words = ["--upgrade"] if update else []
    if lock:
        renew_lock(uv, project, lock, python, update=update)
        words = ["--frozen"]
    # Without --inexact, uv would delete what the user has installed.
    uv.run("sync", "--inexact", "--python", python, *words, failure=f"cannot install the libraries of {project.name}")
    _link_sloth(project)
    data = {"project": project.name, "environment": str(environment), "lock": str(find_lock(project.folder))}
    return Outcome("MicroEnvironment", data=data, text=f"{project.name}: .venv has sloth.micro and the libraries of uv.lock")


def _refuse_unsafe_index_names(project: Project, lock: Path | None) -> None:
    """Raise ConfigError if an index would be asked for sloth itself, or for a library that was installed from a directory."""
    from_index = {parse_requirement_name(each) for each in list_requirements(project) if "@" not in each}
    from_index -= set(map(parse_requirement_name, list_sources(project)))
    reasons = dict.fromkeys(
        ("sloth", *OWN_NAMES), "on an index is not from sloth's makers: remove it, this command adds sloth.micro"
    )
    if not lock:
        by_hand = [name for name, each in list_installed_packages(project).items() if each.read_text("direct_url.json")]
        reasons = dict.fromkeys(by_hand, "in .venv is not from an index: name its source in [tool.uv.sources]") | reasons
    names = sorted(from_index & reasons.keys())
    raise_source_problems(project, [f"{locate_requirement(project, name)}: {name} {reasons[name]}" for name in names])


def _link_sloth(project: Project) -> None:
    """Link sloth and its libraries into `.venv` through a directory at the end of the path.

    The directory is not an installed package, so `uv sync` keeps it.
    """
    linked = project.folder / LINKED
    with explain_write_errors(linked):
        shutil.rmtree(linked, ignore_errors=True)
        install_pins(read_pins().values(), linked, "--python", linked.parent / "bin/python")
        for site in linked.parent.glob("lib/python*/site-packages"):
            (site / f"{linked.name}.pth").write_text(f"../../../{linked.name}\n", encoding="utf-8")
        (linked / "sloth").symlink_to(PACKAGE)
