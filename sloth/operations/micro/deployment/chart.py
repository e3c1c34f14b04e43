"""Builds a Helm chart from the objects that `deploy` applies. Each value gets a placeholder, which becomes a Helm expression."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import msgspec

from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.kube.wire import Object
from sloth.micro.route_types_and_checks import PROJECT_LABEL
from sloth.operations.micro.deployment import build_and_find_gateway
from sloth.operations.micro.deployment.broker_objects import format_plain_nats_url, plain_nats_name
from sloth.operations.micro.deployment.check_asgi_apps_under_prefix import render_prefix_guard
from sloth.operations.micro.deployment.choose_gateway_service_type import CHOICES, find_configured_service_type
from sloth.operations.micro.deployment.common_workload_objects import Home
from sloth.operations.micro.deployment.database import add_database_wait, create_database
from sloth.operations.micro.deployment.database_migration_job import create_migration_job
from sloth.operations.micro.deployment.ingress import create_ingress
from sloth.operations.micro.deployment.network_policies import allows_only_gateway
from sloth.operations.micro.deployment.read_project_for_deploy import Release
from sloth.operations.micro.deployment.service_objects import create_environment, create_services
from sloth.operations.micro.images.project_files import EXPORT_HEADER

_AUTH = {"issuer": "issuer", "audience": "audience", "jwks": "jwks", "roles_claim": "rolesClaim"}  # setting -> value
_ONE_LINE = 1 << 30
_GATEWAY_NAMESPACE = "or (and .Values.gateway.enabled .Release.Namespace) .Values.gateway.namespace"
_REQUIRED = 'required "without its own gateway, the chart needs gateway.namespace"'
_PREFIX_NOTE = "# ASGI apps see their paths without it, so their links can lead elsewhere: sloth explain micro/stripped-prefix"
_KEEPS_ADDRESSES = 'and .Values.gateway.settings.keep_addresses (ne .Values.gateway.serviceType "ClusterIP")'
# Helm deletes the object that has a hook's name, whoever made it and even while it runs (pkg/action/hooks.go).
_MIGRATION_GUARD = """\
{{- with lookup "batch/v1" "Job" .Release.Namespace "%(job)s" -}}
{{- if ne (dig "metadata" "labels" "%(label)s" "" .) "%(project)s" -}}
{{- fail "the Job %(job)s is not this project's, and Helm would delete it" -}}
{{- end -}}
{{- $ended := false -}}
{{- range dig "status" "conditions" list . -}}
{{- $ended = or $ended (and (eq .type "Complete" "Failed") (eq .status "True")) -}}
{{- end -}}
{{- if not $ended -}}
{{- fail "the Job %(job)s has not ended: wait for it, or delete it if its pod cannot start" -}}
{{- end -}}
{{- end -}}
"""
_MOVE_GUARD = """\
{{- if lookup "apps/v1" "Deployment" .Release.Namespace "%(server)s" -}}
{{- $workloads := list (lookup "apps/v1" "Deployment" .Release.Namespace "") (lookup "v1" "Pod" .Release.Namespace "") -}}
{{- if contains (quote "%(url)s") (toJson $workloads) -}}
{{- fail `pods still use %(server)s: first install a chart written with jetstream = "move", and wait until they are gone` -}}
{{- end -}}
{{- end -}}
"""
_BALANCER_GUARD = """\
{{- $running := lookup "v1" "Service" .Release.Namespace "%(gateway)s" | dig "spec" "type" "" -}}
{{- if and .Values.gateway.enabled (eq $running "LoadBalancer") (ne .Values.gateway.serviceType $running) -}}
{{- fail "the gateway would lose its load balancer: %(choices)s, and write the chart again" -}}
{{- end -}}
"""
# The gateway gives a domain to one namespace, and believes whoever reaches it.
_DOMAIN_GUARD = """\
{{- if ne .Release.Namespace "%(namespace)s" -}}
{{- fail "the domain belongs to the namespace %(namespace)s: write a chart for this one with --namespace" -}}
{{- end -}}
{{- if and .Values.gateway.serviceType (not (and .Values.gateway.enabled (eq .Values.gateway.serviceType "ClusterIP"))) -}}
{{- fail "the domain needs the chart's gateway, with the serviceType ClusterIP" -}}
{{- end -}}
"""
# A hook that runs before the chart's database exists would wait for ever.
_HOOK_WITH_DATABASE = (
    'empty (lookup "apps/v1" "StatefulSet" .Release.Namespace "%s") | and .Release.IsUpgrade'
    ' | ternary "post-upgrade" "post-install,pre-upgrade"'
)
_SETTINGS = """\
{{- define "gateway.settings" -}}
{{- $settings := deepCopy .Values.gateway.settings -}}
{{- with .Values.auth -}}
{{- if .issuer -}}
{{- $audience := required "auth.issuer needs auth.audience" .audience -}}
{{- $jwks := required "auth.issuer needs auth.jwks" .jwks -}}
{{- $_ := set $settings "jwt" (dict "issuer" .issuer "audience" $audience "jwks" $jwks "roles_claim" .rolesClaim) -}}
{{- end -}}
{{- end -}}
{{- toJson $settings -}}
{{- end -}}
"""


class _Template:
    def __init__(self) -> None:
        self._expressions: list[str] = []

    def mark(self, expression: str) -> str:
        self._expressions.append(expression)
        return f"sloth-chart-expression-{len(self._expressions) - 1}"

    def quote(self, expression: str) -> str:
        return self.mark(f"{expression} | quote")

    def write(self, objects: Sequence[Object]) -> str:
        """Render the objects as a Helm template. Braces in the user's text are escaped, so that they stay text."""
        text = yaml_text(*objects, width=_ONE_LINE).replace("{{", '{{ "{{" }}')
        return re.sub(
            r"sloth-chart-expression-(\d+)$", lambda found: f"{{{{ {self._expressions[int(found[1])]} }}}}", text, flags=re.M
        )


def create_chart(release: Release, home: Home, registry: str) -> dict[str, str]:
    """Return the files of the Helm chart, as a map from path to text."""
    template, environment = _Template(), create_environment(release, home, release.gateway)
    names = {role: ref.removeprefix(registry) for role, ref in home.images.items()}
    if_unknown = _REQUIRED if release.settings.network_policy else "default .Release.Namespace"
    marked = replace(
        home,
        namespace=template.quote(".Release.Namespace"),
        images={role: template.quote(f'print .Values.image.registry "{name}"') for role, name in names.items()},
        pull_policy=template.quote(".Values.image.pullPolicy"),
        scrape=template.quote(".Values.metrics.enabled"),
        prefix=template.quote(".Values.prefix"),
        gateway_namespace=template.quote(f"{_GATEWAY_NAMESPACE} | {if_unknown}"),
    )
    if release.settings.gateway and not allows_only_gateway(release):
        marked = replace(marked, gateway_mark=template.quote('ternary "" "1" (not .Values.gateway.enabled)'))
    variables = {"SLOTH_REGISTRY": "registry"}
    if not home.issuer:
        variables |= {f"SLOTH_AUTH_{key.upper()}": f"auth.{value}" for key, value in _AUTH.items()}
    marks = {name: template.quote(f'.Values.{value} | replace "$" "$$"') for name, value in variables.items()}
    about = {"apiVersion": "v2", "name": home.project, "version": "0.1.0", "appVersion": names["services"].rpartition("-")[2]}
    values = _build_chart_values(release, home, registry, environment["SLOTH_REGISTRY"])
    objects = create_services(release, marked, environment | marks)
    guard = render_prefix_guard(release)
    database = create_database(release, marked, is_exported=True)
    objects += [*database, *create_ingress(release, home)]
    if release.settings.domain:
        guard += _DOMAIN_GUARD % {"namespace": home.namespace}
    if release.settings.gateway and not find_configured_service_type(release):
        guard += _BALANCER_GUARD % {"gateway": build_and_find_gateway.NAME, "choices": CHOICES.replace('"', r"\"")}
    if release.project.migrate:
        job = create_migration_job(release, marked)
        add_database_wait(job, marked)
        hook = template.quote(_HOOK_WITH_DATABASE % home.database) if database else "pre-install,pre-upgrade"
        job["metadata"]["annotations"] = {"helm.sh/hook": hook}
        objects.insert(0, job)
        guard += _MIGRATION_GUARD % {"job": job["metadata"]["name"], "label": PROJECT_LABEL, "project": home.project}
    if home.broker and home.broker.stage == "jetstream":
        guard += _MOVE_GUARD % {"server": plain_nats_name(home.project), "url": format_plain_nats_url(home.project)}
    files = {
        "Chart.yaml": EXPORT_HEADER + yaml_text(about),
        "values.yaml": yaml_text(values).replace("\nprefix:", f"\n{_PREFIX_NOTE}\nprefix:"),
        "templates/services.yaml": guard + template.write(objects),
    }
    if release.settings.gateway:
        text = template.write(_create_gateway(release, marked, template))
        policy = "\n  externalTrafficPolicy: Local"
        text = text.replace(policy, f"\n{{{{- if {_KEEPS_ADDRESSES} }}}}{policy}\n{{{{- end }}}}")
        files["templates/gateway.yaml"] = f"{_SETTINGS}{{{{ if .Values.gateway.enabled }}}}\n{text}{{{{ end }}}}\n"
    return files


def _create_gateway(release: Release, home: Home, template: _Template) -> list[Object]:
    kind, settings = template.quote(".Values.gateway.serviceType"), 'include "gateway.settings" .'
    objects = build_and_find_gateway.create_gateway(home, release.gateway, release.settings.gateway_replicas, kind)
    by_kind = {each["kind"]: each for each in objects}
    by_kind["Service"]["spec"]["externalTrafficPolicy"] = "Local"
    by_kind["ConfigMap"]["data"][build_and_find_gateway.SETTINGS_KEY] = template.quote(settings)
    by_kind["Deployment"]["spec"]["template"]["metadata"]["annotations"][build_and_find_gateway.CHECKSUM] = template.quote(
        f"{settings} | sha256sum"
    )
    return objects


def _build_chart_values(release: Release, home: Home, registry: str, services_registry: str) -> dict[str, Any]:
    settings = msgspec.json.decode(msgspec.json.encode(release.gateway))
    jwt = {"roles_claim": "roles", **settings.pop("jwt", {})}
    own = {"enabled": True, "serviceType": find_configured_service_type(release) or "ClusterIP", "settings": settings}
    return {
        "image": {"registry": registry, "pullPolicy": home.pull_policy},
        "registry": services_registry,
        "metrics": {"enabled": True},
        "auth": {value: jwt.get(key, "") for key, value in _AUTH.items()},
        "prefix": home.prefix,
        "gateway": {"namespace": release.settings.gateway_namespace or "", **(own if release.settings.gateway else {})},
    }
