"""Parses the less common settings of a kubeconfig user: exec plugin, identity provider and impersonation.

Format: kubernetes.io, "kubeconfig (v1)" and "Authenticating" (client-go credential plugins).
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, cast

from sloth.kube.connection import Connection, ExecPlugin, Impersonation, Interactive, Oidc
from sloth.kube.read_kubeconfig_file_fields import broken, read_data_or_file
from sloth.model.secret import Secret

_PLUGIN_VERSIONS = ("client.authentication.k8s.io/v1", "client.authentication.k8s.io/v1beta1")


def add_advanced_auth(connection: Connection, cluster: Mapping[str, Any], user: Mapping[str, Any]) -> Connection:
    """Return the connection with the user's exec plugin, identity provider and impersonation. Raises KubernetesError."""
    name, plugin, provider = connection.name, user.get("exec"), user.get("auth-provider")
    checked = _parse_exec_plugin(plugin, cluster, name) if plugin else None
    # The plugin is not run beside other credentials (client-go: plugin/pkg/client/auth/exec, UpdateTransportConfig).
    has_credentials = connection.token or connection.token_file or connection.username or connection.client_certificate
    return replace(
        connection,
        plugin=None if has_credentials else checked,
        oidc=_parse_oidc_provider(provider, name) if provider and not plugin else None,
        acting_as=_parse_impersonation(user, name) if user.get("as") else None,
    )


def _parse_exec_plugin(body: Any, cluster: Mapping[str, Any], name: str) -> ExecPlugin:
    if not isinstance(body, dict) or not isinstance(body.get("command"), str):
        raise broken(name, "`exec` has no `command`")
    version = _read_string_field(body, "apiVersion", name)
    if version not in _PLUGIN_VERSIONS:
        raise broken(name, f"`exec.apiVersion` {version!r} is none of {', '.join(_PLUGIN_VERSIONS)}")
    mode = body.get("interactiveMode") or ("IfAvailable" if version.endswith("v1beta1") else "")
    if mode not in ("Never", "IfAvailable", "Always"):
        raise broken(name, "`exec.interactiveMode` must be Never, IfAvailable or Always")
    return ExecPlugin(
        command=body["command"],
        args=tuple(str(each) for each in body.get("args") or ()),
        env=tuple((str(each["name"]), str(each["value"])) for each in body.get("env") or ()),
        api_version=version,
        install_hint=_read_string_field(body, "installHint", name),
        provide_cluster_info=body.get("provideClusterInfo") is True,
        cluster_config=_find_exec_extension(cluster),
        interactive=cast("Interactive", mode),
    )


def _parse_oidc_provider(body: Any, name: str) -> Oidc:
    """Parse the OIDC auth provider, the only provider left since Kubernetes 1.26 (client-go: plugin/pkg/client/auth/oidc)."""
    kind = body.get("name") if isinstance(body, dict) else None
    if kind != "oidc":
        raise broken(name, f"`auth-provider` {kind!r} was removed in Kubernetes 1.26; use `exec` with the provider's plugin")
    config = body.get("config") or {}
    if not isinstance(config, dict):
        raise broken(name, "`auth-provider.config` is not a mapping")
    for key in ("idp-certificate-authority", "idp-certificate-authority-data"):
        _read_string_field(config, key, name)
    secret, token, refresh = (_read_string_field(config, key, name) for key in ("client-secret", "id-token", "refresh-token"))
    issuer, client = _read_string_field(config, "idp-issuer-url", name), _read_string_field(config, "client-id", name)
    if not issuer or not client:
        raise broken(name, "`auth-provider.config` needs `idp-issuer-url` and `client-id`")
    return Oidc(
        issuer=issuer,
        client_id=client,
        client_secret=Secret(secret) if secret else None,
        id_token=Secret(token) if token else None,
        refresh_token=Secret(refresh) if refresh else None,
        ca=read_data_or_file(config, "idp-certificate-authority", name),
    )


def _find_exec_extension(cluster: Mapping[str, Any]) -> object:
    """Return the cluster's extension with the name reserved for exec plugins (client-go: ExecConfig, ProvideClusterInfo)."""
    for each in cluster.get("extensions") or ():
        if isinstance(each, dict) and each.get("name") == "client.authentication.k8s.io/exec":
            return each.get("extension")
    return None


def _parse_impersonation(user: Mapping[str, Any], name: str) -> Impersonation:
    extra = user.get("as-user-extra") or {}
    return Impersonation(
        user=_read_string_field(user, "as", name),
        groups=tuple(str(each) for each in user.get("as-groups") or ()),
        uid=_read_string_field(user, "as-uid", name),
        extra=tuple((str(key), tuple(str(each) for each in values)) for key, values in extra.items()),
    )


def _read_string_field(body: Mapping[str, Any], key: str, name: str) -> str:
    """Return a string field, or "" if the field is missing. Raises KubernetesError if the value is not a string."""
    value = body.get(key)
    if value is not None and not isinstance(value, str):
        raise broken(name, f"`{key}` is not a string")
    return value or ""
