"""Logins, limits for each caller and retries, judged by the real Envoy."""

import asyncio
import base64
import json
from itertools import product

import pytest

from sloth.micro import Fault, Service, get
from sloth.micro.context import NO_RETRY_HEADER
from sloth.micro.gateway.envoy import token_and_role_filters
from sloth.micro.gateway.jwt_keys_and_signing import create_key, public_jwks
from tests.micro.accounts import Accounts
from tests.micro.envoy import JWT, KEY, Echo, Gateway, bearer, route, send, until
from tests.micro.server import served

UPGRADE = {"connection": "upgrade", "upgrade": "websocket", "sec-websocket-version": "13", "sec-websocket-key": "A" * 22 + "=="}


def token(**claims):
    return bearer("admin", **claims)["authorization"].split()[1]


ANN, BOB, OLD, FORGED = token(), token(subject="bob"), token(seconds=-120), token(key=create_key())
# What a request carries, and who that is where login is optional.
CREDENTIALS = [
    ({}, ""),
    ({"authorization": f"Token {ANN}"}, "ann"),
    ({"authorization": f"tOKEN  {ANN}"}, "ann"),
    ({"authorization": f"Bearer {BOB}", "cookie": f"session={ANN}"}, "bob"),
    ({"authorization": "Basic YTpi", "cookie": f"a=b; session={ANN} ; session={BOB}"}, "ann"),
    ({"authorization": "Token", "cookie": f"xsession={ANN}; a=session={ANN}; session="}, ""),
    ({"authorization": f"Token {OLD}", "cookie": f"session={ANN}"}, 401),
    ({"authorization": f"Token {FORGED}"}, 401),
    ({"authorization": f"Token {token(issuer='other')}"}, 401),
    ({"authorization": "Token \xff"}, 401),
    ({"cookie": f"session={OLD}"}, ""),
    ({"cookie": f"session={FORGED}"}, ""),
    ({"x-key": BOB}, ""),
    ({"x-sloth-token": ANN, "x-sloth-optional-token": ANN, "x-sloth-claims": "eyJzdWIiOiJhIn0="}, ""),
]
# What a browser says of the page, and whether that page may write.
PAGES = [
    ({}, True),
    ({"origin": "http://shop.example"}, True),
    ({"origin": "https://proxy.example", "sec-fetch-site": "same-origin"}, True),
    ({"origin": "https://app.example", "sec-fetch-site": "cross-site"}, True),
    ({"origin": "https://blog.shop.example", "sec-fetch-site": "same-site"}, False),
    ({"sec-fetch-site": "cross-site"}, False),
    ({"origin": "http://shop.example:81"}, False),
    ({"origin": "https://app.example.test"}, False),
    ({"origin": "null"}, False),
]


@pytest.fixture(scope="module")
def gateway():
    with Gateway() as running:
        yield running


@pytest.fixture(scope="module")
def accounts(tmp_path_factory):
    variables = {f"SLOTH_AUTH_{name.upper()}": value for name, value in (JWT | {"key": KEY}).items()}
    with served("tests.micro.accounts:Accounts", tmp_path_factory.mktemp("accounts"), **variables) as server:
        yield server


@pytest.fixture
def trusting():
    """An app that checks nothing, and answers with the subject that the gateway has verified."""

    def reply(seen):
        claims = json.loads(base64.urlsafe_b64decode(seen["headers"].get("x-sloth-claims", "e30=")))
        return 200, {"cache-control": "private"} if claims else {}, json.dumps(claims.get("sub", "")).encode()

    with Echo(reply=reply) as server:
        yield server


def test_gateway_and_service_each_reach_the_same_verdict(gateway, accounts, trusting):
    def judge(line, headers):
        headers = headers | {"host": "shop.example"} | (UPGRADE if "/feed" in line else {})
        answers = [send(port, line, headers) for port in (gateway.port, accounts.port)]
        tells = "/feed" not in line and "/login" not in line
        first, second = (each.status if each.status >= 400 else each.json if tells else "in" for each in answers)
        assert first == second, (line, headers)
        return first

    assert not gateway.serve(Accounts.routes(), trusting).refused
    for (credentials, who), (page, _) in product(CREDENTIALS, PAGES):
        assert (judge("GET /news", credentials | page), judge("GET /me", credentials | page)) == (who, who or 401)
        for line in ("POST /me", "POST /news", "POST /login", "GET /feed", f"GET /feed?access_token={BOB}"):
            judge(line, credentials | page)
    for page, trusted in PAGES:
        verdicts = [judge(line, page | {"cookie": f"session={ANN}"}) for line in ("POST /me", "GET /feed")]
        assert [*verdicts, judge("POST /login", page)] == (["ann", "in", "in"] if trusted else [403] * 3)
        assert judge("POST /me", page | {"authorization": f"Token {ANN}"}) == "ann"
    assert judge("POST /news", {"x-key": BOB}) == "bob"
    assert gateway("POST /me", {"origin": "null"}).json["code"] == "cross-site"


def test_an_issued_token_passes_the_gateway(gateway, accounts):
    gateway.serve(Accounts.routes(), accounts)
    answer = gateway("POST /login")
    for headers in ({"authorization": f"Token {answer.json}"}, {"cookie": answer.headers["set-cookie"].split(";")[0]}):
        assert gateway("POST /me", headers).json == "ann"


def test_the_cache_keeps_callers_of_every_login_apart(gateway, trusting):
    gateway.serve([route("GET /news", auth="optional", cache="1h", login={"cookie": "s", "header": "x-key"})], trusting)
    callers = [{"cookie": f"s={ANN}"}, {}, {"cookie": f"s={BOB}"}, {"x-key": ANN}, {"x-key": BOB}]
    for state in ("miss", "hit"):
        answers = [gateway("GET /news", each) for each in callers]
        assert [each.json for each in answers] == ["ann", "", "bob", "ann", "bob"]
        assert {each.headers["x-cache"] for each in answers} == {state}


@pytest.mark.parametrize("login", [None, {"cookie": "s"}])
def test_each_refusal_names_its_cause(gateway, trusting, login):
    gateway.serve([route("GET /x", roles=["admin"], login=login), route("GET /y")], trusting)
    causes = {
        "is required": {},
        "expired": bearer(seconds=-120),
        "another issuer": bearer(issuer="other"),
        "another audience": bearer(audience="other"),
        "trusted key": bearer(key=create_key()),
        "roles": bearer(),
    }
    for cause, headers in causes.items():
        assert [each for each in (*causes, "WebSocket") if each in gateway("GET /x", headers).json["detail"]] == [cause]
    assert gateway("GET /y", UPGRADE).json["detail"] == "this route is not a WebSocket"


def test_one_caller_does_not_use_up_the_limit_of_another(trusting):
    def spend(path, address, headers=None):
        return gateway(f"GET {path}", {"x-forwarded-for": address} | (headers or {})).status

    kinds = {"/caller": "caller", "/address": "address", "/header": "header:X-Key"}
    with Gateway() as gateway:
        routes = [route(f"GET {path}", auth="optional", limit="1/h", limit_by=kind) for path, kind in kinds.items()]
        gateway.serve(routes, trusting, trusted_proxies=1, error_body='{"errors": ["$code"], "status": $status}')
        for path in kinds:
            addresses = ("192.0.2.1", "192.0.2.9, 192.0.2.1", "192.0.2.2", "2001:db8::1", "2001:db8::1:2:3:4", "2001:db8:0:1::1")
            assert [spend(path, each) for each in addresses] == [200, 429, 200] * 2
        assert [spend("/caller", "192.0.2.1", bearer(subject=each)) for each in ("ann", "ann", "192.0.2.1")] == [200, 429, 200]
        assert [spend("/header", "192.0.2.1", {"x-key": each}) for each in ("\xff", "\xff", "b" * 9000)] == [200, 429, 200]
        assert gateway("GET /caller", bearer()).json == {"errors": ["too-many-requests"], "status": 429}


def test_a_used_token_ends_when_its_key_leaves_the_issuers_list(trusting, monkeypatch):
    monkeypatch.setattr(token_and_role_filters, "_KEYS_SECONDS", 1)
    published, used = [JWT["jwks"]], bearer()
    with Gateway() as gateway, Echo(reply=lambda _: (200, {}, published[-1].encode())) as issuer:
        gateway.serve([route("GET /x", auth="jwt", cache="1h")], trusting, jwt=JWT | {"jwks": f"http://127.0.0.1:{issuer.port}/"})
        until(lambda: all(gateway("GET /x", used).status == 200 for _ in range(20)))
        published.append(public_jwks(create_key()))
        until(lambda: all(gateway("GET /x", used).status == 401 for _ in range(20)))


@pytest.mark.parametrize(("headers", "attempts"), [({}, 3), ({NO_RETRY_HEADER: "true"}, 1)])
def test_of_client_gateway_and_service_only_one_retries(gateway, headers, attempts):
    class Stock(Service):
        @get("/stock")
        async def read(self) -> int: ...

    with Echo(reply=lambda _: (503, headers, b"")) as busy:
        gateway.serve(Stock.routes(), busy)
        with pytest.raises(Fault, match="503"):
            asyncio.run(Stock.client(f"http://127.0.0.1:{gateway.port}").read())
        assert len(busy.seen) == attempts
