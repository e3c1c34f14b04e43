"""Builds the files of one commit."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tarfile
from collections.abc import Sequence
from pathlib import Path

from sloth.files.extract_tar_safely import extract
from tools.release import changelog, debian, facts, image, libraries, papers, terraform, vscode
from tools.release.git import Refused, clone, git

_SHARE = '\n[tool.hatch.build.targets.wheel.shared-data]\n"share" = "share"\n'
RECIPES = {"formula.rb": "sloth-kubernetes.rb", "PKGBUILD": "PKGBUILD", "krew.yaml": "sloth.yaml"}
PARTS = {"debian": debian, "image": image, "terraform": terraform, "vscode": vscode}


def build(root: Path, ref: str, out: Path, *, url: str, key: Path | None, parts: Sequence[str] | None) -> None:
    """Add the files to `out`, which may have those that other machines built from this commit. Raises Refused."""
    os.umask(0o022)
    with clone(root, ref) as tree:
        maintainer, time, commit = git(tree, "log", "-1", "--format=%an <%ae>%n%ct%n%H").splitlines()
        about = facts.read(tree, changelog.read_version(tree), maintainer, int(time), url or out.as_uri())
        if found := _list_problems(ref, about.version, out, parts or ()):
            raise Refused(*found)
        out.mkdir(parents=True, exist_ok=True)
        sdist = _build_wheels(tree, out)
        with tarfile.open(sdist) as archive:
            extract(archive, tree.parent)
        source = tree.parent / about.words["folder"]
        words = about.words | {"sha256": papers.digest(sdist)}
        for template, name in RECIPES.items():
            (out / name).write_text(facts.fill((source / "templates/release" / template).read_text("utf-8"), words), "utf-8")
        for name in PARTS if parts is None else parts:
            if why := PARTS[name].why_not():
                print(f"left out {name}: {why}", file=sys.stderr)
            else:
                PARTS[name].build(source, out, about)
        papers.write(out, about, tree, commit, key)


def _list_problems(ref: str, version: str, out: Path, parts: Sequence[str]) -> list[str]:
    found = [f"{name}: {why}" for name in parts if (why := PARTS[name].why_not())]
    if re.fullmatch(r"v\d.*", ref) and ref != f"v{version}":
        found.append(f"{ref} has the version {version}: make tags with `make release`")
    if out.is_dir() and any(f"_{version}_" not in path.name for path in out.iterdir()):
        found.append(f"{out} has other files than packages of {version}: empty it")
    return found


def _build_wheels(tree: Path, out: Path) -> Path:
    """Build wheels and sdists of all three packages, with the manual. Return the sdist of sloth."""
    subprocess.run([sys.executable, "-m", "tools.release.manual", "share"], cwd=tree, check=True)
    with (tree / "pyproject.toml").open("a", encoding="utf-8") as project:
        project.write(_SHARE)
    subprocess.run([sys.executable, "-m", "hatchling", "build", "-d", str(out)], cwd=tree, check=True, stdout=sys.stderr)
    libraries.build(tree, out, *libraries.LIBRARIES)
    return next(out.glob("sloth_kubernetes-*.tar.gz"))
