"""Signs and installs the kubelet's serving certificate, which kubeadm leaves self-signed.

The signed certificate uses the same key as the self-signed certificate. A single rename therefore replaces the certificate, and
the running kubelet reloads the file (kubernetes.io, "Feature Gates", ReloadKubeletServerCertificateFile). The subject and the
usages follow the signer kubernetes.io/kubelet-serving (kubernetes.io, "Certificates and Certificate Signing Requests").
"""

from __future__ import annotations

from collections.abc import Sequence
from shlex import join, quote

from sloth.api import LIFETIME_DAYS, WHY, Ask, Cluster, Do, Node, Step

from .kubelet import has_custom_certificate
from .layout import KUBELET_PKI
from .text import text


def needs_signing(node: Node, cluster: Cluster) -> bool:
    return not has_custom_certificate(node, cluster)


def public_key() -> Ask:
    # A plan asks a host that has not joined yet: it has no key, and that is no failure.
    return Ask(title="read the kubelet's public key", run=f"openssl pkey -in {KUBELET_PKI}/kubelet.key -pubout", check=False)


def sign_serving_certificate(node: Node, key: str) -> Do:
    names = f"subjectAltName=DNS:{node.name},IP:{node.mesh_address}"
    return sign_kubelet_key(node, key, ["extendedKeyUsage=serverAuth", names], LIFETIME_DAYS)


def sign_kubelet_key(node: Node, key: str, extensions: Sequence[str], days: int) -> Do:
    """Return the step that signs the public `key` and prints a certificate for this node's kubelet."""
    script = text("sign-kubelet.sh", NODE=node.name, EXTENSIONS=join(extensions), DAYS=str(days))
    return Do(
        title=f"sign the kubelet's certificate of {node.name}",
        run=f"(key={quote(key)}\n{script})",
        hint=f"sloth ssh {node.name} -- {WHY}",
    )


def install_serving_certificate(node: Node, certificate: str) -> list[Step]:
    return [
        Do(
            title="install the kubelet's certificate",
            run=f"(certificate={quote(certificate)}\n{text('install-kubelet-cert.sh', ADDRESS=node.mesh_address)})",
            hint=f"sloth ssh {node.name} -- {WHY}",
        )
    ]
