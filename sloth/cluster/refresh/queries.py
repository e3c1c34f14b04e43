"""Defines the queries that a state refresh sends to nodes. The queries are read-only and contain no secrets."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from shlex import quote
from typing import Generic, TypeVar

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import KeepsSecretKeys
from sloth.errors import Interrupted, SlothError, raise_all
from sloth.mesh.interface_name_and_paths import Layout
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Login, Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Script, run_step, run_steps
from sloth.model.phase_and_request_types import Each, PhaseRun, UseLogins
from sloth.model.secrets_at_rest_key_rotation import Encryption
from sloth.phases.gather_node_facts import build_inspection_script, parse_inspection_facts

Answer = TypeVar("Answer")

_PEER = re.compile(r"/([a-z0-9-]+)\.conf:PublicKey = (\S+)\n\S+/\1\.conf:AllowedIPs = ([\d.]+)/32, ([\d./]+)$", re.MULTILINE)
_HOST_KEY = re.compile(r"(?:ssh-ed25519|ecdsa-sha2-nistp256) [A-Za-z0-9+/=]+")


@dataclass(frozen=True)
class Peer:
    """A node's details as sloth last wrote them into another node's mesh configuration."""

    public_key: str
    mesh_address: str
    pod_cidr: str


@dataclass
class AskNodes(Generic[Answer]):
    """A phase that runs a script on each node and collects the results and errors."""

    title: str
    logins: tuple[Login, ...]
    scripts: Mapping[str, Script[Answer]]
    answers: dict[str, Answer] = field(default_factory=dict)
    errors: dict[str, SlothError] = field(default_factory=dict)

    def run(self, cluster: Cluster) -> PhaseRun:
        yield UseLogins(logins=self.logins)
        results = yield Each(title=self.title, scripts=self.scripts, gather=True)
        for name, result in results.items():
            if isinstance(result, SlothError) and not isinstance(result, Interrupted):
                self.errors[name] = result
            elif isinstance(result, Exception):
                raise_all(self.title, [result])
            else:
                self.answers[name] = result
        return cluster


def read_peers(layout: Layout) -> Script[dict[str, Peer]]:
    """Read a node's peers, without their preshared keys."""
    command = f"grep -sHE '^(PublicKey|AllowedIPs) = ' {layout.peers}/*.conf"
    result = yield from run_step(Ask(title="read the peers", run=command, check=False))  # a single-node cluster has no peers
    return {name: Peer(*fields) for name, *fields in _PEER.findall(result.out)}


def read_secret_keys(distribution: KeepsSecretKeys) -> Script[Encryption]:
    """Read the keys with which an API server encrypts Secrets."""
    command = f"cat {quote(distribution.encryption_file())}"
    result = yield from run_step(Ask(title="read the keys of Secrets", run=command, secret=True))
    try:
        return distribution.read_encryption(result.out)
    except (ValueError, KeyError, TypeError):  # sloth did not write this file, so no newer state has its keys
        return Encryption()


def scan_host_keys(layout: Layout, address: str, port: int) -> Script[tuple[str, ...]]:
    """Read the host keys at a mesh address. Inside the tunnel, only the owner of that peer's WireGuard key can respond."""
    is_in_tunnel = f"ip route get {address} | grep -qw 'dev {layout.interface}'"
    command = f"{is_in_tunnel} && ssh-keyscan -T 10 -t ed25519,ecdsa -p {port} {address}"
    result = yield from run_step(Ask(title="read a peer's host keys", run=command, check=False))
    return tuple(_HOST_KEY.findall(result.out))


def read_identity(node: Node, cluster: Cluster, distribution: Distribution) -> Script[tuple[tuple[str, ...], Facts]]:
    """Read a node's public host keys and its facts."""
    files = "/etc/ssh/ssh_host_ed25519_key.pub /etc/ssh/ssh_host_ecdsa_key.pub"
    keys, facts = yield from run_steps(
        [
            Ask(title="read the host keys", run=f"cat {files}", check=False),
            Ask(title="inspect the node", run=build_inspection_script(node, cluster, distribution.probe())),
        ]
    )
    return tuple(_HOST_KEY.findall(keys.out)), parse_inspection_facts(facts, 0.0)
