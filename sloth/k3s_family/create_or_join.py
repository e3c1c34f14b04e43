"""Creates a cluster or joins one, and continues after interruptions.

`cluster-init` creates a cluster (docs.k3s.io "High Availability Embedded etcd"), RKE2 does so without a `server` (docs.rke2.io
"High Availability"); servers join one at a time. A server with data ignores `server`, but needs it to return after its etcd
member was lost, and then refuses to create a cluster (k3s-io/k3s: pkg/cluster/bootstrap.go, pkg/etcd/etcd.go), so the first
server gets it too. Tokens: docs.k3s.io "k3s token": a server's lets servers join and encrypts the bootstrap data, an agent's lets
agents join; `K10HASH::USER:PASSWORD` also authenticates the cluster.
"""

from __future__ import annotations

from collections.abc import Mapping
from shlex import quote
from typing import Any

from sloth.contracts.distribution import JoinInfo
from sloth.k3s_family.format_join_token import (
    PREDICTED_PASSWORD,
    PREDICTED_TOKEN,
    SERVER_TOKEN,
    build_no_token_error,
    format_token,
)
from sloth.k3s_family.join_load_balancer import render_membership_file
from sloth.k3s_family.node_membership_steps import (
    PORTS,
    ask_node_state,
    build_ready_condition,
    compute_start_timeout,
    record_membership,
    start_stopped_member,
    start_supervisor,
    wait_for_interrupted_start,
    wait_until_ready,
)
from sloth.k3s_family.remove_node_data import build_reset_step
from sloth.k3s_family.render_config_files import render_cluster_init_file, render_join_file
from sloth.k3s_family.variant import K3sVariant
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Put, Script, Step, Wait, run_step, run_steps
from sloth.model.secret import Secret
from sloth.node_setup.admin_kubectl_commands import WHY
from sloth.node_setup.detect_slow_api_server import comes_up
from sloth.node_setup.port_conflicts import taken_port


def create_cluster(node: Node, cluster: Cluster, variant: K3sVariant, word: Mapping[str, Any]) -> Script[None]:
    """Create the cluster on this node.

    Skips a finished node, completes a starting node, and redoes other interrupted attempts.
    """
    cni = cluster.spec.network.cni
    seen = (yield from run_step(ask_node_state(node, variant))).out.splitlines()
    if "member" in seen:
        yield [start_stopped_member(node, variant, cni)]
        return
    last: list[Step] = [
        Put(path=variant.membership, content=render_join_file(variant), mode=0o600),
        record_membership("first", variant),
    ]
    if "answers" in seen:
        yield [wait_until_ready(node, variant, cni, timeout=compute_start_timeout(node, cluster, variant)), *last]
        return
    if "started" in seen and "left" in seen and (yield from comes_up(node, wait_for_interrupted_start(node, variant, cni))):
        yield last
        return
    error = None if "left" in seen else taken_port(node, seen, PORTS)
    if error:
        raise error
    # Nothing of value can be lost: no node but this one was ever a member, and its API never answered.
    before: list[Step] = [build_reset_step(node, cluster, variant, is_founder=True)] if "left" in seen else []
    membership = Put(path=variant.membership, content=render_cluster_init_file(word), mode=0o600)
    working = wait_until_ready(node, variant, cni, timeout=compute_start_timeout(node, cluster, variant))
    yield [*before, *_make_tokens(variant), membership, start_supervisor(node, variant), working, *last]


def _make_tokens(variant: K3sVariant) -> list[Step]:
    """Generate tokens of 256 random bits on the node, without showing them."""
    return [_make_token(path) for path in (variant.server_token, variant.agent_token)]


def _make_token(path: str) -> Do:
    random = "head -c 32 /dev/urandom | od -An -v -tx1 | tr -d ' \\n'"
    return Do(
        title=f"create {path}",
        unless=f"[ -s {path} ]",
        run=f"umask 077 && mkdir -p {path.rpartition('/')[0]} && {random} >{path}.new && mv {path}.new {path}",
        hint=f"ls -la {path.rpartition('/')[0]}",
    )


def join_info(node: Node, cluster: Cluster, variant: K3sVariant) -> Script[JoinInfo]:
    """Read the agents' token, the hash of the cluster's CA and, while control-plane nodes are missing, the servers' token."""
    full = f"{variant.data}/server/token"
    steps: list[Step] = [
        Wait(title="wait for the Kubernetes API", until=variant.admin.api_answers, diagnose=WHY, hint="sloth status"),
        Ask(title="read the server token", run=f"cat {full}", secret=True, expected=PREDICTED_TOKEN),
        Ask(title="read the agent token", run=f"cat {variant.agent_token}", secret=True, expected=PREDICTED_PASSWORD),
    ]
    _, server, agent = yield from run_steps(steps)
    parts = SERVER_TOKEN.search(server.out)
    if not parts or not agent.out.strip():
        raise build_no_token_error(node, full, variant.agent_token)
    more_servers = any(cluster.fact(other.name).get("kube.state") != "joined" for other in cluster.answering_control_plane)
    key = Secret(parts["password"])
    return JoinInfo(token=Secret(agent.out.strip()), ca_hash=parts["ca_hash"], certificate_key=key if more_servers else None)


def join_cluster(node: Node, cluster: Cluster, info: JoinInfo, variant: K3sVariant) -> Script[None]:
    """Join this node to the cluster.

    An interrupted join is completed if the membership works. Otherwise the join is undone and repeated.
    """
    cni = cluster.spec.network.cni
    seen = (yield from run_step(ask_node_state(node, variant))).out.splitlines()
    if "member" in seen:
        yield start_stopped_member(node, variant, cni)
        return
    if "left" not in seen:
        error = taken_port(node, seen, PORTS)
        if error:
            raise error
        yield _build_join_steps(node, cluster, info, variant)
        return
    ask = Ask(
        title="check whether the membership works",
        run=f"test -e {variant.membership} && {build_ready_condition(node, variant, cni)}",
        check=False,
    )
    done = (yield from run_step(ask)).ok or (
        "started" in seen and (yield from comes_up(node, wait_for_interrupted_start(node, variant, cni)))
    )
    yield (
        [record_membership("joined", variant)]
        if done
        else [build_reset_step(node, cluster, variant), *_build_join_steps(node, cluster, info, variant)]
    )


def _build_join_steps(node: Node, cluster: Cluster, info: JoinInfo, variant: K3sVariant) -> list[Step]:
    return [
        Wait(
            title="wait for the Kubernetes API",
            until=variant.admin.api_answers_stranger,
            diagnose="systemctl --no-pager status sloth-api-balancer; journalctl -u sloth-api-balancer -n 20 --no-pager -o cat",
            hint="sloth status",
        ),
        *_write_token_files(node, info, variant),
        Put(path=variant.membership, content=render_membership_file(node, variant), mode=0o600),
        start_supervisor(node, variant),
        wait_until_ready(node, variant, cluster.spec.network.cni, timeout=compute_start_timeout(node, cluster, variant)),
        record_membership("joined", variant),
    ]


def format_agent_token(info: JoinInfo) -> Secret:
    """The token that an agent joins and starts with."""
    return format_token(info.ca_hash, "node", info.token.reveal())


def _write_token_files(node: Node, info: JoinInfo, variant: K3sVariant) -> list[Step]:
    """Return the steps that write a joining node's tokens.

    A server needs the agents' plain password to compare it; joining nodes use a token that also authenticates the cluster.
    """
    if not node.is_control_plane:
        return [Put(path=variant.agent_token, content=format_agent_token(info), mode=0o600)]
    key = info.certificate_key.reveal() if info.certificate_key else ""
    return [
        Put(path=variant.server_token, content=format_token(info.ca_hash, "server", key), mode=0o600),
        Put(path=variant.agent_token, content=info.token, mode=0o600),
    ]


def read_admin_kubeconfig(variant: K3sVariant) -> Script[Secret]:
    """Read the administrator's kubeconfig as one line of JSON (valid YAML), so that secret masking learns no ordinary line."""
    import base64
    import json

    import yaml

    ask = Ask(title="read the administrator's kubeconfig", run=f"cat {quote(variant.kubeconfig)} | base64 -w0", secret=True)
    document = yaml.safe_load(base64.b64decode((yield from run_step(ask)).out)) or {}
    for user in document.get("users", ()) if isinstance(document, Mapping) else ():
        Secret(str(user["user"].get("client-key-data", "")))  # known to the masker on its own from here on
    return Secret(json.dumps(document))
