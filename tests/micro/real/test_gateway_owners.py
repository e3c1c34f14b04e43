"""An app that owns a prefix, served as in a pod, behind the real Envoy. Its routes travel as a Service's annotations."""

import asyncio
import http.client
import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Annotated

import aiohttp
import pytest
from msgspec.structs import replace

from sloth.micro import File, Form, Service, post
from sloth.micro.describe import describe_service
from sloth.micro.forms import encode_form
from sloth.micro.gateway.routes_as_service_annotations import build_route_annotations
from sloth.micro.gateway.service_discovery import build_route_table
from sloth.micro.gateway.settings import read_settings
from sloth.micro.route_types_and_checks import PREFIX_ANNOTATION
from tests.micro.envoy import JWT, Echo, Gateway, bearer, route, until
from tests.micro.server import served

POD = {"SLOTH_OWNS_PREFIX": "1", **{f"SLOTH_AUTH_{name.upper()}": value for name, value in JWT.items()}}
UPGRADE = {"connection": "upgrade", "upgrade": "websocket", "sec-websocket-version": "13", "sec-websocket-key": "A" * 22 + "=="}


@pytest.fixture(scope="module")
def gateway():
    with Gateway() as running:
        yield running


@pytest.fixture(scope="module")
def pod(tmp_path_factory):
    with served("tests.micro.owner:app", tmp_path_factory.mktemp("owner"), **POD, SLOTH_GATEWAY_PEERS="localhost") as app:
        yield app


@pytest.fixture(scope="module")
def deploy(gateway, pod):
    def publish(owns="/", *, app=pod, routes=None, others=(), prefix="", **table):
        own = build_route_annotations(routes or describe_service(f"tests.micro.owner:app={owns}")["routes"]) | {
            PREFIX_ANNOTATION: prefix
        }
        notes = {"app": own, "other": build_route_annotations(others)}
        services = [{"metadata": {"name": name, "namespace": "shop", "annotations": each}} for name, each in notes.items()]
        settings = read_settings({"jwt": JWT} | table)
        endpoints = {"shop/app": [("127.0.0.1", app.port)], "shop/other": [("127.0.0.1", echo.port)]}
        gateway.publish(build_route_table(services, settings, "shop", {}), settings, endpoints)

    with Echo() as echo:
        yield publish


def own(path, **rules):
    return replace(route(f"* {path}", **rules), owns=True)


def ask_from_elsewhere(port, path, headers):
    with closing(http.client.HTTPConnection("127.0.0.1", port, source_address=("127.0.0.7", 0))) as connection:
        connection.request("GET", path, headers=headers)
        return json.load(connection.getresponse())


def test_only_what_is_owned_is_served(gateway, deploy):
    paths = ("/assets/owner.py", "/docs", "/assets/%2e%2e/docs", "/login", "/-/owned/docs")
    for owns, statuses in (("", [404, 404, 404, 405]), ("/assets", [200, 404, 404, 405]), ("/", [200] * 4)):
        deploy(owns)
        assert [gateway(f"GET {path}").status for path in paths] == [*statuses, 404]
    assert gateway("GET /assets").headers["location"] == f"http://127.0.0.1:{gateway.port}/assets/"
    assert gateway("HEAD /assets/envoy.py?v=1").status == 200
    until(lambda: "envoy.py" in (gateway.folder / "access.log").read_text())
    assert '"/assets/envoy.py"' in (gateway.folder / "access.log").read_text()


@pytest.mark.parametrize("path", ["/chat", "/who"])
def test_websockets(gateway, deploy, path):
    async def talk():
        connector = aiohttp.TCPConnector(local_addr=("127.0.0.7", 0))
        url = f"http://127.0.0.1:{gateway.port}{path}"
        async with aiohttp.ClientSession(connector=connector) as session, session.ws_connect(url) as socket:
            await socket.send_str("hello")
            return await socket.receive_str()

    deploy()
    assert asyncio.run(talk()) == "hello 127.0.0.7"


def test_the_timeout_ends_when_the_answer_begins_and_repeats_no_request(gateway, deploy):
    deploy(timeout="2s")
    with ThreadPoolExecutor() as pool:
        events, slow = pool.map(gateway, ["GET /events", "GET /slow?seconds=60"])
    assert (events.body, slow.status) == (b"data: first\n\ndata: last\n\n", 504)
    assert gateway("GET /slow?seconds=0").json == [60, 0]


def test_uploads_have_a_limit_with_and_without_a_length(gateway, deploy):
    deploy(max_upload="6MB")
    body, media_type = encode_form({"file": [File(bytes(5_000_000), "image/png", "a.png")]}, multipart=True)
    assert gateway("POST /upload", {"content-type": media_type}, body).json == 5_000_000
    assert gateway("PUT /raw", body=iter([bytes(6_000_000)])).json == 6_000_000
    assert gateway("PUT /raw", {"x-sloth-max-body": "9999999"}, iter([bytes(6_000_001)])).status == 413
    for line, size in (("PUT /raw", 6_000_001), ("POST /json", 2**20 + 1), ("POST /avatar", 1001)):
        assert gateway(line, {"content-length": str(size)}).status == 413


def test_the_gateway_takes_the_limit_of_a_services_route(gateway, deploy):
    class Photos(Service):
        @post("/photos")
        async def add(self, photo: Annotated[File, Form(max_bytes=10_000_000)]) -> None: ...

    deploy("", others=Photos.routes())
    assert gateway("POST /photos", body=bytes(3_000_000)).json["size"] == 3_000_000
    assert gateway("POST /photos", {"content-length": "10000001"}).status == 413


@pytest.mark.parametrize("prefix", ["", "/staging"])
def test_no_spelling_leads_around_a_rule_or_to_a_probe(gateway, deploy, prefix):
    deploy(prefix=prefix)
    assert gateway(f"GET {prefix}/admin", bearer("admin")).json == "SECRET"
    assert gateway(f"GET {prefix}/en/WHO;x").status == 200
    for path in ("/admin", "/inside", "/v1/users/1", "/repos/a/b/keys", "/login", "/-/metrics", "/-/openapi.json"):
        spellings = [path.upper(), f"/%{ord(path[1]):x}{path[2:]}"]
        spellings += [start + path for start in ("/", "/en", "/.", "/assets/..", "/assets/%2e%2e", "/-/owned", "/staging")]
        spellings += [path + end for end in ("", "/", "//", "/.", ";x", "%0A", "%00", "%2F", "%3Bx", "?a", "#a", "\\")]
        for spelling in spellings:
            for method, headers in [("POST", {})] if path == "/login" else [("GET", {}), ("HEAD", {}), ("GET", UPGRADE)]:
                assert 300 < gateway(f"{method} {prefix}{spelling}", headers).status < 500, (method, spelling, headers)
    assert gateway(f"GET {prefix}/metrics").status == 404


def test_a_pod_keeps_the_rules_that_the_gateway_has_dropped_in_a_rollout(gateway, deploy):
    deploy(routes=[own("/")])
    assert [gateway(f"GET {path}").status for path in ("/who", "/admin", "/inside", "/v1/users/1")] == [200, 404, 404, 404]


def test_the_rules_of_the_document_and_blocked_methods_hold_for_the_prefix(gateway, deploy):
    deploy(routes=[own("/", roles=["admin"], limit="100/s", cache="1s")], blocked_methods=["PUT"])
    callers = ({}, bearer("guest"), bearer("admin"))
    assert [gateway("GET /docs", each).status for each in callers] == [401, 403, 200]
    assert [gateway("GET /chat", UPGRADE | each).status for each in callers] == [401, 403, 101]
    assert gateway("PUT /raw", bearer("admin")).status == 405


def test_a_younger_service_keeps_its_paths(gateway, deploy):
    unserved = [route("GET /orders/a/b", internal=True), route("GET /orders/a/c", middleware=["unknown"])]
    deploy(others=[route("GET /orders/{id}", auth="jwt"), own("/orders/deep/er"), *unserved])
    assert gateway("GET /orders/1", bearer()).json["path"] == "/orders/1"
    lines = ("GET /orders/1", "POST /orders/1", "GET /orders/a/b", "GET /orders/a/c", "GET /orders/a/d")
    assert [gateway(line).status for line in lines] == [401, 405, 404, 404, 200]
    assert gateway("GET /orders/1", UPGRADE).status == 404
    assert ["path" in gateway(f"GET /orders/deep/{end}").json for end in ("er", "er/x", "err")] == [True, True, False]


def test_links_docs_and_redirects_stay_below_the_prefix_of_staging(gateway, deploy):
    deploy(prefix="/staging")
    base = f"http://127.0.0.1:{gateway.port}/staging"
    assert [gateway(f"GET /staging{path}").headers["location"] for path in ("", "/assets")] == [f"{base}/", f"{base}/assets/"]
    assert gateway("GET /staging/who").json[1] == f"{base}/assets/a"
    assert gateway("GET /staging/path").json == "/path"  # or an app's own check of a path would match nothing
    assert gateway("GET /staging/assets/owner.py").status == 200
    assert b"/staging/openapi.json" in gateway("GET /staging/docs").body
    assert gateway("GET /docs").status == 404


@pytest.mark.parametrize(("proxies", "address", "scheme"), [(0, "127.0.0.7", "http"), (1, "192.0.2.2", "https")])
def test_only_a_trusted_proxy_names_address_and_scheme(gateway, deploy, proxies, address, scheme):
    headers = {"x-forwarded-for": "192.0.2.1, 192.0.2.2", "x-forwarded-proto": "https", "host": "shop.example"}
    headers |= {"x-sloth-client": "192.0.2.3", "x-sloth-root": "/other", "x-forwarded-prefix": "/other"}

    def ask(path):
        return ask_from_elsewhere(gateway.port, path, headers)

    deploy(trusted_proxies=proxies)
    until(lambda: ask("/who")[0] == address)  # the listener is replaced
    assert ask("/who") == ask("/login") == [address, f"{scheme}://shop.example/assets/a"]


def test_the_callers_of_a_second_ingress_name_neither_address_nor_prefix_nor_claims(pod):
    headers = {"x-sloth-client": "192.0.2.3", "x-sloth-root": "/other", "X-Sloth-Claims": "e30=", "x-forwarded-for": "127.0.0.1"}
    for path in ("/who", "/-/owned/who"):
        assert ask_from_elsewhere(pod.port, path, headers) == ["127.0.0.7", f"{pod.url}/assets/a"]
    assert ask_from_elsewhere(pod.port, "/claims", headers | bearer()) is None


def test_a_pod_that_does_not_know_the_gateway_yet_keeps_pages_links_and_logins(gateway, deploy, tmp_path):
    with served("tests.micro.owner:app", tmp_path, **POD, SLOTH_GATEWAY_PEERS="127.0.0.9", SLOTH_GATEWAY_PREFIX="/new") as app:
        deploy(app=app, prefix="/new")
        link = f"http://127.0.0.1:{gateway.port}/new/assets/a"
        assert ask_from_elsewhere(gateway.port, "/new/login", {}) == ["127.0.0.1", link]
        token = bearer()["authorization"].split()[1]
        for headers in ({"authorization": f"Bearer {token}"}, {"cookie": f"a=b; session={token}"}):
            assert gateway("GET /new/claims", headers).json.rstrip("=") == token.split(".")[1]
        assert app.said("no address of the gateway")
