"""Checks that a tenant's settings give its members nothing that belongs to another namespace."""

from __future__ import annotations

from sloth.applications.enforce_domain_ownership import list_routed_hosts, read_assignments
from sloth.applications.issue_and_revoke_access_tokens import list_escalation_risks
from sloth.applications.render_site_ingress import matches_any_domain
from sloth.errors import KubernetesError
from sloth.kube import Client
from sloth.operations.tenants.load_tenant_spec import Tenant


def check_domains(client: Client, tenant: Tenant) -> None:
    """Raise KubernetesError if the tenant lists a domain of another namespace's application or of another tenant's list."""
    assigned = read_assignments(client).domains if tenant.spec.get("domains") else {}
    for domain in tenant.spec.get("domains", ()):
        owners = assigned.get(domain, [tenant.name])
        if tenant.name not in owners:
            raise KubernetesError(
                "tenants/domain-taken",
                f"{domain} belongs to the namespace {' and '.join(owners)}: nothing was changed",
                detail="Remove the domain from that application or tenant first.",
                hint=f"sloth kube describe namespace {owners[0]}",
            )


def list_isolation_gaps(client: Client, tenant: Tenant) -> list[str]:
    """Describe what the members can reach beyond their namespace, and the existing routes that contradict their domains."""
    gaps = list_escalation_risks(tenant.name, client, only_elsewhere=True)
    if tenant.spec.get("podSecurity") == "privileged":
        gaps.append(f"with `podSecurity: privileged`, the developers of {tenant.name} can take over the nodes")
    if (listed := tenant.spec.get("domains")) is not None:
        for host, namespace in sorted(set(list_routed_hosts(client))):
            if namespace == tenant.name and not matches_any_domain(host, listed):
                gaps.append(f"{host} is not among the domains of {tenant.name}, so its members cannot change its route")
            elif namespace != tenant.name and host in listed:
                gaps.append(f"a route in the namespace {namespace} serves {host} until that route is deleted")
    return gaps
