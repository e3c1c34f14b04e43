"""The can-i matrix of a tenant: who may do what, asked of the real API server."""

import secrets

import pytest

from sloth.kube import ApiError, Client
from sloth.kube.connection import Impersonation
from sloth.model.common_command_options import Options
from sloth.operations.tenants.actions import create_tenant

pytestmark = pytest.mark.kube
ROLES = ("viewer", "developer", "operator")
# Verb and kind -> the first role that may, of those above; "" for nobody.
MATRIX = {
    "get pods": "viewer", "list deployments": "viewer", "get pods/log": "viewer", "list networkpolicies": "viewer",
    "get resourcequotas": "viewer", "watch events": "viewer", "list ingresses": "viewer",
    "get secrets": "developer", "create secrets": "developer", "create pods": "developer", "delete deployments": "developer",
    "create pods/exec": "developer", "create pods/portforward": "developer", "patch configmaps": "developer",
    "create persistentvolumeclaims": "developer", "create ingresses": "developer", "create cronjobs": "developer",
    "patch deployments/scale": "developer", "create poddisruptionbudgets": "developer",
    "create networkpolicies": "operator", "delete networkpolicies": "operator", "create rolebindings": "operator",
    "create serviceaccounts": "operator", "create serviceaccounts/token": "operator",
    "update resourcequotas": "", "delete limitranges": "",
    "bind roles": "", "escalate roles": "", "impersonate serviceaccounts": "",
}  # fmt: skip
CLUSTER = ("list nodes", "list namespaces", "list persistentvolumes", "create clusterroles", "create storageclasses")


@pytest.fixture(scope="module")
def shop(real_server):
    """A tenant with one member in each role."""
    name = f"shop-{secrets.token_hex(3)}"
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("sloth.runtime.connect_kubernetes_client.connection", lambda options: real_server.connection)
        members = {f"{role}s": [f"{role}@example.com"] for role in ROLES}
        create_tenant(Options(), name, None, members, yes=True)
    return name


@pytest.fixture
def member(real_server):
    """`member("viewer")`: a client of that member."""
    made = []

    def client(role):
        from dataclasses import replace

        made.append(Client(replace(real_server.connection, acting_as=Impersonation(f"{role}@example.com"))))
        return made[-1]

    yield client
    for each in made:
        each.close()


def may(client, what, space):
    verb, kind = what.split()
    kind, _, part = kind.partition("/")
    return client.may(verb, kind, space, subresource=part)


@pytest.mark.parametrize("role", ROLES)
def test_members_may_what_their_role_says(shop, member, role):
    client = member(role)
    expected = {what: bool(first) and ROLES.index(first) <= ROLES.index(role) for what, first in MATRIX.items()}
    assert {what: may(client, what, shop) for what in MATRIX} == expected


@pytest.mark.parametrize("role", ROLES)
def test_members_may_nothing_elsewhere(shop, member, role):
    client = member(role)
    assert [what for what in MATRIX if may(client, what, "default")] == []
    assert [what for what in CLUSTER if may(client, what, "*")] == []


def test_members_see_their_namespace_and_cannot_change_it(shop, member):
    assert member("viewer").get("namespaces", shop)["metadata"]["name"] == shop
    labels = {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "privileged"}}}
    for change in (lambda client: client.patch("namespaces", shop, labels), lambda client: client.delete("namespaces", shop)):
        with pytest.raises(ApiError) as caught:
            change(member("operator"))
        assert caught.value.status == 403


def test_an_operator_grants_no_more_than_they_have(shop, member):
    operator = member("operator")
    reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "developer"}
    binding = {
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": {"name": "guest"}, "roleRef": reference,
        "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "guest@example.com"}],
    }  # fmt: skip
    assert operator.create(binding, shop)
    admin = {**binding, "metadata": {"name": "more"}, "roleRef": {**reference, "kind": "ClusterRole", "name": "cluster-admin"}}
    with pytest.raises(ApiError) as caught:
        operator.create(admin, shop)
    assert caught.value.status == 403
