"""Defines the paths of a node's containerd: the default paths, or separate paths if the host has a containerd for Docker."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.api import Artifact, Cluster, Node

_PROGRAMS = ("containerd", "containerd-shim-runc-v2", "ctr")


@dataclass(frozen=True, kw_only=True)
class ContainerdLayout:
    """Names of containerd's unit and folders."""

    unit: str
    programs: str
    config: str

    @property
    def root(self) -> str:
        return f"/var/lib/{self.unit}"

    @property
    def state(self) -> str:
        return f"/run/{self.unit}"

    @property
    def socket(self) -> str:
        return f"{self.state}/containerd.sock"

    def placed(self, artifact: Artifact) -> Artifact:
        """Move a containerd binary to this layout's directory, so that it does not hide the host's binary in PATH."""
        return replace(artifact, path=f"{self.programs}/{artifact.name}") if artifact.name in _PROGRAMS else artifact


USUAL = ContainerdLayout(unit="containerd", programs="/usr/local/bin", config="/etc/containerd/config.toml")
BESIDE = ContainerdLayout(
    unit="sloth-containerd", programs="/usr/local/lib/sloth/containerd", config="/etc/sloth/containerd.toml"
)
# Shell text for the socket and the unit of either, for scripts that do not know their node.
SOCKET = f"$([ -e {BESIDE.config} ] && echo {BESIDE.socket} || echo {USUAL.socket})"
UNIT = f"$([ -e {BESIDE.config} ] && echo {BESIDE.unit} || echo {USUAL.unit})"


def get_containerd_layout(node: Node, cluster: Cluster) -> ContainerdLayout:
    return BESIDE if cluster.fact(node.name).get("host.containerd") else USUAL
