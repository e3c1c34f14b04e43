"""Replaces kubeadm's three certificate authorities in stages (sloth.certificates.ca_rotation_stages).

Order and reasons: kubernetes.io, "Manual Rotation of CA Certificates". kubeadm signs with the first certificate in ca.crt and
writes only that one into kubeconfigs: kubernetes/kubernetes, cmd/kubeadm/app/util/pkiutil and phases/certs/renewal. The
controller manager's signer does not accept a bundle, so it gets a separate file: the same document, step 2. A node's own request
for its kubelet's certificate is approved automatically: kubernetes.io, "TLS bootstrapping", "Approval".
"""

from __future__ import annotations

import json

from sloth.api import (
    WHY,
    Ask,
    Cluster,
    Do,
    Node,
    Put,
    Retry,
    Rotation,
    Script,
    Step,
    published,
    restart_workloads,
    run_step,
)

from .config import render_init_config
from .kubelet import restart_kubelet, wait_for_kubelet
from .layout import ADMIN, CONFIG, PATCHES, QUICK
from .static_pods import PODS, restart
from .text import text

_PKI = "/etc/kubernetes/pki"
# An authority -> its files, without endings.
_NAMES = {"kubernetes": f"{_PKI}/ca", "front-proxy": f"{_PKI}/front-proxy-ca", "etcd": f"{_PKI}/etcd/ca"}
PATHS = {name: f"{file}.crt" for name, file in _NAMES.items()}
_SIGNER = f"{_PKI}/sloth-signer.crt"
_PATCH = f"{PATCHES}/kube-controller-manager2+json.json"
_STAGE_MARKER = "/etc/sloth/kubeadm/authorities"


def has(node: Node, rotation: Rotation) -> Script[bool]:
    ask = Ask(title="read the node's CAs", run=f"cat {_STAGE_MARKER} 2>/dev/null", check=False)
    return (yield from run_step(ask)).out.strip() == rotation.mark


def apply(node: Node, cluster: Cluster, rotation: Rotation) -> Script[None]:
    """Apply the stage to this node, or continue an interrupted attempt."""
    if rotation.stage == "nodes":
        steps = _renew_kubelet_certificate(node, cluster)
    elif node.is_control_plane:
        steps = _control_plane_steps(node, cluster, rotation)
    else:
        steps = [_write_ca_bundle("kubernetes", rotation), _update_kubeconfigs(), *restart_kubelet(node, cluster)]
    yield [*steps, Put(path=_STAGE_MARKER, content=f"{rotation.mark}\n")]


def publish_cas(server: Node, cluster: Cluster, rotation: Rotation) -> Script[None]:
    """Publish the CAs in Kubernetes, and restart the workloads before they need the new CAs."""
    if rotation.stage not in ("trust", "drop"):
        return
    steps: list[Step] = [published(rotation.authorities["kubernetes"], rotation, ADMIN), _update_cluster_info()]
    if rotation.stage == "trust":
        steps.append(restart_workloads(rotation, ADMIN))
    yield steps


def _write_ca_bundle(name: str, rotation: Rotation) -> Put:
    return Put(path=PATHS[name], content=rotation.trusted(name))


def _control_plane_steps(node: Node, cluster: Cluster, rotation: Rotation) -> list[Step]:
    last = rotation.stage == "drop"
    config = Put(path=CONFIG, content=render_init_config(node, cluster), mode=0o600)
    steps: list[Step] = [config, *(_write_ca_bundle(name, rotation) for name in _NAMES)]
    if rotation.stage == "leaves":
        keys = {name: f"{file}.key" for name, file in _NAMES.items()}
        steps += [Put(path=path, content=rotation.authorities[name].key, mode=0o600) for name, path in keys.items()]
        steps.append(_renew_certificates())
    steps += [_update_kubeconfigs(), *_configure_signing(rotation), *(step for pod in PODS for step in restart(pod, node))]
    steps += restart_kubelet(node, cluster)
    return (
        [*steps, Do(title="delete the signing configuration", unless=f"! [ -e {_SIGNER} ]", run=f"rm -f {_SIGNER}")]
        if last
        else steps
    )


def _renew_certificates() -> Do:
    return Do(
        title="sign with the new CAs",
        run=f"kubeadm certs renew all --config {CONFIG} >/dev/null",
        timeout=120.0,
        hint="kubeadm certs check-expiration",
    )


def _configure_signing(rotation: Rotation) -> list[Step]:
    """Return the steps that make the controller manager sign with a separate file while ca.crt contains two certificates."""
    if rotation.stage == "drop":
        gone: Step = Do(title="sign with ca.crt again", unless=f"! [ -e {_PATCH} ]", run=f"rm -f {_PATCH}")
        return [gone, _write_controller_manifest()]
    flag = f"--cluster-signing-cert-file={_SIGNER}"
    patch = [{"op": "add", "path": "/spec/containers/0/command/-", "value": flag}]  # of two, the last one counts
    signer = Put(path=_SIGNER, content=rotation.signer("kubernetes"))
    return [signer, Put(path=_PATCH, content=json.dumps(patch)), _write_controller_manifest()]


def _write_controller_manifest() -> Do:
    return Do(
        title="write the controller manager's manifest",
        run=f"kubeadm init phase control-plane controller-manager --config {CONFIG} >/dev/null",
        hint=WHY,
    )


def _update_kubeconfigs() -> Do:
    return Do(title="update the kubeconfigs", run=f"(\n{text('trust.sh')})", hint="ls -l /etc/kubernetes")


def _renew_kubelet_certificate(node: Node, cluster: Cluster) -> list[Step]:
    return [
        Do(
            title="request a new kubelet certificate",
            run=f"(\n{text('kubelet-cert.sh', NODE=node.name)})",
            timeout=150.0,
            retry=Retry(attempts=3, delay=5.0, reason="a controller manager may not sign with the new CA yet"),
            hint="kubectl get csr",
        ),
        wait_for_kubelet(node, cluster),
    ]


def _update_cluster_info() -> Do:
    return Do(
        title="update the cluster information for joining nodes",
        run=f"(\n{text('cluster-info.sh', QUICK=QUICK)})",
        retry=Retry(attempts=3, delay=2.0, reason="the API server may have just started"),
        hint="kubectl -n kube-public get configmap cluster-info -o yaml",
    )
