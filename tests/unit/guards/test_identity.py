"""A member gets a client only while the cluster takes it for that member."""

import asyncio
import base64
import json

import pytest

from sloth.errors import SlothError
from sloth.fleet import Actor, verify_member_identity
from sloth.fleet.client_cache import ClientCache
from sloth.kube import Impersonation
from sloth.model.secret import Secret
from sloth.testing.kube import FakeKube

COVERS = ("sloth/fleet/verify_member_identity.py", "sloth/fleet/client_cache.py")

CLAIMS = {"iss": "https://login.example.com", "sub": "admin", "email": "ana@example.com", "groups": ["dev"]}
TOKEN = f"e30.{base64.urlsafe_b64encode(json.dumps(CLAIMS).encode()).decode().rstrip('=')}.c2ln"
LOCAL = Actor("sloth:ana", acting_as=Impersonation("sloth:ana", ("sloth:dev",)))
OF_PROVIDER = Actor("oidc:ana@example.com", Secret(TOKEN, known=False))


class Proxied(FakeKube):
    """With `drops`, as behind Tailscale's proxy in its auth mode, which sends its own credentials (api-proxy/proxy.go)."""

    drops = False
    has_reviews = True

    def answer(self, method, target, headers, body):
        if self.drops:
            headers = {name: value for name, value in headers.items() if not name.startswith("impersonate-")}
            headers["authorization"] = f"Bearer {self.connection.token.reveal()}"
        if not self.has_reviews:
            target = target.replace("selfsubjectreviews", "unknowns")
        return super().answer(method, target, headers, body)


@pytest.fixture
def kube():
    with Proxied() as server:
        server.tokens[TOKEN] = OF_PROVIDER.name
        yield server


@pytest.fixture(params=[LOCAL, OF_PROVIDER], ids=["local", "provider"])
def borrow(kube, tmp_path, request):
    """Run each function with a client from one cache."""

    async def run(uses):
        cache = ClientCache(lambda: tmp_path, ttl=900, most=4, refresh=900)
        try:
            for use in uses:
                async with asyncio.timeout(60), cache.lend("shop", request.param, lambda: kube.connection) as client:
                    await use(client)
        finally:
            await cache.close()

    return lambda *uses: asyncio.run(run(uses))


async def read(client):
    await client.get("namespaces", "default")


def test_one_proof_serves_several_borrowers(kube, borrow):
    borrow(read, read)
    assert [method for method, _ in kube.requests].count("POST") == 1


@pytest.mark.parametrize("fault", [{"drops": True}, {"has_reviews": False}])
def test_nothing_is_sent_without_a_proof(kube, borrow, fault):
    vars(kube).update(fault)
    with pytest.raises(SlothError, match="does not confirm"):
        borrow(read)
    assert len(kube.requests) == 1


def test_a_client_in_use_stops_when_a_proxy_comes_between(kube, borrow, monkeypatch):
    async def keep_reading(client):
        kube.drops = True
        while True:
            await read(client)

    monkeypatch.setattr(verify_member_identity, "PROOF_SECONDS", 0.01)
    with pytest.raises(SlothError, match="does not confirm"):
        borrow(keep_reading)


@pytest.mark.parametrize(
    ("actor", "name", "group", "accepted"),
    [
        (LOCAL, "sloth:ana", "sloth:dev", True),
        (LOCAL, "sloth:ana", "operators", False),
        (LOCAL, "sloth:ana", "system:serviceaccounts", False),
        (LOCAL, "", "sloth:dev", False),
        (OF_PROVIDER, "company:ana@example.com", "company:dev", True),
        (OF_PROVIDER, "https://login.example.com#admin", "dev", True),
        (OF_PROVIDER, "oidc:ana@example.com", "system:masters", False),
        (OF_PROVIDER, "oidc:diana@example.com", "dev", False),
        (OF_PROVIDER, "ana@example.com", "company:dev", True),
        (OF_PROVIDER, "ana@example.com", "tailnet-admins", False),
        (OF_PROVIDER, "oidc:ana@example.com", "mapped-by-the-cluster", True),
        (OF_PROVIDER, "https://login.example.com#ana@example.com", "dev", True),
        (Actor("oidc:admin", OF_PROVIDER.token), "ana@example.com", "dev", False),  # nobody has verified the address
        (OF_PROVIDER, "admin", "dev", False),
        (OF_PROVIDER, "system:serviceaccount:proxy:admin", "dev", False),
    ],
)
def test_name_and_groups_must_be_the_members(actor, name, group, accepted):
    assert (not verify_member_identity.find_identity_mismatch(actor, name, [group, "system:authenticated"])) is accepted
