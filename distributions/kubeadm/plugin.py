"""The kubeadm plugin: each method delegates to a module."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from sloth.api import (
    AUDIT_FOLDER,
    HARDENING_OPTIONS,
    Ask,
    CertificateFile,
    CisLayout,
    Cluster,
    ClusterSpec,
    Components,
    Distribution,
    Encryption,
    EtcdAccess,
    Facts,
    JoinInfo,
    Need,
    Node,
    NodeState,
    Rotation,
    Script,
    Secret,
    SlothError,
    Step,
    TokenKeys,
    audit_log_path,
    renew_token_files,
    renew_token_secrets,
    restart_network_pods,
)

from . import (
    authorities,
    certs,
    checks,
    encryption,
    etcd,
    host,
    joining,
    kube_proxy,
    kubeconfig,
    kubelet_login,
    layout,
    leaving,
    needs,
    prepare,
    releases,
    reset,
    restore,
    server,
    service_accounts,
    serving,
    settings,
    settle,
    startup,
    static_pods,
    upgrade,
)
from .kubelet import restart_kubelet
from .layout import ADMIN, ENCRYPTION
from .placement import UNIT, get_containerd_layout
from .text import text


class Kubeadm(Distribution):
    """Upstream Kubernetes by kubeadm."""

    name = "kubeadm"
    packages = host.PACKAGES

    def versions(self) -> Sequence[str]:
        """Return the exact versions, newest first, for which this plugin's artifacts, flags and files are correct."""
        return releases.versions()

    def release(self, asked: str) -> str:
        """Accept any patch of a known or newer minor version."""
        return releases.release(asked)

    def default_components(self, version: str) -> Components:
        return releases.default_components(version)

    def named_components(self, version: str, run: Callable[[Need, Sequence[str]], str]) -> Components:
        kubeadm = next(need for need in self.needs(version) if need.name == "kubeadm")
        # Without the version, kubeadm would ask dl.k8s.io for one.
        return releases.parse_components(version, run(kubeadm, ["config", "images", "list", "--kubernetes-version", version]))

    def with_etcd(self, components: Components, etcd: str) -> Components:
        return releases.with_etcd(components, etcd)

    def needs_with(self, version: str, components: Components) -> Sequence[Need]:
        return needs.needs(version, components)

    def options_schema(self) -> Mapping[str, Any]:
        return {"type": "object", "properties": {**HARDENING_OPTIONS, **releases.RUNTIME_OPTIONS}}

    def audit_log(self, cluster: Cluster) -> str:
        """Return the audit log's path, or "" unless the log is in the only host directory that the API server can write to."""
        path = audit_log_path(cluster)
        return path if cluster.record.hardening and path.startswith(f"{AUDIT_FOLDER}/") else ""

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        return checks.check_spec(spec)

    def needs(self, version: str) -> Sequence[Need]:
        return needs.needs(version)

    def probe(self) -> str:
        return text("probe.sh")

    def prepare(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        return prepare.steps(node, cluster)

    def first_server(self, node: Node, cluster: Cluster) -> Script[None]:
        return server.first_server(node, cluster)

    def joins_together(self, cluster: Cluster) -> bool:
        return startup.quick(cluster)

    def join_info(self, node: Node, cluster: Cluster) -> Script[JoinInfo]:
        return joining.join_info(node, cluster)

    def join(self, node: Node, cluster: Cluster, info: JoinInfo) -> Script[None]:
        return joining.join(node, cluster, info)

    def settle(self, server: Node, cluster: Cluster) -> Script[None]:
        settling = settle.SETTLING if cluster.spec.network.kube_proxy.enabled else settle.WITHOUT_KUBE_PROXY
        return settling.settle(cluster)

    def scale_dns(self, server: Node, cluster: Cluster) -> Script[None]:
        return settle.SETTLING.scale_dns(cluster)

    def update_kube_proxy(self, server: Node, cluster: Cluster) -> Script[None]:
        return kube_proxy.update(server, cluster)

    def balancer_port(self) -> int:
        return layout.FRONT.listen

    def evict(self, server: Node, name: str, cluster: Cluster) -> Script[None]:
        return leaving.evict(server, name, cluster)

    def etcd_access(self) -> EtcdAccess:
        return leaving.ETCD

    def move_etcd(self, node: Node, cluster: Cluster, version: str) -> Sequence[Step]:
        return etcd.change_member_version(node, cluster, version)

    def cis_layout(self) -> CisLayout:
        admin = ("/etc/kubernetes/admin.conf", "/etc/kubernetes/super-admin.conf")
        return CisLayout(pki="/etc/kubernetes/pki", admin=admin, manifests="/etc/kubernetes/manifests")

    def kubectl(self) -> str:
        return leaving.KUBECTL

    def ctr(self) -> str:
        return "ctr --namespace k8s.io"

    def containerd_log(self) -> str:
        return f"journalctl --unit {UNIT} --lines 2000 --output cat"

    def containerd_root(self, node: Node, cluster: Cluster) -> str:
        return get_containerd_layout(node, cluster).root

    def stop_containers(self, node: Node, cluster: Cluster) -> Step:
        return reset.stop_containers(node, cluster)

    def certificates(self) -> Sequence[CertificateFile]:
        return certs.files()

    def renew(self, node: Node, cluster: Cluster) -> Script[None]:
        return certs.renew(node, cluster)

    def needs_signing(self, node: Node, cluster: Cluster) -> bool:
        return serving.needs_signing(node, cluster)

    def kubelet_key(self) -> Ask:
        return serving.public_key()

    def sign_kubelet(self, node: Node, key: str) -> Step:
        return serving.sign_serving_certificate(node, key)

    def install_kubelet(self, node: Node, certificate: str) -> list[Step]:
        return serving.install_serving_certificate(node, certificate)

    def kubelet_login_key(self) -> Step:
        return kubelet_login.public_key()

    def sign_kubelet_login(self, node: Node, key: str) -> Step:
        return kubelet_login.sign_client_certificate(node, key)

    def install_kubelet_login(self, node: Node, certificate: str) -> list[Step]:
        return kubelet_login.install_client_certificate(node, certificate)

    def client_authority(self) -> str:
        return certs.CLIENT_AUTHORITY

    def authorities(self) -> Mapping[str, str]:
        return authorities.PATHS

    def has_authorities(self, node: Node, rotation: Rotation) -> Script[bool]:
        return authorities.has(node, rotation)

    def apply_authorities(self, node: Node, cluster: Cluster, rotation: Rotation) -> Script[None]:
        return authorities.apply(node, cluster, rotation)

    def spread_authorities(self, server: Node, cluster: Cluster, rotation: Rotation) -> Script[None]:
        return authorities.publish_cas(server, cluster, rotation)

    def read_token_keys(self) -> Script[TokenKeys]:
        return service_accounts.read_keys()

    def apply_token_keys(self, node: Node, trusted: frozenset[str], key: Secret | None) -> Script[None]:
        return service_accounts.apply_keys(node, trusted, key)

    def renew_token_secrets(self) -> Script[list[str]]:
        return renew_token_secrets(ADMIN)

    def renew_pod_tokens(self, node: Node, cluster: Cluster) -> Script[list[str]]:
        return renew_token_files(restart_kubelet(node, cluster))

    def restart_network_pods(self, node: Node, *, waits: bool) -> Script[None]:
        return restart_network_pods(node, ADMIN, waits=waits)

    def upgrade(self, node: Node, cluster: Cluster, *, first: bool) -> Script[None]:
        return upgrade.upgrade(node, cluster, first=first)

    def components(self, version: str) -> Mapping[str, Sequence[str]]:
        return needs.components(version)

    def settle_upgrade(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        return [static_pods.wait_for_mirror_pods(node, cluster)] if node.is_control_plane else []

    def preload(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        return upgrade.preload(node, cluster)

    def settings_applied(self, facts: Facts, cluster: Cluster) -> bool:
        return settings.has_current_flags(facts, cluster)

    def apply_settings(self, node: Node, cluster: Cluster) -> Script[None]:
        return settings.apply(node, cluster)

    def encryption_applied(self, facts: Facts, cluster: Cluster) -> bool:
        return encryption.is_applied(facts, cluster)

    def apply_encryption(self, node: Node, cluster: Cluster) -> Script[None]:
        return encryption.apply(node, cluster)

    def rewrite_secrets(self, server: Node, cluster: Cluster) -> Script[None]:
        return encryption.rewrite(server, cluster)

    def encryption_file(self) -> str:
        return ENCRYPTION

    def read_encryption(self, text: str) -> Encryption:
        return encryption.read(text)

    def backup_paths(self) -> Sequence[str]:
        return restore.PATHS

    def halt(self, node: Node, cluster: Cluster) -> Script[None]:
        return restore.halt(node, cluster)

    def node_state(self, node: Node, cluster: Cluster) -> NodeState:
        return reset.describe_node_state(node, cluster)

    def restore(self, node: Node, cluster: Cluster, snapshot: str) -> Script[None]:
        return restore.restore(node, cluster, snapshot)

    def force_alone(self, node: Node, cluster: Cluster) -> Script[None]:
        return restore.force_alone(node, cluster)

    def revive(self, node: Node, cluster: Cluster) -> Script[None]:
        return restore.reregister_kubelet(node, cluster)

    def belongs(self, node: Node, cluster: Cluster, info: JoinInfo) -> Script[bool]:
        return restore.belongs(node)

    def scratch_etcd(self, cluster: Cluster) -> tuple[str, str]:
        return restore.scratch_etcd(cluster)

    def scratch_api_server(self) -> tuple[str, str]:
        return restore.render_api_server_mount()

    def revoke_tokens(self, server: Node, cluster: Cluster) -> Script[None]:
        return joining.revoke_join_tokens()

    def remove(self, node: Node, cluster: Cluster) -> Script[None]:
        return reset.remove(node, cluster)

    def host_paths(self, node: Node, cluster: Cluster) -> Sequence[str]:
        return reset.host_paths(node, cluster)

    def kubeconfig(self, server: Node, cluster: Cluster) -> Script[Secret]:
        """Read admin.conf. Its server address is the node-local load balancer, which the caller replaces."""
        return kubeconfig.read()
