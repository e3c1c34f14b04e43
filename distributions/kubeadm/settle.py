"""Finishes `up`: applies labels and taints, configures CoreDNS, and waits for kube-proxy, CoreDNS and every node."""

from __future__ import annotations

from dataclasses import replace

from sloth.api import Settling

from .layout import ADMIN

SETTLING = Settling(
    admin=ADMIN,
    rollouts=("daemonset/kube-proxy", "deployment/coredns"),
    dns="coredns",
    static_pods=True,
    excludes_control_plane=True,
)
WITHOUT_KUBE_PROXY = replace(SETTLING, rollouts=("deployment/coredns",))
