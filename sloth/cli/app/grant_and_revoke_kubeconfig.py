"""`sloth app grant` and `revoke`: a kubeconfig that reaches only the namespace of one application."""

from __future__ import annotations

import base64
import re
from dataclasses import replace
from urllib.parse import urlsplit

from sloth.applications.issue_and_revoke_access_tokens import issue_token, revoke_tokens
from sloth.cli.app.logs_and_exec import find_app
from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.errors import UsageError
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.kube.api_failover import render_hosts_extension
from sloth.model.common_command_options import Options, Outcome
from sloth.model.saved_cluster_state import Record
from sloth.runtime.connect_kubernetes_client import is_api_closed
from sloth.runtime.load_spec_and_state import cluster_name, peek_record

_NAME = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")
_MIN_SECONDS = 600  # that the API server accepts


def grant_access(options: Options, name: str, holder: str, seconds: float) -> Outcome:
    """Return a kubeconfig for the holder as the command's output. Raises SlothError."""
    _check_names(holder)
    if seconds < _MIN_SECONDS:
        raise UsageError("usage/command-line", "--ttl must be at least 10m", hint="sloth app grant --help")
    app, _, target = find_app(options, [name], (), "grant")
    cluster, user = target.options.cluster, f"{app.name}.{holder}"
    with target.client(warns=False) as client:
        token, expires = issue_token(app, holder, seconds, client)
        connection = client.connection
    server: dict[str, object] = {
        "server": connection.server,
        "certificate-authority-data": base64.b64encode(connection.ca or b"").decode(),
    }
    server |= {"tls-server-name": connection.tls_server_name} if connection.tls_server_name else {}
    record = peek_record(options, cluster)
    hosts = _list_control_plane_hosts(record) if record else []
    if len(hosts) > 1 and urlsplit(connection.server).hostname in hosts:  # else a load balancer or a virtual IP is in front
        server |= render_hosts_extension(hosts)
    context = f"{user}@{cluster}"
    config = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": context,
        "clusters": [{"name": cluster, "cluster": server}],
        "users": [{"name": context, "user": {"token": token}}],
        "contexts": [{"name": context, "context": {"cluster": cluster, "user": context, "namespace": app.namespace}}],
    }
    target.say(f"{holder} can now deploy to the namespace {app.namespace} and read its Secrets, until {expires}")
    if record and is_api_closed(record):
        options.user.warn(f"spec.access.api allows nobody, so this kubeconfig cannot reach {connection.server} from outside")
    data = {"app": app.name, "user": holder, "expires": expires, "kubeconfig": config}
    return Outcome("AppAccessGranted", data=data, show=lambda _: print(yaml_text(config), end=""))  # noqa: T201


def _list_control_plane_hosts(record: Record) -> list[str]:
    nodes = [record.node(lease.name) for lease in record.leases if lease.role == "control-plane"]
    addresses = [(node.host or node.machine).get("address", "") for node in nodes if node.is_staying]
    return [address.lower() for address in addresses if address]


def revoke_access(options: Options, name: str, holder: str) -> Outcome:
    """Invalidate all kubeconfigs of the holder for this application. Raises SlothError."""
    _check_names(holder, name)
    cluster = cluster_name(options)
    with KubeTarget(replace(options, cluster=cluster)).client(warns=False) as client:
        others = revoke_tokens(name, holder, client)
    text = f"{holder} has no access to {name} any more. Replace the application's secrets if {holder} may have copied them."
    if others:
        text = f"This credential is revoked, but {holder} still reaches {name} with the credential for {', '.join(others)}."
    return Outcome("AppAccessRevoked", data={"app": name, "user": holder}, text=text)


def _check_names(*names: str) -> None:
    for name in names:
        if not _NAME.fullmatch(name):
            summary = f"`{name[:80]}` is not a valid name: use lowercase letters, digits and hyphens"
            raise UsageError("usage/command-line", summary, hint="sloth app grant --help")
