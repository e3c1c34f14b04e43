"""Decides which findings of the validation rules are reported as warnings instead of errors."""

from __future__ import annotations

from collections.abc import Mapping
from importlib.resources import files
from typing import Any, Protocol

from sloth.config.format_validation_errors import Finding
from sloth.config.rules.pools import CONTROL_PLANE_SIZES
from sloth.config.yaml_tree_with_positions import Path
from sloth.model.kubernetes_version_rules import parse_version_numbers
from sloth.model.spec import ClusterSpec


class Kept(Protocol):
    """Gives access to the existing settings of a spec's cluster. The methods are called only if the result matters."""

    @property
    def offline(self) -> bool:
        """Whether the spec is only inspected, and not applied."""

    def kept_minor(self, cluster: str, distribution: str, /) -> str:
        """Return the Kubernetes minor version for a spec that sets no version, or "" to use the default."""

    def applied_document(self, cluster: str, /) -> Mapping[str, Any]:
        """Return the spec that was applied to the cluster's machines, or an empty mapping if there are no machines."""

    def find_backup_location(self, cluster: str, /) -> str:
        """Return `spec.backup.to` of the stored spec, also for a deleted cluster, whose backups can still be restored."""

    def keeps_overlay(self, cluster: str, file: str, derived: str, /) -> bool:
        """Tell whether an overlay without a name was applied to this cluster, and so does not select the `derived` name."""


def find_reason_to_tolerate(finding: Finding, spec: ClusterSpec, document: Mapping[str, Any], kept: Kept | None) -> str:
    """Return the reason why a finding is only a warning, or "" if the finding makes the spec invalid."""
    if finding.problem.code == "config/unknown-key" and "kubelet" in finding.path and _is_newer_kubelet(spec):
        return f"it is passed on, because this sloth does not know the kubelet of {spec.kubernetes.version}"
    if kept is None:
        return ""
    if finding.problem.code == "ssh/no-file":
        return "only a computer that logs in needs it" if kept.offline else ""
    if finding.problem.code == "config/control-plane-count":
        return _tolerate_even_control_plane(spec, kept.applied_document(spec.name))
    if finding.problem.code == "config/backup-location":
        is_used = spec.backup.to == kept.find_backup_location(spec.name)
        return "it is accepted, because the cluster has used it, but no scheduled backup is stored there" if is_used else ""
    if finding.problem.code == "config/kubelet-period":
        # Either half of a pair may have changed, in the cluster's settings or in a pool's.
        is_applied = _list_kubelet_settings(document) == _list_kubelet_settings(kept.applied_document(spec.name))
    else:
        path = _find_grandfathered_path(finding)
        is_applied = bool(path) and _is_equal_at_path(document, kept.applied_document(spec.name), path)
    return "it is accepted, because the cluster has it" if is_applied else ""


def _tolerate_even_control_plane(spec: ClusterSpec, applied: Mapping[str, Any]) -> str:
    """Accept an even number of control-plane nodes if a node has left a running cluster and has not been replaced yet."""
    wanted = sum(pool.count for pool in spec.pools if pool.role == "control-plane")
    pools = [pool for pool in applied.get("spec", {}).get("pools", ()) if pool.get("role") == "control-plane"]
    running = sum(len(pool.get("hosts", ())) or pool.get("count", 1) for pool in pools)
    if wanted > max(CONTROL_PLANE_SIZES) or running not in (wanted, wanted + 1):
        return ""
    failures = wanted // 2 - 1
    risk = f"only {failures} of them may fail" if failures else "the API stops if either of them fails"
    return f"it is accepted until a spare comes, but {risk}"


def _list_kubelet_settings(document: Mapping[str, Any]) -> dict[str, Any]:
    """Map each pool's name to the pool's kubelet settings, and "" to the cluster's kubelet settings."""
    spec = document.get("spec", {})
    of_pools = {pool["name"]: pool["kubelet"] for pool in spec.get("pools", ()) if pool.get("kubelet")}
    return {"": spec.get("kubernetes", {}).get("kubelet", {}).get("config") or {}, **of_pools}


def _is_newer_kubelet(spec: ClusterSpec) -> bool:
    schemas = files("sloth.config").joinpath("schema").iterdir()
    newest = max(parse_version_numbers(schema.name) for schema in schemas if schema.name.startswith("kubelet-"))
    return parse_version_numbers(spec.kubernetes.version)[:2] > newest


def _find_grandfathered_path(finding: Finding) -> Path:
    """Return the path of the setting that caused a finding, if the finding's rule is newer than some clusters.

    Returns () for other rules. Users must still be able to operate and delete clusters that are older than the rule.
    """
    if finding.problem.code in ("config/unsupported-image", "config/bypassed-ranges"):
        return finding.path
    if finding.problem.code == "kubernetes/health-flag":
        return finding.path[:4]  # all flags of the component: removing one can make another harmful
    if finding.problem.code == "config/address-pool":
        return finding.path[:5]  # the whole list
    return ()


def _is_equal_at_path(wanted: Any, applied: Any, path: Path) -> bool:
    """Return whether two documents have the same value at `path`, a path in `wanted`. Pools and addons are matched by name."""
    for key in path:
        if not wanted or not applied:
            return False
        if isinstance(key, int):
            wanted = wanted[key]
            entries = [entry for entry in applied if not isinstance(entry, str)]  # an addon can be a bare name
            applied = next((entry for entry in entries if entry["name"] == wanted["name"]), None)
        else:
            wanted, applied = wanted.get(key), applied.get(key)
    return wanted is not None and wanted == applied
