"""The source tree of sloth-kube: `sloth.kube` and the modules that it imports, as a package of its own.

Its files lie in a folder of their own, which a `.pth` file puts at the end of Python's path. So no file belongs to two packages,
and where sloth-kubernetes is installed too, its `sloth` comes first (docs/decisions/0001-packaging.md).
"""

from __future__ import annotations

import ast
import json
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from pathlib import Path

HOME = "sloth_kube"  # the folder in site-packages
# A former import path of what belongs to sloth's own commands.
_NOT = ("sloth/kube/vault.py",)
_DATA = ("sloth/kube/merging.gz", "sloth/kube/protobuf/kinds.gz")
# Of the project's dependencies, those that the client cannot do without.
_NEEDS = ("httpx2", "msgspec", "pyyaml", "wsproto")
_PROJECT = """\
[build-system]
requires = {build}
build-backend = "hatchling.build"

[project]
name = "sloth-kube"
version = "{version}"
description = "A typed Kubernetes client for Python, sync and async."
readme = "README.md"
requires-python = "{python}"
license = "{license}"
dependencies = {needs}

[project.optional-dependencies]
http2 = {http2}
otel = {otel}
protobuf = {protobuf}

[tool.hatch.build.targets.wheel]
only-include = ["{home}", "{home}.pth"]
"""


def modules(root: Path) -> list[str]:
    """Files of the client and, followed from import to import, of the rest of sloth that it needs."""
    every = (str(path.relative_to(root)) for path in sorted((root / "sloth/kube").rglob("*.py")))
    waiting = [name for name in every if not name.startswith(_NOT)]
    found: set[str] = set()
    while waiting:
        name = waiting.pop()
        if name not in found:
            found.add(name)
            waiting += _imports(root, name)
    return sorted(found)


def _imports(root: Path, name: str) -> Iterator[str]:
    """Files behind the imports of one module, and the packages around them."""
    for node in ast.walk(ast.parse((root / name).read_text("utf-8"))):
        if isinstance(node, ast.ImportFrom) and node.module and node.module.split(".")[0] == "sloth":
            base = node.module.replace(".", "/")
            for each in (base, *(f"{base}/{alias.name}" for alias in node.names)):
                files = (f"{each}.py", f"{each}/__init__.py", *(f"{parent}/__init__.py" for parent in Path(each).parents))
                yield from (file for file in files if file.startswith("sloth/") and (root / file).is_file())


def stage(root: Path, place: Path, version: str) -> Path:
    """Write the tree into an empty folder."""
    project = tomllib.loads((root / "pyproject.toml").read_text("utf-8"))
    about = project["project"]
    for name in (*modules(root), *_DATA):
        target = place / HOME / name
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(root / name, target)
    (place / f"{HOME}.pth").write_text(f"{HOME}\n")
    shutil.copyfile(root / "LICENSE", place / "LICENSE")
    shutil.copyfile(root / "templates/release/sloth-kube.md", place / "README.md")
    more = about["optional-dependencies"]
    text = _PROJECT.format(
        build=json.dumps(project["build-system"]["requires"]),
        version=version,
        python=about["requires-python"],
        license=about["license"],
        needs=json.dumps([each for each in about["dependencies"] if each.startswith(_NEEDS)]),
        http2=json.dumps(more["http2"]),
        otel=json.dumps(more["otel"]),
        protobuf=json.dumps(more["protobuf"]),
        home=HOME,
    )
    (place / "pyproject.toml").write_text(text)
    return place


def build(root: Path, out: Path) -> None:
    """Build wheel and sdist into a folder, with the version of the tree."""
    found = re.search(r'^__version__ = "(.+)"$', (root / "sloth/__init__.py").read_text("utf-8"), re.MULTILINE)
    assert found, "sloth/__init__.py has no version"
    with tempfile.TemporaryDirectory() as name:
        place = stage(root, Path(name), found[1])
        subprocess.run([sys.executable, "-m", "hatchling", "build", "-d", str(out.resolve())], cwd=place, check=True)


if __name__ == "__main__":
    build(Path(__file__).resolve().parents[2], Path(sys.argv[1]))
