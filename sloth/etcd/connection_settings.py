"""Describes how to reach a distribution's etcd: its paths, ports and certificates."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.timeout_factor import SHELL_FACTOR

SNAPSHOTS = "/var/lib/sloth/snapshots"  # on control-plane nodes, 0700: what sloth saved there before it took a member out

# `EtcdAccess.words` of a member that is a static pod: of its last two tries, for the newest may have only just begun. Where pods
# log: KubeletConfiguration, `podLogsDir`, its default.
POD_WORDS = "ls -tr /var/log/pods/kube-system_etcd-*/etcd/*.log | tail -n 2 | xargs -r tail -q -n 40"


@dataclass(frozen=True, kw_only=True)
class EtcdAccess:
    """The paths and ports of etcd on a control-plane node.

    Members listen on their node's mesh address, so each member can query all other members. `etcdctl` and `etcdutl` are in root's
    PATH. A distribution that does not include these tools must install them.
    """

    cacert: str  # PEM: who signed the members' certificates
    cert: str  # PEM: a client certificate that etcd takes
    key: str
    data_dir: str  # holds `member/`
    client_port: int = 2379
    peer_port: int = 2380
    unit: str = "kubelet"  # systemd unit that runs the member: its journal says why it does not
    words: str = ""  # shell text that prints the last lines of the member itself; "" = they are in the unit's journal
    stops_with_node: bool = False  # whether deleting a Node stops its member, even if the member has not been removed yet

    def client(self, address: str) -> str:
        """Client URL of the member at that mesh address."""
        return f"https://{address}:{self.client_port}"

    def peer(self, address: str) -> str:
        """Peer URL of the member at that mesh address."""
        return f"https://{address}:{self.peer_port}"

    @property
    def last_words(self) -> str:
        """A read-only shell command that prints the member's last log lines, newest last."""
        return self.words or f"journalctl -u {self.unit} -n 60 -o cat --no-pager"

    def flags(self, *addresses: str, seconds: int = 8) -> str:
        """Return the `etcdctl` flags that reach the members at these mesh addresses.

        The connection timeout is 2 s, and the command timeout is `seconds` (unset if 0).
        """
        endpoints = ",".join(self.client(address) for address in addresses)
        return f"--endpoints={endpoints} {self.credentials(seconds=seconds)}"

    def credentials(self, *, seconds: int = 8, indirect: bool = False) -> str:
        """Return the `etcdctl` flags for certificates and timeouts, without endpoints.

        Set `indirect` for use in `xargs` or a script, where the step does not scale the timeouts.
        """
        dial, command = (f"$(({each} * {SHELL_FACTOR}))" if indirect else each for each in (2, seconds))
        limit = f" --command-timeout={command}s" if seconds else ""
        return f"--cacert {self.cacert} --cert {self.cert} --key {self.key} --dial-timeout={dial}s{limit}"


def map_member_addresses(cluster: Cluster) -> dict[str, str]:
    """Map the mesh address of every current, planned and former control-plane node, which may be a member, to its name."""
    leases = (*cluster.plan.leases, *cluster.plan.remove, *cluster.record.leases)
    return {lease.mesh_address: lease.name for lease in leases if lease.role == "control-plane"}
