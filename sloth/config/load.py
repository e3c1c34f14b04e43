"""Loads a cluster spec: reads the files, merges the overlays, validates the result and fills in defaults.

This is the public module of `sloth.config`. PyYAML and jsonschema are imported on first use.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import lru_cache
from pathlib import Path as FilePath
from typing import TYPE_CHECKING, Any, BinaryIO

from sloth.add_options_to_hints import suggest_init_command
from sloth.config.detect_spec_or_plan_file import CORRECT_PATH, advise_other_path, refuse_non_spec_file
from sloth.config.format_validation_errors import combine_problems, suggest_choice
from sloth.config.renamed_fields import apply_renames
from sloth.config.yaml_tree_with_positions import Mark, Path, Tree, build_tree
from sloth.errors import ConfigError
from sloth.model.common_command_options import OVERLAY_FOLDER, Environment
from sloth.model.spec import ClusterSpec

if TYPE_CHECKING:
    from sloth.config.downgrade_errors_to_warnings import Kept
    from sloth.config.validate_spec import Checked

STDIN = "-"
_RECORD = "the cluster's state"


@dataclass(frozen=True, kw_only=True)
class Loaded:
    """A valid spec with the origin of each value. Pass this object as `kept` to `load` when loading an edited copy."""

    spec: ClusterSpec
    raw: Mapping[str, Any]  # the file's own names and nesting, overlays applied, defaults filled in
    origins: Mapping[Path, Mark]  # place of each value that was written
    defaulted: frozenset[Path]  # paths that were filled in
    files: tuple[str, ...]
    warnings: tuple[str, ...] = ()  # each as `FILE:LINE:COLUMN: TEXT`
    copied: bool = False  # the files are a copy that is deleted after the run
    environment: Environment = field(default_factory=Environment)

    @property
    def omits_version(self) -> bool:
        """Whether the files name no Kubernetes version."""
        return ("spec", "kubernetes", "version") in self.defaulted

    def is_written(self, path: Path) -> bool:
        """Return whether the user is known to have written the value at `path`.

        Always False for a spec from the state, which does not distinguish defaults from written values.
        """
        return path in self.origins and self.origins[path].file != _RECORD

    def is_shared(self, file: str) -> bool:
        """Whether an environment inherits this file, so that an edit would also change the main cluster."""
        return self.environment.file in self.files and file in self.files[: self.files.index(self.environment.file)]

    @property
    def offline(self) -> bool:
        return False

    def kept_minor(self, _cluster: str, _distribution: str) -> str:
        return ".".join(self.spec.kubernetes.version.split(".")[:2])

    def applied_document(self, _cluster: str) -> Mapping[str, Any]:
        return self.raw

    def find_backup_location(self, _cluster: str) -> str:
        return self.spec.backup.to

    def keeps_overlay(self, cluster: str, _file: str, _derived: str) -> bool:
        return cluster == self.spec.name

    def with_version(self, version: str) -> Loaded:
        """Return the spec with another Kubernetes version, unchecked."""
        spec = replace(self.spec, kubernetes=replace(self.spec.kubernetes, version=version))
        kubernetes = {**self.raw["spec"]["kubernetes"], "version": version}
        return replace(self, spec=spec, raw={**self.raw, "spec": {**self.raw["spec"], "kubernetes": kubernetes}})


def load(
    paths: Sequence[FilePath | str],
    *,
    env: str | None = None,
    texts: Mapping[str, bytes] | None = None,
    home: FilePath | None = None,
    kept: Kept | None = None,
) -> Loaded:
    """Load a spec and its overlays in the given order. Raises a ConfigError that lists all problems.

    `env` adds the overlay `sloth.d/ENV.yaml` next to the first file. `texts` maps file names to contents that are used instead of
    the files. If the files are a copy, `home` is the spec's original directory, which contains the directories that nodes mount.
    `kept` describes the settings that the cluster already has.
    """
    from sloth.config.apply_environment_overlays import merge_overlays, separate_secrets
    from sloth.config.make_mount_paths_absolute import make_host_paths_absolute
    from sloth.config.merge_yaml_trees import describe_replaced_addons
    from sloth.config.yaml_reader import parse_spec_file

    names = list_spec_files(paths, env)
    given = texts or {}
    contents = {name: given[name] if name in given else read_spec_file(name) for name in names}
    refuse_non_spec_file(contents[names[0]], names[0])
    trees = [apply_renames(parse_spec_file(contents[name], name, strict=True)) for name in names]
    uses = [use for _, found in trees for use in found]
    if refusals := [use.refusal(names) for use in uses if use.expired]:
        raise combine_problems(refusals, names)
    merged, environment = merge_overlays([tree for tree, _ in trees], kept.keeps_overlay if kept else lambda *_: False)
    if environment.file:
        merged, environment = separate_secrets(merged, environment, names)
    merged = make_host_paths_absolute(merged, str((home or FilePath(names[0]).parent).resolve()))
    try:
        loaded = _check_and_load(merged, names, kept)
    except ConfigError as error:
        if "spec.addons" in f"{error.summary} {error.detail}" or "addon" in error.code:
            _advise_addon_map(error, describe_replaced_addons([tree for tree, _ in trees]))
        raise
    warnings = (*(use.warning for use in uses), *loaded.warnings)
    loaded = replace(loaded, warnings=warnings, copied=home is not None, environment=environment)
    file = FilePath(loaded.files[0])
    if not file.is_file():
        return loaded
    return _locate_secret_files(
        loaded, merged, file.resolve().parent, lambda located: _check_and_load(located, loaded.files, loaded)
    )


def _advise_addon_map(error: ConfigError, example: str) -> None:
    if example:
        error.detail = f"{error.detail}\nA list of addons in an overlay replaces the whole list, and a map merges.".strip()
        error.hint = f"to change only some values, write {example} in the overlay"


def _locate_secret_files(loaded: Loaded, merged: Tree, folder: FilePath, reload: Callable[[Tree], Loaded]) -> Loaded:
    """Resolve relative secret files against `folder`.

    Only `spec` changes: `raw` is recorded and compared, so `raw` must not depend on the working directory.
    """
    from sloth.config.resolve_secret_file_paths import resolve_secret_files

    if folder.samefile(os.curdir):
        return loaded
    warnings = list(loaded.warnings)
    located = resolve_secret_files(merged, folder, warnings.append)
    spec = loaded.spec if located == merged else reload(located).spec
    return replace(loaded, spec=spec, warnings=tuple(warnings))


def list_spec_files(paths: Sequence[FilePath | str], env: str | None) -> list[str]:
    """List a spec's files in the order in which they are merged. Raises ConfigError for an unknown `env`."""
    return [str(path) for path in paths] + ([_find_overlay_file(paths, env)] if env is not None else [])


def load_recorded_spec(document: Mapping[str, Any], folder: FilePath | None = None) -> Loaded:
    """Load the spec from a document in the state (`Loaded.raw`). Raises ConfigError if the document is no longer valid.

    The document was valid when it was saved, so newer rules are not applied. Such rules must not block access to a running
    cluster. `folder` is the directory of the spec file on this computer, against which relative paths of secret files are
    resolved.
    """
    tree, _ = apply_renames(build_tree(document, Mark(_RECORD, 1, 1)))
    loaded = _load_recorded_tree(tree, _RECORD)
    return _locate_secret_files(loaded, tree, folder, lambda located: _load_recorded_tree(located, _RECORD)) if folder else loaded


def _load_recorded_tree(tree: Tree, name: str) -> Loaded:
    from sloth.config.validate_spec import build_unchecked_spec

    try:
        return _check_and_load(tree, [name])
    except ConfigError:
        with suppress(KeyError, TypeError, ValueError, AttributeError):  # it has not even the form of a spec
            return _build_loaded(build_unchecked_spec(tree), tree, [name])
        raise


def _check_and_load(merged: Tree, names: Sequence[str], kept: Kept | None = None) -> Loaded:
    from sloth.config.validate_spec import check_spec

    return _build_loaded(check_spec(merged, names, kept), merged, names)


def _build_loaded(checked: Checked, merged: Tree, names: Sequence[str]) -> Loaded:
    return Loaded(
        spec=checked.spec,
        raw=checked.effective,
        origins={path: tree.mark for path, tree in merged.walk() if tree.value is not None},
        defaulted=checked.defaulted,
        files=tuple(names),
        warnings=checked.warnings,
    )


def _find_overlay_file(paths: Sequence[FilePath | str], env: str) -> str:
    folder = FilePath(paths[0]).parent / OVERLAY_FOLDER
    path = folder / f"{env}.yaml"
    if not re.fullmatch(r"[A-Za-z0-9][-A-Za-z0-9_]*", env) or not path.is_file():
        known = sorted(item.stem for item in folder.glob("*.yaml")) if folder.is_dir() else []
        raise ConfigError(
            "config/unknown-env",
            f"overlay `{env[:40]}` not found in {folder}",
            where=str(folder),
            hint=suggest_choice(env, known) if known else f"create {folder}/prod.yaml with the differences, and use --env prod",
        )
    return str(path)


@lru_cache(maxsize=1)
def _read_stdin_once(stream: BinaryIO, limit: int) -> bytes:
    """Read standard input and cache the content, because a command may start again after catching up."""
    return stream.read(limit)


def read_spec_file(name: str) -> bytes:
    """Content of a spec file, or standard input for `-`. Raises ConfigError."""
    from sloth.config.yaml_reader import MAX_BYTES

    if name == STDIN:
        return _read_stdin_once(sys.stdin.buffer, MAX_BYTES + 1)
    try:
        with FilePath(name).open("rb") as stream:
            return stream.read(MAX_BYTES + 1)
    except FileNotFoundError:
        path_hint = advise_other_path(FilePath(name))
        hint = suggest_init_command(path_hint) if FilePath(name).name == "sloth.yaml" and path_hint == CORRECT_PATH else path_hint
        raise ConfigError("config/no-file", f"file not found: {name}", where=name, hint=hint) from None
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) else str(error)
        raise ConfigError("config/unreadable", f"cannot read {name}: {reason}", where=name, hint=f"ls -l {name}") from None
