"""Replaces the expired or lost client certificate of a kubelet. The new key stays on the node.

The kubelet reads the certificate and the key from one file (kubernetes.io, "Configure Certificate Rotation for the Kubelet").
"""

from __future__ import annotations

from shlex import quote

from sloth.api import WHY, Do, Node, Step

from .certs import KUBELET_CLIENT
from .layout import KUBELET_PKI
from .serving import sign_kubelet_key

_KEY = f"{KUBELET_PKI}/.sloth-client.key"
_DAYS = 365  # as the controller manager signs, which takes over again


def public_key() -> Do:
    create = f"openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out {_KEY}"
    return Do(title="create a key for the kubelet", run=f"(umask 077 && {create} && openssl pkey -in {_KEY} -pubout)")


def sign_client_certificate(node: Node, key: str) -> Do:
    return sign_kubelet_key(node, key, ["extendedKeyUsage=clientAuth"], _DAYS)


def install_client_certificate(node: Node, certificate: str) -> list[Step]:
    commands = [
        "umask 077",
        f"new={KUBELET_PKI}/kubelet-client-$(date -u +%Y-%m-%d-%H-%M-%S).pem",
        f'{{ printf "%s\\n" {quote(certificate)} && cat {_KEY}; }} >"$new"',
        'sync "$new"',
        f'ln -sfn "$new" {KUBELET_CLIENT}',
        f"rm {_KEY}",
        "systemctl restart kubelet",
    ]
    run = f"({' && '.join(commands)})"
    return [Do(title="install the kubelet's client certificate", run=run, hint=f"sloth ssh {node.name} -- {WHY}")]
