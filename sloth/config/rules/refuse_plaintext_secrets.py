"""Refuses and masks secrets in the spec."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from sloth.config.format_validation_errors import Finding
from sloth.config.yaml_tree_with_positions import Path, PositionIndex, Tree, format_path
from sloth.errors import ConfigError
from sloth.model.redaction import detect_credential_kind, find_secrets, is_secret_field, list_url_credentials, may_be_token
from sloth.model.redaction.detect_mask_placeholders import NUMBERED_MASK
from sloth.model.secret import MASK, learn

_PROXY = ("spec", "network", "proxy", "url")
_IN_PROXY = re.compile(r"^(.+)@", re.DOTALL)  # it has no path, so this is a login, whatever characters it contains
_REFERENCE = {"env", "file", "command", "vault", "sops"}


def find_literal_secrets(tree: Tree) -> Iterator[Finding]:
    """Find texts that look like private keys or tokens."""
    for path, node in tree.walk():
        if not isinstance(node.value, str) or _is_reference(path):
            continue
        if logins := _list_logins(path, node.value):
            learn(logins[0])
            yield _report_literal_secret(path, node, "password in a URL")
            continue
        kind = detect_credential_kind(node.value)
        if kind or (is_secret_field(path) and may_be_token(node.value, min_length=20)):
            learn(node.value)
            yield _report_literal_secret(path, node, kind or "token")


def find_masked_values(document: Any, places: PositionIndex) -> Iterator[Finding]:
    """Find the masks that sloth prints instead of secrets. If the spec were applied, a mask would replace a password."""
    masks = {path: MASK for path, secret in find_secrets(document, certain=True) if secret == MASK}
    for path, node in places.trees.items():
        if isinstance(node.value, str) and (found := NUMBERED_MASK.search(node.value)):
            masks[path] = found[0]
    for path, mask in masks.items():
        problem = ConfigError(
            "config/masked-value",
            f"`{format_path(path)}` is `{mask}`, which sloth prints in place of a secret",
            where=str(places.of(path)),
            hint="use the original spec, or the output of `sloth config show --show-secrets`",
        )
        yield Finding(path=path, problem=problem, mark=places.of(path))


def _list_logins(path: Path, text: str) -> list[str]:
    if path == _PROXY:
        return _IN_PROXY.findall(text)
    # Elsewhere, `oci://A@B` may be an image with its digest, or a bucket at Oracle.
    is_chart = path[:2] == ("spec", "addons") and path[3:] == ("chart",)
    logins = list_url_credentials(text.replace("oci://", "https://") if is_chart else text)
    return [login for login in logins if not (path[:2] == ("spec", "addons") and re.fullmatch(r"\$\{\w+\}", login))]


def _is_reference(path: Path) -> bool:
    """Return whether `path` lies inside a secret reference such as `{env: NAME}`."""
    return any(part in _REFERENCE for part in path[-2:])


def _report_literal_secret(path: Path, node: Tree, kind: str) -> Finding:
    problem = ConfigError(
        "config/secret-literal",
        f"`{format_path(path)}` contains what looks like a {kind}",
        where=str(node.mark),
        detail="value: ***\nrule: refer to secrets, never write them into the spec",
        hint="remove it and revoke the secret, because it was stored in a file; fields for secrets take {env: NAME}",
    )
    return Finding(path=path, problem=problem, mark=node.mark)
