"""Builds the images of one deployment. Each layer builds on the previous: base, sloth's library, dependencies, project code."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

from sloth.artifacts.build_container_image import Image, write_layer
from sloth.errors import MachinesError
from sloth.model.progress_event_types import Activity
from sloth.operations.micro.dependencies.choose_python_version import (
    ProjectPython,
    find_project_python,
    is_python_allowed,
    suggest_pin_command,
)
from sloth.operations.micro.dependencies.uv import find_lock
from sloth.operations.micro.images.base_images import BaseImages, read_python_version
from sloth.operations.micro.images.library_layers import (
    PROJECT_SITE,
    SLOTH_SITE,
    Platform,
    build_dependencies_layer,
    build_library_layer,
    build_pinned_layer,
)
from sloth.operations.micro.images.project_files import select_project_files
from sloth.operations.micro.load_project import Project

USER = 65532
_APP = "app"


@dataclass(frozen=True, kw_only=True)
class WantedImages:
    """The images that are needed besides the services' image, and the database files that belong in the services' image."""

    gateway: bool
    nats: bool
    databases: tuple[str, ...] = ()


def build_images(project: Project, bases: BaseImages, wanted: WantedImages, warn: Callable[[str], None]) -> dict[str, Image]:
    """Build the images, and return them by role: `services`, `pilot`, `envoy` and `nats`. Raises SlothError."""
    code, store = select_project_files(project.folder, warn, wanted.databases), bases.store
    python = find_project_python(project, find_lock(project.folder))
    bases = replace(bases, python_version=python.version)
    _require_matching_python(project, python, bases)
    platform = Platform(bases.architecture, read_python_version(bases.python), python.program)
    bases.say(Activity(f"building images for Python {platform.python} on linux/{platform.architecture}"))
    library = bases.python.extend("sloth-micro", build_pinned_layer(store, platform)).extend(
        "sloth-micro",
        build_library_layer(store, platform),
        Env=[f"PYTHONPATH=/{_APP}:/{_APP}/src:/{PROJECT_SITE}:/{SLOTH_SITE}", "PYTHONUNBUFFERED=1", "LANG=C.UTF-8", "HOME=/tmp"],
        User=f"{USER}:{USER}",
        Entrypoint=[],
        Cmd=["python3"],
    )
    dependencies = build_dependencies_layer(store, platform, project, refresh=bases.refresh)
    below = library.extend(project.name, dependencies) if dependencies else library
    with store.scratch() as folder:
        write_layer(folder / "code", {f"{_APP}/{name}": path for name, path in code.items()})
        images = {"services": below.extend(project.name, store.adopt(folder / "code"), WorkingDir=f"/{_APP}")}
    if wanted.gateway:
        images |= {"pilot": library, "envoy": bases.envoy()}
    if wanted.nats:
        images["nats"] = bases.nats()
    return images


def _require_matching_python(project: Project, wanted: ProjectPython, bases: BaseImages) -> None:
    """Raise MachinesError if the base image's Python version does not match the project's."""
    found = read_python_version(bases.python)
    if is_python_allowed(project, found) and (found == wanted.version or not wanted.named_by):
        return
    if wanted.named_by:
        summary = f"{project.name} has Python {wanted.version} in {wanted.named_by}, and the base image has {found}"
    else:
        summary = f"{project.name} needs a Python such as {wanted.version}, and the base image has {found}"
    setting = f'set images.python = "python:{wanted.version}-slim", or your own image of it, in [tool.sloth.micro.deploy]'
    raise MachinesError(
        "micro/no-base-image",
        summary,
        detail=f"To keep this base, run `{suggest_pin_command(found)}`, and test again."
        if is_python_allowed(project, found)
        else "",
        hint=setting if "python" in bases.chosen else f"add --base official, or {setting}",
    )
