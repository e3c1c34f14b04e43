"""Renders the scripts that access a PVC by mounting it, for volumes on a cloud disk, Longhorn or NFS."""

from __future__ import annotations

from sloth.backup.scripts import render_template

# The usual path comes last: on a host with Docker, it belongs to another containerd.
_CONTAINERD_CONFIGS = "/var/lib/rancher/*/agent/etc/containerd/config.toml /etc/sloth/containerd.toml /etc/containerd/config.toml"


def render_mount_script(kubectl: str) -> str:
    """Return the script that a control-plane node runs to have a PVC mounted."""
    return render_template("mount_claim.sh", KUBECTL=kubectl, CONFIGS=_CONTAINERD_CONFIGS)
