"""Reports other Ingresses that can receive the requests for an application's site."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.applications.render_site_ingress import list_addresses, list_hosts, matches_any_domain, share_controller
from sloth.health.applications.site_and_deploy_checks import AREA
from sloth.health.finding_constructors import warning
from sloth.model.finding import Finding, Part


def find_competing_ingresses(site: Object, ingresses: Sequence[Object]) -> list[Finding]:
    """Return a warning for each Ingress that competes with the site's Ingress, which is named after its application."""
    findings = []
    for other in ingresses:
        if contested := _list_contested_addresses(site, other):
            namespace, name = other["metadata"]["namespace"], other["metadata"]["name"]
            summary = f"the Ingress {namespace}/{name} also serves {contested[0]}, and can receive the site's visitors"
            hint = f"sloth kube describe ingress {name} --namespace {namespace}"
            finding = warning(AREA, site["metadata"]["name"], summary, hint, code="site-second-ingress")
            findings.append(replace(finding, brief="Has a second Ingress", about=Part("Ingress", namespace, name)))
    return findings


def _list_contested_addresses(site: Object, other: Object) -> list[str]:
    meta = other["metadata"]
    if meta["uid"] == site["metadata"]["uid"] or not share_controller(site, other):
        return []
    contested = sorted(list_addresses(site) & list_addresses(other))
    # The site's own namespace and the entries of the spec may serve other paths. Members cannot set the label of an entry.
    if meta["namespace"] != site["metadata"]["namespace"] and LABEL not in (meta.get("labels") or {}):
        contested += [host for host in list_hosts(site) if matches_any_domain(host, list_hosts(other))]
    return contested
