"""Detects what an interrupted `kubeadm init` or `kubeadm join` has left on a node."""

from __future__ import annotations

from sloth.api import API_STATE, CONTROL_PLANE_PORTS, Ask, Do, Script, listeners, run_step, run_steps

from .layout import ATTEMPT_MARKER, JOINED_MARKER

_STARTED = "[ -s /var/lib/kubelet/config.yaml ]"  # kubeadm writes it after certificates and manifests


def read_join_progress() -> Script[list[str]]:
    """Return how far `kubeadm init` or `kubeadm join` got on the node, as a list of the following markers.

    `member`; `answers` or `slow` (its API server); `left` (incomplete data); `started` (kubeadm got as far as the kubelet);
    `attempt ID` (of an unfinished init or join); `port N NAME`.
    """
    seen = (yield from run_step(_probe_join_progress())).out.splitlines()
    if "member" in seen or "left" not in seen:
        return seen
    # The kubeadm of a killed run may still be at work. A batch with a change waits for it, and then the state is another one.
    start = Do(
        title="start the kubelet",
        unless=f"! {_STARTED} || systemctl is-active -q kubelet",
        run="systemctl start kubelet",
        hint="journalctl -u kubelet -n 100",
    )
    return (yield from run_steps([start, _probe_join_progress()]))[1].out.splitlines()


def _probe_join_progress() -> Ask:
    return Ask(
        title="read the node's state",
        run=f"test -s {JOINED_MARKER} && echo member; "
        f"{API_STATE}; "
        "ls -d /etc/kubernetes/manifests/*.yaml /etc/kubernetes/pki/ca.* /etc/kubernetes/*.conf /var/lib/etcd/member "
        "/var/lib/kubelet/config.yaml 2>/dev/null | grep -q . && echo left; "
        f"{_STARTED} && echo started; "
        f'[ -s {ATTEMPT_MARKER} ] && echo "attempt $(cat {ATTEMPT_MARKER})"; '
        f"{listeners(CONTROL_PLANE_PORTS)}",
        check=False,
        expected="",
    )
