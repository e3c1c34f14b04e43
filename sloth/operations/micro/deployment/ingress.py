"""Serves a project's domain with the Ingress of the template `app` in front of the gateway, and checks its prerequisites."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from msgspec import structs

from sloth.addon_manager.definition import load_addon
from sloth.applications import render_site_ingress
from sloth.applications.diagnose_and_retry_certificates import restart_issuance, triggers_issuance
from sloth.applications.render_site_ingress import ACME, ACME_DNS, CERT_MANAGER, PRIVATE, TRAEFIK
from sloth.errors import ConfigError, UsageError
from sloth.kube.wire import Object
from sloth.model.progress_event_types import Activity
from sloth.operations.micro.deploy_settings import TABLE, DeploySettings
from sloth.operations.micro.deployment.build_and_find_gateway import InstalledGateway, list_other_projects_services
from sloth.operations.micro.deployment.common_workload_objects import GATEWAY, Home
from sloth.operations.micro.deployment.network_policies import create_gateway_policy
from sloth.operations.micro.deployment.read_project_for_deploy import Release
from sloth.operations.micro.deployment.target_cluster import Target, unless_forbidden

_HELM_NAMESPACE = "meta.helm.sh/release-namespace"


def create_ingress(release: Release, home: Home) -> list[Object]:
    """Return the objects for the project's domain.

    They are in the gateway's namespace, because an Ingress cannot route to another namespace.
    """
    settings = release.settings
    if not settings.domains:
        return []
    name = "-".join(dict.fromkeys((GATEWAY, home.project, home.namespace)))
    objects = render_site_ingress.render_ingress_objects(
        name,
        home.gateway_namespace,
        home.select(name),
        settings.domains,
        service=GATEWAY,
        issuer=_choose_issuer(settings, {}),
        ingress_class=settings.ingress_class or TRAEFIK,
    )
    if "envoy" in home.images and settings.network_policy:
        objects.append(create_gateway_policy(home, settings.ingress_namespace or "kube-system"))
    return objects


def resolve_ingress_settings(release: Release, target: Target, installed: InstalledGateway | None) -> Release:
    """Return the release with the cluster's issuer and controller. Raises SlothError if its domain would not be served."""
    settings = release.settings
    if installed and not installed.belongs_to(release.project.name, release.namespace):
        _check_shared_gateway_domain(release, installed)
    elif settings.domains and not settings.gateway:
        raise _no_ingress_error(
            f"{target.name} would have no gateway for {settings.domains[0]}", f"remove `gateway` from {TABLE}"
        )
    elif settings.domains and installed:
        _check_first_gateway_domain(release, target, installed)
    if not settings.domains:
        return release
    classes, issuers = _list_by_name(target, "ingressclasses"), _list_by_name(target, "clusterissuers.cert-manager.io")
    values = _infer_cert_manager_values(target, issuers or {})
    ingress_class, issuer = settings.ingress_class or TRAEFIK, _choose_issuer(settings, values)
    steps = {}
    if classes is not None and ingress_class not in classes:
        step = f"sloth addons add {TRAEFIK}" if ingress_class == TRAEFIK else "sloth kube get ingressclasses"
        steps[f"the IngressClass {ingress_class}"] = step
    if issuers is not None and (step := _suggest_issuer_command(settings, issuer, values, exists=issuer in issuers)):
        steps[f"the ClusterIssuer {issuer}"] = step
    if steps:
        commands = list(steps.values())
        others = f"For other software, set `ingress_class` and `issuer` in {TABLE}."
        raise _no_ingress_error(
            f"{target.name} lacks {' and '.join(steps)} for {settings.domains[0]}", commands[0], [*commands, others]
        )
    notes = (classes or {}).get(ingress_class, {}).get("metadata", {}).get("annotations", {})
    namespace = settings.ingress_namespace or notes.get(_HELM_NAMESPACE)
    return replace(release, settings=structs.replace(settings, issuer=issuer, ingress_namespace=namespace))


def refuse_taken_domains(target: Target, objects: Sequence[Object]) -> None:
    """Raise KubernetesError if another Ingress that the user may list already serves the domain."""
    for manifest in (each for each in objects if each["kind"] == "Ingress"):
        unless_forbidden(partial(render_site_ingress.refuse_taken_domains, manifest, target.client))


def await_certificates(release: Release, target: Target, objects: Sequence[Object], changes: Sequence[Object]) -> None:
    """Restart an attempt that failed earlier, wait for the certificate, and warn if it is not issued. Raises ApiError."""
    for manifest in (each for each in objects if each["kind"] == "Ingress"):
        release.options.user.notify(Activity("waiting for the certificate"))
        if not triggers_issuance(changes):
            unless_forbidden(partial(restart_issuance, manifest, target.client))
        if missing := render_site_ingress.await_certificate(manifest, target.client):
            release.options.user.warn(missing)


def _check_shared_gateway_domain(release: Release, gateway: InstalledGateway) -> None:
    """Check the domain of a project that uses another project's gateway.

    A domain is required if and only if the gateway is behind an Ingress, and the gateway's owner must have assigned that domain
    to the namespace.
    """
    domains, namespace, settings = release.settings.domains, release.namespace, gateway.settings
    if not (settings and settings.only_hosts and settings.trusted_proxies):
        if domains:
            summary = f"the shared gateway is not known to be behind an Ingress, which {domains[0]} needs"
            raise _no_ingress_error(summary, "deploy the gateway's project with a `domain` first")
        return
    granted = settings.hosts.get(namespace, ())
    if domains and set(domains) <= set(granted):
        return
    table = f"[tool.sloth.micro.deploy.namespaces.{namespace}]"
    if granted and not domains:
        raise _no_ingress_error("the gateway serves only projects with a domain", f'set domain = "{granted[0]}" in {table}')
    if gateway.project == release.project.name:
        hint = f"set a `domain` of its own in {table}, and deploy to {gateway.namespace} first"
    else:
        hint = f"let {gateway.project} add your `domain` to hosts.{namespace} in [tool.sloth.micro.gateway]"
    raise _no_ingress_error(f"the gateway gives the namespace {namespace} {' and '.join(granted) or 'no domain'}", hint)


def _check_first_gateway_domain(release: Release, target: Target, gateway: InstalledGateway) -> None:
    """Raise ConfigError if the gateway's first domain would publish other projects, or cut them off."""
    if gateway.settings and gateway.settings.only_hosts:
        return
    guests = list_other_projects_services(target, gateway)
    named = {*release.gateway.hosts} - {release.namespace} | {*release.project.gateway.get("hosts", ())}
    if unnamed := [each for each in guests if each.partition("/")[0] not in named]:
        fates = [f"{each} would be {'published' if each.startswith(f'{release.namespace}/') else 'cut off'}" for each in unnamed]
        hint = f'set hosts.{unnamed[0].partition("/")[0]} = ["ITS-DOMAIN"] in [tool.sloth.micro.gateway]'
        raise _no_ingress_error("the gateway also serves others, which have no domain", hint, fates)
    if waiting := [each for each in guests if not each.startswith(f"{release.namespace}/")]:
        release.options.user.warn(f"unreachable until they are deployed with their `domain`: {', '.join(waiting)}")


def _choose_issuer(settings: DeploySettings, cert_manager: Mapping[str, Any]) -> str:
    issuers = {settings.issuer or render_site_ingress.choose_issuer(name, cert_manager) for name in settings.domains}
    if len(issuers) > 1:
        raise _no_ingress_error("no certificate can have both private and public names", f"keep one kind in `domain` of {TABLE}")
    return issuers.pop()


def _infer_cert_manager_values(target: Target, issuers: Mapping[str, Object]) -> dict[str, Any]:
    """Infer the cert-manager values that determine the issuer from the cluster's objects, since a project may have no spec."""
    values: dict[str, Any] = {"dnsToken": ACME_DNS in issuers}
    server = (issuers.get(ACME) or issuers.get(ACME_DNS) or {}).get("spec", {}).get("acme", {}).get("server")
    if server and server != load_addon(CERT_MANAGER).defaults()["server"]:
        values["server"] = server
    if PRIVATE in issuers:
        authority = unless_forbidden(lambda: target.find("certificates.cert-manager.io", "private-ca", CERT_MANAGER))
        values["privateDomains"] = authority["spec"].get("dnsNames", []) if authority else []
    return values


def _suggest_issuer_command(settings: DeploySettings, issuer: str, values: Mapping[str, Any], *, exists: bool) -> str:
    """Return the command that enables `issuer` to sign the project's domains, or "" if the issuer already can."""
    add = f"sloth addons add {CERT_MANAGER} --set"
    if issuer == PRIVATE:
        parents = values.get("privateDomains") or render_site_ingress.PRIVATE_DOMAINS
        outside = [name for name in settings.domains if not render_site_ingress.is_within_domains(name, parents)]
        setting = f"privateDomains=[{', '.join([*parents, *outside])}]"
        return f"{add} {shlex.quote(setting)}" if outside or not exists else ""
    if exists:
        return ""
    if issuer == ACME:
        return f"{add} acme=true" + (f" --set ingressClass={settings.ingress_class}" if settings.ingress_class else "")
    return "sloth kube get clusterissuers"


def _list_by_name(target: Target, kind: str) -> dict[str, Object] | None:
    try:
        found = target.list_all(kind)
    except UsageError:  # the cluster has no such kind
        return {}
    return None if found is None else {each["metadata"]["name"]: each for each in found}


def _no_ingress_error(summary: str, hint: str, lines: Sequence[str] = ()) -> ConfigError:
    return ConfigError("micro/no-ingress", f"{summary}: nothing was changed", detail="\n".join(lines), hint=hint)
