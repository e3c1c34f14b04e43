"""Maintains sloth's own bare clone of a repository, which sloth fetches, reads, commits to and pushes without a checkout."""

from __future__ import annotations

import hashlib
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from sloth.errors import ConfigError, ConnectError, CredentialsError, SlothError, StateError
from sloth.files.atomic_write import hold_flock
from sloth.files.directory_helpers import private
from sloth.git.parse_remote_url import Remote
from sloth.git.process import build_git_error, read_stderr_tail, run_git, run_git_unchecked

FILE, LINK, SUBMODULE = "100644", "120000", "160000"
MOST_FILES, MOST_BYTES = 100_000, 512 << 20  # of one commit
_ABANDONED_AFTER = 24 * 3600  # seconds after which a folder is that of a run that was killed
_DENIED = re.compile(r"Authentication failed|could not read (Username|Password)|Permission denied|returned error: 40[13]")


class Blob(NamedTuple):
    """A file of a tree."""

    mode: str
    id: str


@dataclass(frozen=True)
class BareClone:
    """A bare clone of a repository.

    `branches` maps the remote's branches to their commits; `default` is one of the branches, or empty. All methods raise
    SlothError.
    """

    remote: Remote
    folder: Path
    branches: Mapping[str, str]
    default: str

    def run(self, *words: str, given: bytes = b"", variables: Mapping[str, str] | None = None) -> str:
        return run_git(self.folder, *words, given=given, variables={"GIT_DIR": str(self.folder), **(variables or {})})

    def attempt(self, *words: str, settings: Mapping[str, str] | None = None) -> subprocess.CompletedProcess[bytes]:
        return run_git_unchecked(self.folder, *words, variables={"GIT_DIR": str(self.folder)}, settings=settings)

    def fetch(self, branch: str) -> str:
        """Fetch a branch, and return its newest commit."""
        if branch not in self.branches:
            summary = f"branch {branch} not found in {self.remote.url}" if branch else f"{self.remote.url} has no default branch"
            detail = f"branches: {', '.join(list(self.branches)[:20]) or 'none'}"
            raise ConfigError("git/no-branch", summary, detail=detail, hint="push the branch, or correct spec.git.branch")
        ref = f"refs/fetched/{hashlib.sha256(branch.encode(errors='replace')).hexdigest()[:16]}"  # `a` and `a/b` may take turns
        with hold_flock(self.folder.with_suffix(".lock")):
            if self.attempt("rev-parse", "--verify", "--quiet", ref).stdout.decode().strip() != self.branches[branch]:
                (self.folder / f"{ref}.lock").unlink(missing_ok=True)  # of a fetch that was killed
                words = ("fetch", "--quiet", "--no-tags", "--update-shallow", "--", self.remote.url)
                done = self.attempt(*words, f"+refs/heads/{branch}:{ref}", settings=self.remote.build_auth_settings())
                _check_remote_result(self.remote, done)
            return self.run("rev-parse", ref)

    def push(self, commit: str, branch: str) -> None:
        """Push `commit` to `branch`, never by force."""
        words = ("push", "--quiet", "--no-signed", "--no-follow-tags", "--", self.remote.url, f"{commit}:refs/heads/{branch}")
        done = self.attempt(*words, settings=self.remote.build_auth_settings())
        if done.returncode and b"rejected]" in done.stderr:
            summary = f"{self.remote.url} refused the branch {branch}"
            raise StateError("git/push-refused", summary, detail=read_stderr_tail(done), hint="run the same command again")
        _check_remote_result(self.remote, done)

    def is_ancestor(self, older: str, newer: str) -> bool:
        """Return whether `older` is an ancestor of `newer`. Returns False for a commit that was never fetched."""
        return self.attempt("merge-base", "--is-ancestor", "--", older, newer).returncode == 0

    def list_files(self, tree: str) -> dict[str, Blob]:
        """Return the blobs of a tree by path. Raises ConfigError if the files are too many or too large to check out."""
        files, size = {}, 0
        for line in filter(None, self.run("ls-tree", "-r", "-l", "-z", tree).split("\0")):
            facts, _, name = line.partition("\t")
            mode, _, blob, length = facts.split()
            files[name] = Blob(mode, blob)
            size += int(length) if length.isdecimal() else 0
        if len(files) > MOST_FILES or size > MOST_BYTES:
            summary = f"{self.remote.url} has more than {MOST_FILES:,} files or {MOST_BYTES >> 20} MiB in one commit"
            raise ConfigError("git/too-large", summary, hint="move the cluster's files to a repository of their own")
        return files

    def read(self, blob: Blob | None) -> bytes:
        """Return the content of a blob, or empty bytes for None."""
        done = blob and self.attempt("cat-file", "blob", blob.id)
        if done and done.returncode:
            raise build_git_error(self.folder, "cat-file", done)
        return done.stdout if done else b""

    def store(self, content: bytes, mode: str = FILE) -> Blob:
        return Blob(mode, self.run("hash-object", "-w", "--stdin", given=content))

    def make_tree(self, commit: str, changes: Mapping[str, Blob | None]) -> str:
        """Create the tree of `commit` with `changes` applied, and return its ID. A value of None deletes the file."""
        lines = [f"{' '.join(blob or ('0', '0' * len(commit)))}\t{name}\0" for name, blob in changes.items()]
        with self.open_temp_directory() as folder:
            index = {"GIT_INDEX_FILE": str(folder / "index")}
            self.run("read-tree", commit, variables=index)
            self.run("update-index", "-z", "--index-info", given="".join(lines).encode(errors="surrogateescape"), variables=index)
            return self.run("write-tree", variables=index)

    def merge(self, base: Blob | None, sides: Sequence[Blob]) -> Blob | None:
        """Merge the changes of both `sides` of a file. Returns None if the changes conflict."""
        with self.open_temp_directory() as folder:
            for name, blob in zip("abc", (sides[0], base, sides[1]), strict=True):
                (folder / name).write_bytes(self.read(blob))
            done = self.attempt("merge-file", "--stdout", *(str(folder / name) for name in "abc"))
        return None if done.returncode else self.store(done.stdout, sides[0].mode)

    @contextmanager
    def check_out_tree(self, tree: str) -> Iterator[Path]:
        """Yield a temporary directory that contains the files of `tree`, byte for byte."""
        with self.open_temp_directory() as folder:
            root = private(folder / "files")
            variables = {"GIT_INDEX_FILE": str(folder / "index"), "GIT_WORK_TREE": str(root)}
            self.run("read-tree", tree, variables=variables)
            self.run("-c", "core.autocrlf=false", "checkout-index", "--all", variables=variables)
            yield root

    @contextmanager
    def open_temp_directory(self) -> Iterator[Path]:
        with tempfile.TemporaryDirectory(prefix="run-", dir=self.folder.parent) as folder:
            yield Path(folder).resolve()


def open_bare_clone(remote: Remote, parent: Path) -> BareClone:
    """List the remote's branches, and open or create the bare clone in a directory under `parent`. Raises SlothError."""
    for old in private(parent).glob("run-*"):
        with suppress(OSError):
            if time.time() - old.stat().st_mtime > _ABANDONED_AFTER:
                shutil.rmtree(old)
    outside = {"GIT_CEILING_DIRECTORIES": str(parent.parent)}  # a home folder may be a checkout
    words = ("ls-remote", "--symref", "--", remote.url, "HEAD", "refs/heads/*")
    done = run_git_unchecked(parent, *words, variables=outside, settings=remote.build_auth_settings())
    _check_remote_result(remote, done)
    text = done.stdout.decode(errors="replace")
    branches = {name: commit for commit, name in re.findall(r"^([0-9a-f]+)\trefs/heads/(.+)$", text, re.MULTILINE)}
    head = re.findall(r"^ref: refs/heads/(.+)\tHEAD$", text, re.MULTILINE)
    default = next((name for name in (*head, "main", "master") if name in branches), "")
    algorithm = "sha256" if any(len(commit) == 64 for commit in branches.values()) else "sha1"
    folder = parent / f"{hashlib.sha256(f'{algorithm} {remote.url}'.encode(errors='replace')).hexdigest()[:16]}.git"
    with hold_flock(folder.with_suffix(".lock")):
        if not (folder / "info/attributes").exists():
            run_git(parent, "init", "--quiet", "--bare", "--template=", f"--object-format={algorithm}", str(folder))
            # It overrules a commit's .gitattributes, which could have this machine run its filters.
            (private(folder / "info") / "attributes").write_text("* -filter -text -ident -working-tree-encoding\n")
    return BareClone(remote, folder, branches, default)


def _check_remote_result(remote: Remote, done: subprocess.CompletedProcess[bytes]) -> None:
    if not done.returncode:
        return
    said = read_stderr_tail(done)
    error: SlothError = ConnectError(
        "git/unreachable", f"cannot reach {remote.url}", detail=said, hint=f"git ls-remote {remote.url}"
    )
    if re.search(r"returned error: 30[178]", said):  # the token is for this address, so no redirect is followed
        hint = "put its new address into spec.git.repository, or `git remote set-url origin ADDRESS`"
        error = ConnectError("git/unreachable", f"{remote.url} has moved", detail=said, hint=hint)
    elif _DENIED.search(said):
        hint = "set spec.git.token to a token for this repository" if remote.url.startswith("http") else error.hint
        error = CredentialsError("git/denied", f"{remote.url} refused the login", detail=said, hint=hint)
    raise error
