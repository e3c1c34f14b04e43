"""Runs `kubeadm init` on the first control-plane node. An interrupted attempt is resumed."""

from __future__ import annotations

import hashlib
from dataclasses import replace

from sloth.api import (
    API_ANSWERS_EVENTUALLY,
    WHY,
    Cluster,
    Do,
    Node,
    Put,
    Script,
    Step,
    Wait,
    comes_up,
    taken_port,
)

from . import encryption, startup
from .config import render_init_config
from .failure import kubeadm, run_and_diagnose
from .layout import ATTEMPT_MARKER, CONFIG, JOINED_MARKER, OWN_API_ANSWERS, QUICK
from .reset import undo_init_or_join
from .resume import read_join_progress

# What `kubeadm init` does after the API server answers. Each is safe to repeat.
_LAST_PHASES = ("upload-config all", "mark-control-plane", "bootstrap-token", "kubelet-finalize all")


def first_server(node: Node, cluster: Cluster) -> Script[None]:
    """Create the cluster on this node.

    Skips a finished node, completes a starting control plane, and repeats other interrupted attempts.
    """
    seen = yield from read_join_progress()
    text = render_init_config(node, cluster)
    config = Put(path=CONFIG, content=text, mode=0o600)
    if "member" in seen:
        yield [_start_existing_control_plane()]
    elif "answers" in seen or (_is_starting(seen, text) and (yield from comes_up(node, _wait_for_earlier_attempt()))):
        proxy = [_run_init_phase("addon kube-proxy")] if cluster.spec.network.kube_proxy.enabled else []
        yield [config, *[_run_init_phase(phase) for phase in _LAST_PHASES], *proxy, _install_coredns(), _mark_init_complete()]
    else:
        error = None if "left" in seen else taken_port(node, seen)
        if error:
            raise error
        # Nothing of value can be lost: no node but this one was ever a member, and its API never answered.
        before: list[Step] = [undo_init_or_join(node, cluster, is_founder=True)] if "left" in seen else []
        steps = [
            *before,
            config,
            *encryption.files(cluster),
            _run_kubeadm_init(cluster, text),
            _mark_init_complete(),
            *startup.add_etcd_learners(node, cluster),
        ]
        yield from run_and_diagnose(steps, node.name)


def _is_starting(seen: list[str], text: str) -> bool:
    """Return whether to wait for an earlier attempt.

    An attempt with another spec is awaited only if its API server is slow. Otherwise the user may have corrected its failure.
    """
    same = f"attempt {_hash_config(text)}" in seen
    return "started" in seen and (same or "slow" in seen)


def _wait_for_earlier_attempt() -> Wait:
    title = "wait for the control plane of the last run"
    return Wait(title=title, until=API_ANSWERS_EVENTUALLY, timeout=240.0, diagnose=WHY, hint="sloth up")


def _hash_config(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def _run_kubeadm_init(cluster: Cluster, text: str) -> Do:
    command = f"kubeadm init --config {CONFIG} --skip-token-print --skip-certificate-key-print"
    return kubeadm(
        "kubeadm init",
        command,
        before=f"echo {_hash_config(text)} >{ATTEMPT_MARKER}; {startup.render_long_lease_patches(cluster)}",
    )


def _run_init_phase(name: str) -> Do:
    return Do(title=f"kubeadm init phase {name}", run=f"kubeadm init phase {name} --config {CONFIG} >/dev/null")


def _install_coredns() -> Do:
    # A second time kubeadm would migrate it, which it cannot from a version newer than its own (built from source).
    step = _run_init_phase("addon coredns")
    return replace(step, unless=f"kubectl get deployment coredns -n kube-system {QUICK} >/dev/null 2>&1")


def _mark_init_complete() -> Do:
    return member("first")


def member(how: str) -> Do:
    """Record that this node is a member, so that later runs never reset it."""
    return Do(
        title="record the membership",
        unless=f"[ -s {JOINED_MARKER} ]",
        run=f"mkdir -p {JOINED_MARKER.rpartition('/')[0]} && echo {how} >{JOINED_MARKER}.new"
        f" && sync {JOINED_MARKER}.new && mv {JOINED_MARKER}.new {JOINED_MARKER}"
        f" && rm -f {ATTEMPT_MARKER}",
    )


def _start_existing_control_plane() -> Step:
    return Wait(
        title="wait for the API server of this node",
        until=f"systemctl is-active -q kubelet || systemctl start kubelet; {OWN_API_ANSWERS}",
        timeout=120.0,
        diagnose=WHY,
        hint="journalctl -u kubelet -n 100",
    )
