"""Packs sloth's own code and selects its pinned libraries. A checkout and every kind of installation give the same result."""

from __future__ import annotations

import hashlib
import io
import os
import re
import zipfile
from collections.abc import Collection
from functools import cache
from pathlib import Path

from sloth.artifacts.find_python_wheels import Pin, normalize_name
from sloth.errors import ConfigError
from sloth.install_hints import PACKAGE, list_libraries

_PACKAGE = Path(__file__).resolve().parents[2]
_PLUGINS = ("providers", "distributions", "addons", "templates")
_UNUSED = ("sloth/web/static", "sloth/demo", "sloth/testing", "sloth/templates/release", "sloth/templates/micro")
_WITHOUT_SDK = "remove `workers` from spec.selfHeal, and give the addon `autoscaler`, if any, the value `address`"


def list_source_files(package: Path = _PACKAGE) -> dict[str, Path]:
    """Map each source file's name in a wheel to its path on this computer."""
    roots = {"sloth": package} | {f"sloth/{name}": package.parent / name for name in _PLUGINS if not (package / name).is_dir()}
    files = {}
    for prefix, root in roots.items():
        for folder, children, names in os.walk(root):
            inside = prefix + folder.removeprefix(str(root))
            children[:] = [name for name in children if _is_source(name) and f"{inside}/{name}" not in _UNUSED]
            for name in filter(_is_source, names):
                if inside != "sloth" or name.endswith(".py"):  # only a wheel has the others
                    files[f"{inside}/{name}"] = Path(folder, name)
    return dict(sorted(files.items()))


@cache
def digest_code(package: Path = _PACKAGE) -> str:
    """Hash sloth's source files. The archive is not hashed, because its bytes depend on this computer's zlib."""
    digest = hashlib.sha256()
    for name, path in list_source_files(package).items():
        digest.update(b"\0".join([name.encode(), path.read_bytes(), b""]))
    return digest.hexdigest()


def pack_code() -> bytes:
    """Return sloth's source files as a zip archive."""
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        for name, path in list_source_files().items():
            archive.writestr(zipfile.ZipInfo(name), path.read_bytes(), zipfile.ZIP_DEFLATED)
    return packed.getvalue()


def select_pins(extras: Collection[str]) -> list[Pin]:
    """Return the pinned versions of all libraries that sloth needs with `extras`.

    Raises ConfigError for an extra without pins.
    """
    file = next(
        path for path in (_PACKAGE / "node-requirements.txt", _PACKAGE.parent / "requirements/node.txt") if path.is_file()
    )
    blocks = {_parse_library_name(block): block for block in re.split(r"^(?=\w)", file.read_text("utf-8"), flags=re.M)[1:]}
    wanted: set[str] = set()
    for extra in ("", *extras):
        libraries = set(map(_parse_library_name, list_libraries(extra)))
        if not libraries or libraries - blocks.keys():
            hint = _WITHOUT_SDK if extra else "make install"
            raise ConfigError("config/maintenance", f"nodes cannot get the libraries of {extra or PACKAGE} as wheels", hint=hint)
        wanted |= libraries
    users = {name: set(re.findall(r"^ +# (?:via| ) ([\w.-]+)", block, re.M)) for name, block in blocks.items()}
    while more := {name for name in blocks if users[name] & wanted} - wanted:
        wanted |= more
    return [
        Pin(name, blocks[name].split()[0].partition("==")[2], tuple(re.findall(r"sha256:(\w+)", blocks[name])))
        for name in sorted(wanted)
    ]


def _is_source(name: str) -> bool:
    return name != "__pycache__" and not name.startswith(".") and not name.endswith((".pyc", ".d.ts", "~"))


def _parse_library_name(requirement: str) -> str:
    return normalize_name(re.split(r"[^\w.-]", requirement, maxsplit=1)[0])
