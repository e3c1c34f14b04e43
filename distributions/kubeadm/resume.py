"""What an interrupted `kubeadm init` or `kubeadm join` has left on a node, and whether the next run can continue it."""

from __future__ import annotations

from typing import cast

from sloth.api import API_PORT, CONTROL_PLANE_PORTS, Ask, Do, Node, Result, Script, TooSlow, listeners, with_larger_factor

from .layout import CONFIG, JOINING, MEMBER

_READYZ = f"https://127.0.0.1:{API_PORT}/readyz"
_CURL_TIMEOUT = 28  # curl(1), exit codes
_STARTED = "[ -s /var/lib/kubelet/config.yaml ]"  # kubeadm writes it after certificates and manifests
# A shell condition for decisions that may end in a reset: an answer that takes long is an answer.
API_ANSWERS_EVENTUALLY = f'[ "$(curl -sk -m 60 {_READYZ})" = ok ]'


def read_state() -> Script[list[str]]:
    """The node's state, one word or pair in each line.

    `member`; `answers` or `slow` (its API server); `left` (incomplete data); `started` (kubeadm got as far as the kubelet);
    `config SHA256` (of the last init); `joining CA-HASH` (of an unfinished join); `port N NAME`.
    """
    seen = cast(Result, (yield _look())).out.splitlines()
    if "member" in seen or "left" not in seen:
        return seen
    # The kubeadm of a killed run may still be at work. A batch with a change waits for it, and then the state is another one.
    start = Do(
        title="start the kubelet",
        unless=f"! {_STARTED} || systemctl is-active -q kubelet",
        run="systemctl start kubelet",
        hint="journalctl -u kubelet -n 100",
    )
    return cast(list[Result], (yield [start, _look()]))[1].out.splitlines()


def refuse_reset_if_slow(node: Node) -> Script[None]:
    """Raise TooSlow if the node's API server listens and stays silent: it may be about to come up.

    One without etcd is not taken for slow: within the minute it says that it is not ready, or exits.
    """
    ask = Ask(title="check whether the API server is slow", run=f"curl -sk -m 60 {_READYZ}", check=False, timeout=90.0)
    if cast(Result, (yield ask)).exit in (_CURL_TIMEOUT, 124):
        raise TooSlow(
            "step/timed-out",
            f"{node.name}: the machine is too slow: its API server runs, but does not answer in time",
            detail=f"{_READYZ} accepts connections and times out; the node was left as it is",
            where=node.name,
            hint=with_larger_factor("sloth up"),
        )


def _look() -> Ask:
    return Ask(
        title="read the node's state",
        run=f"test -s {MEMBER} && echo member; "
        f'said=$(curl -sk -m 2 {_READYZ}); [ $? != {_CURL_TIMEOUT} ] || echo slow; [ "$said" != ok ] || echo answers; '
        "ls -d /etc/kubernetes/manifests/*.yaml /etc/kubernetes/pki /etc/kubernetes/*.conf /var/lib/etcd/member "
        "/var/lib/kubelet/config.yaml 2>/dev/null | grep -q . && echo left; "
        f"{_STARTED} && echo started; "
        f'[ -s {CONFIG} ] && echo "config $(sha256sum <{CONFIG} | cut -c1-64)"; '
        f'[ -s {JOINING} ] && echo "joining $(cat {JOINING})"; '
        f"{listeners(CONTROL_PLANE_PORTS)}",
        check=False,
        expected="",
    )
