"""Implements the distribution contract for K3s and RKE2. Plugins add their differences."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar

from sloth.certificates.ca_rotation_stages import Rotation
from sloth.certificates.node_certificate_file_type import CertificateFile
from sloth.certificates.service_account_key_type import TokenKeys
from sloth.certificates.token_renewal import renew_token_files, renew_token_secrets, restart_network_pods
from sloth.contracts.distribution import Distribution, JoinInfo
from sloth.errors import SlothError
from sloth.etcd.connection_settings import EtcdAccess
from sloth.k3s_family import (
    ca_rotation,
    create_or_join,
    decrypt_bootstrap_data,
    list_and_renew_certificates,
    managed_flag_checks,
    releases,
    remove_node_data,
    restart_outdated_agents,
    restore,
    rotate_encryption_key,
    rotate_service_account_keys,
    upgrade,
)
from sloth.k3s_family import rotate_join_tokens as token_rotation
from sloth.k3s_family.extra_config import CONFIG_SCHEMA
from sloth.k3s_family.node_membership_steps import build_removed_condition, start_supervisor
from sloth.k3s_family.prepare_host_steps import TEXTS, build_prepare_steps, build_restart_step
from sloth.k3s_family.releases import Downloads, Release
from sloth.k3s_family.remove_stale_external_ips import remove_stale_addresses
from sloth.k3s_family.render_config_files import list_disabled_components
from sloth.k3s_family.variant import K3sVariant
from sloth.model.cis_scan_distribution_layout import CisLayout
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.join_token_rotation import JoinTokens
from sloth.model.node import Node
from sloth.model.node_binary_and_image_types import Need
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_restore_layout import NodeState
from sloth.model.node_step_types import Do, Retry, Script, Step
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec, Role
from sloth.node_setup.audit_log import audit_log_path
from sloth.node_setup.hardening import HARDENING_OPTIONS
from sloth.node_setup.kubectl.remove_node import leave
from sloth.node_setup.prepare_operating_system import HOST_TOOLS


class K3sFamily(Distribution):
    """Base class of the K3s and RKE2 plugins."""

    variant: ClassVar[K3sVariant]
    releases: ClassVar[Sequence[Release]]  # newest first
    downloads: ClassVar[Downloads]
    founding: ClassVar[Mapping[str, Any]] = {}  # keys of the configuration that found a cluster
    disable_example: ClassVar[Sequence[str]]  # components that the variant brings, as its documentation names them
    packages = tuple(HOST_TOOLS.values())

    @abstractmethod
    def own_settings(self, node: Node, cluster: Cluster) -> Mapping[str, Any]:
        """Additional keys of a node's config.yaml."""

    def own_host(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        """Additional steps on the host."""
        return ()

    def own_sysctl(self, cluster: Cluster) -> Mapping[str, str]:
        """Additional kernel settings."""
        return {}

    def options_schema(self) -> Mapping[str, Any]:
        disable = {
            "type": "array",
            "title": "Disabled components",
            "description": "Bundled components to leave out (K3s and RKE2 only).",
            "items": {"type": "string"},
            "uniqueItems": True,
            "default": [],
            "examples": [list(self.disable_example)],
        }
        return {"type": "object", "properties": {"disable": disable, "config": CONFIG_SCHEMA, **HARDENING_OPTIONS}}

    def audit_log(self, cluster: Cluster) -> str:
        return audit_log_path(cluster)

    def kubelet_unit(self, role: Role) -> str:
        """The supervisor's unit, which runs the kubelet."""
        return self.variant.unit(server=role == "control-plane")

    def versions(self) -> Sequence[str]:
        """Known exact versions, newest first: `v1.36.2+k3s1`."""
        return tuple(release.version for release in self.releases)

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        return managed_flag_checks.find_spec_problems(spec, self.variant)

    def needs(self, version: str) -> Sequence[Need]:
        """List the artifacts to download: the supervisor and its files. Raises KeyError for a version that `release` rejects."""
        return releases.list_artifacts(releases.find_release(version, self.releases), self.variant, self.downloads)

    def older_needs(self, version: str) -> Sequence[Need]:
        """Images that only older clusters use."""
        return releases.list_legacy_artifacts(releases.find_release(version, self.releases), self.variant, self.downloads)

    def release(self, asked: str) -> str:
        """Resolve the requested version to an exact version. Any patch of a known minor version is accepted."""
        return releases.resolve_unlisted_version(asked, self.releases)

    def probe(self) -> str:
        """Return the script that reports state, version and units; on servers also the API server, etcd and Kubernetes' nodes."""
        variant = self.variant
        return TEXTS.text(
            "probe.sh",
            NAME=variant.name,
            DATA=variant.data,
            MEMBERSHIP=variant.membership,
            NOTE=variant.note,
            BINARY=variant.binary,
            VERSION_NOTE=variant.version_note,
            SERVER_UNIT=variant.server_unit,
            AGENT_UNIT=variant.agent_unit,
            OWN_API_ANSWERS=variant.admin.own_api_answers,
            API_ANSWERS=variant.admin.api_answers,
            KUBECTL="/usr/local/bin/kubectl",  # K3s is kubectl only under that name
            ADMIN=variant.admin.flags,
            TAKEN_OUT=build_removed_condition(variant),
        )

    def prepare(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        return build_prepare_steps(
            node,
            cluster,
            self.variant,
            own=self.own_settings(node, cluster),
            host=self.own_host(node, cluster),
            sysctl=self.own_sysctl(cluster),
        )

    def prepare_without_api(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        """Return the `prepare` steps without waiting for the supervisor, which systemd deems started once the API is ready."""
        begin = start_supervisor(node, self.variant)
        return [begin if step.title == begin.title else step for step in self.prepare(node, cluster)]

    def first_server(self, node: Node, cluster: Cluster) -> Script[None]:
        return create_or_join.create_cluster(node, cluster, self.variant, self.founding)

    def join_info(self, node: Node, cluster: Cluster) -> Script[JoinInfo]:
        return create_or_join.join_info(node, cluster, self.variant)

    def join(self, node: Node, cluster: Cluster, info: JoinInfo) -> Script[None]:
        return create_or_join.join_cluster(node, cluster, info, self.variant)

    def settle(self, server: Node, cluster: Cluster) -> Script[None]:
        return self.variant.settling(list_disabled_components(cluster.spec)).settle(cluster)

    def evict(self, server: Node, name: str, cluster: Cluster) -> Script[None]:
        """Remove a node from Kubernetes, then from etcd. The node's unit does not start again after its member was removed."""
        yield from leave(server, name, cluster, kubectl=self.kubectl(), etcd=self.etcd_access())
        # It goes with the Node. If the kubelet never made one, it stays and locks a successor out (k3s-io/k3s issue 13072).
        yield Do(
            title=f"delete the password of {name}",
            run=f"{self.kubectl()} -n kube-system delete secret {name}.node-password.{self.variant.name} --ignore-not-found",
            retry=Retry(attempts=3, reason="the API server may be busy"),
            hint="sloth status",
        )

    def remove(self, node: Node, cluster: Cluster) -> Script[None]:
        return remove_node_data.remove_from_host(node, cluster, self.variant)

    def host_paths(self, node: Node, cluster: Cluster) -> Sequence[str]:
        return remove_node_data.list_host_paths(node, cluster, self.variant)

    def kubeconfig(self, server: Node, cluster: Cluster) -> Script[Secret]:
        """Return the administrator's kubeconfig.

        Its server address points to the node itself; the caller replaces the address.
        """
        return create_or_join.read_admin_kubeconfig(self.variant)

    def etcd_access(self) -> EtcdAccess:
        return self.variant.etcd

    def cis_layout(self) -> CisLayout:
        return self.variant.cis_layout

    def kubectl(self) -> str:
        return f"kubectl {self.variant.admin.quick}"

    def ask_ready(self, seconds: str) -> str:
        return self.variant.admin.ask_ready(seconds=seconds)

    def ctr(self) -> str:
        return self.variant.containerd

    def containerd_log(self) -> str:
        return f"tail -n 2000 {self.variant.data}/agent/containerd/containerd.log"

    def containerd_root(self, node: Node, cluster: Cluster) -> str:
        return f"{self.variant.data}/agent/containerd"

    def stop_containers(self, node: Node, cluster: Cluster) -> Step:
        return remove_node_data.build_stop_step(self.variant, "sloth recover")

    def certificates(self) -> Sequence[CertificateFile]:
        return list_and_renew_certificates.list_certificate_files(self.variant)

    def renew(self, node: Node, cluster: Cluster) -> Script[None]:
        return list_and_renew_certificates.renew_certificates(node, cluster, self.variant)

    def new_tokens(self, node: Node, cluster: Cluster, tokens: JoinTokens) -> Script[Secret]:
        return token_rotation.rotate_join_tokens(node, cluster, tokens, self.variant)

    def take_tokens(self, node: Node, cluster: Cluster, tokens: JoinTokens) -> Script[None]:
        return token_rotation.install_join_tokens(node, tokens, self.variant)

    def renew_worker(self, node: Node, cluster: Cluster) -> Script[None]:
        """Renew a worker's certificates by restarting its agent, which renews them when it starts."""
        return list_and_renew_certificates.renew_certificates(node, cluster, self.variant)

    def client_authority(self) -> str:
        return f"{self.variant.data}/server/tls/client-ca"

    def authorities(self) -> Mapping[str, str]:
        return ca_rotation.list_ca_paths(self.variant, "crt")

    def authority_keys(self) -> Mapping[str, str]:
        return ca_rotation.list_ca_paths(self.variant, "key")

    def has_authorities(self, node: Node, rotation: Rotation) -> Script[bool]:
        return ca_rotation.has_ca_bundle(node, rotation, self.variant)

    def apply_authorities(self, node: Node, cluster: Cluster, rotation: Rotation) -> Script[None]:
        return ca_rotation.apply_ca_bundle(node, cluster, rotation, self.variant)

    def spread_authorities(self, server: Node, cluster: Cluster, rotation: Rotation) -> Script[None]:
        return ca_rotation.distribute_ca_bundle(rotation, self.variant)

    def read_token_keys(self) -> Script[TokenKeys]:
        return rotate_service_account_keys.read_keys(self.variant)

    def apply_token_keys(self, node: Node, trusted: frozenset[str], key: Secret | None) -> Script[None]:
        return rotate_service_account_keys.apply_keys(node, trusted, key, self.variant)

    def renew_token_secrets(self) -> Script[list[str]]:
        return renew_token_secrets(self.variant.admin)

    def renew_pod_tokens(self, node: Node, cluster: Cluster) -> Script[list[str]]:
        return renew_token_files(rotate_service_account_keys.restart_kubelet(node, cluster.spec.network.cni, self.variant))

    def restart_network_pods(self, node: Node, *, waits: bool) -> Script[None]:
        return restart_network_pods(node, self.variant.admin, waits=waits)

    def token_keys_path(self) -> str:
        return rotate_service_account_keys.get_keys_path(self.variant)

    def unseal_token_keys(self, token: str, values: Sequence[bytes]) -> bytes:
        return decrypt_bootstrap_data.decrypt_bootstrap_file("ServiceKey", token, values)

    def rotate_secret_key(self, server: Node, cluster: Cluster) -> Script[bool]:
        return rotate_encryption_key.advance_key_rotation(server, self.variant)

    def take_secret_key(self, node: Node, cluster: Cluster) -> Script[None]:
        return rotate_encryption_key.reload_encryption_keys(node, cluster, self.variant)

    def await_secret_key(self, server: Node, cluster: Cluster) -> Script[None]:
        return rotate_encryption_key.wait_for_matching_keys(self.variant)

    def preload(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        return upgrade.preload_images(node, cluster, self.variant)

    def upgrade(self, node: Node, cluster: Cluster, *, first: bool) -> Script[None]:
        return upgrade.upgrade_node(node, cluster, self.variant)

    def settings_applied(self, facts: Facts, cluster: Cluster) -> bool:
        """Whether the supervisor started with the current files."""
        return facts.get("kube.settings") != "stale"

    def apply_settings(self, node: Node, cluster: Cluster) -> Script[None]:
        """Restart the supervisor if `prepare` could not."""
        return upgrade.restart_with_settings(node, cluster, self.variant)

    def refresh_worker(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        return restart_outdated_agents.refresh_agent(
            node, cluster, build_restart_step(node, self.variant, "the servers' settings")
        )

    def update_kube_proxy(self, server: Node, cluster: Cluster) -> Script[None]:
        return remove_stale_addresses(cluster, self.variant)

    def default_kube_proxy_mode(self) -> str:
        """Return the mode that K3s itself passes (pkg/daemons/agent). RKE2 does the same, and calls nftables experimental."""
        return "iptables"

    def balancer_port(self) -> int:
        return self.variant.admin.port

    def components(self, version: str) -> Mapping[str, Sequence[str]]:
        """CoreDNS and metrics-server, with the versions in the release notes."""
        parts = next((release.parts for release in self.releases if release.version == version), {})
        named = {self.variant.coredns: "CoreDNS", self.variant.metrics: "metrics-server"}
        return {workload: (parts[part],) for workload, part in named.items() if part in parts}

    def backup_paths(self) -> Sequence[str]:
        return restore.list_backup_paths(self.variant)

    def halt(self, node: Node, cluster: Cluster) -> Script[None]:
        return restore.stop_and_move_data_aside(node, cluster, self.variant)

    def node_state(self, node: Node, cluster: Cluster) -> NodeState:
        return remove_node_data.describe_node_state(node, cluster, self.variant)

    def restore(self, node: Node, cluster: Cluster, snapshot: str) -> Script[None]:
        return restore.restore_snapshot(node, cluster, snapshot, self.variant)

    def force_alone(self, node: Node, cluster: Cluster) -> Script[None]:
        return restore.reset_to_single_member(node, cluster, self.variant)

    def revive(self, node: Node, cluster: Cluster) -> Script[None]:
        return restore.reregister_node(node, self.variant, cluster.spec.network.cni)

    def belongs(self, node: Node, cluster: Cluster, info: JoinInfo) -> Script[bool]:
        return restore.has_current_agent_token(info, self.variant)

    def scratch_etcd(self, cluster: Cluster) -> tuple[str, str]:
        return restore.get_scratch_etcd_commands()

    def unseal_encryption(self, read_file: Callable[[str], bytes], read_values: Callable[[str], Sequence[bytes]]) -> bytes:
        token = read_file(self.variant.server_token).decode()
        return decrypt_bootstrap_data.decrypt_bootstrap_file(
            "EncryptionConfig", token, read_values(decrypt_bootstrap_data.PREFIX)
        )
