"""Lists kubeadm's certificates, and renews the certificates on one control-plane node at a time.

Sources on kubernetes.io: "PKI certificates and requirements" for the list, and "Certificate Management with kubeadm" for the
renewal and the restart of the static pods.
"""

from __future__ import annotations

from dataclasses import replace

from sloth.api import EARLY_RENEWAL_DAYS, CertificateFile, Cluster, Do, Node, Script

from .layout import CONFIG, ETCD_PKI, KUBELET_PKI
from .static_pods import PODS, restart

_PKI = "/etc/kubernetes/pki"
CLIENT_AUTHORITY = f"{_PKI}/ca"
_LEAVES = {
    **{
        name: f"{_PKI}/{name}"
        for name in ("apiserver", "apiserver-kubelet-client", "apiserver-etcd-client", "front-proxy-client")
    },
    **{f"etcd {name}": f"{ETCD_PKI}/{name}" for name in ("server", "peer", "healthcheck-client")},
}
_AUTHORITIES = {"cluster CA": f"{_PKI}/ca", "front-proxy CA": f"{_PKI}/front-proxy-ca", "etcd CA": f"{ETCD_PKI}/ca"}
_KUBECONFIGS = ("admin", "controller-manager", "scheduler")
KUBELET_CLIENT = "/var/lib/kubelet/pki/kubelet-client-current.pem"
# etcd reads its certificates for each connection (etcd.io, "Transport security model"). A restart would stall its API server.
_ETCD_HAS_RELOADED = (
    "served=$(timeout 5 openssl s_client -connect 127.0.0.1:2379 </dev/null | openssl x509) && "
    f'[ "$served" = "$(openssl x509 -in {ETCD_PKI}/server.crt)" ]'
)


def files() -> list[CertificateFile]:
    """List all certificate files. super-admin.conf exists only on the first node and may have been deleted."""
    leaves = [CertificateFile(name=name, path=f"{file}.crt") for name, file in _LEAVES.items()]
    signers = [CertificateFile(name=name, path=f"{file}.crt", authority=True) for name, file in _AUTHORITIES.items()]
    configs = [
        CertificateFile(name=f"{name}.conf", path=f"/etc/kubernetes/{name}.conf", kubeconfig=True) for name in _KUBECONFIGS
    ]
    rare = CertificateFile(name="super-admin.conf", path="/etc/kubernetes/super-admin.conf", kubeconfig=True, optional=True)
    kubelet = CertificateFile(name="kubelet client", path=KUBELET_CLIENT, control_plane=False)  # renewed by the kubelet itself
    serving = CertificateFile(
        name="kubelet server", path=f"{KUBELET_PKI}/kubelet-signed.crt", control_plane=False, renewable=True, optional=True
    )
    found = [*leaves, *configs, rare, kubelet, serving, *signers]
    return [replace(file, renewal_days=EARLY_RENEWAL_DAYS) for file in found]


def renew(node: Node, cluster: Cluster) -> Script[None]:
    """Renew all certificates except the CAs. Then restart the components one by one, and wait until each is Ready."""
    yield [
        Do(
            title="renew certificates",
            run=f"kubeadm certs renew all --config {CONFIG} >/dev/null",
            timeout=120.0,
            hint="kubeadm certs check-expiration",
        ),
        *(step for pod in PODS for step in restart(pod, node, unless=_ETCD_HAS_RELOADED if pod == "etcd" else "")),
        Do(
            title="update the configuration for joining nodes",
            # After an expiry, the other members of etcd may still be down.
            run=f"timeout 30 kubeadm init phase upload-config kubeadm --config {CONFIG} >/dev/null 2>&1 || true",
        ),
    ]
