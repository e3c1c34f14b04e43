"""Finds the namespace that owns each domain, and writes the admission policy that keeps other namespaces from routing it."""

from __future__ import annotations

import hashlib
import json
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from importlib.resources import files
from typing import TYPE_CHECKING

from sloth.addon_manager.apply_set import PREFIX, SET_NAMESPACE
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.render_manifest_templates import render_file
from sloth.applications.deployed_revision_configmap import get_marker_name
from sloth.applications.render_site_ingress import list_hosts
from sloth.errors import KubernetesError, UsageError
from sloth.kube.applying.apply_set_members import members
from sloth.kube.applying.plan_types import ApplySet, Change
from sloth.kube.applying.rollback_history import read_public_objects
from sloth.kube.resource import Resource
from sloth.kube.threads import together
from sloth.model.tenant_labels import DOMAINS_ANNOTATION, TENANT_LABEL

if TYPE_CHECKING:
    from sloth.kube import Client

POLICY = "sloth-domains"
_POLICIES = Resource("admissionregistration.k8s.io", "v1", "validatingadmissionpolicies", "ValidatingAdmissionPolicy", False)
_TEMPLATE = "tenants/domain-policy.yaml"
_DIGEST = "sloth.dev/assigned"
_SOLVER = "acme.cert-manager.io/http01-solver"
_ROUTES = (
    "ingresses.networking.k8s.io",
    "httproutes.gateway.networking.k8s.io",
    "grpcroutes.gateway.networking.k8s.io",
    "ingressroutes.traefik.io",
)
# CEL accepts 100,000 characters. Without these limits, a tenant with many routes could make `sloth up` fail.
_MAX_TABLE_CHARACTERS = 90_000
_MAX_CHARACTERS_PER_NAMESPACE = 9_000
_TRAEFIK_HOST = re.compile(r"Host\(`([-.*a-z0-9]{1,253})`\)")


@dataclass(frozen=True)
class Assignments:
    """The domains that administrators have assigned, according to the histories in kube-system and the Namespace objects."""

    domains: Mapping[str, Sequence[str]]  # the namespaces that own each domain; applications can share a domain by path
    namespaces: Sequence[str]  # of all tenants and sites
    limited: Sequence[str]  # the tenants that have a list of domains


def read_assignments(client: Client) -> Assignments:
    """Read the domains of all applications and tenants. An application takes precedence over a tenant's list."""
    tenants = [item["metadata"] for item in client.list("namespaces", labels=TENANT_LABEL)]
    lists = {meta["name"]: listed for meta in tenants if (listed := read_tenant_domains(meta)) is not None}
    sites = _read_applied_ingresses(client)
    domains: dict[str, list[str]] = {}
    for ingress in sites:
        for host in list_hosts(ingress):
            domains[host] = sorted({*domains.get(host, ()), ingress["metadata"]["namespace"]})
    for tenant, listed in sorted(lists.items()):
        for domain in listed:
            domains.setdefault(domain, [tenant])
    namespaces = {meta["name"] for meta in tenants} | {ingress["metadata"]["namespace"] for ingress in sites}
    return Assignments(domains, sorted(namespaces), sorted(lists))


def read_tenant_domains(metadata: Object) -> list[str] | None:
    """Return the domains to which a tenant is limited, given the metadata of its Namespace, or None if there is no limit."""
    listed = (metadata.get("annotations") or {}).get(DOMAINS_ANNOTATION)
    return None if listed is None else listed.replace(",", " ").split()


def _read_applied_ingresses(client: Client) -> list[Object]:
    """Return the applications' Ingresses as sloth applied them last. Members of a namespace can edit the live Ingresses."""
    reads = []
    for inventory in client.list("configmaps", SET_NAMESPACE, labels="applyset.kubernetes.io/id"):
        name = inventory["metadata"]["name"]
        entries = members(inventory)
        is_application = any(entry.name == get_marker_name(name.removeprefix(PREFIX)) for entry in entries)
        if name.startswith(PREFIX) and is_application and any(entry.kind == "Ingress" for entry in entries):
            reads.append(partial(_read_last_revision, name, client))
    return [item for objects in together(reads) for item in objects if item["kind"] == "Ingress"]


def _read_last_revision(set_name: str, client: Client) -> list[Object]:
    for revision in client.manifests.history(set_name, SET_NAMESPACE):
        with suppress(KubernetesError):  # a damaged revision must not stop `sloth up`
            return read_public_objects(revision, ApplySet(set_name, SET_NAMESPACE))
    return []


def list_routed_hosts(client: Client) -> Iterator[tuple[str, str]]:
    """Yield each host that a route serves, with the route's namespace. The oldest route comes first."""
    routes: list[Object] = []
    for kind in _ROUTES:
        try:
            routes += client.list(kind, "*", labels=f"!{_SOLVER}")
        except UsageError as error:
            if error.code != "kube/unknown-kind":
                raise
    for route in sorted(routes, key=lambda item: item["metadata"]["creationTimestamp"]):
        spec = route.get("spec") or {}
        matches = " ".join(each.get("match", "") for each in spec.get("routes") or ())
        for host in (*list_hosts(route), *spec.get("hostnames", ()), *_TRAEFIK_HOST.findall(matches)):
            yield host, route["metadata"]["namespace"]


def list_policy_changes(client: Client) -> list[Change]:
    """List the changes that the admission policy and its binding need. A cluster gets the policy with its first tenant or site.

    Raises SlothError.
    """
    assigned = read_assignments(client)
    if not assigned.namespaces and client.look_up([(_POLICIES, "", POLICY)]) == [None]:
        return []
    objects = _render_policy(assigned, choose_owners(assigned, list_routed_hosts(client)))
    return [change for change in client.manifests.plan(*objects, force=True).changes if change.action != "same"]


def apply_ownership_policy(client: Client) -> bool:
    """Bring the policy up to date. Raises SlothError.

    Returns whether the rules or the assignments have changed. Hosts that are merely in use do not count, because every preview
    site of a tenant would otherwise appear as drift in `sloth plan`.
    """
    is_changed = False
    for change in list_policy_changes(client):
        if change.object:
            client.apply(change.object, force=True)
            is_changed |= not change.live or _get_digest(change.live) != _get_digest(change.object)
    return is_changed


def choose_owners(assigned: Assignments, routed: Iterable[tuple[str, str]]) -> dict[str, Sequence[str]]:
    """Add each unassigned host to the assigned domains, for the first namespace that routes the host."""
    owners = dict(assigned.domains)
    used = Counter[str]()
    room = _MAX_TABLE_CHARACTERS - len(json.dumps(owners))
    for host, namespace in routed:
        size = len(json.dumps({host: [namespace]}))
        fits = used.total() + size <= room and used[namespace] + size <= _MAX_CHARACTERS_PER_NAMESPACE
        if fits and host not in owners and namespace not in assigned.limited:
            owners[host] = [namespace]
            used[namespace] += size
    return owners


def _render_policy(assigned: Assignments, owners: Mapping[str, Sequence[str]]) -> list[Object]:
    text = files("sloth.templates").joinpath(_TEMPLATE).read_text("utf-8")
    decided = json.dumps([text, assigned.domains, assigned.namespaces], sort_keys=True)
    # JSON of strings is also a literal in CEL.
    scope = {
        "values.owners": json.dumps(owners, sort_keys=True),
        "values.confined": json.dumps(assigned.namespaces),
        "values.digest": hashlib.sha256(decided.encode()).hexdigest()[:16],
    }
    return list(render_file(_TEMPLATE, text, scope))


def _get_digest(policy: Object) -> str:
    return str((policy["metadata"].get("annotations") or {}).get(_DIGEST, ""))
