"""The settings of the safe defaults and `hardening: cis` in every distribution.

Numbers refer to the CIS Kubernetes Benchmark 1.12.

Admission: kubernetes.io, "Enforce Pod Security Standards by Configuring the Built-in Admission Controller", and "Admission
Control in Kubernetes", section EventRateLimit.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from sloth.errors import ConfigError, SlothError
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.hardening_levels import CIS
from sloth.model.node_step_types import Put
from sloth.model.spec import ClusterSpec
from sloth.node_setup.audit_log import AUDIT_FLAGS, AUDIT_FOLDER, AUDIT_POLICY
from sloth.node_setup.file_templates import HOSTING

ADMISSION = "/etc/sloth/apiserver/admission.yaml"
EXEMPT_NAMESPACES = ("kube-system",)  # from Pod Security
# For TLS 1.2; those of 1.3 cannot be chosen.
_CIPHER_SUITES = [
    f"TLS_ECDHE_{key}_WITH_AES_{cipher}" for key in ("ECDSA", "RSA") for cipher in ("128_GCM_SHA256", "256_GCM_SHA384")
]
_PLUGINS = "enable-admission-plugins"
_ADMISSION_FLAG = "admission-control-config-file"
# A dead node is noticed after 20 seconds. Kubernetes waits 50, because a kubelet needs up to 45 to notice a dead API server.
# Here the balancer on each node closes such a connection within a few seconds.
_GRACE_PERIOD = {"node-monitor-grace-period": "20s"}
KUBELET_LEASE = {"nodeLeaseDurationSeconds": 16}  # renewed after a quarter of this time, so five times in the grace period

HARDENING_OPTIONS: Mapping[str, Mapping[str, Any]] = {
    "safeDefaults": {
        "type": "boolean",
        "title": "Safe defaults",
        "description": "An audit log of the API server, signed and verified certificates of kubelets, and strict file modes. "
        "`sloth up` gives them to every cluster unless this is `false`. They cannot be turned off again.",
        "examples": [False],
    },
    "hardening": {
        "title": "Hardening",
        "description": "`cis`: the safe defaults and the settings of the CIS benchmark. Pods outside kube-system must then meet "
        "the Pod Security Standard `restricted`, unless a label of their namespace says otherwise.",
        "x-change": {"cis": "new pods must meet the Pod Security Standard `restricted`"},
        "enum": ["default", "cis"],
        "examples": ["cis"],
    },
}


def is_cis(cluster: Cluster) -> bool:
    return cluster.record.hardening == CIS


def hardening_problems(spec: ClusterSpec) -> list[SlothError]:
    options = spec.kubernetes.options
    if options.get("hardening") != CIS or options.get("safeDefaults", True):
        return []
    return [
        ConfigError(
            "kubernetes/hardening-conflict",
            "spec.kubernetes.safeDefaults is false, but `hardening: cis` includes the safe defaults",
            where="spec.kubernetes.safeDefaults",
            hint="remove `safeDefaults`",
        )
    ]


def component_flags(part: str, cluster: Cluster) -> dict[str, str]:
    """Return the flags of `apiServer`, `controllerManager`, `scheduler` or `etcd`. The user's flags override the hardening's."""
    theirs = cluster.spec.kubernetes.args.get(part, {})
    if part == "controllerManager":
        collection = {"terminated-pod-gc-threshold": "1000"} if is_cis(cluster) else {}  # 1.3.1
        return {**_choose_grace_period(cluster.spec), **collection, **theirs}
    if part != "apiServer":
        return dict(theirs)
    if _PLUGINS in theirs or is_cis(cluster):
        theirs = {**theirs, _PLUGINS: _merge_admission_plugins(theirs, cluster)}
    if not cluster.record.hardening:
        return dict(theirs)
    if not is_cis(cluster):
        return {**AUDIT_FLAGS, **theirs}
    ours = {
        _ADMISSION_FLAG: ADMISSION,
        "tls-cipher-suites": ",".join(_CIPHER_SUITES),  # 1.2.29
        "service-account-extend-token-expiration": "false",  # 1.2.30
    }
    return {**AUDIT_FLAGS, **ours, **theirs}


def _choose_grace_period(spec: ClusterSpec) -> Mapping[str, str]:
    """Return the controller manager's flag, unless the spec gives a kubelet a lease that may be too long for the flag."""
    kubelets = (spec.kubernetes.kubelet, *(pool.kubelet for pool in spec.pools))
    return {} if any(KUBELET_LEASE.keys() & settings.keys() for settings in kubelets) else _GRACE_PERIOD


def _merge_admission_plugins(theirs: Mapping[str, str], cluster: Cluster) -> str:
    """Merge sloth's and the user's admission plugins.

    The API server does not start with a plugin that is also disabled, or that lacks its configuration.
    """
    ours = ["NodeRestriction"]  # every distribution's default, which the flag would replace
    if is_cis(cluster):
        ours += ["DenyServiceExternalIPs", *([] if _ADMISSION_FLAG in theirs else ["EventRateLimit"])]
    elif "NodeRestriction" in theirs[_PLUGINS].split(","):
        return theirs[_PLUGINS]  # another order would restart the API servers
    disabled = theirs.get("disable-admission-plugins", "").split(",")
    names = [*(name for name in ours if name not in disabled), *theirs.get(_PLUGINS, "").split(",")]
    return ",".join(dict.fromkeys(filter(None, names)))


def api_server_files(cluster: Cluster, exempt: Sequence[str] = EXEMPT_NAMESPACES) -> list[Put]:
    """Return the steps that write the audit policy and admission configuration. The API server reads them only at its start."""
    texts = {AUDIT_POLICY: HOSTING.text("audit-policy.yaml")} if cluster.record.hardening else {}
    texts |= {ADMISSION: _render_admission_config(exempt)} if is_cis(cluster) else {}
    return [Put(path=path, content=text, mode=0o600) for path, text in texts.items()]


def _render_admission_config(exempt: Sequence[str]) -> str:
    pod_security = {
        "apiVersion": "pod-security.admission.config.k8s.io/v1",
        "kind": "PodSecurityConfiguration",
        "defaults": dict.fromkeys(("enforce", "warn"), "restricted"),
        "exemptions": {"namespaces": list(exempt)},
    }
    # For each namespace, so that one that floods does not silence the others.
    limits = {
        "apiVersion": "eventratelimit.admission.k8s.io/v1alpha1",
        "kind": "Configuration",
        "limits": [{"type": "Namespace", "qps": 100, "burst": 1000}],
    }
    plugins = [{"name": "PodSecurity", "configuration": pod_security}, {"name": "EventRateLimit", "configuration": limits}]
    return yaml_text({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration", "plugins": plugins})


def hardened_kubelet(cluster: Cluster) -> dict[str, Any]:
    """Return the KubeletConfiguration fields for CIS controls 4.2.12 to 4.2.14, or {} without `hardening: cis`."""
    return {"tlsCipherSuites": _CIPHER_SUITES, "podPidsLimit": 4096, "seccompDefault": True} if is_cis(cluster) else {}


def hardening_paths(cluster: Cluster, *, control_plane: bool) -> list[str]:
    """List the paths that `down` removes from an existing host, besides the files that sloth writes itself."""
    return [AUDIT_FOLDER] if control_plane and cluster.record.hardening else []


def private_mode(cluster: Cluster) -> int:
    """Return the file mode of the kubelet's unit and settings, and of the CNI configuration (CIS 1.1.9, 4.1.1, 4.1.9)."""
    return 0o600 if cluster.record.hardening else 0o644
