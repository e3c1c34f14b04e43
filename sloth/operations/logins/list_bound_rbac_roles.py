"""Lists the roles that RBAC binds to a login, except the roles that every user has."""

from __future__ import annotations

from dataclasses import dataclass
from shlex import join

from sloth.errors import UsageError
from sloth.kube import Client
from sloth.kube.wire import Object
from sloth.model.tenant_labels import TENANT_LABEL
from sloth.operations.logins.validate_user_and_groups import Login

_SHOWN = 20  # roles in the text


@dataclass(frozen=True, kw_only=True, order=True)
class Permission:
    """A role in a namespace, or in the whole cluster if `namespace` is empty. `subject` is `user NAME` or `group NAME`."""

    namespace: str
    role: str
    subject: str


def list_permissions(client: Client, login: Login) -> list[Permission]:
    """List the roles that are bound to the login's user or groups. Raises KubernetesError."""
    own = {("User", login.user), *(("Group", group) for group in login.groups)}
    found = {
        Permission(
            namespace=binding["metadata"].get("namespace", ""),
            role=f"{binding['roleRef']['kind']} {binding['roleRef']['name']}",
            subject=f"{kind.lower()} {name}",
        )
        for binding in (*client.list("clusterrolebindings"), *client.list("rolebindings", "*"))
        for kind, name in _list_subjects(binding) & own
    }
    return sorted(found)


def require_tenant_member(client: Client, login: Login, tenant: str, rights: list[Permission]) -> None:
    """Check that `tenant` is a tenant in which the login has a role. Raises UsageError if not, or KubernetesError."""
    tenants = [each["metadata"]["name"] for each in client.list("namespaces", labels=TENANT_LABEL)]
    if tenant not in tenants:
        known = ", ".join(tenants) or "none"
        raise UsageError("tenants/unknown", f"there is no tenant {tenant}", detail=f"tenants: {known}", hint="sloth tenants list")
    if not any(right.namespace == tenant for right in rights):
        raise UsageError(
            "kubeconfig/not-a-member",
            f"{login.user} is no member of the tenant {tenant}",
            detail="no role there is bound to this user" + (f" or to {', '.join(login.groups)}" if login.groups else ""),
            hint=f"sloth tenants show {tenant}",
        )


def describe_permissions(login: Login, rights: list[Permission], cluster: str) -> list[str]:
    """Return lines that show the administrator the login's permissions, or a command that grants a first permission."""
    if not rights:
        grant = ["sloth", "kube", "--cluster", cluster, "create", "rolebinding", f"view-{_sanitize_binding_name(login.user)}"]
        return [
            "it has no permissions yet; to let it look at the namespace `default`:",
            f"  {join([*grant, *_build_view_binding_flags(login)])}",
        ]
    lines = [
        f"  {each.role} {f'in the namespace {each.namespace}' if each.namespace else 'in the whole cluster'}, as {each.subject}"
        for each in rights[:_SHOWN]
    ]
    return ["its permissions:", *lines, *([f"  and {len(rights) - _SHOWN} more"] if len(rights) > _SHOWN else [])]


def _build_view_binding_flags(login: Login) -> list[str]:
    return ["--clusterrole=view", f"--user={login.user}", "--namespace=default"]


def _sanitize_binding_name(name: str) -> str:
    """Replace `/` and `%` in a name, because the name of a role binding becomes part of a URL path."""
    return name.replace("/", "-").replace("%", "-")


def _list_subjects(binding: Object) -> set[tuple[str, str]]:
    return {(each["kind"], each["name"]) for each in binding.get("subjects") or ()}
