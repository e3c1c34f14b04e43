"""What the addon `autoscaler` and `sloth autoscaler serve` agree on: the address, and the certificates of both ends."""

from __future__ import annotations

from sloth.model.secret import MASK
from sloth.model.spec import AddonSpec, ClusterSpec

NAME = "autoscaler"
SERVICE = "sloth.autoscaler.svc:8086"


def wish_of(spec: ClusterSpec) -> AddonSpec | None:
    """The addon's entry in the spec, switched on or off."""
    return next((wish for wish in spec.addons if wish.name == NAME), None)


def address(wish: AddonSpec | None) -> str:
    """`HOST:PORT` at which cluster-autoscaler calls sloth."""
    return str((wish and wish.values.get("address")) or SERVICE)


def purpose(wish: AddonSpec | None) -> str:
    """Name of the authority. Each generation has other keys."""
    return f"{NAME} {wish.values.get('generation', 1) if wish else 1}"


def connection(wish: AddonSpec, seed: str) -> dict[str, str]:
    """`${cluster.autoscaler.NAME}` in its manifests, masked without the cluster's `seed`. Other addons get nothing."""
    if wish.name != NAME:
        return {}
    from sloth.certificates.derived import identity

    own = identity(seed, purpose(wish)) if seed else None
    return {
        "autoscaler.address": address(wish),
        "autoscaler.authority": own.authority if own else MASK,
        "autoscaler.certificate": own.certificate if own else MASK,
        "autoscaler.key": own.key.reveal() if own else MASK,
    }
