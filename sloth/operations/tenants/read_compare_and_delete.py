"""Reads, compares and deletes the tenants in a running cluster. A tenant's objects are applied as one set."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from sloth.applications.enforce_domain_ownership import read_tenant_domains
from sloth.errors import KubernetesError, UsageError
from sloth.kube.losses.cached_cluster_reader import Reader
from sloth.kube.losses.cascading_deletions import Cascade
from sloth.model.timeout_factor import stretched
from sloth.operations.tenants.build_kubernetes_objects import LABEL, QUOTA, ROLES, Object, build_tenant_objects
from sloth.operations.tenants.load_tenant_spec import Tenant

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.manifests_api_types import Proposal

# Who is in a tenant can change what is in its namespace: the list of what is deleted by the next change must not be there.
APPLY_SET_NAMESPACE = "kube-system"
DELETION_TIMEOUT = 300.0  # seconds in which a namespace may be emptied
_WITH_DETAILS = ("PersistentVolumeClaim", "Service", "Ingress")


def name_apply_set(tenant: str) -> str:
    """Return the name of the apply set that holds the tenant's objects."""
    return f"tenant-{tenant}"


def find_namespace(client: Client, name: str) -> Object | None:
    """Return the namespace `name`, or None if it does not exist. Raises ApiError."""
    [found] = client.look_up([(client.resource("namespaces"), "", name)])
    return found


def is_tenant(found: Object | None, name: str) -> bool:
    """Whether `sloth tenants` made this namespace, or somebody gave it the label."""
    return bool(found) and ((found or {})["metadata"].get("labels") or {}).get(LABEL) == name


def plan_tenant_changes(client: Client, tenant: Tenant) -> Proposal:
    """Plan the changes that applying the tenant would make.

    Raises KubernetesError for a namespace that is not a tenant, and ApiError.
    """
    found = find_namespace(client, tenant.name)
    if found and not is_tenant(found, tenant.name):
        raise KubernetesError(
            "tenants/taken",
            f"the namespace {tenant.name} exists, and is no tenant",
            detail="quotas and closed networks could stop what runs in it",
            hint=f"sloth kube label namespace {tenant.name} {LABEL}={tenant.name}",
        )
    wanted = build_tenant_objects(tenant)
    return client.manifests.plan(
        *wanted, set_name=name_apply_set(tenant.name), namespace=APPLY_SET_NAMESPACE, prune=True, force=True
    )


def list_planned_changes(plan: Proposal) -> list[dict[str, Any]]:
    """List a plan's changes for `--output json` and for text output, without the unchanged objects."""
    return [
        {
            "action": each.action,
            "kind": each.entry.kind,
            "name": each.entry.name,
            "fields": [{"path": x.path, "before": x.before, "after": x.after} for x in each.fields],
        }
        for each in plan.changes
        if each.action not in ("same", "keep")
    ]


def read_tenants(client: Client) -> list[dict[str, Any]]:
    """All tenants with their quotas. Raises ApiError."""
    spaces = client.list("namespaces", labels=LABEL)
    quotas = {each["metadata"]["namespace"]: each for each in client.list("resourcequotas", "*", labels=LABEL)}
    return [_build_tenant_row(each["metadata"]["name"], each, quotas.get(each["metadata"]["name"], {})) for each in spaces]


def _build_tenant_row(name: str, space: Object, quota: Object) -> dict[str, Any]:
    hard, used = (quota.get("spec") or {}).get("hard") or {}, (quota.get("status") or {}).get("used") or {}
    phase = (space.get("status") or {}).get("phase", "Active")
    return {"name": name, "phase": phase, "quota": {key: {"used": used.get(key, "0"), "hard": top} for key, top in hard.items()}}


def describe_tenant(client: Client, name: str) -> dict[str, Any]:
    """Return a tenant's quota, members, network policies and domains. Raises UsageError for an unknown tenant, and ApiError."""
    space = require_tenant_namespace(client, name)
    [quota] = client.look_up([(client.resource("resourcequotas"), name, QUOTA)])
    people = read_members(client, name)
    policies = [each["metadata"]["name"] for each in client.list("networkpolicies", name)]
    domains = read_tenant_domains(space["metadata"])
    return {**_build_tenant_row(name, space, quota or {}), **people, "networkPolicies": policies, "domains": domains}


def read_members(client: Client, name: str) -> dict[str, list[str]]:
    """Return the users and groups of each role. Raises ApiError."""
    bindings = {each["metadata"]["name"]: each.get("subjects") or () for each in client.list("rolebindings", name, labels=LABEL)}
    return {
        role: [_format_member(each) for each in bindings.get(role, ()) if each["kind"] != "ServiceAccount"]
        for role in ROLES.values()
    }


def _format_member(subject: Object) -> str:
    return f"group:{subject['name']}" if subject["kind"] == "Group" else str(subject["name"])


def require_tenant_namespace(client: Client, name: str) -> Object:
    """Return the namespace of a tenant. Raises UsageError for an unknown tenant, and ApiError."""
    found = find_namespace(client, name)
    if found is None or not is_tenant(found, name):
        known = ", ".join(each["name"] for each in read_tenants(client)) or "none"
        raise UsageError("tenants/unknown", f"there is no tenant {name}", detail=f"tenants: {known}", hint="sloth tenants list")
    return found


def count_objects_to_delete(client: Client, name: str) -> list[dict[str, Any]]:
    """Count, by kind, the objects that are deleted with the namespace.

    For brevity, omit the tenant's own objects and objects that have an owner.
    """
    reader = Reader()
    space = require_tenant_namespace(client, name)
    names: dict[str, list[str]] = {}
    for item in client.run(Cascade(reader, [space]).follow(space)):
        meta = item["metadata"]
        if not meta.get("ownerReferences") and LABEL not in (meta.get("labels") or {}):
            whole = client.run(reader.read_full_object(item)) if item["kind"] in _WITH_DETAILS else item
            names.setdefault(item["kind"], []).append(_describe_object(whole))
    return [{"kind": kind, "count": len(listed), "names": listed} for kind, listed in names.items()]


def _describe_object(item: Object) -> str:
    """Return an object's name, plus the size of a volume or the address of a load balancer, as both exist outside the cluster."""
    name = str(item["metadata"]["name"])
    size = (
        ((item.get("status") or {}).get("capacity") or {}).get("storage", "")
        if item.get("kind") == "PersistentVolumeClaim"
        else ""
    )
    balancer = ((item.get("status") or {}).get("loadBalancer") or {}).get("ingress") or [{}]
    more = size or balancer[0].get("ip") or balancer[0].get("hostname") or ""
    return f"{name} ({more})" if more else name


def delete_tenant_and_wait(client: Client, name: str) -> None:
    """Delete the tenant and wait until it is gone. After an interruption the next call continues. Raises ApiError."""
    for each in (*_list_history_configmaps(client, name), name_apply_set(name)):
        _delete_if_exists(client, "configmaps", each, APPLY_SET_NAMESPACE)
    _delete_if_exists(client, "namespaces", name, None)
    client.wait("namespaces", name, until="delete", seconds=stretched(DELETION_TIMEOUT))


def _list_history_configmaps(client: Client, name: str) -> Iterator[str]:
    for kept in client.manifests.history(name_apply_set(name), APPLY_SET_NAMESPACE):
        yield from (part["metadata"]["name"] for part in kept.parts)


def _delete_if_exists(client: Client, kind: str, name: str, space: str | None) -> None:
    from sloth.kube import ApiError

    try:
        client.delete(kind, name, space)
    except ApiError as error:
        if error.status != 404:
            raise
