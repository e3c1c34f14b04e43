"""Pushes to the branch of a pull request. Commits are only added to the branch, so nothing is pushed by force."""

from __future__ import annotations

import os

from sloth.errors import StateError
from sloth.git.process import run_git_unchecked
from sloth.kube.audit.auditor import person
from sloth.runtime.locate_spec_in_git import GitSource

_TRAILER = "Sloth-Tree"  # names the commit's own tree, so it no longer fits after an amendment


def push_tree(source: GitSource, tree: str, branch: str, title: str) -> str:
    """Push a commit with this tree to the branch, on top of the base. Return the branch's commit. Raises SlothError."""
    copy, parents = source.copy, [source.commit]
    if branch in copy.branches and not copy.is_ancestor(tip := copy.fetch(branch), source.commit):
        is_current = copy.is_ancestor(source.commit, tip)
        if is_current and copy.run("rev-parse", f"{tip}^{{tree}}") == tree:
            return tip  # also after a run that was killed before it reached the forge
        _refuse_others_commits(source, branch, tip)
        parents = [tip] if is_current else [tip, source.commit]
    message = f"{title}\n\n{_TRAILER}: {tree}\n".encode()
    words = (word for parent in parents for word in ("-p", parent))
    commit = copy.run("commit-tree", *words, tree, given=message, variables=_build_author_variables(source))
    copy.push(commit, branch)
    return commit


def _refuse_others_commits(source: GitSource, branch: str, tip: str) -> None:
    """Refuse a branch with commits that sloth did not create, because the new tree would undo them.

    Merges of the base, as a forge's button creates them, are allowed, because the tree contains them anyway.
    """
    form = f"--format=%T%x1f%(trailers:key={_TRAILER},valueonly,separator=%x20)%x1f%h %s"
    commits = [
        line.split("\x1f", 2) for line in source.copy.run("log", "-z", "--no-merges", form, f"{source.commit}..{tip}").split("\0")
    ]
    if others := [each[2] for each in commits if len(each) == 3 and each[0] != each[1].strip()]:
        summary = f"the branch {branch} has commits that sloth did not make; nothing was pushed"
        hint = "continue there with git, or choose another branch with --branch"
        raise StateError("git/branch-taken", summary, detail="\n".join(others[:10]), hint=hint)


def _build_author_variables(source: GitSource) -> dict[str, str]:
    """Return the environment variables that give a commit the same author and committer as the user's own commits."""
    defaults = {"name": person().partition("@")[0], "email": person()}
    found = {}
    for field, default in defaults.items():
        value = os.fsdecode(run_git_unchecked(source.home, "config", "--get", f"user.{field}").stdout).strip() or default
        for variable in (f"GIT_AUTHOR_{field.upper()}", f"GIT_COMMITTER_{field.upper()}"):
            found[variable] = os.environ.get(variable) or value
    return found
