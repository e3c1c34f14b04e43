"""Defines what a distribution can do with certificates: one Protocol for each capability, checked with `isinstance`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Protocol, runtime_checkable

from sloth.certificates.ca_rotation_stages import Rotation
from sloth.certificates.node_certificate_file_type import CertificateFile
from sloth.certificates.service_account_key_type import TokenKeys
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Script, Step
from sloth.model.secret import Secret


@runtime_checkable
class Certificates(Protocol):
    """The distribution's nodes have certificate files, and all certificates except CAs can be renewed in place."""

    def certificates(self) -> Sequence[CertificateFile]:
        """Return every certificate to check, including CAs."""

    def renew(self, node: Node, cluster: Cluster) -> Script[None]:
        """Renew all certificates of this control-plane node, restart its services, and wait until they work."""


@runtime_checkable
class RenewsWorkers(Protocol):
    """Worker certificates must be renewed explicitly too. Requires Certificates."""

    def renew_worker(self, node: Node, cluster: Cluster) -> Script[None]:
        """Renew all certificates of this worker, and wait until the worker is working. Runs in parallel on several nodes."""


@runtime_checkable
class SignsKubelets(Protocol):
    """The distribution leaves the kubelets' serving certificates to sloth (sloth.certificates.sign_kubelet_certificates).

    Its probe prints `kube.serving=signed` on a member whose certificate is good for another month.
    """

    def needs_signing(self, node: Node, cluster: Cluster) -> bool:
        """Return False if the user manages this kubelet's certificate."""

    def kubelet_key(self) -> Ask:
        """Return the step that prints the public key of a node's kubelet. The step runs on any joined node."""

    def sign_kubelet(self, node: Node, key: str) -> Step:
        """Return the step for a control-plane node that prints a certificate for `key`, with the name and address of `node`."""

    def install_kubelet(self, node: Node, certificate: str) -> list[Step]:
        """Return the steps that make the kubelet of `node` serve with `certificate`."""


@runtime_checkable
class RenewsKubeletLogins(Protocol):
    """A kubelet renews its own client certificate, but needs sloth once that certificate has expired."""

    def kubelet_login_key(self) -> Step:
        """Return the step for any joined node that prints the public key for its kubelet's next client certificate."""

    def sign_kubelet_login(self, node: Node, key: str) -> Step:
        """Return the step for a control-plane node that prints a client certificate for `key`, with the name of `node`."""

    def install_kubelet_login(self, node: Node, certificate: str) -> list[Step]:
        """Return the steps that restart the kubelet of `node` with `certificate`. The API may still be down."""


@runtime_checkable
class SignsAdministrators(Protocol):
    """The kubeconfig on the nodes lasts for years, so sloth issues another certificate for the kubeconfig in the state."""

    def client_authority(self) -> str:
        """Path of the CA for clients on control-plane nodes, without `.crt` and `.key`."""


@runtime_checkable
class RotatesAuthorities(Protocol):
    """Certificate authorities can be replaced in stages, so that all components trust each other at any time."""

    def authorities(self) -> Mapping[str, str]:
        """Map the name of each CA to the path of its certificate on control-plane nodes."""

    def has_authorities(self, node: Node, rotation: Rotation) -> Script[bool]:
        """Whether this node has completed the stage. Changes nothing."""

    def apply_authorities(self, node: Node, cluster: Cluster, rotation: Rotation) -> Script[None]:
        """Apply the stage to this node, or continue an interrupted attempt."""

    def spread_authorities(self, server: Node, cluster: Cluster, rotation: Rotation) -> Script[None]:
        """On a control-plane node, after all nodes: update the data in Kubernetes itself. Safe to repeat."""


@runtime_checkable
class CrossSigns(Protocol):
    """New CAs are first cross-signed by the old CAs, so that components that trust the old CAs trust the new CAs at once."""

    def authority_keys(self) -> Mapping[str, str]:
        """Map the name of each CA, as in `authorities`, to the path of its signing key on control-plane nodes."""


@runtime_checkable
class RotatesTokenKey(Protocol):
    """The key that signs the tokens of service accounts can be replaced. All scripts are safe to repeat."""

    def read_token_keys(self) -> Script[TokenKeys]:
        """Read the service account keys of the control-plane node on which the script runs."""

    def apply_token_keys(self, node: Node, trusted: frozenset[str], key: Secret | None) -> Script[None]:
        """Have this control plane trust these public keys, and sign with `key` if one is given."""

    def renew_token_secrets(self) -> Script[list[str]]:
        """On a control-plane node: renew the tokens in Secrets. Returns a warning for each Secret."""

    def renew_pod_tokens(self, node: Node, cluster: Cluster) -> Script[list[str]]:
        """Renew the token files of this node's pods. Returns the pods that keep an old token."""

    def restart_network_pods(self, node: Node, *, waits: bool) -> Script[None]:
        """On a control-plane node: restart the pods that may have copied a token for the network of `node`."""


@runtime_checkable
class SealsTokenKeys(Protocol):
    """The keys of service accounts are in etcd below /bootstrap/, in one encrypted value with the cluster's other keys."""

    def token_keys_path(self) -> str:
        """Return the path of the file that holds a copy of the service account keys on control-plane nodes."""

    def unseal_token_keys(self, token: str, values: Sequence[bytes]) -> bytes:
        """Return the key file from the first of `values` that the servers' `token` decrypts, or b"" if it decrypts none."""
