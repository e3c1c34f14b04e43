"""Merges a spec's overlays, and gives each environment its own cluster name and its own secrets.

See docs/decisions/0165-environments.md for the reasons.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path as FilePath
from typing import Any

from sloth import registry
from sloth.config.merge_yaml_trees import ADDONS, SOURCES, merge
from sloth.config.yaml_tree_with_positions import Path, Tree, build_tree
from sloth.model.common_command_options import OVERLAY_FOLDER, Environment

_KINDS = frozenset({"env", "file", "command", "vault", "sops"})
# The fields below `spec` whose references are stored in the cluster or on its nodes.
_STORED = re.compile(
    r"addons\.\d+\.secrets\.[^.]+|(backup|notify)\.\w+|kubernetes\.registries\.logins\.[^.]+\.password"
    r"|mesh\.tailscale\.authKey|network\.proxy\.url|(pools\.\d+\.)?host\.commands\.\d+\.env\.\w+"
)
_CONFIGURATION = re.compile(r"kubernetes\.config\.\w+|(pools\.\d+\.)?host\.files\.\d+\.content")  # secret unless it is a file
_READ_BY_ADDONS = {r"access\.oidc\.clientSecret": "sloth-ui", r"network\.dns\.options\.\w+": "external-dns"}
_SOPS_FILE = re.compile(rb'^sops:|"sops":\s*\{', re.MULTILINE)


def merge_overlays(trees: Sequence[Tree], keeps_cluster: Callable[[str, str, str], bool]) -> tuple[Tree, Environment]:
    """Merge the spec files, and derive a cluster name for an overlay in sloth.d that sets no name. Raises SlothError.

    `keeps_cluster` receives the main cluster's name, the overlay's file and the derived name, and returns whether the overlay was
    applied to the main cluster.
    """
    merged, environment = trees[0], Environment()
    folder = os.path.realpath(FilePath(merged.mark.file).parent / OVERLAY_FOLDER)
    for over in trees[1:]:
        file, main = FilePath(over.mark.file), _get_cluster_name(merged)
        is_named = os.path.realpath(file.parent) == folder
        merged = merge(merged, over)
        if is_named and main and not _get_cluster_name(over):
            derived = f"{main}-{file.stem.lower().replace('_', '-')}"
            if not keeps_cluster(main, over.mark.file, derived):
                merged = merge(merged, build_tree({"metadata": {"name": derived}}, over.mark))
        if (name := _get_cluster_name(merged)) != main and (main or is_named):
            environment = Environment(over.mark.file, file.stem if is_named else name)
    return merged, environment


def separate_secrets(merged: Tree, environment: Environment, files: Sequence[str]) -> tuple[Tree, Environment]:
    """Replace each inherited reference to a secret that the cluster stores with a variable or file of the environment."""
    inherited = files[: files.index(environment.file)]
    separator = _SecretSeparator(dict(merged.walk()), environment.label, inherited)
    values = {path: tree for path, tree in separator.trees.items() if path[1:2] == ("providers",) and isinstance(tree.value, str)}
    own = tuple(".".join(map(str, path[1:])) for path, tree in values.items() if tree.mark.file not in inherited)
    return separator.rewrite(merged, ()), replace(environment, replaced=separator.replaced, own_options=own)


def _get_cluster_name(tree: Tree) -> str:
    metadata = dict(tree.children()).get("metadata")
    name = dict(metadata.children()).get("name") if metadata else None
    return name.value if name and isinstance(name.value, str) else ""


@dataclass(frozen=True)
class _SecretSeparator:
    """Rewrites the secret references that an environment inherits.

    The spec is unchecked, so any value may have the wrong type.
    """

    trees: Mapping[Path, Tree]
    label: str
    inherited: Sequence[str]  # the files before the environment's overlay
    replaced: dict[str, Mapping[str, Any]] = field(default_factory=dict)

    def rewrite(self, tree: Tree, path: Path) -> Tree:
        if isinstance(tree.value, list):
            return replace(tree, value=[self.rewrite(child, (*path, index)) for index, child in tree.children()])
        if not isinstance(tree.value, dict):
            return self._rewrite_file(tree, path) if isinstance(tree.value, str) and tree.mark.file in self.inherited else tree
        given = {kind: child for kind, child in tree.value.items() if child.value is not None}
        if given and given.keys() <= _KINDS and self._is_stored_secret(path, is_file="file" in given):
            own = {kind: child for kind, child in given.items() if child.mark.file not in self.inherited}
            return replace(tree, value=own) if own else self._rewrite_reference(replace(tree, value=given), path)
        return replace(tree, value={name: self.rewrite(child, (*path, name)) for name, child in tree.value.items()})

    def _is_stored_secret(self, path: Path, *, is_file: bool) -> bool:
        """Tell whether a reference in this field is a secret that reaches the cluster or its nodes."""
        if path[:2] == ADDONS and len(path) == 5 and path[3] == "values":
            return path[4] in self._list_secret_values(path[:3])
        name = ".".join(str(step).replace(".", "_") for step in path[1:])
        if reader := next((addon for pattern, addon in _READ_BY_ADDONS.items() if re.fullmatch(pattern, name)), ""):
            return self._has_addon(reader)
        return bool(_STORED.fullmatch(name) or (_CONFIGURATION.fullmatch(name) and not is_file))

    def _rewrite_reference(self, tree: Tree, path: Path) -> Tree:
        reference = tree.plain()
        if len(reference) > 1:
            return tree  # the check refuses it
        words = [self._get_value((*path[:3], "name")), path[-1]] if path[:2] == ADDONS else path[1:]
        name = reference.get("env") or "_".join(re.sub("(?<=[a-z])(?=[A-Z])", "_", str(word)) for word in words).upper()
        variable = re.sub(r"[^A-Za-z0-9_]|^(?=\d)", "_", f"{self.label.upper()}_{name}")
        self.replaced[variable] = reference
        return replace(tree, value={"env": build_tree(variable, tree.mark)})

    def _rewrite_file(self, tree: Tree, path: Path) -> Tree:
        if path[:2] != ADDONS or not tree.value:
            return tree
        if path[3:] == ("values", "envFile") and not self._has_source(path[:3]):
            is_only = sum(each[:2] == ADDONS and each[3:] == path[3:] for each in self.trees) == 1
            name = "env" if is_only else f"{self._get_value((*path[:3], 'name'))}.env"
        elif path[3:5] == ("values", "file") and self._is_encrypted(tree.value):
            name = f"{FilePath(tree.value).name}.enc"  # not *.yaml, which would look like an overlay
        else:
            return tree
        own = f"{OVERLAY_FOLDER}/{self.label}.{name}"
        self.replaced[own] = {"file": tree.value}
        return replace(tree, value=own, text="")

    def _is_encrypted(self, name: str) -> bool:
        file = FilePath(self.inherited[0]).parent / os.path.expanduser(name)
        return os.path.isfile(file) and os.access(file, os.R_OK) and bool(_SOPS_FILE.search(file.read_bytes()))

    def _get_value(self, path: Path) -> Any:
        return self.trees[path].value if path in self.trees else None

    def _has_source(self, entry: Path) -> bool:
        return any(self._get_value((*entry, key)) for key in SOURCES)

    def _has_addon(self, name: str) -> bool:
        return any(tree.value == name for path, tree in self.trees.items() if path[:2] == ADDONS and path[3:] in ((), ("name",)))

    def _list_secret_values(self, entry: Path) -> frozenset[str]:
        from sloth.addon_manager.definition import load_addon  # most environments have no such value

        name = self._get_value((*entry, "name"))
        is_bundled = name in list(registry.names("addons")) and not (self._has_source(entry) or self._get_value((*entry, "use")))
        return load_addon(name).secrets() if is_bundled else frozenset()
