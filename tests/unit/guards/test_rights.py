"""Who may use sloth's own verbs, and which logins are never issued."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from sloth.fleet import authorize_sloth_operations
from sloth.fleet.acting_user import OWNER, Actor
from sloth.kube.connection import Connection, Impersonation
from sloth.model.secret import Secret
from sloth.model.spec import OidcSpec
from sloth.operations.logins.validate_user_and_groups import validate_login
from tests.unit.guards.refusal import refused

COVERS = (
    "sloth/operations/logins/validate_user_and_groups.py",
    "sloth/operations/logins/list_bound_rbac_roles.py",
    "sloth/fleet/acting_user.py",
    "sloth/fleet/authorize_sloth_operations.py",
    "sloth/fleet/list_permitted_objects.py",
)

USERS = [Actor("ana", token=Secret("t")), Actor("ana", acting_as=Impersonation(user="ana"))]
OIDC = OidcSpec(issuer="https://id.example.com", client_id="sloth", username_prefix="person:", groups_prefix="team:")


def require(actor, status):
    client = SimpleNamespace(create=AsyncMock(return_value={"status": status}))
    asyncio.run(authorize_sloth_operations.require_permission(actor, client, "create", "backups"))
    return [call.args[0]["spec"]["resourceAttributes"] for call in client.create.call_args_list]


@pytest.mark.parametrize("actor", USERS)
@pytest.mark.parametrize("status", [{"allowed": False}, {"allowed": False, "denied": True}])
def test_what_is_not_allowed_is_refused_even_if_nobody_denies_it(actor, status):
    with refused("web/forbidden"):
        require(actor, status)


@pytest.mark.parametrize("actor", USERS)
def test_user_is_reviewed_for_that_verb_and_subject(actor):
    assert require(actor, {"allowed": True}) == [{"group": "sloth.dev", "resource": "backups", "verb": "create"}]


def test_owner_needs_no_api():
    assert require(OWNER, {"allowed": False}) == []


@pytest.mark.parametrize(("clusters", "allowed"), [(None, True), ({"shop"}, True), ({"other"}, False), (set(), False)])
def test_actor_uses_only_its_clusters(clusters, allowed):
    assert Actor(clusters=clusters).may_use("shop") is allowed


@pytest.mark.parametrize("position", range(3))
@pytest.mark.parametrize("group", ["system:masters", "kubeadm:cluster-admins", "k3s:agent", "team:ops"])
def test_reserved_group_is_refused_at_any_position(group, position):
    groups = ["shop", "web"]
    groups.insert(position, group)
    with refused("kubeconfig/name"):
        validate_login("ana", groups, 600, OIDC)


@pytest.mark.parametrize("user", ["system:admin", "kubernetes-admin", "person:ana", "group:shop", "", " ana", "a\nb", "é" * 33])
def test_reserved_or_malformed_user_is_refused(user):
    with refused("kubeconfig/name"):
        validate_login(user, ["shop"], 600, OIDC)


def test_ordinary_login_is_issued():
    login = validate_login("ana", ["shop"], 600, None)
    assert (login.user, login.groups, login.seconds) == ("ana", ("shop",), 600)


def test_limits_of_names_and_groups_are_exact():
    groups = [f"{number:064}" for number in range(34)]
    assert validate_login(None, groups[:32], 600, None).groups == tuple(groups[:32])
    for count in (33, 34):
        with refused("kubeconfig/name"):
            validate_login("ana", groups[:count], 600, None)


def test_login_for_a_group_is_named_after_it():
    assert validate_login(None, ["shop", "web"], 600, None).user.startswith("shop-")


def test_user_never_acts_as_the_administrator():
    admin = Connection(server="https://127.0.0.1", token=Secret("admin"))
    with_token, impersonated = USERS
    assert with_token.adapt(admin).token == with_token.token
    assert impersonated.adapt(admin).acting_as == impersonated.acting_as
