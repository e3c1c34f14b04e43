"""Reads the spec and the manifests of one commit from a separate directory, and checks the commit before trusting it."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Any

from sloth.config.load import Loaded, load
from sloth.errors import ConfigError, ManyErrors, SlothError, flat
from sloth.git.bare_clone import LINK, SUBMODULE, Blob
from sloth.kube.applying.parse_manifests import Manifest, parse_manifests, prepare_for_apply
from sloth.manifests.git_repository import is_overlapping_path
from sloth.manifests.read_apply_sources import ENDINGS, KUSTOMIZATIONS, Sources, Text
from sloth.manifests.render_kustomize_and_helm import render_kustomization
from sloth.model.octodns_provider_list import is_octodns
from sloth.model.spec import ClusterSpec
from sloth.runtime.list_file_and_env_references import find_env_file
from sloth.runtime.locate_spec_in_git import GitSource, is_outside_repository

# A path that leaves the kustomization's folder, or a component.
_IS_LAYER = re.compile(rb"""^[^#\n]*(?<![\w.])\.\.(?![\w.])|^kind: *["']?Component""", re.MULTILINE)


@dataclass(frozen=True, kw_only=True)
class GitFiles:
    """The files of one commit, written out below `root`. `texts` has the manifests, named by their paths in the repository."""

    source: GitSource
    root: Path
    loaded: Loaded
    texts: Sequence[Text]
    manifests: Sequence[Manifest]


@contextmanager
def open_commit_files(source: GitSource, tree: str = "") -> Iterator[GitFiles]:
    """Write out the files of the branch, or of another `tree`, and yield them. Raises SlothError.

    Errors from the `with` block also name files by their paths in the repository.
    """
    tree, label = (tree, "the proposal") if tree else (source.commit, source.label)
    listed = source.copy.list_files(tree)
    with source.copy.check_out_tree(tree) as root:
        try:
            foreign = _remove_escaping_links(root, listed)
            _refuse_links_and_submodules(foreign, source.paths, label)
            loaded = _load_spec(source, root, label)
            _refuse_links_and_submodules(foreign, list_used_paths(source, loaded.spec), label)
            named = [source.locate(folder) for folder in loaded.spec.git.manifests]
            folders = [_read_manifest_directory(source, root, folder, named, label) for folder in named]
            texts = list(dict(text for folder in folders for text in folder).items())
            manifests = [prepare_for_apply(each) for each in parse_manifests(texts)]
            _refuse_empty_directories(source, loaded.spec, manifests, label)
            if _link_local_secret_files(source, root, loaded):
                loaded = _load_spec(source, root, label)
            yield GitFiles(source=source, root=root, loaded=loaded, texts=texts, manifests=manifests)
        except (SlothError, ManyErrors) as failure:
            for error in flat([failure]):
                _shorten_paths(error, f"{root}/")
            raise


def list_used_paths(source: GitSource, spec: ClusterSpec) -> list[str]:
    """List the files and directories of the repository that define the cluster."""
    named = ["sloth.lock", *spec.git.manifests]
    for addon in spec.addons:
        named += [*addon.values_files, "" if addon.git or addon.oci else addon.path, "" if "://" in addon.chart else addon.chart]
    located = (source.locate(path) for path in named if path and not path.startswith("~"))
    return [*source.paths, *(path for path in located if not is_outside_repository(path))]


def find_sensitive_references(value: Any, path: str = "") -> Iterator[tuple[str, str, Any]]:
    """Yield the path, kind and value of each reference in a spec that a commit alone must not add."""
    if isinstance(value, Mapping):
        if path == ".spec.network.dns" and is_octodns(str(value.get("provider"))):
            # Its options say where the credentials go, and for some providers which files are written.
            yield path.removeprefix("."), "provider", (value["provider"], value.get("options"))
        if path.startswith(".spec.addons.") and path.rpartition(".")[2] in ("values", "patches") and path.count(".") == 4:
            return  # a chart may have its own `file` or `command`
        if path.startswith(".spec.addons.") and path.count(".") == 3 and (env_file := find_env_file(value)):
            yield f"{path.removeprefix('.')}.values.envFile", "file", env_file
        for name, inner in value.items():
            if len(value) == 1 and _uses_this_machine(path, name, inner):
                yield path.removeprefix("."), name, inner
            else:
                yield from find_sensitive_references(inner, f"{path}.{name}")
    elif isinstance(value, list) and not path.endswith(".patches"):
        for number, inner in enumerate(value):
            yield from find_sensitive_references(
                inner, f"{path}.{inner.get('name', number) if isinstance(inner, Mapping) else number}"
            )


def _uses_this_machine(path: str, kind: str, source: Any) -> bool:
    """Whether a reference reads a file, runs a command, or gives away a secret that is not meant for the cluster."""
    if not isinstance(source, (str, list)):
        return False
    is_own_variable = kind == "env" and str(source).startswith("SLOTH_")  # such as the record's passphrase
    is_sent_to_host = path.endswith(".sudoPassword")  # the same commit can name the host
    return kind in ("file", "command") or is_own_variable or is_sent_to_host


def refuse_new_references(files: GitFiles, recorded: Mapping[str, Any]) -> None:
    """Raise ConfigError if the commit adds references that would make this machine run a command or read a local file."""
    trusted = [*find_sensitive_references(recorded), *find_sensitive_references(files.source.known.raw)]
    folder = Path(files.loaded.files[0]).parent
    new = [
        f"{spec_path}: {{{kind}: …}}"
        for spec_path, kind, value in find_sensitive_references(files.loaded.raw)
        if (spec_path, kind, value) not in trusted and not (kind == "file" and _is_file_in(files.root, folder, str(value)))
    ]
    if new:
        summary = f"{files.source.label} has new secret references that use this machine; nothing was changed"
        hint = f"review them, then `git pull` in {files.source.home}"
        raise ConfigError("git/new-reference", summary, detail="\n".join(new), hint=hint)


def _is_file_in(root: Path, folder: Path, name: str) -> bool:
    path = Path(os.path.realpath(folder / name))
    return not name.startswith("~") and path.is_relative_to(root) and path.is_file()


def _remove_escaping_links(root: Path, listed: Mapping[str, Blob]) -> dict[str, str]:
    """Delete the symbolic links that lead out of `root`. Return descriptions of those links and of the submodules, by path."""
    links = [name for name, blob in listed.items() if blob.mode == LINK]
    leaving = [name for name in links if not Path(os.path.realpath(root / name)).is_relative_to(root)]
    for name in leaving:
        (root / name).unlink()
    modules = [name for name, blob in listed.items() if blob.mode == SUBMODULE]
    return dict.fromkeys(leaving, "a symbolic link that leaves the repository") | dict.fromkeys(modules, "a submodule")


def _refuse_links_and_submodules(foreign: Mapping[str, str], used: Sequence[str], label: str) -> None:
    """Raise ConfigError if a used path overlaps a removed link or a submodule, whose objects would count as deleted."""
    for name, what in foreign.items():
        if any(is_overlapping_path(name, path) for path in used):
            raise ConfigError("git/outside", f"{name} of {label} is {what}", where=name, hint="commit its files in its place")


def _load_spec(source: GitSource, root: Path, label: str) -> Loaded:
    if missing := [path for path in source.paths if not (root / path).is_file()]:
        summary = f"{missing[0]} not found in {label}"
        raise ConfigError("git/no-spec", summary, hint="commit and push the spec, or correct spec.git.path")
    loaded = load([root / path for path in source.paths], home=source.home, kept=source.known)
    if loaded.spec.name != source.cluster:
        summary = f"{source.paths[0]} of {label} is the spec of {loaded.spec.name}, not of {source.cluster}"
        raise ConfigError("git/other-cluster", summary, hint="correct metadata.name, or spec.git.path")
    return loaded


def _read_manifest_directory(source: GitSource, root: Path, folder: str, named: Sequence[str], label: str) -> list[Text]:
    if is_outside_repository(folder):
        raise ConfigError("git/outside", f"the directory {folder} is outside the repository", hint="correct spec.git.manifests")
    directory = root / folder
    if any((directory / name).is_file() for name in KUSTOMIZATIONS):
        return [(f"{folder}/{KUSTOMIZATIONS[0]}", render_kustomization(str(directory), source.known.spec.artifacts.mirror)[1])]
    if not (directory.is_dir() and any(each.suffix in ENDINGS for each in directory.rglob("*"))):
        raise _build_no_manifests_error(folder, label)
    texts = [(Path(name).relative_to(root).as_posix(), text) for name, text in Sources(files=[str(directory)]).read()]
    overlays = source.locate("sloth.d")
    nested = _find_kustomizations(root, directory, named)
    plain = [
        (name, text)
        for name, text in texts
        if not any(is_overlapping_path(name, path) for path in (*source.paths, overlays, *nested))
    ]
    return [*plain, *(text for inner in nested for text in _read_manifest_directory(source, root, inner, named, label))]


def _find_kustomizations(root: Path, directory: Path, named: Sequence[str]) -> list[str]:
    """List the outermost subdirectories that have a kustomization. Raises ConfigError if they may be bases and overlays."""
    found = [file for name in KUSTOMIZATIONS for file in directory.rglob(name) if file.is_file()]
    visible = [file for file in found if not any(part.startswith(".") for part in file.relative_to(directory).parts)]
    holders = {file.parent for file in visible}
    outermost = sorted(file for file in visible if holders.isdisjoint(file.parent.parents))
    folders = [file.parent.relative_to(root).as_posix() for file in outermost]
    if not set(folders) <= set(named) and any(_IS_LAYER.search(file.read_bytes()) for file in outermost):
        raise ConfigError(
            "git/overlays",
            f"{directory} has kustomizations that build on others, so not all of them may be for this cluster; "
            "nothing was changed",
            detail="\n".join(folders),
            hint="in spec.git.manifests, replace this directory by those that are to be applied",
        )
    return folders


def _refuse_empty_directories(source: GitSource, spec: ClusterSpec, manifests: Sequence[Manifest], label: str) -> None:
    names = {PurePosixPath(each.where) for each in manifests}
    for folder in map(source.locate, spec.git.manifests):
        if not any(name.is_relative_to(folder) for name in names):
            raise _build_no_manifests_error(folder, label)


def _build_no_manifests_error(folder: str, label: str) -> ConfigError:
    summary = f"{label} has no objects in the directory {folder}; nothing was changed"
    return ConfigError("git/no-manifests", summary, hint="restore its files, or take it out of spec.git.manifests")


def _link_local_secret_files(source: GitSource, root: Path, loaded: Loaded) -> bool:
    """Link the secret files, which are next to the local spec and not in Git, into `root`. Return whether any were linked."""
    lent = False
    for _, kind, name in find_sensitive_references(loaded.raw):
        if kind == "file" and isinstance(name, str) and not is_outside_repository(path := source.locate(name)):
            there, here = root / path, source.home / name
            if os.path.isfile(here) and not os.path.lexists(there):
                there.parent.mkdir(parents=True, exist_ok=True)
                there.symlink_to(here)
                lent = True
    return lent


def _shorten_paths(error: SlothError, prefix: str) -> None:
    for name in ("summary", "detail", "where", "hint"):
        setattr(error, name, getattr(error, name).replace(prefix, ""))
    for problem in getattr(error, "problems", ()):
        _shorten_paths(problem, prefix)
