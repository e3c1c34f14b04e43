"""Defines the mesh's interface name and file paths on the nodes. `templates/mesh/sloth-mesh` knows both layouts."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.model.saved_cluster_state import Record


@dataclass(frozen=True, kw_only=True)
class Layout:
    """The name of the mesh interface, and the directory of its files."""

    interface: str
    folder: str

    @property
    def peers(self) -> str:
        return f"{self.folder}/peers.d"

    @property
    def incoming(self) -> str:
        return f"{self.folder}/peers.incoming"

    @property
    def settings(self) -> str:
        return f"{self.folder}/sloth-mesh.env"

    @property
    def private_key(self) -> str:
        return f"{self.folder}/private.key"

    @property
    def public_key(self) -> str:
        return f"{self.folder}/public.key"

    def peer(self, name: str) -> str:
        return f"{self.peers}/{name}.conf"


# Below /etc/wireguard, because Ubuntu's AppArmor profile lets `wg` use no other folder.
OWN = Layout(interface="sloth0", folder="/etc/wireguard/sloth")
# Of clusters that were created before sloth had names of its own. A host's VPN cannot live beside it.
SHARED = Layout(interface="wg0", folder="/etc/wireguard")


def layout_of(record: Record) -> Layout:
    return OWN if record.mesh_interface == OWN.interface else SHARED
