"""What `hardening: cis` adds in K3s and RKE2. Numbers are those of their benchmarks (rancher/security-scan, version 1.12)."""

from __future__ import annotations

from sloth.k3s_family.variant import K3sVariant
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Put, Step
from sloth.model.spec import OWN_AUTHENTICATION_FLAGS
from sloth.node_setup.file_templates import Texts
from sloth.node_setup.hardening import is_cis
from sloth.node_setup.local_api_load_balancer import BALANCER_UNIT, HealthCheck
from sloth.node_setup.prepare_operating_system import host_packages

_SCRIPT = "/usr/local/lib/sloth/cis"


def _get_health_cert_path(variant: K3sVariant) -> str:
    """Return the path of the load balancer's credential, in a folder that `down` removes."""
    return f"/etc/sloth/{variant.name}/api-balancer.pem"


def has_own_authentication(cluster: Cluster) -> bool:
    """Return whether the spec's flags replace sloth's authentication file."""
    flags = cluster.spec.kubernetes.args.get("apiServer", {})
    return any(flag.startswith(OWN_AUTHENTICATION_FLAGS) for flag in flags)


def refuses_anonymous(cluster: Cluster) -> bool:
    """Return whether API servers get `anonymous-auth=false`. 1.2.1 does not accept a file that limits anonymous requests."""
    return is_cis(cluster) and not has_own_authentication(cluster)


def list_hardening_warnings(cluster: Cluster) -> list[str]:
    """Return warnings about the changes that clients will notice when running servers get the hardened settings."""
    is_open = any(cluster.fact(node.name).get("kube.anonymous") for node in cluster.control_plane)
    if not (is_open and refuses_anonymous(cluster)):
        return []
    return ["with `hardening: cis`, API servers will respond with 401 to health checks of yours that have no credential"]


def build_health_check(node: Node, cluster: Cluster, variant: K3sVariant) -> HealthCheck:
    """Return the health check that the node's load balancer uses for API servers.

    A node without a valid certificate, such as one that joins, takes a refusal as a sign of life. That is enough for agents,
    which use the balancer only to find the servers.
    """
    if not refuses_anonymous(cluster):
        return HealthCheck()
    return HealthCheck(statuses="200,401", certificate=_get_health_cert_path(variant) if node.is_control_plane else "")


def build_hardening_steps(node: Node, cluster: Cluster, variant: K3sVariant) -> list[Step]:
    """Return a server's hardening steps, which must precede the steps of its load balancer."""
    if not (is_cis(cluster) and node.is_control_plane):
        return []
    certificate = _get_health_cert_path(variant)
    script = Texts(__package__).text("cis.sh", DATA=variant.data, CERTIFICATE=certificate, BALANCER=BALANCER_UNIT)
    lines = [f"ExecStartPost=-{_build_chmod_command(variant)}", f"ExecStartPost=-{_SCRIPT} started"]
    if not variant.static_pods:
        lines.append(f"ExecStartPre=-{_SCRIPT} addresses")
    unit = variant.server_unit
    return [
        *host_packages(node, {"openssl": "openssl"}),
        Put(path=_SCRIPT, content=script, mode=0o755),
        Do(
            title="create the certificate for health checks",
            unless=f"[ -s {certificate} ]",
            run=f"{_SCRIPT} certificate",
            hint=f"{_SCRIPT} certificate",
        ),
        Put(
            path=f"/etc/systemd/system/{unit}.service.d/30-sloth-modes.conf",
            content="\n".join(["[Service]", *lines, ""]),
            mode=0o600,
            then=f"! systemctl is-enabled -q {unit} 2>/dev/null || systemctl daemon-reload",
        ),
    ]


def _build_chmod_command(variant: K3sVariant) -> str:
    """Return the chmod command for files the supervisor leaves world-readable: K3s' certificates (1.1.20), RKE2's manifests.

    RKE2's profile restricts a manifest's permissions only when the manifest's text changes. The scheduler's manifest does not
    change when the profile is turned on (rancher/rke2 pkg/executor/staticpod/staticpod.go, writeFile).
    """
    folder, suffix = ("agent/pod-manifests", "yaml") if variant.static_pods else ("server/tls", "crt")
    return f"/usr/bin/find {variant.data}/{folder} -maxdepth 1 -name '*.{suffix}' -perm /077 -exec chmod 600 {{}} +"
