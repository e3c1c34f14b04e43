"""Optional abilities of a distribution, one Protocol each, checked with `isinstance`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Protocol, runtime_checkable

from sloth.contracts.distribution import JoinInfo
from sloth.etcd.access import EtcdAccess
from sloth.model.cis import CisLayout
from sloth.model.cluster import Cluster
from sloth.model.encryption import Encryption
from sloth.model.facts import Facts
from sloth.model.join_tokens import JoinTokens
from sloth.model.node import Node
from sloth.model.secret import Secret
from sloth.model.step import Script, Step


@runtime_checkable
class HasEtcd(Protocol):
    """etcd runs on the control-plane nodes, with one member on each."""

    def etcd_access(self) -> EtcdAccess:
        """Location and access of etcd, the same on every control-plane node."""


@runtime_checkable
class ChoosesEtcd(Protocol):
    """etcd is an image of its own, so a cluster can keep its version (`3.6.8`). The probe reports `kube.etcd.image`."""

    def move_etcd(self, node: Node, cluster: Cluster, version: str) -> Sequence[Step]:
        """Restart this node's member with a version that the delivery has, and wait until it works."""


@runtime_checkable
class HasKubectl(Protocol):
    """kubectl works as administrator on control-plane nodes."""

    def kubectl(self) -> str:
        """The command with its flags, without a verb. It answers within 10 s or fails."""


@runtime_checkable
class AsksReady(Protocol):
    """API servers may refuse anonymous health checks."""

    def ask_ready(self, seconds: str) -> str:
        """Return a shell command that prints the answer of the node's own `/readyz`. `seconds` limits each request."""


@runtime_checkable
class HasContainerd(Protocol):
    """Nodes run containerd."""

    def ctr(self) -> str:
        """Its client, with flags for the socket and for the namespace of Kubernetes, without a verb."""


@runtime_checkable
class Scannable(Protocol):
    """`sloth scan` can check the CIS controls on nodes."""

    def cis_layout(self) -> CisLayout:
        """Where the files are that the controls are about."""


@runtime_checkable
class JoinsTogether(Protocol):
    """Joining control-plane nodes take turns at etcd by themselves."""

    def joins_together(self, cluster: Cluster) -> bool:
        """Whether all other nodes of this new cluster join at once, with one token."""


@runtime_checkable
class ScalesDns(Protocol):
    """The DNS servers of a new cluster can start before it is settled."""

    def scale_dns(self, server: Node, cluster: Cluster) -> Script[None]:
        """Add the DNS replicas that `settle` would add, without waiting for them."""


@runtime_checkable
class Upgrades(Protocol):
    """Nodes can be upgraded in place, one after the other."""

    def upgrade(self, node: Node, cluster: Cluster, *, first: bool) -> Script[None]:
        """Upgrade this drained member to `cluster.version`; `prepare` for that version follows at once.

        `first`: no control-plane node is completely upgraded yet. Continues an interrupted attempt and skips upgraded nodes.
        Control planes are upgraded one at a time, workers in parallel.
        """


@runtime_checkable
class Preloads(Protocol):
    """Some parts of a version must be on every node before the first one is upgraded."""

    def preload(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        """Copy what pods on all nodes need for `cluster.version`. Affects nothing that is running."""


@runtime_checkable
class SettlesUpgrade(Protocol):
    """After its upgrade, a node can look healthy to Kubernetes while its components still restart."""

    def settle_upgrade(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        """Wait on the node until Kubernetes shows its true state, which the health gate then judges."""


@runtime_checkable
class BringsComponents(Protocol):
    """Some workloads in kube-system belong to the distribution and change with its version."""

    def components(self, version: str) -> Mapping[str, Sequence[str]]:
        """Deployment or DaemonSet -> image versions that belong to that exact version (empty if unknown)."""


@runtime_checkable
class Advises(Protocol):
    """The distribution has its own warnings before an upgrade."""

    def advice(self, cluster: Cluster) -> Sequence[tuple[str, str]]:
        """Warnings for this cluster, whose `version` is the target, with what to do."""


@runtime_checkable
class BlocksUpgrades(Protocol):
    """The distribution has its own reasons not to start an upgrade."""

    def blockers(self, cluster: Cluster) -> Sequence[tuple[str, str]]:
        """List them for this cluster, whose `version` is the target, each with what to do."""


@runtime_checkable
class Reconfigures(Protocol):
    """A restart applies changed settings (`spec.kubernetes.apiServer.args` and others) to a running control plane."""

    def settings_applied(self, facts: Facts, cluster: Cluster) -> bool:
        """Whether the control plane on the node with these facts uses the prepared settings, or will."""

    def apply_settings(self, node: Node, cluster: Cluster) -> Script[None]:
        """Apply the settings to a prepared member's control plane, and wait until it works."""


@runtime_checkable
class Hardens(Protocol):
    """Nodes get the level in `record.hardening` (sloth.model.hardening) from `prepare` and `apply_settings`."""

    def audit_log(self, cluster: Cluster) -> str:
        """Path of the API server's audit log on control-plane nodes; "" if there is none."""


@runtime_checkable
class EncryptsSecrets(Protocol):
    """Kubernetes Secrets are encrypted at rest as described by `record.encryption` (sloth.model.encryption)."""

    def encryption_applied(self, facts: Facts, cluster: Cluster) -> bool:
        """Whether the API server on the node with these facts uses the recorded configuration."""

    def apply_encryption(self, node: Node, cluster: Cluster) -> Script[None]:
        """Apply the configuration to this node's API server, and wait until it works."""

    def rewrite_secrets(self, server: Node, cluster: Cluster) -> Script[None]:
        """Rewrite every Secret, so that the first provider encrypts it. Safe to repeat."""


@runtime_checkable
class KeepsSecretKeys(Protocol):
    """Backups contain a file with the keys of Secrets at rest. Requires EncryptsSecrets and Restores."""

    def encryption_file(self) -> str:
        """Its path, one of `backup_paths`."""

    def read_encryption(self, text: str) -> Encryption:
        """Parse the file. Raises ValueError, KeyError, TypeError for content that this distribution did not write."""


@runtime_checkable
class RotatesSecretKeys(Protocol):
    """The distribution manages the keys of Secrets at rest itself and can rotate them. Excludes EncryptsSecrets."""

    def rotate_secret_key(self, server: Node, cluster: Cluster) -> Script[bool | None]:
        """On one control-plane node: start the next stage of the rotation, which ends with rewriting all Secrets.

        Returns True if another stage follows after all nodes have applied this one. Continues an interrupted rotation.
        """

    def take_secret_key(self, node: Node, cluster: Cluster) -> Script[None]:
        """Apply the stage on this control-plane node; waits until it works."""

    def await_secret_key(self, server: Node, cluster: Cluster) -> Script[None]:
        """Wait until all control-plane nodes have the same keys."""


@runtime_checkable
class Restores(Protocol):
    """The control plane's data can be backed up and restored. Requires HasEtcd: the data is an etcd snapshot."""

    def backup_paths(self) -> Sequence[str]:
        """Files and folders to restore with the data: authorities, signing and encryption keys. Absolute paths without blanks.

        Files that do not exist on a node are omitted. Node certificates and configuration, which are recreated, do not belong
        here.
        """

    def halt(self, node: Node, cluster: Cluster) -> Script[None]:
        """Stop the control plane on this node and move its data aside, so that it can be restored or rejoin.

        Afterwards the probe reports `kube.state=none`. Does nothing on an empty node.
        """

    def restore(self, node: Node, cluster: Cluster, snapshot: str) -> Script[None]:
        """Restore a backup on this halted, prepared node as a control plane with a single member; waits until its API answers.

        `snapshot` is a folder on the node with `etcd.db` and `files.tar`, which contains `backup_paths` and is unpacked at `/`.
        Starts over after an interrupted attempt, because no other node can have joined yet.
        """

    def force_alone(self, node: Node, cluster: Cluster) -> Script[None]:
        """Continue with this node's etcd member as the only one, with all its data.

        Keeps a copy of the data on the node first. Does nothing if it is done. Waits until the API answers.
        """

    def revive(self, node: Node, cluster: Cluster) -> Script[None]:
        """On a worker that kept running: register again with the restored control plane, which may not know it."""

    def scratch_etcd(self, cluster: Cluster) -> tuple[str, str]:
        """Shell texts for a control-plane node: one that sets `$etcd` to a program, and one that undoes its changes.

        Run in `$work`, a folder that is deleted afterwards.
        """


@runtime_checkable
class WaitsForApi(Protocol):
    """`prepare` of a member ends only when the Kubernetes API is ready, which a cluster in need of a restore may never be."""

    def prepare_without_api(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        """List the steps of `prepare` for a member, without restarting Kubernetes or waiting for it."""


@runtime_checkable
class Recognizes(Protocol):
    """A worker can check whether it belongs to a restored control plane. Requires Restores, whose `halt` also works on
    workers.
    """

    def belongs(self, node: Node, cluster: Cluster, info: JoinInfo) -> Script[bool]:
        """Whether this worker and the control plane with `info` trust each other. Changes nothing.

        They do not if authorities or tokens were rotated after the backup.
        """


@runtime_checkable
class RevokesTokens(Protocol):
    """Join tokens can be revoked."""

    def revoke_tokens(self, server: Node, cluster: Cluster) -> Script[None]:
        """On a working control-plane node: revoke all existing tokens and keys for joining."""


@runtime_checkable
class RotatesTokens(Protocol):
    """Join tokens are on every node and must be changed on all of them. Excludes RevokesTokens."""

    def new_tokens(self, node: Node, cluster: Cluster, tokens: JoinTokens) -> Script[Secret]:
        """On the first control-plane node: create and apply new tokens; return what other nodes need. Safe to repeat."""

    def take_tokens(self, node: Node, cluster: Cluster, tokens: JoinTokens) -> Script[None]:
        """Apply the tokens on any other node."""
