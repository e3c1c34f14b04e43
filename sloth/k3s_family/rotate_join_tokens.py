"""Replaces join tokens on every node: the servers' with the supervisor's command, the agents' in its password file.

`token rotate` on one server creates a new password for servers and encrypts the bootstrap data with it, which it then reads from
disk; afterwards every server must start with it (docs.k3s.io "k3s token", docs.rke2.io "Token Management"; k3s-io/k3s
pkg/server/handlers/token.go). It must run on this server, not on the one configured for joining. No new token is passed, because
it would be visible in the arguments. The agents' password is part of that data: it is changed in the password file just before,
not by a restart, because a server whose file is newer than the datastore's does not start (pkg/cluster/bootstrap.go,
ReconcileBootstrapData).
"""

from __future__ import annotations

from sloth.k3s_family.format_join_token import PREDICTED_TOKEN, SERVER_TOKEN, build_no_token_error, format_token
from sloth.k3s_family.node_membership_steps import wait_until_ready
from sloth.k3s_family.prepare_host_steps import TEXTS, build_restart_step
from sloth.k3s_family.variant import K3sVariant
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.join_token_rotation import JoinTokens
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Put, Script, Step, run_steps
from sloth.model.secret import Secret


def rotate_join_tokens(node: Node, cluster: Cluster, tokens: JoinTokens, variant: K3sVariant) -> Script[Secret]:
    """Rotate the tokens on the first server, and return the servers' new token.

    Repeating this is safe, because no other node has the first new token yet.
    """
    full = f"{variant.data}/server/token"
    steps: list[Step] = [
        Put(path=variant.agent_token, content=tokens.agent, mode=0o600),
        Do(
            title="create new join tokens",
            unless=_build_marker_condition(tokens, "made", variant),
            run=TEXTS.text(
                "rotate-tokens.sh",
                UNIT=variant.server_unit,
                ROTATE=f"{variant.binary} token rotate {variant.itself}",
                AGENT=variant.agent_token,
                PASSWORDS=f"{variant.data}/server/cred/passwd",
                FULL=full,
                SERVER=variant.server_token,
                NOTE=_get_marker_path(variant),
                ID=tokens.id,
            ),
            timeout=120.0,
            hint=f"journalctl -u {variant.server_unit} -n 50",
        ),
        *_restart_with_tokens(node, tokens, variant),
        Ask(title="read the new server token", run=f"cat {full}", secret=True, expected=PREDICTED_TOKEN),
    ]
    said = (yield from run_steps(steps))[-1].out.strip()
    if not SERVER_TOKEN.fullmatch(said):
        raise build_no_token_error(node, full)
    return Secret(said)


def install_join_tokens(node: Node, tokens: JoinTokens, variant: K3sVariant) -> Script[None]:
    """Write the new token files on a node other than the first server, and restart the node's supervisor."""
    assert tokens.server is not None  # noqa: S101  the first server comes first
    found = SERVER_TOKEN.match(tokens.server.reveal())
    assert found is not None  # noqa: S101  `rotate_join_tokens` has looked
    agent = tokens.agent if node.is_control_plane else format_token(found["ca_hash"], "node", tokens.agent.reveal())
    files: list[Step] = [Put(path=variant.agent_token, content=agent, mode=0o600)]
    if node.is_control_plane:
        files.append(Put(path=variant.server_token, content=tokens.server, mode=0o600))
    yield [*files, *_restart_with_tokens(node, tokens, variant)]


def _get_marker_path(variant: K3sVariant) -> str:
    return f"/etc/sloth/{variant.name}/tokens"


def _build_marker_condition(tokens: JoinTokens, what: str, variant: K3sVariant) -> str:
    return f"grep -q '^{tokens.id} .*{what}' {_get_marker_path(variant)} 2>/dev/null"


def _restart_with_tokens(node: Node, tokens: JoinTokens, variant: K3sVariant) -> list[Step]:
    """Return the steps that restart the supervisor with the current tokens and record that, unless it is already recorded."""
    started = _build_marker_condition(tokens, "started", variant)
    return [
        build_restart_step(node, variant, "new tokens", unless=started),
        wait_until_ready(node, variant, title="wait until the node works with the new tokens"),
        Do(title="record the tokens", unless=started, run=f"echo '{tokens.id} made started' >{_get_marker_path(variant)}"),
    ]
