"""Issuing tokens, passing a login on, and what documents and exports say of it."""

import asyncio
import re
from collections.abc import AsyncIterator
from importlib import import_module

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from sloth.errors import ConfigError
from sloth.micro import Caller, Fault, JwtGuard, Login, Service, current, get, stream, tokens, websocket_stream_server
from sloth.micro.gateway.export_as_gateway_api import export_objects
from sloth.micro.gateway.merged_openapi_docs import merge_openapi
from sloth.micro.gateway.resolve_route_conflicts import Claimant, decide_claims
from sloth.micro.gateway.settings import read_settings
from sloth.micro.openapi import create_openapi
from sloth.micro.route_types_and_checks import check_route, find_routes_missing_login
from sloth.micro.token_settings import KEY_VARIABLE, VARIABLES
from sloth.operations.micro.format_gateway_routes import RouteList
from tests.micro.accounts import Accounts
from tests.micro.asgi import call
from tests.micro.call_contract import fault_of
from tests.micro.envoy import JWT, route
from tests.micro.issuer import AUDIENCE, ISSUER, Issuer
from tests.micro.server import ROOT
from tests.micro.waiting import in_loop

SETTINGS = read_settings({"jwt": JWT})


async def api_key(context):
    raise Fault(401)


api_key.security_scheme = {"type": "apiKey", "in": "header", "name": "x-api-key"}


class Pages(Service):
    @get("/home", auth="optional", login=Login(cookie="other"))
    async def home(self) -> str:
        return await Accounts.client().news()

    @get("/hook", guards=[api_key])
    async def hook(self) -> None: ...


@pytest.fixture(autouse=True)
def unconfigured(monkeypatch):
    for name in (*VARIABLES, KEY_VARIABLE, "SLOTH_REGISTRY"):
        monkeypatch.delenv(name, raising=False)


def test_tests_need_no_keys_and_calls_pass_the_login_on():
    token = asyncio.run(Accounts.client().log_in())
    assert asyncio.run(Accounts.client(token=token).change()) == "ann"
    answer = call(Pages(), "GET", "/home", cookie=f"other={token}")
    assert (answer.json, answer.headers["cache-control"]) == ("ann", "private")
    assert call(Pages(), "GET", "/home").json == ""
    assert call(Accounts(), "GET", "/me", authorization=Issuer().bearer()).status == 401


@pytest.mark.parametrize("key", ["", "-----BEGIN secret"])
def test_a_configured_service_never_uses_the_key_of_tests(monkeypatch, caplog, key):
    token = Accounts().issue_token("ann")
    for name, value in (Issuer().environment | {KEY_VARIABLE: key}).items():
        monkeypatch.setenv(name, value)
    assert call(Accounts(), "GET", "/me", authorization=f"Token {token}").status == 401
    assert call(Accounts(), "POST", "/login").status == 503
    assert "secret" not in caplog.text


def test_the_cookie_is_hidden_from_scripts_and_stays_on_tls():
    assert (
        call(Accounts(), "POST", "/login", x_forwarded_proto="https")
        .headers["set-cookie"]
        .endswith("HttpOnly; SameSite=Lax; Secure")
    )
    assert call(Accounts(), "DELETE", "/login").headers["set-cookie"] == "session=; Path=/; Max-Age=0; HttpOnly; SameSite=Lax"
    assert (
        call(Accounts(), "POST", "/login", x_forwarded_proto="https", host="a.example", origin="http://a.example").status == 403
    )


@pytest.mark.parametrize(
    "wrong", [{"subject": 7}, {"subject": ""}, {"roles": "admin"}, {"claims": {"roles": []}}, {"ttl": "366d"}]
)
def test_a_wrong_token_is_not_issued(wrong):
    with pytest.raises(ValueError, match=r"subject|roles|duration"):
        Accounts().issue_token(**{"subject": "ann"} | wrong)


@pytest.mark.parametrize(
    "wrong",
    [
        {"header": "Cookie"},
        {"header": "x_key"},
        {"prefix": "Token "},
        {"cookie": "s", "origins": ("*",)},
        {"origins": ("http://a",)},
    ],
)
def test_a_wrong_login_is_refused(wrong):
    with pytest.raises(ValueError, match=r"header|prefix|origin"):
        Login(**wrong)


@pytest.mark.parametrize(
    "rules",
    [
        {"auth": "optional", "roles": ["a"]},
        {"limit_by": "address"},
        *({"limit": "1/s", "limit_by": by} for by in ("caller", "ip")),
    ],
)
def test_rules_without_effect_are_refused(rules):
    assert len(check_route(route("GET /x", **rules))) == 1


@pytest.mark.parametrize(
    "table", [{"hosts": {"a": ["x"], "b": ["x"]}}, {"hosts": {"a": ["*"]}}, {"hosts": {"a": []}}, {"error_body": '"$what"'}]
)
def test_wrong_settings_are_refused(table):
    with pytest.raises(ConfigError, match=r"host|error_body"):
        read_settings(table)


async def look_up_user(context):
    context.caller = Caller(context.caller.subject)


class Members(Service):
    @stream("/members", auth="jwt", guards=[look_up_user])
    async def feed(self) -> AsyncIterator[str]:
        yield current().caller.subject
        await asyncio.Event().wait()


@pytest.mark.parametrize("service", [Accounts, Members])
@in_loop
async def test_a_withdrawn_key_ends_an_open_stream(service, monkeypatch, tmp_path):
    issuer, file = Issuer(), tmp_path / "keys.json"
    file.write_text(issuer.jwks)
    for name, value in (issuer.environment | {"SLOTH_AUTH_JWKS": str(file)}).items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(tokens, "FILE_SECONDS", 0)
    monkeypatch.setattr(websocket_stream_server, "RECHECK_SECONDS", 0.01)
    feed = service.client(token=issuer.token()).feed()
    assert await anext(feed) == "ann"
    file.write_text(Issuer("second").jwks)
    assert "trusted key" in (await fault_of(anext(feed))).detail


@in_loop
async def test_the_first_request_after_a_quiet_time_waits_for_the_keys(monkeypatch):
    async def keys(_):
        return web.Response(text=issuer.jwks)

    monkeypatch.setattr(tokens, "PAUSE_SECONDS", 0)
    monkeypatch.setattr(tokens, "URL_SECONDS", 0)
    issuer, app = Issuer(), web.Application()
    app.router.add_get("/", keys)
    async with TestServer(app) as server:
        guard, token = JwtGuard(jwks=str(server.make_url("/")), issuer=ISSUER, audience=AUDIENCE), issuer.token()
        assert (await guard.identify(token)).subject == "ann"
        issuer = Issuer("second")
        assert (await fault_of(guard.identify(token))).status == 401


def test_documents_and_the_list_of_routes_name_logins_and_guards():
    own = create_openapi(Pages)
    table = decide_claims([Claimant(name="pages", routes=tuple(Pages.routes()), openapi=own, prefix="/v1")], SETTINGS)
    for document, prefix in ((own, ""), (merge_openapi(table), "/v1")):
        assert document["paths"][f"{prefix}/home"]["get"]["security"] == [{"cookie.other": []}, {"bearer": []}, {}]
        assert document["paths"][f"{prefix}/hook"]["get"]["security"] == [{"guard.api_key": []}]
        assert set(document["components"]["securitySchemes"]) == {"cookie.other", "bearer", "guard.api_key"}
    text = RouteList.from_table(table).format()
    assert "auth=optional login.cookie=other" in text and "guards=api_key" in text


@pytest.mark.parametrize("rules", [{"login": {"cookie": "s"}}, {"limit": "1/s", "limit_by": "caller"}])
def test_an_export_that_would_lose_a_protection_fails(rules):
    table = decide_claims([Claimant(name="shop", routes=(route("POST /x", auth="jwt", **rules),))], SETTINGS)
    with pytest.raises(ConfigError, match="lose their protection"):
        export_objects(table, SETTINGS, "default")


@pytest.mark.parametrize(("rules", "mistakes"), [({}, 1), ({"login": {}}, 0), ({"internal": True}, 0)])
def test_an_optional_route_that_lacks_the_projects_login_is_a_mistake(rules, mistakes):
    news = route("GET /x", auth="optional", **rules)
    assert len(list(find_routes_missing_login([*Accounts.routes(), news]))) == mistakes
    assert not list(find_routes_missing_login([news]))


def test_the_guides_example_passes_its_own_test(tmp_path, monkeypatch):
    blocks = re.findall(r"```python\n(.*?)```", (ROOT / "docs/reference/service-login.md").read_text(), re.DOTALL)
    (tmp_path / "login_guide.py").write_text("\n".join(blocks))
    monkeypatch.syspath_prepend(tmp_path)
    asyncio.run(import_module("login_guide").check())
