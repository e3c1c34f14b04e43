"""Builds the hints for installing extras into this installation of sloth, or for upgrading sloth.

No hint installs sloth by its package name. The name is not published, so an index would serve the package of whoever registers
the name first.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import sys
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path

PACKAGE = "sloth-kubernetes"


def suggest_extra_install(extra: str) -> str:
    """Return the command that installs an extra's libraries into the environment of this sloth."""
    libraries = list_libraries(extra)
    if not libraries:  # a plugin's own extra, or sloth runs from a folder
        return f"install the libraries of the extra `{extra}` for {sys.executable}"
    prefix, words = Path(sys.prefix), shlex.join(libraries)
    if installer := _find_installer_command(prefix):
        return f"{installer} {words}"
    if prefix.is_relative_to("/nix/store"):
        return f"add {words} to the dependencies in sloth's flake.nix"
    return f"install {words} into {prefix}; for the container image, build one that has them"


def find_install_command(extra: str) -> str:
    """Return the command that installs an extra, if it needs no sudo and changes only sloth's own environment; otherwise ""."""
    from shutil import which

    prefix = Path(sys.prefix)
    is_own = (prefix / "pyvenv.cfg").is_file() and os.access(prefix, os.W_OK)
    installer = shlex.split(_find_installer_command(prefix))
    return suggest_extra_install(extra) if is_own and installer and which(installer[0]) and list_libraries(extra) else ""


def list_absent_libraries(extra: str) -> list[str]:
    """Name the libraries of an extra that are not installed."""
    from importlib import metadata

    names = [re.split(r"[^\w.-]", requirement)[0] for requirement in list_libraries(extra)]
    return [name for name in names if not list(metadata.distributions(name=name))]


def suggest_sloth_upgrade() -> str:
    """Return the hint for installing a newer sloth, with the origin that pip or uv has recorded (PEP 610), if any."""
    from importlib import metadata

    origin = ""
    with suppress(metadata.PackageNotFoundError, ValueError, KeyError):
        origin = json.loads(metadata.distribution(PACKAGE).read_text("direct_url.json") or "")["url"].removeprefix("file://")
    return "install a newer sloth in the way that this one was installed" + (f", which came from {origin}" if origin else "")


def list_libraries(extra: str) -> list[str]:
    """List the requirements of an extra; for "", those of sloth itself."""
    from importlib import metadata

    with suppress(metadata.PackageNotFoundError):
        parts = (line.partition(";") for line in metadata.requires(PACKAGE) or ())
        if not extra:
            return [name.strip() for name, _, marker in parts if "extra ==" not in marker]
        return [name.strip() for name, _, marker in parts if re.search(rf"""extra == ['"]{re.escape(extra)}['"]""", marker)]
    return []


def _find_installer_command(prefix: Path) -> str:
    """Return the start of a command that adds packages to the given Python environment; "" if there is none."""
    from shutil import which

    if (prefix / "pipx_metadata.json").is_file():
        return f"pipx inject {shlex.quote(prefix.name)}"
    if prefix.is_relative_to("/nix/store"):
        return ""
    settings, folder = prefix / "pyvenv.cfg", shlex.quote(str(prefix))
    own = settings.is_file()  # else pip falls back to the user's folder
    sudo = "sudo " if own and not os.access(prefix, os.W_OK) else ""
    if find_spec("pip"):
        return f"{sudo}{shlex.quote(sys.executable)} -m pip install"
    if own and re.search(r"^uv = ", settings.read_text(encoding="utf-8"), re.MULTILINE):
        return f"{sudo}uv pip install --python {folder}"
    # Homebrew links only the versioned name, and macOS's own pip3 is too old for --python.
    pip = next(filter(which, (f"pip3.{sys.version_info.minor}", "pip", "pip3")), "")
    return f"{sudo}{pip} --python {folder} install" if pip else ""
