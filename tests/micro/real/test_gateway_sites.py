"""Staging beside production, by host name and by prefix, judged by the real Envoy."""

import json

import msgspec
import pytest

from sloth.micro.describe import describe_service
from sloth.micro.gateway.jwt_keys_and_signing import create_key, project_issuer
from sloth.micro.gateway.service_discovery import build_route_table
from sloth.micro.gateway.settings import read_settings
from sloth.micro.route_types_and_checks import JWT_ANNOTATION, PREFIX_ANNOTATION, PROJECT_LABEL, ROUTES_ANNOTATION
from tests.micro.envoy import JWT, Echo, Gateway, bearer, route, until
from tests.micro.server import served

ROUTES = [route("GET /me", roles=["admin"]), route("GET /files/{name}"), route("GET /files/secret", internal=True)]
SETTINGS = read_settings({"jwt": JWT, "hosts": {"beta": ["beta.example"]}})
BETA = {"host": "Beta.example:8443"}


@pytest.fixture(scope="module")
def gateway():
    with Gateway() as running:
        yield running


def service(namespace, routes=ROUTES, prefix="", jwt=None, **about):
    notes = {ROUTES_ANNOTATION: msgspec.json.encode(routes).decode(), PREFIX_ANNOTATION: prefix}
    notes |= {JWT_ANNOTATION: msgspec.json.encode(jwt).decode()} if jwt else {}
    return {"metadata": {"name": "shop", "namespace": namespace, "annotations": notes, **about}}


def publish(gateway, services, **backends):
    endpoints = {f"{name}/shop": [("127.0.0.1", each.port)] for name, each in backends.items()}
    return gateway.publish(build_route_table(services, SETTINGS, "prod", {}), SETTINGS, endpoints)


def test_each_deployment_gets_its_own_requests_and_accepts_its_own_tokens(gateway):
    def deploy():
        issuers = {name: project_issuer("shop", name, key) for name, key in keys.items()}
        services = [service("prod"), service("beta", jwt=issuers["beta"]), service("test", prefix="/test", jwt=issuers["test"])]
        assert not publish(gateway, services, prod=prod, beta=beta, test=test).refused

    keys = {"beta": create_key(), "test": create_key()}
    tokens = {"prod": bearer("admin")} | {name: bearer("admin", key=key, issuer=f"shop.{name}") for name, key in keys.items()}
    with Echo("prod") as prod, Echo("beta") as beta, Echo("test") as test:
        deploy()
        for name, prefix, host in (("prod", "", {}), ("beta", "", BETA), ("test", "/test", {})):
            seen = gateway(f"GET {prefix}/files/test?a=/test/", host).json
            assert (seen["name"], seen["path"], seen["headers"].get("x-forwarded-prefix", "")) == (
                name,
                "/files/test?a=/test/",
                prefix,
            )
            assert [each for each, token in tokens.items() if gateway(f"GET {prefix}/me", host | token).status == 200] == [name]
            assert gateway(f"GET {prefix}/files/secret", host).status == 404
        assert set(gateway("GET /api/docs/openapi.json", BETA).json["paths"]) == {"/me", "/files/{name}"}
        assert "/test/me" in gateway("GET /api/docs/openapi.json").json["paths"]
        keys["test"] = create_key()
        deploy()
        until(lambda: all(gateway("GET /test/me", tokens["test"]).status == 401 for _ in range(10)))
        publish(gateway, [service("prod")], prod=prod)
        assert gateway("GET /files/a", BETA).status == 404  # never production in its place


def test_a_prefix_holds_redirects_and_cookies_and_hides_probes(gateway):
    moves = {
        "/a?b": "/test/a?b",
        "/test/a": "/test/a",
        "/tests": "/test/tests",
        "http://shop.example/a": "http://shop.example/test/a",
    }
    moves |= {each: each for each in ("a", "//other.example/a", "https://other.example/a")}
    with Echo(
        reply=lambda seen: (302, {"location": seen["headers"]["x-to"], "set-cookie": "s=1; Path=/; HttpOnly"}, b"")
    ) as echo:
        publish(gateway, [service("test", [route("GET /{rest:path}")], "/test")], test=echo)
        for given, sent in moves.items():
            headers = gateway("GET /test/", {"x-to": given, "host": "shop.example"}).headers
            assert (headers["location"], headers["set-cookie"]) == (sent, "s=1; Path=/test; HttpOnly")
        assert {gateway(f"GET {path}").status for path in ("/test/-/metrics", "/test//%2d/live", "/tests/a")} == {404}


def test_a_namespace_gets_only_what_it_was_granted_and_its_mistakes_cost_no_other(gateway):
    key = json.loads(JWT["jwks"])["keys"][0]
    keys = [key | {"x": key["y"]}, key | {"y": 1}, key | {"kid": "\0"}, key | {"kid": "sloth-dev"}, {"kty": "RSA"}]
    wrong = [
        *({"jwt": JWT | {"jwks": json.dumps({"keys": [each]})}, "prefix": "/test"} for each in keys),
        {"jwt": JWT | {"jwks": "http://127.0.0.1/keys"}, "prefix": "/test"},
        *({"prefix": each} for each in ("", "/other", "/test/..", "test", "/test/{a}")),
        {"routes": [msgspec.structs.replace(ROUTES[0], hosts=("beta.example",))]},
    ]
    with Echo() as echo:
        for each in wrong:
            table = publish(gateway, [service("prod"), service("test", **each)], prod=echo)
            assert table.refused and {it.route.service for it in table.accepted} == {"prod/shop"}, each
        assert gateway("GET /me", bearer("admin")).status == 200


def test_fastapi_answers_its_preflights_and_redirects(gateway, tmp_path):
    target, asks = "tests.micro.accounts:app", {"origin": "https://app.example", "access-control-request-method": "PUT"}
    with served(target, tmp_path) as app:
        table = publish(gateway, [service("test", describe_service(target)["routes"], "/test")], test=app)
        assert (len(table.accepted), table.refused) == (2, [])
        assert gateway("OPTIONS /test/items/1", asks).headers["access-control-allow-origin"] == "https://app.example"
        assert [gateway(f"{method} /test/items/1").status for method in ("OPTIONS", "PUT")] == [405, 401]
        assert gateway("GET /test/items").headers["location"] == f"http://127.0.0.1:{gateway.port}/test/items/"


@pytest.mark.parametrize("name", ["session", "__Host-session"])
def test_a_login_cookie_reaches_only_its_project_and_no_other_sets_it(gateway, name):
    def ask(place, **headers):
        return gateway(f"GET {place[0]}/me", place[1] | headers)

    login, later = [route("GET /me", auth="optional", login={"cookie": name})], {"creationTimestamp": "2026"}
    services = [
        service("early", login, "/early"),
        service("prod", login),
        service("beta", login),
        service("plain", [route("GET /me")], "/plain"),
        service("prod", login, "/blog", name="blog", labels={PROJECT_LABEL: "blog"}, **later),
    ]
    places = [("", {}), ("/early", {}), ("", BETA), ("/blog", {}), ("/plain", {})]
    with Echo(reply=lambda seen: "set" in seen["headers"] and (200, {"set-cookie": seen["headers"]["set"]}, b"")) as echo:
        table = build_route_table(services, SETTINGS, "prod", {})
        gateway.publish(table, SETTINGS, {each.route.service: [("127.0.0.1", echo.port)] for each in table.accepted})
        given = [f"{name}={bearer()['authorization'].split()[1]}" for _ in places]
        stored = [ask(place, set=each).headers["set-cookie"] for place, each in zip(places, given, strict=True)]
        assert stored[0] == given[0]
        for place, own, kept in zip(places, given, stored, strict=True):
            seen = ask(place, cookie="; ".join(["theme=dark", *stored])).json["headers"]
            assert (seen["cookie"], "x-sloth-claims" in seen) == (f"theme=dark; {own}", place[0] != "/plain")
            others = [each for each in stored if each != kept]
            assert not ask(place, cookie=";".join(others)).json["headers"].keys() & {"cookie", "x-sloth-claims"}
            for form in ("{}=x; Domain=example", "{} \t=x", "={}=x", "\xa0{}=x"):
                for other in others:
                    sent = ask(place, set=form.format(other.partition("=")[0])).headers["set-cookie"]
                    assert sent is None or sent.partition("=")[0] == kept.partition("=")[0]
            assert ask(place, set="theme=light").headers["set-cookie"] == "theme=light"


def test_a_project_has_few_login_cookies():
    routes = [route(f"GET /{each}", auth="jwt", login={"cookie": each}) for each in "abcdefghi"]
    table = build_route_table([service("prod", routes)], SETTINGS, "prod", {})
    assert (table.accepted, "login cookies" in table.refused[0].reason) == ([], True)


def test_no_spelling_of_a_path_leaves_a_prefix_or_passes_a_guard(gateway):
    with Echo("prod") as prod, Echo("test") as test:
        publish(gateway, [service("prod"), service("test", [*ROUTES, route("GET /{a:path}")], "/test")], prod=prod, test=test)
        for path in ("/test/../me", "/test/%2e%2E/me", "//test//me", "/%74est/%6de", "/test/a/..%2fme", "/test/a\\..\\me"):
            assert gateway(f"GET {path}").status in (400, 401, 404), path
