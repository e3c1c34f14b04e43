"""Builds image layers of Python libraries, from wheels for the nodes' platform and Python rather than this machine's."""

from __future__ import annotations

import re
import shutil
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from sloth.artifacts.blob_store import Store, Stored
from sloth.artifacts.build_container_image import (
    OWN_PYTHON,
    cache_key,
    compile_python_bytecode,
    ensure_cached_layer,
    map_files_to_image_paths,
    write_layer,
)
from sloth.model.redaction.secret_patterns import list_url_credentials
from sloth.operations.micro.dependencies import resolve
from sloth.operations.micro.dependencies.keep_indexes_on_relock import require_indexes
from sloth.operations.micro.dependencies.pinned_framework_libraries import install_pins, read_pins
from sloth.operations.micro.dependencies.read_and_check_declarations import (
    check_declarations,
    locate_requirement,
    parse_requirement_name,
    raise_source_problems,
)
from sloth.operations.micro.dependencies.uv import Uv, configure_uv, find_lock
from sloth.operations.micro.load_project import PACKAGE, Project

SLOTH_SITE, PROJECT_SITE = "opt/sloth", "opt/dependencies"
_LIBRARY = ("__init__.py", "errors.py", "add_options_to_hints.py", "install_hints.py", "files", "kube", "micro", "model", "net")
_MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
_GLIBC = 34  # 2.34 or newer is in every base


@dataclass(frozen=True)
class Platform:
    """The architecture and Python version of an image, such as `arm64` and `3.12`.

    `interpreter` is that Python on this machine, for builds and bytecode.
    """

    architecture: str
    python: str
    interpreter: str = ""

    @property
    def key(self) -> tuple[str, str, bool]:
        """The cache key of a layer for this platform. The last item is whether the layer has bytecode."""
        return self.architecture, self.python, bool(self.interpreter) or self.python == OWN_PYTHON

    @property
    def options(self) -> list[str]:
        """The uv options that select this platform."""
        system = f"{_MACHINES[self.architecture]}-manylinux_2_{_GLIBC}"
        program = self.interpreter or sys.executable
        return ["--python", program, "--python-version", f"{self.python}.99", "--python-platform", system]


def build_pinned_layer(store: Store, platform: Platform) -> Stored:
    """Return the layer with the pinned libraries that sloth.micro needs. Raises MachinesError."""

    def write(target: Path) -> None:
        install_pins(read_pins().values(), target.with_name("site"), *platform.options)
        _write_site_layer(target, SLOTH_SITE, platform)

    return ensure_cached_layer(store, cache_key("pins", list(read_pins().values()), platform.key), write)


def build_library_layer(store: Store, platform: Platform) -> Stored:
    """Return the layer with the files of sloth-micro and sloth-kube from this installation."""
    paths = [path for name in _LIBRARY for path in (PACKAGE / name, *(PACKAGE / name).rglob("*"))]
    files = {str(p.relative_to(PACKAGE)): p.read_bytes() for p in paths if p.is_file() and "__pycache__" not in p.parts}

    def write(target: Path) -> None:
        for name, content in files.items():
            (path := target.with_name("site") / "sloth" / name).parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
        _write_site_layer(target, SLOTH_SITE, platform)

    texts = {name: content.decode("latin-1") for name, content in files.items()}
    return ensure_cached_layer(store, cache_key("library", texts, platform.key), write)


def build_dependencies_layer(store: Store, platform: Platform, project: Project, *, refresh: bool) -> Stored | None:
    """Return the layer with the project's libraries, each from its own source, or None if there are none. Raises SlothError."""
    lock = find_lock(project.folder)
    check_declarations(project, lock)
    if not project.dependencies and "dependencies" not in project.dynamic:
        return None
    uv = configure_uv(project.folder, lock)
    with store.scratch() as folder:
        file = folder.resolve() / "pylock.toml"
        if lock:
            require_indexes(uv, project, lock)
            resolve.export_lock(uv, lock, file, platform.interpreter)
        else:
            _resolve_with_cache(store, uv, project, file, platform, refresh=refresh)
        packages = resolve.read_packages(file)
        if not packages:
            return None
        resolve.check_installed_sources(project, packages)

        def write(target: Path) -> None:
            _install_packages(uv, file, packages, target.with_name("site"), platform)
            _check_installed_packages(project, packages, target.with_name("site"))
            _write_site_layer(target, PROJECT_SITE, platform)

        key = cache_key("dependencies", file.read_text("utf-8"), platform.key)
        return ensure_cached_layer(store, key, write, refresh=refresh or any(map(resolve.is_local, packages)))


def _resolve_with_cache(store: Store, uv: Uv, project: Project, file: Path, platform: Platform, *, refresh: bool) -> None:
    """Resolve the libraries of a project without a lock, and reuse those versions until `--update`."""
    key = cache_key("resolution", resolve.list_resolution_inputs(uv, project), platform.architecture, platform.python)
    known = None if refresh else store.recall(key)
    earlier = resolve.read_packages(known.path) if known else []
    if known and not any(map(resolve.is_local, earlier)):
        shutil.copyfile(known.path, file)
        return
    resolve.resolve_unlocked(uv, project, file, earlier, [*platform.options, *(["--refresh"] if refresh else [])])
    if not list_url_credentials(file.read_text("utf-8")):  # the cache is no place for a password
        store.remember(key, store.put([file.read_bytes()]))


def _install_packages(uv: Uv, file: Path, packages: Sequence[resolve.Package], site: Path, platform: Platform) -> None:
    """Unpack the libraries. uv builds those that have no wheel for the platform."""
    # uv compares this with the Python of this machine, not with that of the image.
    file.write_text(re.sub(r"^requires-python = .*$", "", file.read_text("utf-8"), count=1, flags=re.M), encoding="utf-8")
    words = ["pip", "install", "--preview-features", "pylock", "--no-editable", *platform.options]
    # uv would reuse its build of a folder until the pyproject.toml there changes.
    words += [f"--reinstall-package={each['name']}" for each in packages if resolve.is_local(each)]
    failure = f"cannot get or build the libraries for Python {platform.python} on linux/{platform.architecture}"
    uv.run(*words, "--target", site, "--requirement", file, failure=failure)


def _check_installed_packages(project: Project, packages: Sequence[resolve.Package], site: Path) -> None:
    """Raise ConfigError for a package that was compiled against this machine's libraries, or that would hide sloth.micro."""
    own = {each["name"] for each in packages if resolve.has_own_source(each)}
    problems = []
    for about in sorted(site.glob("*.dist-info")):
        name = parse_requirement_name(about.name.partition("-")[0])
        if (about / "uv_build.json").exists() and not _is_portable(about, has_own_source=name in own):
            problems.append(
                f"{locate_requirement(project, name)}: {name} has compiled code: name a manylinux wheel as its source"
            )
        if re.search(r"^sloth(/__init__)?\.py,", (about / "RECORD").read_text("utf-8"), re.M):
            problems.append(f"{locate_requirement(project, name)}: {name} has a module `sloth`, which would hide sloth.micro")
    raise_source_problems(project, problems)


def _is_portable(about: Path, *, has_own_source: bool) -> bool:
    """Return whether a package built on this machine also runs on the nodes.

    The wheel's platform tag alone is trusted only for packages from the user's own sources.
    """
    systems = re.findall(r"^Tag: .*-(any$|manylinux)", (about / "WHEEL").read_text("utf-8"), re.M)
    if has_own_source:
        return bool(systems)
    return "any" in systems and not re.search(r"\.(so[.\d]*|dylib),", (about / "RECORD").read_text("utf-8"))


def _write_site_layer(target: Path, directory: str, platform: Platform) -> None:
    """Write the installed packages as a layer.

    Scripts and install records are omitted, because they name this machine or the installer.
    """
    site = target.with_name("site")
    shutil.rmtree(site / "bin", ignore_errors=True)
    for name in (
        ".lock",
        *(f"*.dist-info/{name}" for name in ("RECORD", "INSTALLER", "REQUESTED", "direct_url.json", "uv_*.json")),
    ):
        for path in site.glob(name):
            path.unlink()
    compile_python_bytecode(site, directory, platform.python, platform.interpreter)
    write_layer(target, map_files_to_image_paths(site, directory))
