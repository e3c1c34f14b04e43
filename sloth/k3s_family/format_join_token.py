"""Join tokens that also authenticate the cluster: `K10HASH::USER:PASSWORD` (docs.k3s.io "k3s token", "Secure")."""

from __future__ import annotations

import re

from sloth.errors import KubernetesError
from sloth.model.node import Node
from sloth.model.secret import Secret

SERVER_TOKEN = re.compile(r"^K10(?P<ca_hash>[0-9a-f]{64})::server:(?P<password>\S+)$", re.M)
PREDICTED_PASSWORD = f"predicted{'0' * 32}"  # a short one would count as a guessable secret
PREDICTED_TOKEN = f"K10{'0' * 64}::server:{PREDICTED_PASSWORD}"  # for a rehearsal


def format_token(ca_hash: str, user: str, password: str) -> Secret:
    """Return the token of the user `server`, or `node` for agents."""
    return Secret(f"K10{ca_hash}::{user}:{password}")


def build_no_token_error(node: Node, *paths: str) -> KubernetesError:
    return KubernetesError(
        "kubernetes/no-join-token",
        f"{node.name} returned no usable join token",
        where=node.name,
        hint=f"sloth ssh {node.name} -- ls -l {' '.join(paths)}",
    )
