"""Who may own a prefix, what is named as left out, and what the gateway learns of an app."""

import asyncio
import json
import os
import sys
from functools import partial
from types import SimpleNamespace
from unittest.mock import patch

import msgspec
import pytest
from fastapi import APIRouter, FastAPI, Security, WebSocket
from fastapi.security import OAuth2PasswordBearer
from msgspec.structs import replace
from starlette.applications import Starlette

from sloth.errors import ConfigError
from sloth.micro import Service
from sloth.micro.describe import describe_service
from sloth.micro.gateway.export_as_gateway_api import export_objects
from sloth.micro.gateway.merged_openapi_docs import merge_openapi
from sloth.micro.gateway.middleware import merge_chain
from sloth.micro.gateway.resolve_route_conflicts import MAX_OWNED, Claimant, decide_claims
from sloth.micro.gateway.routes_as_service_annotations import apply_extra_annotations, build_route_annotations
from sloth.micro.gateway.settings import read_settings
from sloth.micro.probes_and_metrics_wrapper import Host
from sloth.micro.route_types_and_checks import ROUTES_ANNOTATION, Route
from sloth.operations.micro.format_gateway_routes import explain_omissions
from sloth.operations.micro.load_project import Described, load_project
from tests.micro import owner
from tests.micro.asgi import ask, scope_of
from tests.micro.envoy import JWT, route
from tests.micro.owner import ADMIN

SETTINGS = read_settings({"jwt": JWT})


@pytest.fixture
def read(monkeypatch):
    def read_app(app, owns="=/"):
        monkeypatch.setitem(sys.modules, "pets", SimpleNamespace(app=app))
        return Described(**describe_service(f"pets:app{owns}"))

    return read_app


def own(path):
    return replace(route(f"* {path}"), owns=True)


def host(app, document=None):
    async def find_document():
        return document

    with patch.dict(os.environ, SLOTH_OWNS_PREFIX="1"):
        return Host("pets", app, find_document)


def with_document(app, more):
    document = app.openapi() | more
    app.openapi = lambda: document
    return app


def with_route(**options):
    app = FastAPI()
    app.get("/a", **options)(lambda: 1)
    return app


def mounting(inner):
    app = FastAPI()
    app.mount("/in", inner)
    return app


def test_what_is_left_out_is_named_until_the_project_has_chosen(read, tmp_path):
    app = FastAPI(openapi_url=None)
    app.frontend("/", directory=tmp_path)
    app.mount("/assets", Starlette())
    app.get("/chat")(lambda: 1)
    app.websocket("/chat")(owner.chat)
    assert "not served: /, /assets, /chat. " in next(explain_omissions([read(app, "")], SETTINGS))
    assert [read(app, owns).left_out for owns in ("=/assets", "=/", "=")] == [["/", "/chat"], [], []]


def test_a_prefix_has_the_rules_of_the_document_and_needs_none(read):
    assert [each.rules.roles for each in read(with_document(FastAPI(), ADMIN)).routes] == [("admin",)]
    assert [each.owns for each in read(Starlette()).routes] == [True]


@pytest.mark.parametrize(
    ("app", "reason"),
    [
        (with_route(include_in_schema=False, openapi_extra=ADMIN), "not in the OpenAPI document"),
        (with_route(include_in_schema=False, openapi_extra={"x_sloth": {}}), "not in the OpenAPI document"),
        (mounting(with_route(openapi_extra=ADMIN)), "not in the OpenAPI document"),
        (mounting(with_document(FastAPI(), ADMIN)), "not in the OpenAPI document"),
        (with_document(mounting(Starlette()), {"paths": {"/in/a": {"get": ADMIN}}}), "no route of FastAPI"),
        (with_document(FastAPI(), {"paths": {"/docs": {"post": {}, **ADMIN}}}), "no route of FastAPI"),
        (with_document(FastAPI(), {"x-sloth": {"internal": True}}), "internal app"),
        (with_document(FastAPI(), {"x-sloth": {"role": "a"}}), "unknown field"),
        (with_document(FastAPI(), {"x_sloth": {}}), "has no effect"),
        (with_route(openapi_extra={"x-sloth": {"max_body": "much"}}), "not a size"),
        (partial(with_document(FastAPI(openapi_url=None), ADMIN)), "its rules are unknown"),
        (type("Pets", (Service,), {}), "is a Service"),
    ],
)
def test_rules_that_could_not_be_kept_stop_the_start(read, app, reason):
    with pytest.raises(ConfigError) as raised:
        read(app)
    assert reason in raised.value.detail


@pytest.mark.parametrize("owns", ['"b:app" = ["/"]', '"a:app" = ["assets"]', '"a:app" = ["/a,/"]'])
def test_the_setting_names_services_and_paths(tmp_path, owns):
    (tmp_path / "pyproject.toml").write_text(f'[tool.sloth.micro]\nservices = ["a:app"]\nowns = {{ {owns} }}')
    with pytest.raises(ConfigError):
        load_project(tmp_path)


def test_the_pod_guards_rules_behind_a_wrapper_and_those_of_the_document_alone():
    hidden, plain = with_route(include_in_schema=False, openapi_extra=ADMIN), FastAPI()
    plain.include_router(with_route().router)
    document = plain.openapi() | {"paths": {"/a": {"get": ADMIN}}}
    for served in (host(lambda *call: hidden(*call)), host(plain, document), host(lambda *call: plain(*call), document)):  # noqa: PLW0108
        assert [asyncio.run(ask(served, "GET", path)).status for path in ("/-/owned/a", "/a")] == [404, 200]


def test_the_pod_guards_a_documented_websocket():
    app, router, sent = FastAPI(), APIRouter(), asyncio.Queue()

    @router.websocket("/a")
    async def talk(socket: WebSocket):
        await socket.close()

    app.include_router(router)
    document = app.openapi() | {"paths": {"/a": {"get": {"x-sloth": {"websocket": True, "auth": "jwt"}}}}}
    served = host(app, document)
    asyncio.run(served(scope_of("websocket", "/-/owned/a", {}), None, sent.put))
    assert (sent.get_nowait()["status"], asyncio.run(ask(served, "GET", "/-/owned/docs")).status) == (404, 200)


def test_an_upload_without_a_length_is_not_read_beyond_its_limit():
    answers = [asyncio.run(ask(host(owner.app), "PUT", "/raw", [b"ab"] * count, x_sloth_max_body="4")) for count in (2, 5)]
    assert [(each.status, each.unread) for each in answers] == [(200, 0), (413, 2)]


def test_a_namespace_owns_and_closes_only_where_it_may_claim():
    others = (own("/"), own("/assets"), own("/b"), own("/b/{x}"), route("GET /page"), route("GET /b/x", internal=True))
    claimants = [
        Claimant(name="app", namespace="a", routes=(own("/"), own("/-"), own("/healthz"))),
        Claimant(name="second", namespace="a", routes=(own("/"),)),
        Claimant(name="app", namespace="b", routes=others),
    ]
    table = decide_claims(claimants, SETTINGS, "a")
    assert [(each.route.service, each.route.path) for each in table.owned] == [("a/app", "/"), ("b/app", "/b")]
    assert [each.path for each in table.owned[0].hidden if each.service == "b/app"] == ["/b/x"]
    assert sum("only sloth's gateway" in each for each in export_objects(table, SETTINGS, "a")[1]) == 2


def test_a_service_with_too_many_prefixes_or_routes_is_refused():
    prefixes = tuple(own(f"/{number}") for number in range(MAX_OWNED + 1))
    assert len(decide_claims([Claimant(name="a", routes=prefixes)], SETTINGS).owned) == MAX_OWNED
    assert not decide_claims([Claimant(name="a", routes=(own("/"), *[route("GET /a")] * 2501))], SETTINGS).owned


def test_an_older_gateway_finds_no_new_field(read):
    routes = read(owner.app).routes
    notes = build_route_annotations(routes)
    fields = {name for each in json.loads(notes[ROUTES_ANNOTATION]) for name in each}
    assert fields == {"service", "method", "path", "rules", "source", "implied"}
    assert apply_extra_annotations(msgspec.json.decode(notes[ROUTES_ANNOTATION], type=list[Route]), notes) == routes


def test_the_gateways_owner_bounds_a_routes_limit():
    settings = read_settings({"max_upload": "5MB", "middleware": {"small": {"max_body": "1kB"}}})
    routes = [replace(route("POST /a", middleware=names), max_body=10**7) for names in ([], ["small"])]
    assert [merge_chain(each, settings).max_body for each in routes] == [5_000_000, 1000]
    assert "`max_upload`" in next(explain_omissions([Described(name="a", target="a:A", routes=routes)], settings))


@pytest.mark.parametrize(("extra", "gateways"), [(None, {}), (ADMIN, {"bearer": []})])
def test_the_gateways_document_keeps_an_apps_security(read, extra, gateways):
    login = Security(OAuth2PasswordBearer("/token", scheme_name="own"), scopes=["read"])
    app = read(with_route(dependencies=[login], openapi_extra=extra), "")
    claimants = [Claimant(name=f"a{each}", prefix=each, routes=app.routes, openapi=app.openapi) for each in ("", "/staging")]
    merged = merge_openapi(decide_claims(claimants, SETTINGS))
    for prefix, name in (("", "own"), ("/staging", "own_")):
        assert merged["paths"][f"{prefix}/a"]["get"]["security"] == [gateways | {name: ["read"]}]
        assert merged["components"]["securitySchemes"][name]["flows"]["password"]["tokenUrl"] == f"{prefix}/token"


def test_behind_another_proxy_a_caller_chooses_neither_address_nor_path():
    async def app(scope, _, send):
        seen.append((scope["path"], scope.get("client") == ("192.0.2.3", 0), scope.get("app_root_path")))
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b""})

    seen = []
    for served in (Host("pets", app, None), host(app)):
        asyncio.run(ask(served, "GET", "/-/owned/admin", x_sloth_client="192.0.2.3", x_sloth_root="/other"))
    assert seen == [("/-/owned/admin", False, None), ("/admin", False, None)]
    table = decide_claims([Claimant(name="pets", routes=(own("/"), route("GET /a")))], SETTINGS)
    assert '"remove": ["x-sloth-client", "x-sloth-root"]' in json.dumps(export_objects(table, SETTINGS, "shop"))
