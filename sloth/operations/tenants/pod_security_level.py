"""Chooses a tenant's Pod Security level, so that the level is never weaker than a plain namespace's without a warning."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from sloth.kube import ApiError, Client
from sloth.kube.pod_security_violations import ENFORCE
from sloth.operations.tenants.load_tenant_spec import Tenant

# `baseline` admits it, `restricted` does not.
_PLAIN_POD = {"metadata": {"generateName": "sloth-trial-"}, "spec": {"containers": [{"name": "trial", "image": "trial"}]}}
_BUILT_IN_NAMESPACES = ("kube-public", "kube-node-lease", "default")


def with_pod_security_level(client: Client, tenant: Tenant, warn: Callable[[str], None]) -> Tenant:
    """Give a tenant without a Pod Security level the cluster's default level, and at least `baseline`. Raises ApiError."""
    if "podSecurity" in tenant.spec:
        return tenant
    spaces = [space["metadata"] for space in client.list("namespaces")]
    levels = {space["name"]: (space.get("labels") or {}).get(ENFORCE, "") for space in spaces}
    restricts = _is_restricted_by_default(client, [name for name in _BUILT_IN_NAMESPACES if levels.get(name) == ""])
    now = levels.get(tenant.name)
    level = "restricted" if restricts else "baseline"
    if restricts and now in ("baseline", "privileged"):  # its workloads may depend on that
        level = "baseline"
        warn(f"{tenant.name} has Pod Security `baseline`, less than a plain namespace; choose with `podSecurity` in its file")
    elif restricts is None:
        level = "restricted" if now == "restricted" else "baseline"
        warn(f"the cluster's level of Pod Security is unknown, and {tenant.name} gets `{level}`; set `podSecurity` in its file")
    return replace(tenant, spec={**tenant.spec, "podSecurity": level})


def _is_restricted_by_default(client: Client, unlabelled: list[str]) -> bool | None:
    """Return whether the default Pod Security level is `restricted`, or None if no namespace reveals the level.

    Uses a dry run, because no API shows the admission settings.
    """
    for namespace in unlabelled:
        try:
            client.with_warnings(lambda _: None).create(_PLAIN_POD, namespace, kind="pods", dry_run=True)
        except ApiError as error:
            if "violates PodSecurity" in error.detail:
                return True
        else:
            return False
    return None
