"""Configures the API server's audit log, with the same path, policy and limits in every distribution.

Flags: kubernetes.io, "Auditing", section "Log backend".
"""

from __future__ import annotations

from sloth.model.cluster_run_snapshot import Cluster

AUDIT_FOLDER = "/var/log/kubernetes/audit"
AUDIT_LOG = f"{AUDIT_FOLDER}/audit.log"
AUDIT_POLICY = "/etc/sloth/apiserver/audit-policy.yaml"
# The least that the CIS benchmark accepts. The API server rotates the log itself: at most 11 files of 100 MB, 10 of them packed.
AUDIT_FLAGS = {
    "audit-policy-file": AUDIT_POLICY,
    "audit-log-path": AUDIT_LOG,
    "audit-log-maxage": "30",
    "audit-log-maxbackup": "10",
    "audit-log-maxsize": "100",
    "audit-log-compress": "true",
}


def audit_log_path(cluster: Cluster) -> str:
    """Return the audit log's path as the API server sees it, or "" if there is no log. The user's own flags are respected."""
    flags = {**(AUDIT_FLAGS if cluster.record.hardening else {}), **cluster.spec.kubernetes.args.get("apiServer", {})}
    path = flags.get("audit-log-path", "")
    return path if path.startswith("/") and flags.get("audit-policy-file") else ""
