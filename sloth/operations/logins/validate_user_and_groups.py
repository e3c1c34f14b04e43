"""Validates the user, the groups and the lifetime of a login before the cluster is contacted."""

from __future__ import annotations

import secrets
from collections.abc import Sequence
from dataclasses import dataclass

from sloth.errors import UsageError
from sloth.model.spec import RESERVED_PREFIXES, OidcSpec

DEFAULT_TTL = 8 * 3600  # seconds
_NAME_BYTES = 64  # of a common name or an organization (RFC 5280, appendix A)
_MAX_GROUPS = 32
# Besides Kubernetes' own: the prefixes and users to which kubeadm, K3s and RKE2 give rights.
_COMPONENT_PREFIXES = ("k3s:", "rke2:")
_COMPONENTS = (
    "kubernetes-admin", "kubernetes-super-admin", "kube-apiserver", "kube-apiserver-kubelet-client", "front-proxy-client",
    "k3s-cloud-controller-manager", "rke2-cloud-controller-manager",
)  # fmt: skip


@dataclass(frozen=True, kw_only=True)
class Login:
    """The user, the groups and the lifetime of a requested client certificate."""

    user: str
    groups: tuple[str, ...]
    seconds: int


def validate_login(user: str | None, groups: Sequence[str], ttl: float, oidc: OidcSpec | None) -> Login:
    """Validate the names and return the login.

    A login with only groups gets a random user name, so that audit logs can tell it from other logins. Raises UsageError.
    """
    unique = tuple(dict.fromkeys(groups))
    if len(unique) > _MAX_GROUPS:
        raise _invalid_name_error(f"a login can have at most {_MAX_GROUPS} groups, not {len(unique)}")
    for group in unique:
        _check_name("group", group, oidc.groups_prefix if oidc else "")
    if user is None:
        user = f"{unique[0].encode()[:50].decode(errors='ignore')}-{secrets.token_hex(3)}"
    _check_name("user", user, oidc.username_prefix if oidc else "")
    return Login(user=user, groups=unique, seconds=int(ttl))


def _check_name(kind: str, name: str, provider_prefix: str) -> None:
    if not name or name != name.strip() or not name.isprintable() or len(name.encode()) > _NAME_BYTES:
        rule = f"rule: 1 to {_NAME_BYTES} bytes of printable characters, without spaces at the ends"
        raise _invalid_name_error(f"{name[:80]!r} cannot be the name of a {kind}", rule)
    if name.startswith((*RESERVED_PREFIXES, *_COMPONENT_PREFIXES)) or name in _COMPONENTS:
        reason = "it belongs to Kubernetes or sloth, and its permissions could not be taken away from this login alone"
        raise _invalid_name_error(f"the {kind} {name} is reserved", reason)
    if provider_prefix and name.startswith(provider_prefix):
        raise _invalid_name_error(
            f"the {kind} {name} is reserved", f"only the OIDC provider hands out names with {provider_prefix}"
        )
    if name.startswith("group:"):
        raise _invalid_name_error(
            f"{name} cannot be the name of a {kind}", f"for that group, write --group {name.removeprefix('group:')}"
        )


def _invalid_name_error(summary: str, detail: str = "") -> UsageError:
    return UsageError("kubeconfig/name", summary, detail=detail, hint="choose a name of your own, such as `ana` or `shop`")
