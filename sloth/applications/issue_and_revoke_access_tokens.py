"""Issues and revokes the credentials with which a pipeline or a developer operates the applications of one namespace."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.applications.application import Application
from sloth.errors import KubernetesError, UsageError
from sloth.kube import ApiError
from sloth.kube.pod_security_violations import ENFORCE
from sloth.kube.wire import JSON, Request, dumps

if TYPE_CHECKING:
    from sloth.kube import Client

# A holder can mount the token of any ServiceAccount in the application's namespace, and would keep that token after a
# revocation. The accounts therefore live in a namespace of their own.
ACCOUNTS = "sloth-credentials"
_ROLE = "sloth-app-operator"
_APPLICATION = "sloth.dev/credential-of"
_RBAC = "rbac.authorization.k8s.io"
_READ = ["get", "list", "watch"]
# The role includes no Service or Ingress, because those could take another application's visitors.
_RULES = [
    {"apiGroups": [""], "resources": ["events", "pods", "pods/log"], "verbs": _READ},
    # An open watch outlasts a revocation, and would deliver the values that replace the holder's copies.
    {"apiGroups": [""], "resources": ["secrets"], "verbs": ["get", "list"]},
    {"apiGroups": [""], "resources": ["pods"], "verbs": ["delete"]},
    {"apiGroups": [""], "resources": ["pods/exec", "pods/attach", "pods/portforward"], "verbs": ["get", "create"]},
    {"apiGroups": [""], "resources": ["configmaps"], "verbs": [*_READ, "create", "update", "patch"]},
    {"apiGroups": ["apps"], "resources": ["replicasets", "statefulsets"], "verbs": _READ},
    {"apiGroups": ["apps"], "resources": ["deployments"], "verbs": [*_READ, "create", "patch"]},
    {"apiGroups": ["batch"], "resources": ["cronjobs"], "verbs": [*_READ, "create", "patch"]},
    {"apiGroups": ["batch"], "resources": ["jobs"], "verbs": [*_READ, "create", "delete"]},
]


def issue_token(app: Application, holder: str, seconds: float, client: Client) -> tuple[str, str]:
    """Give the holder access to the application's namespace. Return a token and its expiry. Raises SlothError."""
    _confine_namespace(app.namespace, client)
    name = f"{app.name}.{holder}"
    labels = {_APPLICATION: app.name}
    account = {"kind": "ServiceAccount", "name": name, "namespace": ACCOUNTS}
    objects: list[Object] = [
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": ACCOUNTS}},
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name, "namespace": ACCOUNTS, "labels": labels}},
        {"apiVersion": f"{_RBAC}/v1", "kind": "Role", "metadata": {"name": _ROLE, "namespace": app.namespace}, "rules": _RULES},
        {
            "apiVersion": f"{_RBAC}/v1",
            "kind": "RoleBinding",
            "metadata": {"name": f"{_ROLE}.{name}", "namespace": app.namespace, "labels": labels},
            "roleRef": {"apiGroup": _RBAC, "kind": "Role", "name": _ROLE},
            "subjects": [account],
        },
    ]
    for item in objects:
        client.apply(item, force=True)
    request = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {"expirationSeconds": int(seconds)}}
    path = client.resource("serviceaccounts").path(ACCOUNTS, name, "token")
    status = client.ask(Request("POST", path, (), {"Content-Type": JSON}, dumps(request), f"create token of {name}"))["status"]
    return status["token"], status["expirationTimestamp"]


def revoke_tokens(application: str, holder: str, client: Client) -> list[str]:
    """Revoke all tokens of the holder. The application may have been removed already. Raises UsageError, ApiError.

    Returns the other applications whose credentials still let the holder into the same namespace.
    """
    name, labels = f"{application}.{holder}", f"{_APPLICATION}={application}"
    accounts = [item["metadata"]["name"] for item in client.list("serviceaccounts", ACCOUNTS, labels=labels)]
    if name not in accounts:
        detail = f"holders: {', '.join(each.partition('.')[2] for each in accounts) or 'none'}"
        hint = f"sloth kube get serviceaccounts --namespace {ACCOUNTS}"
        raise UsageError("addons/no-credential", f"{holder} has no credential for {application}", detail=detail, hint=hint)
    bindings = [item["metadata"] for item in client.list("rolebindings", "*", labels=_APPLICATION)]
    held = [(meta["labels"][_APPLICATION], meta["namespace"]) for meta in bindings if meta["name"].endswith(f".{holder}")]
    namespaces = {namespace for owner, namespace in held if owner == application}
    for namespace in namespaces:
        client.delete("rolebindings", f"{_ROLE}.{name}", namespace)
    client.delete("serviceaccounts", name, ACCOUNTS)
    return sorted(owner for owner, namespace in held if owner != application and namespace in namespaces)


def list_accounts(client: Client) -> dict[str, str]:
    """Map the UID of each credential's account to its name, `APPLICATION.HOLDER`. A token is valid only for that UID."""
    accounts = client.list("serviceaccounts", ACCOUNTS, labels=_APPLICATION)
    return {item["metadata"]["uid"]: item["metadata"]["name"] for item in accounts}


def revoke_other_credentials(valid: Collection[str], client: Client) -> list[str]:
    """Revoke the credentials whose account UIDs are not in `valid`, and return the accounts' names. Raises ApiError."""
    names = sorted(name for uid, name in list_accounts(client).items() if uid not in valid)
    for name in names:
        application, _, holder = name.partition(".")
        revoke_tokens(application, holder, client)
    return names


def _confine_namespace(namespace: str, client: Client) -> None:
    """Ensure that the permission to start pods in this namespace gives no further access. Raises KubernetesError, ApiError."""
    level = (client.get("namespaces", namespace)["metadata"].get("labels") or {}).get(ENFORCE, "")
    reasons = list_escalation_risks(namespace, client)
    if namespace.startswith("kube-") or namespace == ACCOUNTS:
        reasons.append("the namespace belongs to the cluster itself")
    if level == "privileged":
        reasons.append("the namespace allows privileged pods, which control their node")
    patch = {"metadata": {"labels": {ENFORCE: "baseline"}}}
    needs_level = not level and not rejects_privileged_pods(namespace, client)
    if needs_level:  # the API server warns of each pod that the level would reject
        client.with_warnings(reasons.append).patch("namespaces", namespace, patch, dry_run=True)
    if reasons:
        summary = f"a credential for {namespace} could reach other namespaces, so none was issued"
        hint = f"sloth kube describe namespace {namespace}"
        raise KubernetesError("addons/not-confined", summary, detail="\n".join(reasons), hint=hint)
    if needs_level:
        client.patch("namespaces", namespace, patch)


def rejects_privileged_pods(namespace: str, client: Client) -> bool:
    """Return whether a default Pod Security level rejects a privileged pod in a dry run. A label must not weaken that level."""
    container = {"name": "trial", "image": "trial", "securityContext": {"privileged": True}}
    pod = {"metadata": {"generateName": "sloth-trial-"}, "spec": {"containers": [container]}}
    try:
        client.with_warnings(lambda _: None).create(pod, namespace, kind="pods", dry_run=True)
    except ApiError as error:
        return "violates PodSecurity" in error.detail
    return False


def _has_local_role(binding: Object, client: Client) -> bool:
    """Return whether a RoleBinding grants only what the servers of a replicated database need in their own namespace."""
    if binding["roleRef"]["kind"] != "Role":
        return False
    (role,) = client.look_up([(client.resource("roles"), binding["metadata"]["namespace"], binding["roleRef"]["name"])])
    return role is not None and all(
        _is_confined_permission(group, resource, rule)
        for rule in role.get("rules") or ()
        for group in rule.get("apiGroups", ())
        for resource in rule.get("resources", ())
    )


def _is_confined_permission(group: str, resource: str, rule: Object) -> bool:
    is_read = set(rule["verbs"]) <= set(_READ)
    if group == "postgresql.cnpg.io":  # a Cluster or Pooler could publish a Service
        return is_read or not ("*" in resource or resource in ("clusters", "poolers"))
    if (group, resource) == ("", "secrets"):
        return is_read and bool(rule.get("resourceNames"))
    return (group, resource) in (
        ("", "configmaps"),
        ("", "events"),
        ("events.k8s.io", "events"),
        ("coordination.k8s.io", "leases"),
    )


def list_escalation_risks(namespace: str, client: Client, *, only_elsewhere: bool = False) -> list[str]:
    """Describe the role bindings that give any permissions to a ServiceAccount of this namespace.

    Such a binding is a risk, because any pod in the namespace can use the ServiceAccount.
    """
    found = []
    for kind, items in (
        ("ClusterRoleBinding", client.list("clusterrolebindings")),
        ("RoleBinding", client.list("rolebindings", "*")),
    ):
        for item in items:
            home = item["metadata"].get("namespace")  # a RoleBinding's subject may leave its namespace out
            if home == namespace and (only_elsewhere or _has_local_role(item, client)):
                continue
            for subject in item.get("subjects") or ():
                is_account = subject["kind"] == "ServiceAccount" and (subject.get("namespace") or home) == namespace
                if is_account or f"{subject['name']}:".startswith(
                    (f"system:serviceaccounts:{namespace}:", f"system:serviceaccount:{namespace}:")
                ):
                    found.append(f"{kind} {item['metadata']['name']} gives a ServiceAccount of the namespace further permissions")
    return found
