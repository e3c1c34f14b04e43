"""A difference from the spec in `sloth status --drift`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

Layer = Literal["machines", "mesh", "host", "kubernetes", "addons", "manifests"]


@dataclass(frozen=True, kw_only=True)
class Drifted:
    """A difference between the cluster and the spec, or the manifests in Git.

    The field `what` is the fix that `sloth up` or `sloth reconcile` would apply, and `detail` is the difference, if known.
    """

    layer: Layer
    node: str  # "" = the whole cluster
    what: str
    detail: str = ""
    unread: bool = False  # it could not be compared: the node does not answer


def describe_unknown_digest(layer: Layer, node: str, subject: str) -> Drifted:
    """Report something as not compared, because neither sloth.lock nor the state pins its artifact."""
    what = f"not compared: no digest is pinned for {subject}"
    return Drifted(layer=layer, node=node, what=what, detail="`sloth up` stores the digests in the state", unread=True)
