"""Defines the capabilities that a distribution needs for backups and restores."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Protocol, runtime_checkable

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasEtcd, HasKubectl, Restores
from sloth.errors import UsageError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_restore_layout import NodeState


@runtime_checkable
class Saves(HasEtcd, Restores, Protocol):
    """A distribution that has all the capabilities required for backups."""


@runtime_checkable
class RollsBack(HasKubectl, Protocol):
    """A distribution that can roll back a failed restore.

    Its `halt` method must use `set_aside_step`, and its `force_alone` method must use `keep_copy_step`.
    """

    def node_state(self, node: Node, cluster: Cluster) -> NodeState:
        """Describe the data that makes this node a member of the cluster."""


@runtime_checkable
class HasApiServerProgram(Protocol):
    """A distribution whose control-plane nodes have a kube-apiserver binary that can run standalone.

    Reading the objects in a backup requires this binary, so sloth uploads the binary for other distributions.
    """

    def scratch_api_server(self) -> tuple[str, str]:
        """Return the setup and cleanup shell scripts that provide a standalone kube-apiserver binary.

        The setup script sets `$server` to the binary. The scripts otherwise work like those of `Restores.scratch_etcd`.
        """


@runtime_checkable
class SealsSecretKeys(Protocol):
    """A distribution that stores the Secret encryption keys in etcd, encrypted with one of the files in the backup."""

    def unseal_encryption(self, read_file: Callable[[str], bytes], read_values: Callable[[str], Sequence[bytes]]) -> bytes:
        """Return a backup's EncryptionConfiguration, or b"" if the backup has none. `read_values` takes an etcd key prefix."""


def require_backups(distribution: Distribution) -> Saves:
    """Check that the distribution supports backups. Raises UsageError."""
    if not isinstance(distribution, Saves):
        raise UsageError(
            "backup/not-able",
            f"distribution {distribution.name} does not support backups",
            hint="for a new cluster, set spec.kubernetes.distribution to one that does",
        )
    return distribution
