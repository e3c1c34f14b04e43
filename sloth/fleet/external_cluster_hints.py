"""Chooses error hints for clusters that sloth did not create.

The usual hints `sloth status` and `sloth kubeconfig` need a state, so they cannot help with such clusters.
"""

from __future__ import annotations

from sloth.errors import SlothError
from sloth.fleet.cluster_sources import ClusterInfo

_NETWORK = "check that the cluster runs, and that this machine reaches its address"
_SERVER = "try again; if it keeps failing, tell whoever runs this cluster's control plane"
_HINTS = {
    "fleet/timeout": _NETWORK,
    "kube/certificate": "get a new kubeconfig from whoever runs this cluster",
    "kube/not-synced": _NETWORK,
    "kube/server": _SERVER,
    "kube/unauthorized": "renew the credentials with the tool that issued them, such as your cloud's command",
    "kube/unreachable": _NETWORK,
    "kube/watch-broken": _NETWORK,
    "kubernetes/not-ready": _SERVER,
}


def choose_hint(error: SlothError, cluster: ClusterInfo) -> str:
    """Return the error's hint, or one that works for this cluster."""
    return error.hint if cluster.source == "record" else _HINTS.get(error.code, error.hint)
