"""A certificate file on a node."""

from __future__ import annotations

from dataclasses import dataclass

# Certificates that stay on the nodes last as long as a new CA, whose key is on the control plane's disks anyway.
LIFETIME_DAYS = 3650
RENEWAL_DAYS = 60
EARLY_RENEWAL_DAYS = 730  # for those with LIFETIME_DAYS; it also catches the one-year certificates of older clusters


@dataclass(frozen=True, kw_only=True)
class CertificateFile:
    """A certificate file on a node. Distributions list their files, and `sloth.health.certificate_expiry` reads them."""

    name: str  # what people call it: `apiserver`, `etcd/server`, `kubelet client`
    path: str
    kubeconfig: bool = False  # the certificate stands inside a kubeconfig, as `client-certificate-data`
    authority: bool = False  # signs others: renewing it needs an overlap
    control_plane: bool = True  # only on control-plane nodes; false = on every node
    renewable: bool = False  # on every node, and yet renewed without its help
    optional: bool = False  # that it is not there is no fault
    renewal_days: int = RENEWAL_DAYS  # `sloth up` renews it when fewer days are left
