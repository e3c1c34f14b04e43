"""Fetches one commit of a Git repository, with the submodules that an addon needs."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path, PurePosixPath
from shlex import quote

from sloth.errors import KubernetesError
from sloth.files.run_download_until_stalled import run_while_writing
from sloth.manifests.source_pins import strip_url_credentials
from sloth.model.spec import AddonSpec
from sloth.model.timeout_factor import stretched
from sloth.model.user_interaction import PROCESS
from sloth.model.withhold_program_output import quote_output

_GIT_TIMEOUT = 300.0  # for each command
_SHORT_COMMIT = re.compile(r"[0-9a-fA-F]{4,39}")
_SUBMODULE = "160000"  # its mode in Git's index


def clone(spec: AddonSpec, folder: Path) -> None:
    """Check out the addon's `ref` into `folder`, without submodules. Raises KubernetesError."""
    folder.mkdir()
    _run_git(spec, folder, "init", "--quiet")
    _run_git(spec, folder, "remote", "add", "--", "origin", spec.git)  # relative URLs of submodules begin there
    if _SHORT_COMMIT.fullmatch(spec.ref) and not _has_ref(spec, folder):
        # A server takes only full ids, so the history is searched here.
        _run_git(spec, folder, "fetch", "--quiet", "--tags", "origin")
        _run_git(spec, folder, "checkout", "--quiet", f"{spec.ref}^{{commit}}", "--")
        return
    _run_git(spec, folder, "fetch", "--quiet", "--depth", "1", "--", "origin", spec.ref)
    _run_git(spec, folder, "checkout", "--quiet", "FETCH_HEAD")


def _has_ref(spec: AddonSpec, folder: Path) -> bool:
    return bool(_run_git(spec, folder, "ls-remote", "origin", f"refs/tags/{spec.ref}", f"refs/heads/{spec.ref}"))


def list_submodules(spec: AddonSpec, folder: Path) -> Iterator[str]:
    """Yield the paths of the repository's submodules. Raises KubernetesError."""
    if (folder / ".gitmodules").is_file():
        for line in _run_git(spec, folder, "ls-files", "--stage", "-z").split("\0"):
            if line.startswith(_SUBMODULE):
                yield line.partition("\t")[2]


def is_overlapping_path(submodule: str, path: str) -> bool:
    """Return whether either path contains the other."""
    one, other = PurePosixPath(submodule), PurePosixPath(path)
    return one.is_relative_to(other) or other.is_relative_to(one)


def fetch_submodule(spec: AddonSpec, folder: Path, path: str) -> None:
    """Fetch a submodule and its nested submodules. Raises KubernetesError."""
    _run_git(spec, folder, "submodule", "--quiet", "update", "--init", "--recursive", "--checkout", "--", path, part=path)


def _run_git(spec: AddonSpec, folder: Path, *words: str, part: str = "") -> str:
    # A repository on a server must not name one of this machine as its submodule.
    protocols = "https:ssh:file" if spec.git.startswith("file://") or not part else "https:ssh"
    env = {**os.environ, "GIT_TERMINAL_PROMPT": "0", "GIT_ALLOW_PROTOCOL": protocols}
    for name in ("GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"):  # set within a Git hook, for the user's own repository
        env.pop(name, None)
    # A pack is written as it arrives, which shows progress.
    command = ["git", "-C", str(folder), "-c", "core.autocrlf=false", "-c", "fetch.unpackLimit=1", *words]
    try:
        with PROCESS.user.lend_terminal():  # its ssh may ask
            done = run_while_writing(command, folder, stretched(_GIT_TIMEOUT), env=env)
        if done.returncode == 0:
            return os.fsdecode(done.stdout)
        why = quote_output(strip_url_credentials(done.stderr.decode(errors="replace").strip())) or f"exit code {done.returncode}"
    except subprocess.TimeoutExpired:
        why = f"timed out after {stretched(_GIT_TIMEOUT):g} s"
    except OSError as error:
        why = str(error)
    address = strip_url_credentials(spec.git)
    raise KubernetesError(
        "addons/no-repository",
        f"{spec.name}: cannot fetch {f'the submodule {part} in ' if part else ''}{spec.ref} of {address}",
        detail=strip_url_credentials(why)[-2000:],
        hint=f"git clone --recurse-submodules {quote(address)}" if part else f"git ls-remote {quote(address)}",
    )
