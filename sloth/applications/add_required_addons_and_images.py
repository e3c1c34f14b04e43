"""Completes a spec with the addons that its applications require, and with the applications' deployed images."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from sloth.addon_manager.choose_nodes_for_dns_records import count_permanent_nodes
from sloth.addon_manager.definition import load_addon_for_spec
from sloth.addon_manager.distribution_components import is_provided, list_running_components
from sloth.applications.application import get_database_values, has_own_database, is_application
from sloth.applications.postgres import OPERATOR, has_replicas
from sloth.applications.render import list_public_ports
from sloth.applications.render_site_ingress import (
    ACME,
    CERT_MANAGER,
    ISSUERS,
    PRIVATE,
    PRIVATE_DOMAINS,
    TRAEFIK,
    choose_issuer,
    list_domains,
)
from sloth.applications.s3_bucket_settings import GARAGE, uses_garage
from sloth.model.bundled_components import INGRESS
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import AddonSpec, ClusterSpec

CAPABILITIES = {TRAEFIK: INGRESS, CERT_MANAGER: "certificates", GARAGE: "buckets"}


def is_site(entry: AddonSpec) -> bool:
    return is_application(entry) and bool(list_domains(entry.values))


def needs_issuer(entry: AddonSpec) -> bool:
    """Return whether the entry is a site that does not bring its own certificate."""
    return is_site(entry) and "tlsSecret" not in entry.values


def needs_operator(entry: AddonSpec) -> bool:
    """Return whether the entry has a database with `replicas`."""
    return bool(entry.use) and entry.enabled and has_own_database(entry) and has_replicas(get_database_values(entry))


def list_required_addons(entry: AddonSpec) -> list[str]:
    """List the addons that an application needs, except where it uses the ingress class or issuer of other software."""
    values = entry.values
    is_routed = (is_site(entry) and values.get("ingressClass", TRAEFIK) == TRAEFIK) or list_public_ports(values)
    needed = [TRAEFIK] if is_routed else []
    needed += [GARAGE] if uses_garage(entry) else []
    return [*needed, CERT_MANAGER] if needs_issuer(entry) and values.get("issuer", ACME) in ISSUERS else needed


def with_required_addons(names: Sequence[str], spec: ClusterSpec) -> list[str]:
    """Return `names` together with the names of the addons that those entries need."""
    named = [entry for entry in spec.addons if entry.name in names and is_application(entry)]
    operator = [OPERATOR for entry in spec.addons if entry.name in names and needs_operator(entry)]
    return list(dict.fromkeys([*names, *operator, *(name for entry in named for name in list_required_addons(entry))]))


def get_cert_manager_values(spec: ClusterSpec) -> Mapping[str, Any]:
    return next((entry.values for entry in spec.addons if entry.name == CERT_MANAGER), {})


def with_site_addons(spec: ClusterSpec) -> ClusterSpec:
    """Return the spec with an issuer for each site, and with the addons that the sites need. Explicit settings are kept."""
    entries = {entry.name: entry for entry in spec.addons}
    applications = list(filter(is_application, spec.addons))
    for name in dict.fromkeys(name for entry in applications for name in list_required_addons(entry)):
        if not is_provided(CAPABILITIES[name], spec, spec.kubernetes.version):
            entries.setdefault(name, AddonSpec(name=name, is_implied=True))
    if any(map(needs_operator, spec.addons)):
        entries.setdefault(OPERATOR, AddonSpec(name=OPERATOR, is_implied=True))
    if TRAEFIK in entries and (ports := {port for entry in applications for port in list_public_ports(entry.values)}):
        values = entries[TRAEFIK].values
        entries[TRAEFIK] = replace(
            entries[TRAEFIK], values={**values, "tcpPorts": sorted(ports.union(values.get("tcpPorts", ())))}
        )
    settings = get_cert_manager_values(spec)
    for site in filter(needs_issuer, applications):
        issuer = site.values.get("issuer") or choose_issuer(list_domains(site.values)[0], settings)
        entries[site.name] = _with_default_values(site, issuer=issuer)
        if CERT_MANAGER in entries and issuer == ACME:
            ingress_class = site.values.get("ingressClass", TRAEFIK)
            entries[CERT_MANAGER] = _with_default_values(entries[CERT_MANAGER], acme=True, ingressClass=ingress_class)
        elif CERT_MANAGER in entries and issuer == PRIVATE:
            # All at once: a further one would renew the authority that people have installed.
            entries[CERT_MANAGER] = _with_default_values(entries[CERT_MANAGER], privateDomains=list(PRIVATE_DOMAINS))
    written = {entry.name for entry in spec.addons}
    completed = [entries[entry.name] if entry.enabled and entries[entry.name].enabled else entry for entry in spec.addons]
    spec = replace(spec, addons=(*completed, *(entry for name, entry in entries.items() if name not in written)))
    known = _list_known_ingress_classes(spec)
    return replace(
        spec, addons=tuple(_with_default_replicas(_with_unknown_controller(entry, known), spec) for entry in spec.addons)
    )


def _with_default_replicas(entry: AddonSpec, spec: ClusterSpec) -> AddonSpec:
    """Give a site two pods if two nodes can run them.

    Skip entries with patches, which may mount a volume, or with `ignore`, which may leave the replica count to other software.
    """
    is_plain = is_site(entry) and "replicas" not in entry.values and not (entry.patches or entry.ignore)
    return replace(entry, default_replicas=2) if is_plain and count_permanent_nodes(spec) > 1 else entry


def _list_known_ingress_classes(spec: ClusterSpec) -> set[str]:
    """List the ingress classes whose controllers an isolated application's NetworkPolicy can select.

    Such a controller must run on the pod network.
    """
    bundled = [component.name for component in list_running_components(spec, spec.kubernetes.version) if component.addon]
    known = {name for name in (TRAEFIK, "nginx") if any(name in each for each in bundled)}
    for entry in (entry for entry in spec.addons if entry.name == TRAEFIK and entry.enabled):
        if not load_addon_for_spec(entry).is_included_in(spec) and "hostNetwork" not in str(entry.patches):
            known.add(TRAEFIK)
    return known


def _with_unknown_controller(entry: AddonSpec, known: set[str]) -> AddonSpec:
    if not (is_application(entry) and entry.is_isolated) or "allowFrom" in entry.values:
        return entry
    classes = {entry.values.get("ingressClass", TRAEFIK)} if is_site(entry) else set()
    classes |= {TRAEFIK} if list_public_ports(entry.values) else set()
    return replace(entry, unknown_controller=min(classes - known, default=""))


def with_deployed_images(spec: ClusterSpec, record: Record | None) -> ClusterSpec:
    """Return the spec with each image that `sloth app` has set, unless `image` was edited since."""
    images = record.deployed_images if record else {}

    def complete(entry: AddonSpec) -> AddonSpec:
        deployed = images.get(entry.name)
        is_kept = deployed and not entry.written_image and deployed.written == entry.values.get("image")
        return entry.with_image(deployed.image) if deployed and is_kept else entry

    return replace(spec, addons=tuple(map(complete, spec.addons)))


def _with_default_values(entry: AddonSpec, **defaults: Any) -> AddonSpec:
    return replace(entry, values={**defaults, **entry.values})
