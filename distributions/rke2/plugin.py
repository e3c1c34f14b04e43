"""The RKE2 plugin. Everything shared with K3s is in `sloth.k3s_family`.

The CIS profile: docs.rke2.io "CIS Hardening Guide": host-level requirements (user and group `etcd`, kernel settings), which
RKE2 checks at startup but does not apply itself.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from sloth.api import (
    ADMISSION,
    API_FILES,
    AUDIT_POLICY,
    EXEMPT_NAMESPACES,
    KUBELET_SYSCTL,
    Cluster,
    ClusterSpec,
    ConfigError,
    K3sFamily,
    K3sVariant,
    Node,
    Script,
    SlothError,
    Step,
    create_etcd_user,
    delete_etcd_user,
    is_cis,
    minor,
)

from .releases import DOWNLOADS, RELEASES


class Rke2(K3sFamily):
    """RKE2 with embedded etcd."""

    name = "rke2"
    coredns = "chart"
    releases = RELEASES
    downloads = DOWNLOADS
    disable_example = ("rke2-traefik", "rke2-metrics-server")
    variant = K3sVariant(
        name="rke2",
        server_unit="rke2-server",
        agent_unit="rke2-agent",
        kubectl="/var/lib/rancher/rke2/bin/kubectl",
        ctr="/var/lib/rancher/rke2/bin/ctr",
        coredns="rke2-coredns-rke2-coredns",
        metrics="rke2-metrics-server",
        scale_dns=False,  # it brings an autoscaler
        supervisor_port=9345,
        static_pods=True,
        # As in its own profile (rancher/rke2 pkg/rke2/psa.go).
        exempt_namespaces=(*EXEMPT_NAMESPACES, "compliance-operator-system", "tigera-operator"),
    )

    def options_schema(self) -> Mapping[str, Any]:
        """Return the options schema with the default of `hardening`, which stored specs and saved plans contain explicitly."""
        common = super().options_schema()
        hardening = {**common["properties"]["hardening"], "default": "default"}
        return {**common, "properties": {**common["properties"], "hardening": hardening}}

    def check(self, spec: ClusterSpec) -> Sequence[SlothError]:
        """Run the common checks, and reject a spec without encryption, because RKE2 always encrypts Secrets."""
        found = list(super().check(spec))
        if not spec.kubernetes.encryption:
            found.append(
                ConfigError(
                    "kubernetes/always-encrypted",
                    "spec.kubernetes.encryption: RKE2 always encrypts Secrets in etcd",
                    where="spec.kubernetes.encryption.enabled",
                    hint="remove `encryption`, or set its `enabled` to true",
                )
            )
        return found

    def own_settings(self, node: Node, cluster: Cluster) -> Mapping[str, Any]:
        """Return the settings that only RKE2 needs. There is no CNI, because the mesh routes pods.

        The API server is a pod and needs mounts for sloth's files.
        """
        profile = {"profile": "cis"} if _uses_cis_profile(cluster) else {}
        if not node.is_control_plane:
            return profile
        # Without these keys, the profile writes policies of its own, which nothing would read.
        policies = {"pod-security-admission-config-file": ADMISSION, "audit-policy-file": AUDIT_POLICY} if is_cis(cluster) else {}
        mounts = [f"{API_FILES}:{API_FILES}:ro"]  # RKE2 itself mounts the folder of the audit log (pkg/executor/staticpod)
        return {"cni": ["none"], "kube-apiserver-extra-mount": mounts, **profile, **policies}

    def advice(self, cluster: Cluster) -> Sequence[tuple[str, str]]:
        """Warn about an ingress controller whose support ends."""
        if not _has_ingress_nginx(cluster) or self.blockers(cluster):
            return ()
        text = "the ingress controller is ingress-nginx, which RKE2 no longer updates from 1.36 on; it blocks 1.37"
        return ((text, "kubectl get ingress -A lists what must move to another controller before 1.37"),)

    def blockers(self, cluster: Cluster) -> Sequence[tuple[str, str]]:
        """Block the release that no longer supports the cluster's ingress controller."""
        # 1.37 still ships the chart, but only for a migration beside Traefik (its release notes; rancher/rke2#11156).
        if not _has_ingress_nginx(cluster) or minor(cluster.version) < (1, 37):
            return ()
        hint = (
            'with spec.kubernetes.version "1.36", disable rke2-ingress-nginx and rke2-traefik-crd, and add the addon traefik; '
            "`sloth plan` shows the change, and Ingresses need the new class"
        )
        return (("the ingress controller is ingress-nginx, which RKE2 1.37 supports only beside Traefik", hint),)

    def own_host(self, node: Node, cluster: Cluster) -> Sequence[Step]:
        """Return the step that creates the user `etcd`, which the CIS profile needs on control-plane nodes."""
        return (create_etcd_user(),) if _uses_cis_profile(cluster) and node.is_control_plane else ()

    def remove(self, node: Node, cluster: Cluster) -> Script[None]:
        yield from super().remove(node, cluster)
        if cluster.record.hardening and node.is_control_plane:
            yield delete_etcd_user()

    def own_sysctl(self, cluster: Cluster) -> Mapping[str, str]:
        """Return the kernel settings for the CIS profile, which requires them to match the kubelet's defaults."""
        return KUBELET_SYSCTL if _uses_cis_profile(cluster) else {}


def _uses_cis_profile(cluster: Cluster) -> bool:
    """Return whether RKE2's CIS profile is on.

    A cluster without the safe defaults has only the profile, as in earlier releases.
    """
    return is_cis(cluster) if cluster.record.hardening else cluster.spec.kubernetes.options.get("hardening") == "cis"


def _has_ingress_nginx(cluster: Cluster) -> bool:
    return any(cluster.fact(node.name).get("kube.ingress") == "ingress-nginx" for node in cluster.control_plane)
