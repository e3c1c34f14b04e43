"""The Kubernetes objects of a tenant."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from sloth.applications.build_network_policies import build_ingress_peers, build_namespace_peer
from sloth.model.tenant_labels import DOMAINS_ANNOTATION, TENANT_LABEL
from sloth.operations.tenants.load_tenant_spec import Tenant
from sloth.security.tenant_roles import read_tenant_role_rules

LABEL = TENANT_LABEL
QUOTA = "tenant"
QUOTA_KEYS = {
    "requests.cpu": "cpu", "requests.memory": "memory", "requests.storage": "storage",
    "pods": "pods", "services.loadbalancers": "loadBalancers",
}  # fmt: skip
ROLES = {"viewer": "viewers", "developer": "developers", "operator": "operators"}  # each can also do what those before it can
_RBAC = "rbac.authorization.k8s.io"
# Not the internet: RFC 1918 (pods, services and the mesh are there), RFC 6598, and link-local with the clouds' metadata services.
_PRIVATE_RANGES = ["10.0.0.0/8", "100.64.0.0/10", "169.254.0.0/16", "172.16.0.0/12", "192.168.0.0/16"]
Object = dict[str, Any]


def build_tenant_objects(tenant: Tenant) -> list[Object]:
    """Build all Kubernetes objects of a tenant, with the namespace first."""
    return [
        _build_namespace(tenant),
        *_build_quota_and_limits(tenant),
        *_build_roles_and_bindings(tenant),
        *_build_network_policies(tenant),
    ]


def build_rbac_subject(text: str) -> Object:
    """Convert `group:NAME` or a user name to an RBAC subject."""
    kind, name = ("Group", text.removeprefix("group:")) if text.startswith("group:") else ("User", text)
    return {"apiGroup": _RBAC, "kind": kind, "name": name}


def _build_object(tenant: Tenant, api: str, kind: str, name: str, **body: Any) -> Object:
    namespace = {} if kind == "Namespace" else {"namespace": tenant.name}
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name, **namespace, "labels": {LABEL: tenant.name}}, **body}


def _build_namespace(tenant: Tenant) -> Object:
    made = _build_object(tenant, "v1", "Namespace", tenant.name)
    level = tenant.spec.get("podSecurity", "baseline")
    made["metadata"]["labels"] |= {f"pod-security.kubernetes.io/{mode}": level for mode in ("enforce", "warn")}
    if "domains" in tenant.spec:
        made["metadata"]["annotations"] = {DOMAINS_ANNOTATION: ",".join(sorted(tenant.spec["domains"]))}
    return made


def _build_quota_and_limits(tenant: Tenant) -> Iterator[Object]:
    spec = tenant.spec
    hard = {key: str(spec[setting]) for key, setting in QUOTA_KEYS.items()}
    yield _build_object(tenant, "v1", "ResourceQuota", QUOTA, spec={"hard": hard})
    # With a quota the API refuses containers that name no requests, so they get these.
    most = {"memory": spec["memory"]}
    each = {"type": "Container", "defaultRequest": dict(spec["container"]), "default": most, "max": most}
    yield _build_object(tenant, "v1", "LimitRange", QUOTA, spec={"limits": [each]})


def _build_roles_and_bindings(tenant: Tenant) -> Iterator[Object]:
    for role, members in ROLES.items():
        yield _build_object(tenant, f"{_RBAC}/v1", "Role", role, rules=read_tenant_role_rules(role))
        if tenant.spec[members]:
            reference = {"apiGroup": _RBAC, "kind": "Role", "name": role}
            subjects = [build_rbac_subject(each) for each in tenant.spec[members]]
            yield _build_object(tenant, f"{_RBAC}/v1", "RoleBinding", members, roleRef=reference, subjects=subjects)


def _build_network_policies(tenant: Tenant) -> Iterator[Object]:
    yield _build_network_policy(tenant, "default-deny", policyTypes=["Ingress", "Egress"])
    here: list[Object] = [{"podSelector": {}}]
    yield _build_network_policy(
        tenant, "allow-inside", ingress=[{"from": here}], egress=[{"to": here}], policyTypes=["Ingress", "Egress"]
    )
    dns = {
        "to": [build_namespace_peer("kube-system")],
        "ports": [{"protocol": protocol, "port": 53} for protocol in ("UDP", "TCP")],
    }
    yield _build_network_policy(tenant, "allow-dns", egress=[dns], policyTypes=["Egress"])
    if tenant.spec["allowFrom"]:
        others = [build_namespace_peer(name) for name in tenant.spec["allowFrom"]]
        yield _build_network_policy(tenant, "allow-from", ingress=[{"from": others}], policyTypes=["Ingress"])
    if tenant.spec["ingress"]:
        yield _build_network_policy(tenant, "allow-ingress", ingress=[{"from": build_ingress_peers()}], policyTypes=["Ingress"])
    if tenant.spec["internet"]:
        outside = [{"ipBlock": {"cidr": "0.0.0.0/0", "except": _PRIVATE_RANGES}}]
        yield _build_network_policy(tenant, "allow-internet", egress=[{"to": outside}], policyTypes=["Egress"])


def _build_network_policy(tenant: Tenant, name: str, **spec: Any) -> Object:
    return _build_object(tenant, "networking.k8s.io/v1", "NetworkPolicy", name, spec={"podSelector": {}, **spec})
