"""Restarts the control plane's static pods, and waits for them. docs/decisions/0054-static-pods.md has the reasons."""

from __future__ import annotations

from sloth.api import WHY, Cluster, Do, Node, Step, Wait

from .kubelet import tolerate_pending_csr
from .layout import ADMIN
from .text import text

_MANIFESTS = "/etc/kubernetes/manifests"
# Static pod -> name of its process (15 characters at most), what only its command line has, and a condition: it works.
_PROCESSES = {
    "etcd": ("etcd", "--data-dir=/var/lib/etcd", "curl -sf -m 2 http://127.0.0.1:2381/readyz >/dev/null"),
    "kube-apiserver": ("kube-apiserver", "--etcd-servers=https://127.0.0.1", ADMIN.own_api_answers),
    "kube-controller-manager": (
        "kube-controller",
        "--kubeconfig=/etc/kubernetes/controller-manager.conf",
        "curl -skf -m 2 https://127.0.0.1:10257/healthz >/dev/null",
    ),
    "kube-scheduler": (
        "kube-scheduler",
        "--kubeconfig=/etc/kubernetes/scheduler.conf",
        "curl -skf -m 2 https://127.0.0.1:10259/healthz >/dev/null",
    ),
}
PODS = tuple(_PROCESSES)


def restart(pod: str, node: Node, *, unless: str = "") -> list[Step]:
    """Restart the pod's container, or else replace the pod, and wait until it works.

    `unless`: a shell condition under which a component that works needs no restart.
    """
    wait = running(pod, node)
    manifest = f"{_MANIFESTS}/{pod}.yaml"
    stop = text("stop-container.sh", POD=pod, NODE=node.name, MANIFEST=manifest, LOGS="/var/log/pods", GRACE="30")
    return [
        Do(
            title=f"restart {pod}",
            unless=unless and f"{unless} && {wait.until}",
            run=f"(\n{stop}) || (\n{text('restart-pod.sh', POD=pod)})",
            hint=f"sloth ssh {node.name} -- {WHY}",
        ),
        wait,
    ]


def running(pod: str, node: Node) -> Wait:
    """Wait until the static pod's process is healthy and newer than the pod's manifest.

    The check does not use the API, where a static pod's status is up to a minute old and is not updated while the kubelet cannot
    log in.
    """
    name, mark, healthy = _PROCESSES[pod]
    return Wait(
        title=f"wait until {pod} works again",
        until=f"(\n{text('young-process.sh', NAME=name, MARK=mark, MANIFEST=f'{_MANIFESTS}/{pod}.yaml')}) && {healthy}",
        timeout=180.0,
        every=0.5,
        diagnose=WHY,
        hint=f"sloth ssh {node.name} -- {WHY}",
    )


def render_fast_pod_restart(command: str) -> str:
    """Return shell code that runs `command` to replace manifests, and starts the new pods without the kubelet's delays.

    An earlier step must have shown that the kubelet survives a restart, because only a running kubelet starts the new pods.
    """
    # Without etcd the API server hangs, and a new kubelet starts no pod for two minutes.
    processes = " ".join(f"{pod}={name}" for pod, (name, _, _) in _PROCESSES.items() if pod != "etcd")
    return f"(\n{text('hurry-kubelet.sh', COMMAND=command, MANIFESTS=_MANIFESTS, PROCESSES=processes)})"


def wait_for_mirror_pods(node: Node, cluster: Cluster) -> Wait:
    """Wait until the API shows the node's current static pods.

    A kubelet of another version may hash the same manifests differently and replace all static pods, while the old pods still
    appear Ready.
    """
    names = " ".join(f"{pod}-{node.name}" for pod in PODS)
    current = f"(\n{text('mirrors-current.sh', NAMES=names, QUICK=ADMIN.quick)})"
    return Wait(
        title="wait until the new kubelet runs the control plane",
        until=f"{ADMIN.own_api_answers} && {tolerate_pending_csr(current, node, cluster)}",
        timeout=300.0,
        every=1.0,
        diagnose=WHY,
        hint=f"sloth ssh {node.name} -- {WHY}",
    )
