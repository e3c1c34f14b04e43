"""Refuses and masks secrets in the spec."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from sloth.config.problem import Finding
from sloth.config.secret_names import is_secret_field
from sloth.config.tree import Path, Places, Tree, show_path
from sloth.errors import ConfigError
from sloth.model.secret import MASK, learn
from sloth.model.secret_fields import find_secrets

# Prefixes as the issuers document them: GitHub, GitLab, Slack, AWS, DigitalOcean, Linode/Vultr have none, JWT.
_TOKEN = re.compile(
    r"(gh[pousr]_[A-Za-z0-9]{20,}|github_pat_\w{20,}|glpat-[-\w]{16,}|xox[abprs]-[-\w]{10,}|A[KS]IA[0-9A-Z]{16}|do[opr]_v1_[0-9a-f]{32,}"
    r"|eyJ[-\w]{10,}\.eyJ[-\w]{10,}|AGE-SECRET-KEY-1[0-9A-Z]{20,}|hvs\.[-\w]{20,})"
)
_PRIVATE_KEY = re.compile(r"-----BEGIN ([A-Z0-9]+ )*PRIVATE KEY-----")
_IN_ADDRESS = re.compile(r"https?://(?:[^/\s:@]*:)?([^/\s@]+)@")
_PROXY = ("spec", "network", "proxy", "url")
_IN_PROXY = re.compile(r"(.+)@", re.DOTALL)  # it has no path, so this is a login, whatever characters it contains
_RANDOM = re.compile(r"(?=\S*[0-9])(?=\S*[A-Za-z])[-A-Za-z0-9_+=]{20,}\Z")
_REFERENCE = {"env", "file", "command", "vault", "sops"}


def literals(tree: Tree) -> Iterator[Finding]:
    """Find texts that look like private keys or tokens."""
    for path, node in tree.walk():
        if not isinstance(node.value, str) or _is_reference(path):
            continue
        found = (_IN_PROXY if path == _PROXY else _IN_ADDRESS).search(node.value)
        if found:
            learn(found[1])
            yield _finding(path, node, "password in a URL")
            continue
        known = _PRIVATE_KEY.search(node.value) or _TOKEN.search(node.value)
        if known or (is_secret_field(path) and _RANDOM.match(node.value)):
            learn(node.value)
            yield _finding(path, node, "private key" if _PRIVATE_KEY.search(node.value) else "token")


def masked_values(document: Any, places: Places) -> Iterator[Finding]:
    """Find the `***` that sloth prints for a secret: applied, it would replace a password."""
    for path, secret in find_secrets(document):
        if secret == MASK:
            problem = ConfigError(
                "config/masked-value",
                f"`{show_path(path)}` is `{MASK}`, which sloth prints in place of a secret",
                where=str(places.of(path)),
                hint="use the original spec, or the output of `sloth config show --show-secrets`",
            )
            yield Finding(path=path, problem=problem, mark=places.of(path))


def _is_reference(path: Path) -> bool:
    """Whether it is a reference like `{env: NAME}`."""
    return any(part in _REFERENCE for part in path[-2:])


def _finding(path: Path, node: Tree, kind: str) -> Finding:
    problem = ConfigError(
        "config/secret-literal",
        f"`{show_path(path)}` contains what looks like a {kind}",
        where=str(node.mark),
        detail="value: ***\nrule: refer to secrets, never write them into the spec",
        hint="remove it and revoke the secret, because it was stored in a file; fields for secrets take {env: NAME}",
    )
    return Finding(path=path, problem=problem, mark=node.mark)
