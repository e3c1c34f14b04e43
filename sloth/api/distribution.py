"""The API for distribution plugins, which extends `sloth.api.provider`."""

from __future__ import annotations

from sloth.backup.move_node_data_aside import delete_old_data_step, keep_copy_step, reset_step, scratch_folder, set_aside_step
from sloth.backup.state_entries import revision_bump
from sloth.certificates.ca_rotation_stages import Rotation
from sloth.certificates.node_certificate_file_type import EARLY_RENEWAL_DAYS, LIFETIME_DAYS, CertificateFile
from sloth.certificates.service_account_key_type import TokenKeys
from sloth.certificates.spread_rotated_cas_to_pods import published, restart_workloads
from sloth.certificates.token_renewal import renew_token_files, renew_token_secrets, restart_network_pods
from sloth.contracts.distribution import Distribution, JoinInfo
from sloth.etcd.connection_settings import POD_WORDS, EtcdAccess
from sloth.etcd.upgrade_path_rules import etcd_version
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.model.cis_scan_distribution_layout import CisLayout
from sloth.model.hardening_levels import verifies_kubelets
from sloth.model.kubernetes_version_rules import Components, is_component_version, minor, nearest_release
from sloth.model.kubernetes_version_rules import parse_version_numbers as version_numbers
from sloth.model.node_restore_layout import NodeState
from sloth.model.secrets_at_rest_key_rotation import IDENTITY, Encryption
from sloth.model.secrets_at_rest_key_rotation import parse as parse_encryption
from sloth.model.spec import OWN_AUTHENTICATION_FLAGS
from sloth.node_setup.admin_kubectl_commands import WHY, Admin
from sloth.node_setup.api_server_auth_config import authentication_text
from sloth.node_setup.audit_log import AUDIT_FOLDER, AUDIT_POLICY, audit_log_path
from sloth.node_setup.cni_plugin_artifacts import cni_needs
from sloth.node_setup.detect_slow_api_server import API_ANSWERS_EVENTUALLY, API_STATE, comes_up, refuse_reset_if_slow
from sloth.node_setup.etcd_user import create_etcd_user, delete_etcd_user
from sloth.node_setup.file_templates import HOSTING, Texts, merged
from sloth.node_setup.finalize_cluster import Settling
from sloth.node_setup.hardening import (
    ADMISSION,
    EXEMPT_NAMESPACES,
    HARDENING_OPTIONS,
    api_server_files,
    component_flags,
    hardening_paths,
    hardening_problems,
    is_cis,
    private_mode,
)
from sloth.node_setup.kube_proxy import has_kube_proxy_field, kube_proxy_settings
from sloth.node_setup.kubectl.remove_node import leave
from sloth.node_setup.kubelet_credential_provider import (
    credential_provider_files,
    credential_provider_flags,
    credential_provider_steps,
)
from sloth.node_setup.kubelet_defaults import has_reserve
from sloth.node_setup.labels_taints_kubelet_config import RESOLVER, kubelet_file, kubelet_settings, own_labels, taints
from sloth.node_setup.local_api_load_balancer import API_PORT, Front, balancer_steps
from sloth.node_setup.network_cleanup import sweep_network
from sloth.node_setup.node_artifacts import list_node_artifacts
from sloth.node_setup.pod_network import pod_network_steps
from sloth.node_setup.port_conflicts import CONTROL_PLANE_PORTS, listeners, taken_port
from sloth.node_setup.prepare_operating_system import HOST_TOOLS, KUBELET_SYSCTL, host_kernel, host_packages
from sloth.node_setup.proxy_and_certificates import runtime_settings, runtime_unit_lines
from sloth.node_setup.refuse_health_breaking_flags import health_flag_problems
from sloth.node_setup.registry_mirrors_and_logins import file_with_logins, logins_toml, registries_steps
from sloth.node_setup.reserved_flags import OWN_FLAGS
from sloth.node_setup.systemd_unit import Unit
from sloth.node_setup.track_and_undo_host_changes import PUT_BACK, SET_ASIDE
from sloth.node_setup.wait_for_data_disks import disk_steps, forget_pod_addresses, mount_functions, node_files
from sloth.versions.load_release_data import version_data

__all__ = [
    "ADMISSION",
    "API_ANSWERS_EVENTUALLY",
    "API_PORT",
    "API_STATE",
    "AUDIT_FOLDER",
    "AUDIT_POLICY",
    "CONTROL_PLANE_PORTS",
    "EARLY_RENEWAL_DAYS",
    "EXEMPT_NAMESPACES",
    "HARDENING_OPTIONS",
    "HOSTING",
    "HOST_TOOLS",
    "IDENTITY",
    "KUBELET_SYSCTL",
    "LIFETIME_DAYS",
    "OWN_AUTHENTICATION_FLAGS",
    "OWN_FLAGS",
    "POD_WORDS",
    "PUT_BACK",
    "RESOLVER",
    "SET_ASIDE",
    "WHY",
    "Admin",
    "CertificateFile",
    "CisLayout",
    "Components",
    "Distribution",
    "Encryption",
    "EtcdAccess",
    "Front",
    "JoinInfo",
    "NodeState",
    "Rotation",
    "Settling",
    "Texts",
    "TokenKeys",
    "Unit",
    "api_server_files",
    "audit_log_path",
    "authentication_text",
    "balancer_steps",
    "cni_needs",
    "comes_up",
    "component_flags",
    "create_etcd_user",
    "credential_provider_files",
    "credential_provider_flags",
    "credential_provider_steps",
    "delete_etcd_user",
    "delete_old_data_step",
    "disk_steps",
    "etcd_version",
    "file_with_logins",
    "forget_pod_addresses",
    "hardening_paths",
    "hardening_problems",
    "has_kube_proxy_field",
    "has_reserve",
    "health_flag_problems",
    "host_kernel",
    "host_packages",
    "is_cis",
    "is_component_version",
    "keep_copy_step",
    "kube_proxy_settings",
    "kubelet_file",
    "kubelet_settings",
    "leave",
    "list_node_artifacts",
    "listeners",
    "logins_toml",
    "merged",
    "minor",
    "mount_functions",
    "nearest_release",
    "node_files",
    "own_labels",
    "parse_encryption",
    "pod_network_steps",
    "private_mode",
    "published",
    "refuse_reset_if_slow",
    "registries_steps",
    "renew_token_files",
    "renew_token_secrets",
    "reset_step",
    "restart_network_pods",
    "restart_workloads",
    "revision_bump",
    "runtime_settings",
    "runtime_unit_lines",
    "scratch_folder",
    "set_aside_step",
    "sweep_network",
    "taints",
    "taken_port",
    "verifies_kubelets",
    "version_data",
    "version_numbers",
    "yaml_text",
]
