"""Certificates of the supervisor, and their renewal on one node.

Their list and renewal (`certificate rotate` while the service is stopped): docs.k3s.io "k3s certificate", docs.rke2.io
"Certificate Management"; file names: k3s-io/k3s pkg/daemons/control/deps/deps.go.
"""

from __future__ import annotations

from dataclasses import replace

from sloth.certificates.node_certificate_file_type import EARLY_RENEWAL_DAYS, CertificateFile
from sloth.k3s_family.node_membership_steps import wait_until_ready
from sloth.k3s_family.variant import K3sVariant
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Script
from sloth.node_setup.admin_kubectl_commands import WHY

_LEAVES = {
    "admin": "client-admin",
    "apiserver": "serving-kube-apiserver",
    "apiserver client": "client-kube-apiserver",
    "controller-manager": "client-controller",
    "scheduler": "client-scheduler",
    "aggregation client": "client-auth-proxy",
}
_ETCD_LEAVES = {"etcd server": "server-client", "etcd peer": "peer-server-client", "etcd client": "client"}
_AUTHORITIES = {"server CA": "server-ca", "client CA": "client-ca", "aggregation CA": "request-header-ca"}
_ETCD_AUTHORITIES = {"etcd server CA": "server-ca", "etcd peer CA": "peer-ca"}
_AGENT = {"kubelet client": "client-kubelet", "kubelet server": "serving-kubelet", "kube-proxy": "client-kube-proxy"}


def list_certificate_files(variant: K3sVariant) -> list[CertificateFile]:
    """List all certificate files: first the control-plane certificates, then the agent certificates that every node has."""
    tls, agent = f"{variant.data}/server/tls", f"{variant.data}/agent"
    leaves = [(tls, _LEAVES), (f"{tls}/etcd", _ETCD_LEAVES)]
    signers = [(tls, _AUTHORITIES), (f"{tls}/etcd", _ETCD_AUTHORITIES)]
    found = [
        *(CertificateFile(name=name, path=f"{at}/{file}.crt") for at, some in leaves for name, file in some.items()),
        *(
            CertificateFile(name=name, path=f"{at}/{file}.crt", authority=True)
            for at, some in signers
            for name, file in some.items()
        ),
        *(CertificateFile(name=name, path=f"{agent}/{file}.crt", control_plane=False) for name, file in _AGENT.items()),
    ]
    return [replace(file, renewal_days=EARLY_RENEWAL_DAYS) for file in found]


def renew_certificates(node: Node, cluster: Cluster, variant: K3sVariant) -> Script[None]:
    """Stop the service, renew the certificates and keys of all components, start it, and wait until the node works."""
    unit = variant.unit(server=node.is_control_plane)
    yield [
        Do(
            title=f"restart {unit} with new certificates",
            # Started again whatever came of it: a server must not stay down because its certificates could not be renewed.
            run=f"systemctl stop {unit}; {variant.binary} certificate rotate >/dev/null; code=$?; "
            f"systemctl start --no-block {unit}; [ $code = 0 ] || {{ {WHY} >&2; false; }}",
            timeout=180.0,
            hint=f"{variant.name} certificate check --output table",
        ),
        wait_until_ready(node, variant, title="wait until the node works with its new certificates"),
    ]
