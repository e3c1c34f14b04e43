"""Creates join tokens on an existing node, and runs `kubeadm join` on new nodes. An interrupted join is resumed."""

from __future__ import annotations

import re
from shlex import quote

from sloth.api import (
    API_ANSWERS_EVENTUALLY,
    SHELL_FACTOR,
    WHY,
    Ask,
    Cluster,
    Do,
    JoinInfo,
    KubernetesError,
    Node,
    Put,
    Script,
    Secret,
    Step,
    StepError,
    TooSlow,
    Wait,
    refuse_reset_if_slow,
    run_step,
    run_steps,
    taken_port,
)

from . import encryption
from .config import render_init_config, render_join_config
from .etcd import installed_image
from .failure import kubeadm, run_and_diagnose
from .layout import ADMIN, API_ANSWERS, ATTEMPT_MARKER, BALANCER, CONFIG, JOIN_CONFIG, OWN_API_ANSWERS, QUICK
from .leaving import ETCD
from .reset import undo_init_or_join
from .resume import read_join_progress
from .server import member

_JOIN_COMMAND = re.compile(r"--token\s+(\S+)\s.*--discovery-token-ca-cert-hash\s+(\S+)")
_CERTIFICATE_KEY = re.compile(r"^([0-9a-f]{64})$", re.M)
_END_NUDGE = '[ -z "$nudge" ] || kill $nudge 2>/dev/null; '
_KUBELET_CERTIFICATE = "/var/lib/kubelet/pki/kubelet-client-current.pem"
AS_KUBELET = "--kubeconfig /etc/kubernetes/kubelet.conf --cache-dir /run/sloth/kubectl --request-timeout=3s"
# kubeadm creates it only on control-plane nodes. Without it, the kubelet logs an error every second.
_CREATE_MANIFEST_FOLDER = Do(
    title="create the directory of static pods",
    unless="test -d /etc/kubernetes/manifests",
    run="install -d -m 700 /etc/kubernetes/manifests",
    hint="ls -l /etc/kubernetes",
)


def join_info(node: Node, cluster: Cluster) -> Script[JoinInfo]:
    """Create a join token that is valid for 30 minutes, and return the token with the CA's hash.

    While control-plane nodes are missing, the result also has the key to the shared certificates.
    """
    more_servers = any(cluster.fact(other.name).get("kube.state") != "joined" for other in cluster.answering_control_plane)
    steps: list[Step] = [
        Wait(title="wait for the Kubernetes API", until=API_ANSWERS, diagnose=WHY, hint="sloth status"),
        Do(
            title="create a join token",
            run=f"kubeadm token create --ttl $((30 * {SHELL_FACTOR}))m --description 'made by sloth' --print-join-command",
            secret=True,
            expected=f"kubeadm join --token predicted.{'0' * 32} --discovery-token-ca-cert-hash sha256:predicted",
            hint="sloth status",
        ),
    ]
    if more_servers:
        installed_image(node, cluster)  # refuses an etcd of unknown version, which a new member could not match
        # The uploaded ClusterConfiguration carries the names for certificates: those of the nodes about to join as well.
        steps += [
            Put(path=CONFIG, content=render_init_config(node, cluster), mode=0o600),
            Do(
                title="share the cluster's certificates",
                run=f"kubeadm init phase upload-config kubeadm --config {CONFIG} >/dev/null && "
                f"kubeadm init phase upload-certs --upload-certs --config {CONFIG}",
                secret=True,
                expected="0" * 64,
                hint="sloth status",
            ),
        ]
    results = yield from run_steps(steps)
    info = _parse_join_info(node, results[1].out, results[-1].out if more_servers else "")
    yield _wait_until_token_signed(info.token)
    return info


def _wait_until_token_signed(token: Secret) -> Wait:
    """Wait until a controller has signed `cluster-info` with the token. A node that asks earlier pauses for 5 s."""
    public_id = token.reveal().partition(".")[0]  # kubernetes.io, "Authenticating with Bootstrap Tokens"
    signature = quote(f"jsonpath={{.data.jws-kubeconfig-{public_id}}}")
    return Wait(
        title="wait until the join token is signed",
        until=f"kubectl wait configmap/cluster-info -n kube-public --for={signature} --timeout=20s {ADMIN.flags} >/dev/null",
        timeout=60.0,
        diagnose=WHY,
        hint="sloth status",
    )


def revoke_join_tokens() -> Script[None]:
    """Delete every bootstrap token, and the Secret with which joining control planes share certificates."""
    kind = "-n kube-system --field-selector type=bootstrap.kubernetes.io/token"
    yield Do(
        title="revoke join tokens",
        run=f"kubectl delete secrets {kind} {QUICK} >/dev/null && "
        f"kubectl delete secret kubeadm-certs -n kube-system --ignore-not-found {QUICK} >/dev/null",
        hint="kubeadm token list",
    )


def _parse_join_info(node: Node, command: str, certificates: str) -> JoinInfo:
    found = _JOIN_COMMAND.search(command)
    key = _CERTIFICATE_KEY.search(certificates)
    if not found or (certificates and not key):
        raise KubernetesError(
            "kubeadm/no-join-token",
            f"kubeadm on {node.name} returned no usable join token",
            where=node.name,
            hint=f"sloth ssh {node.name} -- kubeadm token list",
        )
    return JoinInfo(token=Secret(found[1]), ca_hash=found[2], certificate_key=Secret(key[1]) if key else None)


def join(node: Node, cluster: Cluster, info: JoinInfo) -> Script[None]:
    """Join this node to the cluster. An interrupted join is continued or, if that fails, undone and repeated."""
    seen = yield from read_join_progress()
    if "member" in seen:
        yield _start_joined_node(node)
        return
    if "left" not in seen:
        error = taken_port(node, seen)
        if error:
            raise error
        yield from run_and_diagnose([*_join_steps(node, cluster, info), member("joined")], node.name)
        return
    unfinished = "started" in seen and f"attempt {info.ca_hash}" in seen
    if (unfinished and (yield from _continue(node, cluster, info))) or (yield from run_step(_check_join_complete(node))).ok:
        yield member("joined")
        return
    yield from refuse_reset_if_slow(node)
    yield from run_and_diagnose(
        [_wait_until_not_ready(node), undo_init_or_join(node, cluster), *_join_steps(node, cluster, info), member("joined")],
        node.name,
    )


def _continue(node: Node, cluster: Cluster, info: JoinInfo) -> Script[bool]:
    """Run `kubeadm join` again on a partly joined node. Returns False if the join fails. Raises TooSlow.

    Left out are the checks that refuse a half-joined node, and the start of a kubelet that has its certificate. The other phases
    keep what they find: certificates, manifests and the etcd member.
    """
    if node.is_control_plane and (yield from run_step(_check_etcd_member_removed(node, cluster))).out == "removed":
        return False
    skip = f" --skip-phases=preflight,check-etcd$([ ! -s {_KUBELET_CERTIFICATE} ] || echo ,kubelet-start)"
    registered = Wait(
        title="wait until the node is registered", until=f"kubectl get node {node.name} {AS_KUBELET} >/dev/null", hint="sloth up"
    )
    try:
        yield from run_and_diagnose(
            [*_join_steps(node, cluster, info, title="continue kubeadm join", flags=skip), registered], node.name
        )
    except TooSlow:
        raise
    except StepError:
        return False
    return True


def _check_etcd_member_removed(node: Node, cluster: Cluster) -> Ask:
    """Return a step that prints `removed` if the node has data of a removed etcd member. etcd cannot start with such data."""
    others = [each.mesh_address for each in cluster.control_plane if each.name != node.name]
    return Ask(
        title="check whether the etcd member was removed",
        run=f"test -e /var/lib/etcd/member && "
        f"listed=$(etcdctl member list {ETCD.flags(*others)}) && "
        f"case $listed in *' {ETCD.peer(node.mesh_address)},'*) ;; *) echo removed ;; esac",
        check=False,
    )


def _join_steps(node: Node, cluster: Cluster, info: JoinInfo, *, title: str = "kubeadm join", flags: str = "") -> list[Step]:
    return [
        Wait(
            title="wait for the Kubernetes API",
            # This node cannot see that the control plane is starved, so its request is patient from the start.
            until=f'[ "$(curl -sk -m 30 https://{BALANCER}/readyz)" = ok ]',
            diagnose="systemctl --no-pager status sloth-api-balancer; journalctl -u sloth-api-balancer -n 20 --no-pager -o cat",
            hint="sloth status",
        ),
        *(encryption.files(cluster) if node.is_control_plane else []),
        *([] if node.is_control_plane else [_CREATE_MANIFEST_FOLDER]),
        Put(path=ATTEMPT_MARKER, content=f"{info.ca_hash}\n"),
        Put(path=JOIN_CONFIG, content=render_join_config(node, cluster, info), mode=0o600),
        kubeadm(
            title,
            f"kubeadm join --config {JOIN_CONFIG}{flags}",
            before=f"trap 'rm -f {JOIN_CONFIG}; exit 143' TERM; {_render_kubelet_restart(node)}",
            after=f"{_END_NUDGE}[ $code = 0 ] || rm -f {JOIN_CONFIG}; ",
        ),
        Do(title="delete the join secrets", unless=f"! [ -e {JOIN_CONFIG} ]", run=f"rm -f {JOIN_CONFIG}"),
    ]


def _render_kubelet_restart(node: Node) -> str:
    # The kubelet of a control-plane node tries to register with its own API server long before that one runs, and then
    # waits up to seven seconds between tries. Restarted when the API server is ready, it tries at once.
    if not node.is_control_plane:
        return "nudge=''; "
    # On a starved machine a try can cost more than the pause, so the pause grows.
    pause = "sleep 0.5; tries=$((tries + 1)); [ $tries -lt 120 ] || sleep 5"
    ask_again = f"kubectl get node {node.name} {AS_KUBELET} >/dev/null 2>&1 || systemctl restart kubelet"
    return f"(tries=0; until {OWN_API_ANSWERS}; do {pause}; done; {ask_again}) & nudge=$!; "


def _check_join_complete(node: Node) -> Ask:
    """Return a step that checks whether an interrupted join completed: the node is Ready, and any API server on it responds."""
    api = f" && {API_ANSWERS_EVENTUALLY}" if node.is_control_plane else ""
    return Ask(
        title="check whether the membership works",
        run=f"test -s /etc/kubernetes/kubelet.conf && systemctl is-active -q kubelet && {_render_ready_check(node)}{api}",
        timeout=120.0,
        check=False,
    )


def _render_ready_check(node: Node) -> str:
    path = "'{.status.conditions[?(@.type==\"Ready\")].status}'"
    return f'[ "$(kubectl get node {node.name} -o jsonpath={path} {AS_KUBELET} 2>/dev/null)" = True ]'


def _wait_until_not_ready(node: Node) -> Wait:
    # kubeadm refuses to join under the name of a Ready node; a kubelet that stops is noticed after some 40 s.
    return Wait(
        title="wait until Kubernetes sees the old node as NotReady",
        until=f"systemctl stop kubelet; ! {_render_ready_check(node)}",
        every=3.0,
        timeout=120.0,
        hint=f"kubectl delete node {node.name}",
    )


def _start_joined_node(node: Node) -> Wait:
    """Return a step that starts the services of a joined node that does not work. The node's data is never changed."""
    check = OWN_API_ANSWERS if node.is_control_plane else _render_ready_check(node)
    return Wait(
        title="wait for the node to be a working member again",
        until=f"systemctl is-active -q kubelet || systemctl start kubelet; {check}",
        timeout=120.0,
        diagnose=WHY,
        hint="sloth recover",
    )
