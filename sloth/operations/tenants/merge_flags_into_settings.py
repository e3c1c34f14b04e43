"""Applies the flags of `tenants create` to the settings that an existing tenant has in the cluster."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from sloth.applications.enforce_domain_ownership import read_tenant_domains
from sloth.errors import UsageError
from sloth.kube.pod_security_violations import ENFORCE
from sloth.kube.workloads.quantity import parse_quantity
from sloth.operations.tenants import read_compare_and_delete
from sloth.operations.tenants.build_kubernetes_objects import LABEL, QUOTA, QUOTA_KEYS, ROLES
from sloth.operations.tenants.load_tenant_spec import Tenant

if TYPE_CHECKING:
    from sloth.kube import Client

_NAMESPACE_LABEL = "kubernetes.io/metadata.name"


def read_settings(client: Client, name: str) -> dict[str, Any]:
    """Return the settings that the tenant's objects show, or nothing for a new tenant. Raises ApiError."""
    space = read_compare_and_delete.find_namespace(client, name)
    if space is None or not read_compare_and_delete.is_tenant(space, name):
        return {}
    quota, limits = client.look_up([(client.resource(kind), name, QUOTA) for kind in ("resourcequotas", "limitranges")])
    hard = (quota or {}).get("spec", {}).get("hard", {})
    found: dict[str, Any] = {setting: hard[key] for key, setting in QUOTA_KEYS.items() if key in hard}
    found |= {key: int(parse_quantity(found[key])) for key in ("pods", "loadBalancers") if key in found}
    for limit in (limits or {}).get("spec", {}).get("limits", [])[:1]:
        found["container"] = limit.get("defaultRequest", {})
    if quota and (level := space["metadata"]["labels"].get(ENFORCE)) in ("restricted", "privileged"):
        found["podSecurity"] = level  # `with_pod_security_level` keeps `baseline`
    if (domains := read_tenant_domains(space["metadata"])) is not None:
        found["domains"] = domains
    policies = {item["metadata"]["name"]: item["spec"] for item in client.list("networkpolicies", name, labels=LABEL)}
    peers = [peer for rule in policies.get("allow-from", {}).get("ingress", ()) for peer in rule.get("from", ())]
    sources = [peer.get("namespaceSelector", {}).get("matchLabels", {}).get(_NAMESPACE_LABEL) for peer in peers]
    found |= {
        "allowFrom": list(filter(None, sources)),
        "ingress": "allow-ingress" in policies,
        "internet": "allow-internet" in policies,
    }
    return found | read_compare_and_delete.read_members(client, name)


def edit_tenant(given: Tenant, named: Collection[str], present: Mapping[str, Any], removals: Sequence[str]) -> Tenant:
    """Return the tenant with its `present` settings, without the `removals`, and with the `named` settings of `given`.

    New items are appended to list settings. A member in `given` keeps only the roles that `given` assigns. Raises UsageError.
    """
    settings = dict(present)
    for removal in removals:
        key, has_value, value = removal.partition("=")
        if not has_value and (key in given.spec or key in ("domains", "podSecurity")):
            settings.pop(key, None)
        elif isinstance(settings.get(key), list) and value in settings[key]:
            settings[key] = [item for item in settings[key] if item != value]
        else:  # a mistyped name must not look like revoked access
            raise _build_removal_error(given, removal, present)
    members = {member for role in ROLES.values() for member in given.spec[role]}
    for role in ROLES.values():
        settings[role] = [member for member in settings.get(role, ()) if member not in members or member in given.spec[role]]
    for key in named:
        value = given.spec[key]
        settings[key] = list(dict.fromkeys([*settings.get(key, ()), *value])) if isinstance(value, list) else value
    return Tenant(given.name, {**given.spec, **settings})


def _build_removal_error(tenant: Tenant, removal: str, present: Mapping[str, Any]) -> UsageError:
    items = [f"{key}={item}" for key, value in present.items() if isinstance(value, list) for item in value]
    return UsageError(
        "usage/command-line",
        f"the tenant {tenant.name} has no `{removal}` to remove: nothing was changed",
        detail=f"--remove accepts: {', '.join([*items, *sorted({*tenant.spec, 'domains', 'podSecurity'})])}",
        hint=f"sloth tenants show {tenant.name}",
    )
