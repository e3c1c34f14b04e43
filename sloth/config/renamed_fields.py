"""Lists renamed and removed spec fields. Each entry drives the warning, the error and `sloth config migrate`."""

from __future__ import annotations

import shlex
from dataclasses import dataclass, replace

from sloth import __version__
from sloth.config.yaml_tree_with_positions import Mark, Tree
from sloth.errors import ConfigError
from sloth.model.deprecation import format_deprecation_notice, get_removal_version, parse_major_minor


@dataclass(frozen=True, kw_only=True)
class Rename:
    """A field that has a new name in the same map, or that was removed."""

    parent: str  # path without list indexes, as for `sloth explain`: `spec.pools`
    old: str
    new: str  # "" if the field was removed
    since: str  # the minor release with this change


# Oldest first. Never delete an entry: records and backups keep the names that they were written with.
# Code that reads `Record.document` directly sees the old name until the next `sloth up`.
RENAMES: tuple[Rename, ...] = ()


@dataclass(frozen=True)
class OldFieldUse:
    """An occurrence of a renamed or removed field in a spec file."""

    rename: Rename
    mark: Mark

    @property
    def expired(self) -> bool:
        """Return whether the old field is refused. A removed field is refused immediately, because its value would be ignored."""
        return not self.rename.new or parse_major_minor(__version__) >= parse_major_minor(get_removal_version(self.rename.since))

    @property
    def warning(self) -> str:
        return f"{self.mark}: {format_deprecation_notice(self.rename.old, self.rename.new, since=self.rename.since)}"

    def refusal(self, files: list[str]) -> ConfigError:
        summary = f"`{self.rename.old}` was removed in sloth {self.rename.since}: read the upgrade notes, and delete the field"
        if self.rename.new:
            summary = (
                f"`{self.rename.old}` was removed in sloth {get_removal_version(self.rename.since)}: use `{self.rename.new}`"
            )
        hint = "sloth config migrate" + "".join(f" -f {shlex.quote(name)}" for name in files)
        return ConfigError("config/renamed", summary, where=str(self.mark), hint=hint)


def apply_renames(tree: Tree) -> tuple[Tree, list[OldFieldUse]]:
    """Return the tree with the current field names, and the uses of old names. Raises ConfigError if a map has both names."""
    uses: list[OldFieldUse] = []
    for rename in RENAMES:
        tree = _apply_rename(tree, rename.parent.split("."), rename, uses)
    return tree, list(dict.fromkeys(uses))  # aliases repeat a place


def _apply_rename(tree: Tree, path: list[str], rename: Rename, uses: list[OldFieldUse]) -> Tree:
    value = tree.value
    if isinstance(value, list):
        return replace(tree, value=[_apply_rename(item, path, rename, uses) for item in value])
    if not isinstance(value, dict) or (path[0] if path else rename.old) not in value:
        return tree
    if path:
        return replace(tree, value={**value, path[0]: _apply_rename(value[path[0]], path[1:], rename, uses)})
    mark = value[rename.old].key
    if rename.new and rename.new in value:
        summary = f"`{rename.old}` is the former name of `{rename.new}`, and both are set"
        raise ConfigError("config/renamed", summary, where=str(mark), hint=f"remove `{rename.old}`")
    uses.append(OldFieldUse(rename, mark))
    if not rename.new:
        return replace(tree, value={name: child for name, child in value.items() if name != rename.old})
    return replace(tree, value={rename.new if name == rename.old else name: child for name, child in value.items()})
