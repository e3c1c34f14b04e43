"""A node: its permanent name and addresses, and its machine."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Any

from sloth.model.secret import Reference, Secret
from sloth.model.spec import Role

EMPTY: Mapping[str, Any] = MappingProxyType({})
CORDONED_ANNOTATION = "sloth.dev/cordoned"  # annotation: sloth has cordoned the node for a while; the value says for what
NO_BALANCERS_LABEL = "node.kubernetes.io/exclude-from-external-load-balancers"
BY_DRAIN = "sloth-drain"  # value of that label: a drain has set it, and the uncordon removes it
# cluster-autoscaler, utils/taints/taints.go. It sets this taint, and may cordon, before it asks for the deletion.
TO_BE_DELETED = "ToBeDeletedByClusterAutoscaler"


@dataclass(frozen=True, kw_only=True)
class Lease:
    """Data that permanently belongs to a node's name, kept in the record."""

    name: str  # `pool-ordinal`, or `pool-hostname` for existing hosts
    pool: str
    role: Role
    provider: str
    mesh_address: str  # IPv4 address without prefix length
    pod_cidr: str
    ordinal: int = 0  # from 1; 0 for existing hosts


@dataclass(frozen=True, kw_only=True)
class Profile:
    """Special settings for a provider's machines (for example a kubelet inside a container)."""

    kubelet: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # KubeletConfiguration fields, under the user's
    kube_proxy: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # KubeProxyConfiguration fields
    # `restrict_oom_score_adj`, `tolerate_missing_hugetlb_controller`: true
    containerd: Mapping[str, Any] = field(default_factory=lambda: EMPTY)
    ignore_preflight: tuple[str, ...] = ()  # kubeadm checks that cannot hold there
    baked: bool = False  # packages, binaries and images are already in the machine's image
    quick_start: bool = False  # for trials, where the wait matters most: docs/decisions/0028-quick-start.md
    cpu_share: int = 0  # of the processors that it shares with other nodes; 0 = it has its own
    shared_kernel: bool = False  # a container: modules are loaded outside of it


@dataclass(frozen=True, kw_only=True)
class Machine:
    """An existing machine, as reported by its provider."""

    name: str  # the node's name
    id: str  # the provider's own id
    address: str  # where SSH answers
    port: int = 22
    user: str = "root"
    private_address: str = ""  # address on `network`, for peers on the same one; of an existing host, its `privateAddress`
    network: str = ""  # id of the provider's network; equal ids reach each other's private addresses
    endpoints: tuple[str, ...] = ()  # further `HOST:PORT` at which its WireGuard may be reached
    host_key: str = ""  # the one-time public host key from user-data (`ssh-ed25519 AAAA…`); "" = must be recorded already
    running: bool = True
    start_hint: str = ""  # of a stopped machine that its provider cannot start: how the user does it
    profile: Profile = field(default_factory=Profile)
    sans: tuple[str, ...] = ()  # further addresses or names under which the API may be reached on this machine
    labels: Mapping[str, str] = field(default_factory=lambda: EMPTY)  # topology labels
    link_addresses: Mapping[str, str] = field(default_factory=lambda: EMPTY)  # linked cluster -> where that one reaches it
    provider_id: str = ""  # `spec.providerID` of its Kubernetes node; "" = none: no cloud
    jump: Machine | None = None  # the machine through which this one is reached, where it has no public address
    existing: bool = False  # a host that was there before sloth and stays: what sloth installed is removed on the way out
    outdated: str = ""  # how it differs from its pool in the spec, where only a new machine can follow
    other_user: str = ""  # tried if an existing host refuses `user`
    notes: Mapping[str, Any] = field(default_factory=lambda: EMPTY)  # JSON values that the record keeps for an existing host


@dataclass(frozen=True, kw_only=True)
class Node:
    """A node's permanent data and its machine: the input of phases and distributions."""

    lease: Lease
    machine: Machine
    labels: Mapping[str, str] = field(default_factory=lambda: EMPTY)
    taints: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        return self.lease.name

    @property
    def role(self) -> Role:
        return self.lease.role

    @property
    def mesh_address(self) -> str:
        """Address in the WireGuard mesh; Kubernetes uses only this one."""
        return self.lease.mesh_address

    @property
    def is_control_plane(self) -> bool:
        return self.lease.role == "control-plane"


@dataclass(frozen=True, kw_only=True)
class Identities:
    """The user's own SSH keys and certificates, with the settings of ssh_config(5)."""

    files: tuple[str, ...] = ()
    certificates: tuple[str, ...] = ()
    only: bool = False  # of the agent's keys, offer only those of `files`
    agent: str | None = ""  # its socket; "" = $SSH_AUTH_SOCK, None = no agent


@dataclass(frozen=True, kw_only=True)
class Login:
    """How to reach a host over SSH. Unknown host keys are always refused."""

    node: str
    address: str
    port: int = 22
    user: str = "root"
    host_keys: tuple[str, ...] = ()  # accepted public keys, `type base64`; empty = refuse
    twin_keys: tuple[str, ...] = field(default=(), compare=False)  # of nodes that have the same address in other networks
    key: Secret | None = None  # private key in OpenSSH format; None = agent or key_file
    key_file: str = ""
    first_key: Secret | None = None  # offered before all others: the cluster's, on a host that joined by an invitation
    bastion: Login | None = None
    mesh_address: str = ""  # where `relays` reach it
    relays: tuple[Login, ...] = field(default=(), compare=False)  # other nodes; the only ways if `address` is empty
    sudo: bool = False  # true when `user` is not root
    patience: float = 0.0  # seconds to go on trying a host that does not answer; 0 = as long as a machine may take to boot
    waits_once: bool = False  # fail at once if this command has waited for the host in vain, and never heard from it
    is_booting: bool = field(default=False, compare=False)  # only then a refused login is repeated
    identities: Identities = Identities()  # `files` count only without `key` and `key_file`
    other_user: str = ""  # tried if the host refuses `user`
    host_authorities: tuple[str, ...] = ()  # public keys whose host certificates for `certified_name` are accepted
    certified_name: str = ""
    revoked_keys: tuple[str, ...] = ()  # of hosts and authorities
    proxy_command: str = ""  # shell text whose standard streams lead to the host
    direct_first: bool = False  # use `bastion` or `proxy_command` only if `address` does not answer
    ignored_options: tuple[str, ...] = ()  # of the user's ssh_config, which may explain why ssh gets in and sloth does not
    unconfirmed_key: str = ""  # fingerprint of an invited host that nobody has vouched for; it gets no password
    is_stranger: bool = False  # such a host before its adoption; a rehearsal does not log in to it
    sudo_password: Reference | None = field(default=None, hash=False)  # read when sudo asks
    ask_secret: Callable[[str], str] | None = field(default=None, compare=False)  # None = nobody can answer
