"""The API for distributions that work like K3s, where a single supervisor process runs all Kubernetes components."""

from __future__ import annotations

from sloth.k3s_family.distribution import K3sFamily
from sloth.k3s_family.releases import Downloads, ListedReleases, Release
from sloth.k3s_family.render_config_files import API_FILES
from sloth.k3s_family.variant import K3sVariant

__all__ = [
    "API_FILES",
    "Downloads",
    "K3sFamily",
    "K3sVariant",
    "ListedReleases",
    "Release",
]
