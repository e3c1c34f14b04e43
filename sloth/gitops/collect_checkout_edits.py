"""Collects a checkout's edits that concern the cluster, and rebases them onto the newest commit of the branch."""

from __future__ import annotations

import posixpath
from collections.abc import Sequence

from sloth.errors import ConfigError, UsageError
from sloth.files.path_exists import is_file
from sloth.git.bare_clone import FILE, LINK, SUBMODULE, BareClone, Blob
from sloth.git.read_user_checkout import Checkout
from sloth.manifests.git_repository import is_overlapping_path
from sloth.manifests.read_apply_sources import ENDINGS, KUSTOMIZATIONS
from sloth.runtime.locate_spec_in_git import GitSource
from sloth.runtime.read_commit_files import find_sensitive_references, list_used_paths

MOST_FILES, MOST_BYTES = 1000, 16 << 20  # of one proposal
_UNTRACKED_ENDINGS = (*ENDINGS, ".tpl", *KUSTOMIZATIONS)  # what is proposed without `git add`


def collect_edits(source: GitSource) -> dict[str, Blob | None]:
    """Return the files that differ from the branch as the checkout last saw it, stored in the bare clone. Raises SlothError."""
    checkout, copy = source.checkout, source.copy
    if checkout is None:
        raise ConfigError(
            "git/no-repository", f"{source.home} is not in a Git checkout", hint="work in a clone of the repository"
        )
    on_branch = set(copy.run("rev-list", source.commit).split())
    shared = next((commit for commit in checkout.list_history() if commit in on_branch), "")
    if not shared:
        summary = f"{checkout.root} has no commit in common with {source.label}"
        hint = "git fetch --unshallow" if checkout.is_shallow() else "work in a clone of the repository"
        raise ConfigError("git/no-repository", summary, hint=hint)
    used, newest = list_used_paths(source, source.known.spec), copy.list_files(source.commit)
    base = {name: blob for name, blob in copy.list_files(shared).items() if any(is_overlapping_path(name, path) for path in used)}
    mine = _store_checkout_files(source, checkout, used, base)
    edited = sorted(name for name in {*base, *mine} if mine.get(name) != base.get(name))
    merged = {name: _rebase_file(copy, name, base.get(name), mine.get(name), newest.get(name)) for name in edited}
    return {name: blob for name, blob in merged.items() if blob != newest.get(name)}


def _store_checkout_files(source: GitSource, checkout: Checkout, used: Sequence[str], base: dict[str, Blob]) -> dict[str, Blob]:
    secrets = {source.locate(name) for _, kind, name in find_sensitive_references(source.known.raw) if kind == "file"}
    new = [name for name in checkout.list_files(used, tracked=False) if _is_cluster_file(name, used)]
    untouched = secrets | checkout.list_sparse_excluded(used) | {x for x, blob in base.items() if blob.mode == SUBMODULE}
    paths = {
        name: checkout.root / name for name in (*checkout.list_files(used, tracked=True), *new, *base) if name not in untouched
    }
    files = [name for name, path in paths.items() if is_file(path) and not path.is_symlink()]
    if large := [name for name in files if name not in base and paths[name].stat().st_size > MOST_BYTES]:
        raise build_too_large_error(f"{large[0]} is larger than {MOST_BYTES >> 20} MiB")
    ids = checkout.store_files(files, source.copy.folder / "objects")
    modes = {name: blob.mode for name, blob in base.items() if blob.mode != LINK}
    found = {name: Blob(modes.get(name, FILE), each) for name, each in zip(files, ids, strict=True)}
    found |= {name: source.copy.store(bytes(path.readlink()), LINK) for name, path in paths.items() if path.is_symlink()}
    return found | {name: base[name] for name in untouched if name in base}


def _is_cluster_file(name: str, used: Sequence[str]) -> bool:
    """Return whether a new file belongs to the cluster. Notes, keys and the temporary files of editors do not."""
    below = [posixpath.relpath(name, path) for path in used if is_overlapping_path(name, path)]
    return name.endswith(_UNTRACKED_ENDINGS) and any(each == "." or "/." not in f"/{each}" for each in below)


def _rebase_file(copy: BareClone, name: str, base: Blob | None, mine: Blob | None, newest: Blob | None) -> Blob | None:
    if newest in (base, mine):
        return mine
    if mine and newest and (merged := copy.merge(base, [mine, newest])):
        return merged
    raise UsageError(
        "git/conflict", f"{name} was changed in the same place on the branch", where=name, hint="git pull --autostash"
    )


def build_too_large_error(summary: str) -> ConfigError:
    return ConfigError("git/too-large", summary, hint="commit and push this change with git")
