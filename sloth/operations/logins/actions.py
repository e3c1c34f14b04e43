"""Implements `sloth kubeconfig --user`, `--group` and `--oidc`."""

from __future__ import annotations

import base64
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import Any

from sloth.errors import UsageError
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.kube import Client
from sloth.kube.audit.non_api_changes import describe_change, log_change
from sloth.managed.unsupported_commands import NO_LOGINS, refuse_managed
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.operations.logins.list_bound_rbac_roles import describe_permissions, list_permissions, require_tenant_member
from sloth.operations.logins.oidc_kubeconfig_user import build_oidc_user
from sloth.operations.logins.request_client_certificate import IssuedCertificate, generate_request_name, issue_certificate
from sloth.operations.logins.validate_user_and_groups import DEFAULT_TTL, Login, validate_login
from sloth.runtime.connect_kubernetes_client import load_admin_kubeconfig
from sloth.runtime.kubeconfig_merge import load
from sloth.runtime.list_and_connect_clusters import Fleet, Selection
from sloth.runtime.load_spec_and_state import data_root, load_selected_spec

_TIME = "%Y-%m-%dT%H:%M:%SZ"


@dataclass(frozen=True)
class Kubeconfig:
    """A kubeconfig with one context. `facts` go into the JSON output, and `notes` state the same facts as text."""

    record: Record
    context: str
    text: str
    facts: dict[str, Any]
    notes: list[str]


def create_login(
    options: Options, user: str | None, groups: Sequence[str] = (), *, ttl: float = 0, tenant: str = "", namespace: str = ""
) -> Kubeconfig:
    """Have the cluster sign a certificate for a user, a group or a tenant's member. Raises SlothError."""
    refuse_managed(load_selected_spec(options).spec, NO_LOGINS)
    login = validate_login(user, groups, ttl or DEFAULT_TTL, load_selected_spec(options).spec.access.oidc)
    record, admin = load_admin_kubeconfig(options)
    with Fleet(options).open_client(Selection(cluster=options.cluster, from_spec=True)) as client:
        rights = list_permissions(client, login)
        if tenant:
            require_tenant_member(client, login, tenant, rights)
        issued = _issue_with_audit_log(options, client, login, record.cluster)
    credentials = {"client-certificate-data": issued.certificate, "client-key-data": issued.key.reveal().encode()}
    entry = {field: base64.b64encode(value).decode() for field, value in credentials.items()}
    context, text = _render_kubeconfig(admin, login.user, entry, namespace or tenant)
    facts = {
        "user": login.user,
        "groups": list(login.groups),
        **_describe_certificate(issued),
        "rights": [asdict(each) for each in rights],
    }
    member = f" in {', '.join(login.groups)}" if login.groups else ""
    notes = [
        f"the login of {login.user}{member} is valid until {issued.expires:%Y-%m-%d %H:%M} UTC",
        *describe_permissions(login, rights, record.cluster),
        "a certificate cannot be revoked: until it ends, only deleting its role bindings takes its permissions away",
    ]
    return Kubeconfig(record, context, text, facts, notes)


def create_oidc_login(options: Options, *, namespace: str = "") -> Kubeconfig:
    """Create one kubeconfig for all users of the spec's OIDC provider. Raises SlothError."""
    refuse_managed(load_selected_spec(options).spec, NO_LOGINS)
    oidc = load_selected_spec(options).spec.access.oidc
    record, admin = load_admin_kubeconfig(options)
    applied = ((record.document.get("spec") or {}).get("access") or {}).get("oidc")
    if oidc is None or not applied:
        hint = "sloth up" if oidc else "set spec.access.oidc: issuer and clientId"
        raise UsageError("kubeconfig/no-oidc", f"the API servers of {record.cluster} trust no OIDC provider", hint=hint)
    context, text = _render_kubeconfig(admin, "oidc", build_oidc_user(oidc, options.user.warn), namespace)
    notes = [f"this kubeconfig has no credentials: its users log in at {oidc.issuer}, with kubectl's plugin oidc-login"]
    return Kubeconfig(record, context, text, {"issuer": oidc.issuer}, notes)


def _issue_with_audit_log(options: Options, client: Client, login: Login, cluster: str) -> IssuedCertificate:
    """Issue the certificate and write an audit log entry. No certificate is issued if the entry cannot be written."""
    request = generate_request_name(login)
    change = describe_change("create", "logins", login.user, cluster=cluster, server=client.connection.server)
    asked = {"groups": list(login.groups), "seconds": login.seconds, "request": request}
    with log_change(data_root(options) / "audit", {**change, "login": asked}) as result:
        issued = issue_certificate(client, login, request)
        result.update(_describe_certificate(issued))
    return issued


def _describe_certificate(issued: IssuedCertificate) -> dict[str, str]:
    return {"expires": issued.expires.strftime(_TIME), "credential": issued.credential}


def _render_kubeconfig(admin: str, user: str, entry: dict[str, Any], namespace: str) -> tuple[str, str]:
    """Return the context name and the text of a user's kubeconfig.

    The name contains `@`, which no cluster name does, so it never collides with the administrator's entries.
    """
    cluster = load(admin)["clusters"][0]
    name = f"{user}@{cluster['name']}"
    context = {"cluster": cluster["name"], "user": name, **({"namespace": namespace} if namespace else {})}
    document = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [cluster],
        "users": [{"name": name, "user": entry}],
        "contexts": [{"name": name, "context": context}],
        "current-context": name,
    }
    return name, yaml_text(document)
