"""Selects the project files for the image. Files that Git ignores, credentials and local databases are excluded."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from fnmatch import fnmatch
from pathlib import Path
from tempfile import TemporaryDirectory

from sloth.errors import UsageError
from sloth.model.redaction import is_credential_file
from sloth.operations.micro.load_project import FILE

LIMIT = 200 << 20  # bytes
EXPORT_HEADER = "# Written by `sloth micro deploy`.\n"
# Hidden files are settings of tools or credentials: .git, .venv, .env, .netrc. A change of the cluster is no change of code.
_ALWAYS_EXCLUDED = (".*", "__pycache__", "*.pyc", "*.egg-info", "sloth.yaml", "sloth.yml", "sloth.d", "sloth*.lock")
# How files of SQLite, DuckDB, Redis and pg_dump begin.
_DATABASE = re.compile(rb"SQLite format 3\0|.{8}DUCK.\0|REDIS00\d\d|PGDMP\x01", re.S)
_DATABASE_FILES = ("*.db", "*.sqlite", "*.sqlite3", "*.duckdb.wal")  # also when empty or encrypted
_IN_DATABASE_FOLDERS = ("PG_VERSION", "ibdata1", "WiredTiger")  # of PostgreSQL, MySQL and MongoDB


def select_project_files(folder: Path, warn: Callable[[str], None], databases: Sequence[str] = ()) -> dict[str, Path]:
    """Return the files for the image, by relative path. A symlink counts as its target, if the target is also selected.

    `databases` holds the paths of the database files that the project wants in the image. Raises UsageError.
    """
    found: dict[str, Path] = {}
    links: list[Path] = []
    wanted = {folder / name for name in databases}
    with _open_gitignore_checker(folder) as ignored:
        level = [folder]
        while level:
            paths = [
                path
                for each in level
                for path in sorted(each.iterdir())
                if not (_matches_any_pattern(path, _ALWAYS_EXCLUDED) or _is_exported_manifest(path))
            ]
            skipped = ignored(paths) - wanted
            paths = [path for path in paths if path not in skipped]
            links += [path for path in paths if path.is_symlink()]
            paths = [path for path in paths if not path.is_symlink()]
            for path in [path for path in paths if _is_database(path) and path not in wanted]:
                warn(f"{path.relative_to(folder)} is a database and stays out of the image, unless `deploy.databases` names it")
                paths.remove(path)
            found |= {path.relative_to(folder).as_posix(): path for path in paths if path.is_file()}
            level = [path for path in paths if path.is_dir() and not _is_virtual_environment(path)]
    _require_size_limit(found)
    for name in [name for name, path in found.items() if is_credential_file(path.name, path.read_bytes())]:
        warn(f"{name} looks like a credential and stays out of the image: use `secrets` of [tool.sloth.micro.deploy]")
        del found[name]
    for link in links:
        target, relative = Path(os.path.realpath(link)), link.relative_to(folder)
        behind = {
            (relative / path.relative_to(target)).as_posix(): path for path in found.values() if path.is_relative_to(target)
        }
        if not behind or not target.is_relative_to(folder):
            warn(f"{relative} is a link to something that is not in the image, and stays out")
        else:
            found |= behind
    if missing := sorted(str(path) for path in wanted - set(found.values())):
        summary = f"`deploy.databases` names {', '.join(missing)}, which is not among the project's files"
        raise UsageError("micro/deploy-options", summary, hint=f"correct it in {FILE}")
    return found


def _is_database(path: Path) -> bool:
    if path.is_dir():
        return any(os.path.exists(path / name) for name in _IN_DATABASE_FOLDERS)
    main = path.with_name(re.sub(r"(?<=.)-(wal|shm|journal)$", "", path.name))
    if _matches_any_pattern(main, _DATABASE_FILES):
        return True
    if not main.is_file():
        return False
    with main.open("rb") as stream:
        return bool(_DATABASE.match(stream.read(16)))


def _matches_any_pattern(path: Path, patterns: Sequence[str]) -> bool:
    return any(fnmatch(path.name.lower(), pattern) for pattern in patterns)


def _is_exported_manifest(path: Path) -> bool:
    """Return whether a path is an exported manifest or chart.

    An export contains the image's name, so the export must not change the image. An empty YAML file counts, because the shell may
    be redirecting an export into the file.
    """
    file = path / "Chart.yaml" if path.is_dir() else path
    if file.suffix not in (".yaml", ".yml") or not file.is_file():
        return False
    with file.open("rb") as stream:
        return stream.read(len(EXPORT_HEADER) - 1) in (b"", EXPORT_HEADER.rstrip().encode())


def _is_virtual_environment(folder: Path) -> bool:
    return (folder / "pyvenv.cfg").exists() or (folder / "conda-meta").exists()


def _require_size_limit(files: dict[str, Path]) -> None:
    sizes = {name: path.stat().st_size for name, path in files.items()}
    if sum(sizes.values()) > LIMIT:
        largest = sorted(sizes, key=sizes.__getitem__, reverse=True)[:5]
        raise UsageError(
            "micro/code-too-large",
            f"the project's files have {sum(sizes.values()) >> 20} MiB, and an image takes {LIMIT >> 20}",
            detail="\n".join(f"{name}: {sizes[name] >> 20} MiB" for name in largest),
            hint="add what the services do not need to .gitignore",
        )


@contextmanager
def _open_gitignore_checker(folder: Path) -> Iterator[Callable[[Sequence[Path]], set[Path]]]:
    """Yield a function that asks Git which paths it ignores.

    A project outside a repository, or ignored by its repository, gets an empty repository.
    """
    if not shutil.which("git"):
        if next(folder.rglob(".gitignore"), None):
            raise UsageError("micro/no-git", "the project has a .gitignore, and git is not installed", hint="install git")
        yield lambda _: set()
        return
    git = ["git", "-C", str(folder)]

    def ask(paths: Sequence[Path]) -> subprocess.CompletedProcess[bytes]:
        names = b"".join(b"./" + os.fsencode(path.relative_to(folder)) + b"\0" for path in paths)
        return subprocess.run(
            [*git, "check-ignore", "--no-index", "--stdin", "-z"], input=names, capture_output=True, check=False
        )

    def ignored(paths: Sequence[Path]) -> set[Path]:
        done = ask(paths)
        if done.returncode not in (0, 1):
            detail = done.stderr.decode(errors="replace")
            raise UsageError("micro/no-git", "git cannot tell which files it ignores", detail=detail, hint="git status")
        return {folder / os.fsdecode(name) for name in done.stdout.split(b"\0") if name}

    with TemporaryDirectory(prefix="sloth-git-") as empty:
        if ask([folder / FILE]).returncode != 1:
            subprocess.run(["git", "init", "--quiet", "--bare", empty], capture_output=True, check=False)
            git += ["--git-dir", empty, "--work-tree", str(folder)]
        yield ignored
