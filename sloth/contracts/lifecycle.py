"""Defines the optional capabilities of a distribution. Each capability is a protocol that sloth detects with `isinstance`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Protocol, runtime_checkable

from sloth.contracts.distribution import JoinInfo
from sloth.etcd.connection_settings import EtcdAccess
from sloth.model.cis_scan_distribution_layout import CisLayout
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.join_token_rotation import JoinTokens
from sloth.model.node import Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Script, Step
from sloth.model.secret import Secret
from sloth.model.secrets_at_rest_key_rotation import Encryption


@runtime_checkable
class HasEtcd(Protocol):
    """A distribution that runs one etcd member on each control-plane node."""

    def etcd_access(self) -> EtcdAccess:
        """Describe how to find and access etcd. The result applies to every control-plane node."""


@runtime_checkable
class ChoosesEtcd(Protocol):
    """A distribution that runs etcd from a separate image, so that a cluster can keep its etcd version, such as `3.6.8`.

    The script from `Distribution.probe` must report `kube.etcd.image`.
    """

    def move_etcd(self, node: Node, cluster: Cluster, version: str) -> Sequence[Step]:
        """Restart this node's etcd member with a version from the node's artifacts, and wait until the member is healthy."""


@runtime_checkable
class HasKubectl(Protocol):
    """A distribution that provides kubectl with administrator access on control-plane nodes."""

    def kubectl(self) -> str:
        """Return the kubectl command and its flags, without a subcommand. The command must respond or fail within 10 seconds."""


@runtime_checkable
class AsksReady(Protocol):
    """A distribution whose API servers may reject anonymous health checks."""

    def ask_ready(self, seconds: str) -> str:
        """Return a shell command that prints the response of the node's own `/readyz`. `seconds` is the request timeout."""


@runtime_checkable
class HasContainerd(Protocol):
    """A distribution whose nodes run containerd."""

    def ctr(self) -> str:
        """Return the `ctr` command with the flags for the socket and the Kubernetes namespace, without a subcommand."""


@runtime_checkable
class ResetsContainerd(HasContainerd, Protocol):
    """A distribution on whose nodes `sloth recover` can replace containerd's data if the database is damaged."""

    def containerd_log(self) -> str:
        """Return a shell command that prints the end of containerd's log."""

    def containerd_root(self, node: Node, cluster: Cluster) -> str:
        """Return the folder with containerd's data."""

    def stop_containers(self, node: Node, cluster: Cluster) -> Step:
        """Return a step that ends the kubelet, containerd and all pods, even though containerd does not work."""


@runtime_checkable
class Scannable(Protocol):
    """A distribution whose nodes `sloth scan` can check against the CIS benchmark."""

    def cis_layout(self) -> CisLayout:
        """Return the locations of the files that the CIS controls check."""


@runtime_checkable
class JoinsTogether(Protocol):
    """A distribution whose control-plane nodes can join concurrently, because they serialize their etcd joins themselves."""

    def joins_together(self, cluster: Cluster) -> bool:
        """Return whether the remaining nodes of this new cluster can all join at once with a single token."""


@runtime_checkable
class ScalesDns(Protocol):
    """A distribution that can scale up a new cluster's DNS Deployment early, before `Distribution.settle` runs."""

    def scale_dns(self, server: Node, cluster: Cluster) -> Script[None]:
        """Add the DNS replicas that `Distribution.settle` would add, without waiting for the replicas."""


@runtime_checkable
class Upgrades(Protocol):
    """A distribution whose nodes can be upgraded in place in a rolling upgrade."""

    def upgrade(self, node: Node, cluster: Cluster, *, first: bool) -> Script[None]:
        """Upgrade a drained node to `cluster.version`. The `prepare` steps for that version run immediately afterwards.

        `first` is true if no control-plane node has been fully upgraded yet. The script must resume an interrupted attempt and
        skip a node that is already upgraded. Control-plane nodes are upgraded one at a time, and workers in parallel.
        """


@runtime_checkable
class Preloads(Protocol):
    """A distribution that needs some artifacts of the new version on every node before the first node is upgraded."""

    def preload(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        """Return steps that deliver the artifacts that pods on all nodes need for `cluster.version`. Nothing is restarted."""


@runtime_checkable
class SettlesUpgrade(Protocol):
    """A distribution whose upgraded nodes can appear healthy in Kubernetes while their components are still restarting."""

    def settle_upgrade(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        """Return steps that wait until Kubernetes reports the node's real status, which the upgrade's health check then reads."""


@runtime_checkable
class BringsComponents(Protocol):
    """A distribution that owns some workloads in kube-system and upgrades them along with Kubernetes."""

    def components(self, version: str) -> Mapping[str, Sequence[str]]:
        """Map each Deployment and DaemonSet that the distribution owns to its image versions in the given release.

        A list of versions is empty if the versions are unknown.
        """


@runtime_checkable
class Advises(Protocol):
    """A distribution that adds its own warnings before an upgrade."""

    def advice(self, cluster: Cluster) -> Sequence[tuple[str, str]]:
        """List the warnings for upgrading this cluster to `cluster.version`, each with a suggested action."""


@runtime_checkable
class BlocksUpgrades(Protocol):
    """A distribution that adds its own checks that can block an upgrade."""

    def blockers(self, cluster: Cluster) -> Sequence[tuple[str, str]]:
        """List the problems that block upgrading this cluster to `cluster.version`, each with a suggested action."""


@runtime_checkable
class Reconfigures(Protocol):
    """A distribution that applies changed settings, such as `spec.kubernetes.apiServer.args`, by restarting the control plane."""

    def settings_applied(self, facts: Facts, cluster: Cluster) -> bool:
        """Return whether a node's control plane uses, or is about to use, the settings that `prepare` wrote.

        `facts` is the result of inspecting the node.
        """

    def apply_settings(self, node: Node, cluster: Cluster) -> Script[None]:
        """Apply the settings to the control plane of a prepared node, and wait until the control plane is healthy."""


@runtime_checkable
class Hardens(Protocol):
    """A distribution that supports security hardening (see `sloth.model.hardening_levels`).

    Its `prepare` and `apply_settings` methods must apply the hardening level that the state stores in `record.hardening`.
    """

    def audit_log(self, cluster: Cluster) -> str:
        """Return the path of the API server's audit log on control-plane nodes, or "" if there is no audit log."""


@runtime_checkable
class EncryptsSecrets(Protocol):
    """A distribution that encrypts Kubernetes Secrets at rest according to `record.encryption`.

    See `sloth.model.secrets_at_rest_key_rotation`.
    """

    def encryption_applied(self, facts: Facts, cluster: Cluster) -> bool:
        """Return whether a node's API server uses the encryption configuration from the state, judging by the node's `facts`."""

    def apply_encryption(self, node: Node, cluster: Cluster) -> Script[None]:
        """Apply the encryption configuration to this node's API server, and wait until the API server is healthy."""

    def rewrite_secrets(self, server: Node, cluster: Cluster) -> Script[None]:
        """Rewrite every Secret so that it is encrypted by the first encryption provider. This is safe to repeat."""


@runtime_checkable
class KeepsSecretKeys(Protocol):
    """A distribution whose backups include a file with the Secret encryption keys. Requires `EncryptsSecrets` and `Restores`."""

    def encryption_file(self) -> str:
        """Return the path of the file with the encryption keys. The path must be listed in `backup_paths`."""

    def read_encryption(self, text: str) -> Encryption:
        """Parse the encryption file. Raises ValueError, KeyError or TypeError if this distribution did not write the content."""


@runtime_checkable
class RotatesSecretKeys(Protocol):
    """A distribution that manages and rotates its own Secret encryption keys. It must not also implement `EncryptsSecrets`."""

    def rotate_secret_key(self, server: Node, cluster: Cluster) -> Script[bool | None]:
        """Start the next stage of the key rotation on one control-plane node. The rotation ends by rewriting all Secrets.

        Returns True if another stage follows once all nodes have applied this stage. Resumes an interrupted rotation.
        """

    def take_secret_key(self, node: Node, cluster: Cluster) -> Script[None]:
        """Apply the current stage of the key rotation on this control-plane node, and wait until the node is healthy."""

    def await_secret_key(self, server: Node, cluster: Cluster) -> Script[None]:
        """Wait until all control-plane nodes have the same Secret encryption keys."""


@runtime_checkable
class Restores(Protocol):
    """A distribution whose control plane can be backed up and restored.

    Requires `HasEtcd`, because a backup is an etcd snapshot.
    """

    def backup_paths(self) -> Sequence[str]:
        """List the files and directories to restore along with the snapshot: CAs, signing keys and encryption keys.

        The paths must be absolute and contain no spaces. Files that do not exist on a node are skipped. Do not list node
        certificates or configuration files, because they are recreated.
        """

    def halt(self, node: Node, cluster: Cluster) -> Script[None]:
        """Stop the control plane on this node and move its data aside, so that the node can be restored or rejoin.

        Afterwards, the script from `Distribution.probe` must report `kube.state=none`. Does nothing on an empty node.
        """

    def restore(self, node: Node, cluster: Cluster, snapshot: str) -> Script[None]:
        """Restore a backup on this halted and prepared node as a single-member control plane, and wait until its API responds.

        `snapshot` is a directory on the node that contains `etcd.db` and `files.tar`. The archive contains the `backup_paths` and
        is unpacked at `/`. An interrupted attempt starts over, which is safe because no other node can have joined yet.
        """

    def force_alone(self, node: Node, cluster: Cluster) -> Script[None]:
        """Make this node's etcd member the only member, keeping all its data, and wait until the API responds.

        A copy of the data is saved on the node first. Does nothing if the member is already the only one.
        """

    def revive(self, node: Node, cluster: Cluster) -> Script[None]:
        """Reconnect a worker that kept running during a restore. The restored control plane may not know about the worker."""

    def scratch_etcd(self, cluster: Cluster) -> tuple[str, str]:
        """Return the setup and cleanup shell scripts that provide a standalone etcd binary on a control-plane node.

        The setup script sets `$etcd` to the binary. Both scripts run in the directory `$work`, which is deleted afterwards.
        """


@runtime_checkable
class WaitsForApi(Protocol):
    """A distribution whose `prepare` steps wait for the Kubernetes API on a node that has already joined.

    A cluster that needs a restore may never become ready, so a restore needs steps that do not wait.
    """

    def prepare_without_api(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        """Return the `prepare` steps for a joined node, omitting the steps that restart Kubernetes or wait for Kubernetes."""


@runtime_checkable
class Recognizes(Protocol):
    """A distribution whose workers can check whether they belong to a restored control plane.

    Requires `Restores`, with a `halt` method that also works on workers.
    """

    def belongs(self, node: Node, cluster: Cluster, info: JoinInfo) -> Script[bool]:
        """Check, without changing anything, whether this worker and the control plane that issued `info` trust each other.

        The result is False if the CAs or tokens were rotated after the backup was taken.
        """


@runtime_checkable
class RevokesTokens(Protocol):
    """A distribution whose join tokens can be revoked."""

    def revoke_tokens(self, server: Node, cluster: Cluster) -> Script[None]:
        """Revoke all existing join tokens and keys. Runs on a working control-plane node."""


@runtime_checkable
class RotatesTokens(Protocol):
    """A distribution that stores join tokens on every node, so a rotation must update all nodes.

    It must not also implement `RevokesTokens`.
    """

    def new_tokens(self, node: Node, cluster: Cluster, tokens: JoinTokens) -> Script[Secret]:
        """Create and apply new join tokens on the first control-plane node, and return the secret that the other nodes need.

        This is safe to repeat.
        """

    def take_tokens(self, node: Node, cluster: Cluster, tokens: JoinTokens) -> Script[None]:
        """Apply the join tokens that `new_tokens` created, on a node other than the first control-plane node."""
