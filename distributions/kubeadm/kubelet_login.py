"""Renews the expired client certificate of a kubelet, for the key that the node already has.

The kubelet reads the certificate and the key from one file (kubernetes.io, "Configure Certificate Rotation for the Kubelet").
"""

from __future__ import annotations

from shlex import quote

from sloth.api import WHY, Ask, Do, Node, Step

from .certs import KUBELET_CLIENT
from .layout import KUBELET_PKI
from .serving import sign_key

_DAYS = 365  # as the controller manager signs, which takes over again


def public_key() -> Ask:
    return Ask(title="read the kubelet's public key", run=f"openssl pkey -in {KUBELET_CLIENT} -pubout")


def sign(node: Node, key: str) -> Do:
    return sign_key(node, key, ["extendedKeyUsage=clientAuth"], _DAYS)


def install(node: Node, certificate: str) -> list[Step]:
    commands = [
        "umask 077",
        f"new={KUBELET_PKI}/kubelet-client-$(date -u +%Y-%m-%d-%H-%M-%S).pem",
        f'{{ printf "%s\\n" {quote(certificate)} && openssl pkey -in {KUBELET_CLIENT}; }} >"$new"',
        'sync "$new"',
        f'ln -sfn "$new" {KUBELET_CLIENT}',
        "systemctl restart kubelet",
    ]
    run = f"({' && '.join(commands)})"
    return [Do(title="install the kubelet's client certificate", run=run, hint=f"sloth ssh {node.name} -- {WHY}")]
