"""Loads the fields of `spec.access.oidc` from a separate file, for `sloth ui --oidc`."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import yaml

from sloth.config.load import read_spec_file
from sloth.config.merge_yaml_trees import merge
from sloth.config.starter_specs import render_starter_spec
from sloth.config.validate_spec import check_spec
from sloth.config.yaml_reader import parse_spec_file
from sloth.config.yaml_tree_with_positions import Tree, build_tree
from sloth.contracts.resolve_secret_references import next_to_spec
from sloth.model.secret import Reference
from sloth.model.spec import OidcSpec


def load_oidc(path: Path) -> OidcSpec | None:
    """Load the OIDC settings from a file. The file is validated as part of a spec, so that the same rules and messages apply.

    Raises ConfigError.
    """
    tree = parse_spec_file(read_spec_file(str(path)), str(path), strict=True)
    if tree.value is None:  # merging would drop the field, and nobody could log in
        tree = replace(tree, value={})
    for name in ("oidc", "access", "spec"):
        tree = Tree(value={name: tree}, mark=tree.mark, key=tree.mark)
    return check_spec(merge(build_tree(yaml.safe_load(render_starter_spec("ui")), tree.mark), tree), [str(path)]).spec.access.oidc


def resolve_oidc_file_paths(oidc: OidcSpec, folder: Path, warn: Callable[[str], None]) -> OidcSpec:
    """Return `oidc` with the relative paths of its client secret and CA resolved against `folder`."""

    def locate(reference: Reference | None) -> Reference | None:
        if reference is None or isinstance(reference.source, str):
            return reference
        return replace(reference, source=next_to_spec(reference.source, folder, warn))

    return replace(oidc, client_secret=locate(oidc.client_secret), certificate_authority=locate(oidc.certificate_authority))
