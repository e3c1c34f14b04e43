"""A service accepts the tokens that a real API server issues to service accounts."""

import asyncio
import json

import pytest

from sloth.kube import Client
from sloth.kube.wire import Request
from sloth.micro import Fault, JwtGuard, Service, current, get
from tests.kube.real import RealKube
from tests.mirrored import find_newest
from tests.tools import missing


@pytest.fixture
def client(tmp_path):
    if not (find_newest("kube-apiserver") and find_newest("etcd")):
        missing("the mirror has no kube-apiserver and etcd: sloth mirror create")
    server = RealKube(tmp_path)
    try:
        with Client(server.connection) as client:
            yield client
    finally:
        server.stop()


def test_a_service_account_is_known_by_a_token_for_this_audience(client):
    def issue(audience):
        body = json.dumps({"spec": {"audiences": [audience]}}).encode()
        path = "/api/v1/namespaces/shop/serviceaccounts/orders/token"
        answer = client.send(Request("POST", path, body=body, headers={"Content-Type": "application/json"}))
        return json.loads(answer.body)["status"]["token"]

    client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}})
    client.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "orders", "namespace": "shop"}})
    keys = client.send(Request("GET", "/openid/v1/jwks", headers={"Accept": "*/*"})).body.decode()

    class Users(Service):
        @get("/me", guards=[JwtGuard(jwks=keys, issuer="https://sloth.test", audience="users")])
        async def me(self) -> str:
            return current().caller.subject

    assert asyncio.run(Users.client(token=issue("users")).me()) == "system:serviceaccount:shop:orders"
    with pytest.raises(Fault, match="claim `aud`"):
        asyncio.run(Users.client(token=issue("billing")).me())
