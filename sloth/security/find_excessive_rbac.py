"""Finds roles with wildcards, and bindings that grant full access or grant a role to everybody."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from shlex import join
from typing import Any

from sloth.model.tenant_labels import TENANT_LABEL
from sloth.security.finding_types import ScanFinding, Severity, abbreviate_names
from sloth.security.tenant_roles import read_tenant_role_rules

Object = Mapping[str, Any]
_ANONYMOUS_SUBJECTS = ("User system:anonymous", "Group system:unauthenticated")
_EVERYBODY = (*_ANONYMOUS_SUBJECTS, "Group system:authenticated", "Group system:serviceaccounts")
# The groups of the administrator's own certificate: without them nobody could run the cluster.
_ADMINISTRATORS = ("Group system:masters", "Group kubeadm:cluster-admins")
# Health, version, and the signed address that a joining node reads.
_PUBLIC_ROLES = ("ClusterRole system:public-info-viewer", "Role kube-public/kubeadm:bootstrap-signer-clusterinfo")


def check_rbac(roles: Sequence[Object], bindings: Sequence[Object]) -> Iterator[ScanFinding]:
    """Yield the RBAC findings. `roles` and `bindings` include both the cluster-wide objects and those of all namespaces."""
    almighty = {
        "ClusterRole cluster-admin",
        *(_format_object_name(role, "Role") for role in roles if any(map(_allows_all, _get_rules(role)))),
    }
    holders: dict[str, list[str]] = {}
    for binding in bindings:
        reference, namespace = binding["roleRef"], binding["metadata"].get("namespace")
        given = f"{reference['kind']} {f'{namespace}/' if reference['kind'] == 'Role' else ''}{reference['name']}"
        for subject in binding.get("subjects") or ():
            prefix = f"{subject.get('namespace') or namespace}/" if subject["kind"] == "ServiceAccount" else ""
            who = f"{subject['kind']} {prefix}{subject['name']}"
            holders.setdefault(given, []).append(who)
            yield from _check_binding(binding, given, who, almighty=given in almighty)
    for role in roles:
        wild = _find_wildcards(role)
        if wild and not _is_built_in(role) and not role.get("aggregationRule"):  # its parts are reported
            name = _format_object_name(role, "Role")
            held = f"bound to {abbreviate_names(holders[name], 3)}" if name in holders else "bound to nobody"
            yield ScanFinding(
                check="rbac/wildcard",
                severity="medium" if name in holders else "low",
                title="A role has wildcards, which also cover what is added later",
                subject=name,
                detail=f"{abbreviate_names(map(_describe_rule, wild), 3)}; {held}",
                mend=f"Name its verbs and resources: `{_format_edit_command(role, 'role')}`.",
            )


def _check_binding(binding: Object, role: str, who: str, *, almighty: bool) -> Iterator[ScanFinding]:
    namespace = binding["metadata"].get("namespace")
    severity: Severity
    if almighty and who not in _ADMINISTRATORS:
        check, title = "rbac/cluster-admin", "Somebody may do everything"
        severity = "critical" if who in _EVERYBODY else "medium" if namespace not in (None, "kube-system") else "high"
    elif who in _ANONYMOUS_SUBJECTS and role not in _PUBLIC_ROLES:
        check, title, severity = "rbac/anonymous", "A role is given to people who have not logged in", "high"
    else:
        return
    yield ScanFinding(
        check=check,
        severity=severity,
        title=title,
        subject=f"{who} in {namespace}" if namespace else who,
        detail=f"{_format_object_name(binding, 'RoleBinding')} gives {role}",
        mend=f"Bind a narrower role, then remove the subject: `{_format_edit_command(binding, 'rolebinding')}`.",
    )


def _get_rules(role: Object) -> Sequence[Object]:
    return role.get("rules") or ()


def _find_wildcards(role: Object) -> list[Object]:
    """List the role's rules with `*`.

    Omit the rules that sloth gives every tenant, because `tenants create` would undo an edit.
    """
    meta = role["metadata"]
    of_tenant = meta.get("namespace") and (meta.get("labels") or {}).get(TENANT_LABEL) == meta["namespace"]
    given = read_tenant_role_rules(meta["name"]) if of_tenant else []
    added = [rule for rule in _get_rules(role) if rule not in given]
    return [rule for rule in added if any("*" in rule.get(key, ()) for key in ("verbs", "resources", "apiGroups"))]


def _allows_all(rule: Object) -> bool:
    groups = rule.get("apiGroups", ())
    return "*" in rule.get("verbs", ()) and "*" in rule.get("resources", ()) and "*" in groups and not rule.get("resourceNames")


def _is_built_in(role: Object) -> bool:
    meta = role["metadata"]
    labelled = (meta.get("labels") or {}).get("kubernetes.io/bootstrapping") == "rbac-defaults"
    return labelled and (meta["name"].startswith("system:") or meta["name"] == "cluster-admin")


def _format_object_name(item: Object, kind: str) -> str:
    meta = item["metadata"]
    return f"{kind} {meta['namespace']}/{meta['name']}" if meta.get("namespace") else f"Cluster{kind} {meta['name']}"


def _describe_rule(rule: Object) -> str:
    groups = "|".join(each or "core" for each in rule.get("apiGroups", ()))
    target = f"{'|'.join(rule['resources'])} in {groups}" if rule.get("resources") else "|".join(rule.get("nonResourceURLs", ()))
    return f"{'|'.join(rule.get('verbs', ()))} on {target}"


def _format_edit_command(item: Object, kind: str) -> str:
    meta = item["metadata"]
    words = [f"{kind}/{meta['name']}", "-n", meta["namespace"]] if meta.get("namespace") else [f"cluster{kind}/{meta['name']}"]
    return join(["sloth", "kube", "edit", *words])
