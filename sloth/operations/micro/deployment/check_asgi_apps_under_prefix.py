"""Checks ASGI apps that are served under a deployment's URL prefix, whose links can lead from staging to production.

Starlette builds `request.url` from the scope's `path` alone, and apps use that URL both for links and for access checks. If the
path included the prefix, as with uvicorn's `--root-path`, a check for `/admin` would match nothing. The path therefore has no
prefix, and the user must accept the effect on links.
"""

from __future__ import annotations

from sloth.errors import ConfigError
from sloth.micro.route_types_and_checks import PREFIX_ANNOTATION
from sloth.operations.micro.deployment.read_project_for_deploy import Release
from sloth.operations.micro.deployment.target_cluster import Target

_ADVICE = "give the namespace a host name, or check the app's links and set accept_stripped_prefix = true"


def check_prefixed_apps(release: Release, target: Target | None) -> None:
    """Refuse an ASGI app that is new below the prefix. Only warn if the app already runs there, which an export must assume.

    Raises SlothError.
    """
    if not release.prefix or release.settings.accept_stripped_prefix:
        return
    hint = f"{_ADVICE} in [tool.sloth.micro.deploy]"
    for name in (each.name for each in release.services if each.is_guest):
        fault = f"{name} sees its paths without {release.prefix}, so its links can lead to another deployment"
        if target and not _has_prefix(target, name, release.namespace):
            detail = "`request.url` and the addresses in its pages lack the prefix"
            raise ConfigError("micro/stripped-prefix", f"{fault}: nothing was changed", detail=detail, hint=hint)
        release.options.user.warn(f"{fault}: {hint}")


def render_prefix_guard(release: Release) -> str:
    """Return the template with which Helm refuses to install apps below a prefix that the export has not warned of."""
    if release.prefix or release.settings.accept_stripped_prefix or not any(each.is_guest for each in release.services):
        return ""
    message = f"links of ASGI apps can lack the prefix: {_ADVICE} in [tool.sloth.micro.deploy], and export the chart again"
    return '{{- if and .Release.IsInstall .Values.prefix }}{{ fail "' + message + '" }}{{ end }}\n'


def _has_prefix(target: Target, name: str, namespace: str) -> bool:
    service = target.find("services", name, namespace)
    return bool(service and service["metadata"].get("annotations", {}).get(PREFIX_ANNOTATION))
