"""Routing, guards, limits and middleware, judged by the real Envoy."""

import json
import random
import socket
import threading
from types import SimpleNamespace

import aiohttp
import httpx2
import pytest
from aiohttp import web
from joserfc import jwt
from joserfc.jwk import ECKey

from sloth.errors import ConfigError
from sloth.micro.faults import PROBLEM_TYPE, Fault
from sloth.micro.gateway.jwt_keys_and_signing import create_key
from tests.micro.envoy import JWT, KEY, Echo, Gateway, bearer, load, route, send, until
from tests.ports import free_port

MIDDLEWARE = {
    "tag": {"request_headers": {"X-Tag": "100% %REQ(authorization)% ü"}, "response_headers": {"x-rate": "5%", "x-gone": "1"}},
    "untag": {"remove_request_headers": ["x-secret"], "remove_response_headers": ["x-gone", "server"]},
    "small": {"max_body": "10B"},
    "hide": {"remove_fields": ["password", "]]..%s"], "rename_fields": {"name": "title"}},
    "again": {"rename_fields": {"title": "label"}},
}
SETTINGS = {"middleware": MIDDLEWARE, "cors": {"origins": ["https://app.example"]}, "public_metrics": True}


@pytest.fixture(scope="module")
def gateway():
    with Gateway() as running:
        yield running


@pytest.fixture
def echo():
    with Echo() as server:
        yield server


@pytest.fixture
def serve(gateway, echo):
    return lambda *routes, backends=echo, **more: gateway.serve(routes, backends, **SETTINGS | more)


def assert_problem(answer, status):
    assert (answer.status, answer.headers["content-type"]) == (status, PROBLEM_TYPE)
    assert (answer.json["status"], answer.json["code"]) == (status, Fault(status).code)
    assert answer.json["detail"]


def test_the_most_specific_template_gets_the_request(gateway, serve):
    paths = ["/", "/u/{id}", "/u/me", "/u/{id}/posts", "/u/me/{x}/deep", "/{a}/b/c", "/f/{n}.json", "/f/{rest:path}", "/a+b(c)/é"]
    serve(*(route(f"GET {path}", timeout=f"{number + 1}s") for number, path in enumerate(paths)))
    expected = {
        "/": "/", "/u/7?x=/u/me": "/u/{id}", "/u/me?a": "/u/me", "/u/mean": "/u/{id}", "/u/me/posts": "/u/{id}/posts",
        "/u/b/c": "/{a}/b/c", "/f/a.json": "/f/{n}.json", "/f/axjson": "/f/{rest:path}", "/f/b/c": "/f/{rest:path}",
        "/a+b(c)/%C3%A9": "/a+b(c)/é", "/a%2bb%28c)/%c3%a9": "/a+b(c)/é",
    }  # fmt: skip
    chosen = {path: int(gateway(f"GET {path}").json["headers"]["x-sloth-timeout-ms"]) // 1000 - 1 for path in expected}
    assert {path: paths[number] for path, number in chosen.items()} == expected
    for path in ("/u", "/u/", "/u/7/", "/aab(c)/%C3%A9", "/U/7"):
        assert_problem(gateway(f"GET {path}"), 404)


def test_other_methods_get_405_with_allow(gateway, serve):
    routes = [route(line) for line in ("GET /u/{id}", "POST /u/search", "DELETE /u/{id}", "DELETE /all")]
    table = serve(*routes, blocked_methods=["DELETE"])
    assert [each.reason for each in table.refused] == ["the gateway blocks the method DELETE"] * 2
    assert [gateway(line).status for line in ("GET /u/search", "POST /u/search", "HEAD /u/1")] == [200] * 3
    for line, allow in {"DELETE /u/1": "GET, HEAD", "PUT /u/search": "GET, HEAD, POST", "DELETE /all": ""}.items():
        assert_problem(answer := gateway(line), 405)
        assert answer.headers["allow"] == allow


def test_no_spelling_of_a_path_walks_around_a_guard_or_into_hidden_routes(gateway, serve, echo):
    serve(
        route("GET /{rest:path}"),
        route("GET /a-b/admin", roles=["admin"]),
        route("GET /x:y", roles=["admin"]),
        route("GET /inner/{id}", internal=True),
        route("GET /refused", roles=["admin"], limit="often"),
        route("GET /bad path", roles=["admin"]),
    )
    expected = {
        401: ["//a-b//admin", "/x/../a-b/admin", "/a-b/./admin", "/x/%2e%2e/a-b/admin", "/a-b/%61dmin", "/a%2Db/admin", "/x%3ay"],
        400: ["/a-b%2Fadmin", "/a-b%5cadmin", "/x/..%2fa-b/admin", "/a-b/admin#x"],
        404: ["/-/metrics", "//-/metrics", "/x/../-/ready", "/%2d/live", "/inner/1", "/%69nner/1?a", "/refused", "/a-b/admin%0A"],
    }
    for status, paths in expected.items():
        assert {path: gateway(f"GET {path}").status for path in paths} == dict.fromkeys(paths, status)
    assert (gateway("HEAD /a-b/admin").status, gateway("GET /bad%20path").status) == (401, 404)
    assert echo.seen == []
    assert gateway("GET /x//y/../z").json["path"] == "/x/z"


def test_asking_for_a_websocket_leads_no_other_method_past_its_guard(gateway, serve, echo):
    serve(route("GET /rooms/{id}", websocket=True), route("DELETE /rooms/{id}", roles=["admin"]))
    upgrade = {"connection": "upgrade", "upgrade": "websocket"}
    assert {gateway(f"{method} /rooms/1", upgrade).status for method in ("DELETE", "POST", "HEAD")} <= {403, 405}
    assert echo.seen == []


def test_scopes_count_as_roles():
    def status(**claims):
        claims |= {"iss": JWT["issuer"], "aud": "shop", "exp": 2**33}
        token = jwt.encode({"alg": "ES256"}, claims, ECKey.import_key(json.loads(KEY)))
        return gateway("GET /admin", {"authorization": f"Bearer {token}"}).status

    with Gateway() as gateway, Echo() as echo:
        gateway.serve([route("GET /admin", roles=["a.min"])], echo, jwt=JWT | {"roles_claim": "scp"})
        assert {status(scp=each) for each in ("read a.min x", "a.min", ["a.min"])} == {200}
        assert {status(scp=each) for each in ("read admin", "a.mins", ["read a.min"])} == {403}


def test_roles_need_a_valid_token(gateway, serve):
    serve(route("GET /admin", roles=["admin", "a.*"]), route("GET /me", auth="jwt"))
    endless = jwt.encode({"alg": "ES256"}, {"iss": JWT["issuer"], "aud": "shop"}, ECKey.import_key(json.loads(KEY)))
    for headers in (
        {},
        {"authorization": "Bearer nonsense"},
        {"authorization": f"Bearer {endless}"},
        bearer("admin", key=create_key()),
        bearer("admin", issuer="other"),
        bearer("admin", audience="other"),
        bearer("admin", seconds=-120),
    ):
        assert_problem(answer := gateway("GET /me", headers), 401)
        assert answer.headers.get_all("www-authenticate") == ["Bearer"]
    assert_problem(gateway("GET /admin", bearer("user", "abc")), 403)
    assert gateway("GET /me", bearer()).status == gateway("GET /admin", bearer("a.*")).status == 200
    token = bearer("user", "admin")
    assert gateway("GET /admin", token).json["headers"]["authorization"] == token["authorization"]


def test_identity_headers_from_outside_are_dropped(gateway, serve):
    serve(route("GET /x"), drop_headers=["X-Tenant"])
    names = [
        "X-Sloth-User",
        "x_sloth_user",
        "x-sloth-timeout-ms",
        "x-forwarded-client-cert",
        "x-forwarded-for",
        "x-forwarded-host",
    ]
    names += ["x-remote-user", "x-user", "x-auth-request-email", "forwarded", "x-tenant", "x-envoy-original-path"]
    seen = gateway("GET /x", dict.fromkeys(names, "forged") | {"x-other": "kept"}).json["headers"]
    assert "forged" not in json.dumps(seen)
    assert (seen["x-other"], seen["x-sloth-timeout-ms"]) == ("kept", "15000")


def test_a_limit_counts_admitted_callers_of_one_route_and_survives_other_changes(gateway, serve):
    limited = [route("GET /one", limit="3/h", roles=["admin"]), route("GET /two", limit="3/h")]
    serve(*limited)
    assert [gateway("GET /one").status for _ in range(4)] == [401] * 4
    assert [gateway("GET /one", bearer("admin")).status for _ in range(4)] == [200, 200, 200, 429]
    assert gateway("GET /two").status == 200
    serve(*limited, route("GET /new", "other", limit="3/h"))
    assert gateway("GET /new").status == 200
    assert_problem(answer := gateway("GET /one", bearer("admin")), 429)
    assert answer.headers["retry-after"] == "1200"


def test_large_bodies_get_413(gateway, serve, echo):
    serve(route("POST /big"), route("POST /small", middleware=["small"]))
    assert gateway("POST /big", body=b"x" * 2**20).json["size"] == 2**20
    assert gateway("POST /small", body=iter([b"x" * 10])).json["size"] == 10
    assert_problem(gateway("POST /big", {"content-length": str(10**12)}), 413)  # before any of it is sent
    assert_problem(gateway("POST /small", {"transfer-encoding": "chunked"}, b"b\r\n" + b"x" * 11 + b"\r\n0\r\n\r\n"), 413)
    assert len(echo.seen) == 2


def test_a_chain_changes_headers_of_its_route_alone_and_text_stays_text(gateway, serve):
    serve(route("GET /with", middleware=["tag", "untag"]), route("GET /without"))
    answer = gateway("GET /with", {"x-secret": "s", "x-tag": "mine", "authorization": "a"})
    assert answer.json["headers"]["x-tag"].encode("latin-1").decode() == "100% %REQ(authorization)% ü"
    assert "x-secret" not in answer.json["headers"]
    assert [answer.headers[name] for name in ("x-rate", "x-gone", "server")] == ["5%", None, None]
    assert gateway("GET /without", {"x-secret": "s"}).json["headers"]["x-secret"] == "s"


def test_fields_of_json_answers_are_removed_and_renamed(gateway, serve, echo):
    serve(route("GET /user", middleware=["hide", "again"]))
    chance, words = random.Random(1), ["password", "name", "]]..%s", "id", 'a"password":', "\\", "{,}", "é"]

    def invent(depth):
        kind = chance.randrange(4) if depth else 3
        if kind < 2:
            return {name: invent(depth - 1) for name in chance.sample(words, chance.randrange(5))}
        return [invent(depth - 1) for _ in range(2)] if kind == 2 else chance.choice([*words, 2**70, 0.1, None])

    def expect(value):
        if isinstance(value, dict):
            return {"label" if k == "name" else k: expect(v) for k, v in value.items() if k not in ("password", "]]..%s")}
        return [expect(each) for each in value] if isinstance(value, list) else value

    values = [invent(4) for _ in range(200)]
    for text in (
        json.dumps(values),
        json.dumps(values, indent=1),
        json.dumps(values).replace('"password":', '"p\\u0061ssword" :'),
    ):
        echo.reply = lambda _, text=text: (200, {}, text.encode())
        assert gateway("GET /user", {"accept": "application/msgpack"}).json == expect(values)
    assert echo.seen[-1]["headers"]["accept"] == "application/json"


@pytest.mark.parametrize(
    ("headers", "body"),
    [
        ({"content-type": "application/msgpack"}, b"password"),
        ({"content-encoding": "gzip"}, b"password"),
        ({}, b'{"password": "a'),
    ],
)
def test_an_answer_whose_fields_cannot_be_removed_is_withheld(gateway, serve, echo, headers, body):
    serve(route("GET /user", middleware=["hide"]))
    echo.reply = lambda _: (200, headers, body)
    assert_problem(gateway("GET /user"), 502)


def test_an_answer_too_large_to_change_is_withheld(gateway, serve, echo):
    serve(route("GET /user", middleware=["hide"]))
    echo.reply = lambda _: (200, {}, json.dumps([{"password": "x" * 100}] * 15_000).encode())
    assert gateway("GET /user").json == [{}] * 15_000
    echo.reply = lambda _: (200, {}, json.dumps([{"password": "x" * 100}] * 100_000).encode())
    assert_problem(gateway("GET /user"), 500)


def test_cache_with_roles_and_limit_on_one_route(gateway, serve, echo):
    serve(route("GET /users/{id}", roles=["admin"], limit="4/h", cache="1h"))
    ann, bob = bearer("admin"), bearer("admin", subject="bob")
    first, second = gateway("GET /users/1", ann), gateway("GET /users/1", ann)
    assert (first.headers["x-cache"], second.headers["x-cache"], len(echo.seen)) == ("miss", "hit", 1)
    assert (second.status, second.body, second.headers["content-type"]) == (200, first.body, "application/json")
    assert (gateway("GET /users/1").status, gateway("GET /users/1", bearer("user")).status) == (401, 403)
    assert gateway("GET /users/1", bob).json["headers"]["authorization"] == bob["authorization"]
    assert [gateway("GET /users/1", ann).status for _ in range(2)] == [200, 429]


def test_cache_keeps_callers_and_variants_apart(gateway, serve):
    serve(route("GET /apart", cache="1h"))
    requests = [("GET /apart", {}), ("GET /apart?a", {})]
    requests += [("GET /apart", {name: value}) for name in ("cookie", "accept", "x-api-key", "authorization") for value in "ab"]
    for _ in range(2):
        assert [gateway(*each).json["count"] for each in requests] == list(range(1, 11))
    assert gateway("GET /apart", {"cache-control": "no-cache"}).json["count"] == gateway("GET /apart").json["count"] == 11


def test_a_get_with_a_body_passes_the_cache_by(gateway, serve):
    serve(route("GET /search", cache="1h"))
    bodies = [b"ann", b"bob", iter([b"eve"]), iter([b"joe"]), None]
    assert [gateway("GET /search", body=body).json["count"] for body in bodies] == [1, 2, 3, 4, 5]


@pytest.mark.parametrize(
    ("status", "headers"),
    [
        (500, {}),
        (200, {"set-cookie": "a=1"}),
        (200, {"cache-control": "no-store"}),
        (200, {"cache-control": "Private"}),
        (200, {"vary": "Accept, User-Agent"}),
    ],
)
def test_cache_does_not_store(gateway, serve, echo, status, headers):
    serve(route("GET /never", cache="1h"))
    echo.reply = lambda _: (status, headers, b"{}")
    assert [gateway("GET /never").headers["x-cache"] for _ in range(2)] == ["miss", "miss"]


def test_cache_returns_bytes_as_they_were_and_fields_stay_removed(gateway, serve, echo):
    serve(route("GET /bytes", cache="1h"), route("GET /hidden", cache="1h", middleware=["hide", "tag"]))
    echo.reply = lambda _: (200, {"content-type": "application/msgpack"}, b"\n\n\0%START_TIME%\xff" * 20000)
    assert gateway("GET /bytes").body == gateway("GET /bytes").body == b"\n\n\0%START_TIME%\xff" * 20000
    echo.reply = lambda _: (200, {}, b'{"password":1,"name":2}')
    for answer in (gateway("GET /hidden"), gateway("GET /hidden")):
        assert (answer.json, answer.headers.get_all("x-rate")) == ({"title": 2}, ["5%"])
    assert len(echo.seen) == 2


def test_a_write_invalidates_its_service_also_an_answer_under_way(gateway, serve, echo):
    serve(route("GET /item", cache="1h"), route("PUT /item/{id}", auth="jwt"), route("POST /other", "other"))
    gateway("GET /item")
    assert (gateway("PUT /item/1").status, gateway("POST /other").status) == (401, 200)
    assert gateway("GET /item").headers["x-cache"] == "hit"
    gateway("PUT /item/1", bearer())
    arrived, written = threading.Event(), threading.Event()
    echo.reply = lambda seen: None if seen["method"] == "PUT" else (arrived.set(), written.wait(60), None)[-1]
    reader = threading.Thread(target=gateway, args=["GET /item"])
    reader.start()
    assert arrived.wait(60)
    gateway("PUT /item/1", bearer())
    written.set()
    reader.join()
    assert gateway("GET /item").headers["x-cache"] == "miss"


def test_cors_preflight_comes_before_the_guard(gateway, serve, echo):
    serve(route("PUT /doc", roles=["admin"]))
    origin, asking = {"origin": "https://app.example"}, {"access-control-request-method": "PUT"}
    answer = gateway("OPTIONS /doc", origin | asking)
    assert (answer.status, answer.headers["access-control-allow-origin"]) == (200, "https://app.example")
    assert "authorization" in answer.headers["access-control-allow-headers"]
    assert gateway("OPTIONS /doc", asking | {"origin": "https://app.example.org"}).headers["access-control-allow-origin"] is None
    for line in ("PUT /doc", "GET /missing"):  # the page may read its errors
        assert gateway(line, origin).headers["access-control-allow-origin"] == "https://app.example"
    assert echo.seen == []


def test_answers_vary_by_origin_also_those_to_callers_without_one(gateway, serve, echo):
    serve(route("GET /varied", cache="1h"))
    echo.reply = lambda _: (200, {"vary": "accept"}, b"{}")
    for headers in ({}, {}, {"origin": "https://app.example"}):
        assert set(",".join(gateway("GET /varied", headers).headers.get_all("vary")).split(",")) == {"accept", "origin"}


def test_http_10_and_an_offered_upgrade_to_tls_are_served(gateway, serve):
    serve(route("GET /old"))
    assert gateway("GET /old", {"connection": "Upgrade", "upgrade": "TLS/1.2"}).status == 200
    with socket.create_connection(("127.0.0.1", gateway.port), 60) as connection, connection.makefile("rb") as answer:
        connection.sendall(b"GET /old HTTP/1.0\r\nHost: shop\r\n\r\n")
        assert answer.readline().split()[1] == b"200"


def test_only_safe_requests_are_retried(gateway, serve, echo):
    routes = [route("GET /r", "retry"), route("POST /r", "retry", retries=3), route("GET /once", "retry", retries=0)]
    serve(*routes)
    echo.reply = lambda _: (503, {}, b"{}")
    assert [gateway(line).status for line in ("GET /r", "POST /r", "GET /once")] == [503] * 3
    assert [f"{each['method']} {each['path']}" for each in echo.seen] == ["GET /r"] * 3 + ["POST /r", "GET /once"]
    with Echo() as alive:
        serve(*routes, backends={"retry": [alive, SimpleNamespace(port=free_port())]})
        assert {gateway("POST /r", body=b"x").status for _ in range(12)} == {200}  # a refused connection carried nothing


def test_the_breaker_pauses_a_failing_endpoint(gateway, serve, echo):
    serve(route("POST /b", "breaker"), breaker={"failures": 3, "pause": "1h", "max_paused_percent": 100})
    echo.reply = lambda _: (503, {}, b"{}")
    assert_problem(until(lambda: (answer := gateway("POST /b")).body != b"{}" and answer), 503)
    until(lambda: b'ejections_active{envoy_cluster_name="breaker"} 1' in gateway("GET /metrics").body)
    assert len(echo.seen) >= 3


def test_slow_and_absent_services_get_errors_in_the_one_format(gateway, serve, echo):
    serve(route("GET /slow", timeout="50ms"), route("GET /absent", "absent"), backends={"shop": [echo]})
    release = threading.Event()
    echo.reply = lambda _: (release.wait(60), None)[-1]
    assert_problem(gateway("GET /slow"), 504)
    release.set()
    assert_problem(gateway("GET /absent"), 503)


def test_health_and_metrics_but_never_the_admin_interface(gateway, serve):
    serve(route("GET /x"))
    gateway("GET /x")
    assert gateway("GET /healthz").status == send(gateway.status_port, "GET /ready").status == 200
    for port in (gateway.port, gateway.status_port):
        assert b'envoy_cluster_upstream_rq_total{envoy_cluster_name="shop"}' in send(port, "GET /metrics").body
        for line in ("GET /config_dump", "GET /metrics/../config_dump", "GET /metrics/x", "POST /metrics", "POST /healthz"):
            assert send(port, line).status in (404, 405)
    serve(route("GET /x"), public_metrics=False)
    assert gateway("GET /metrics").status == 404


def test_docs_show_the_served_routes(gateway, serve):
    document = {"paths": {"/x": {"get": {"summary": "100% <b>" + "x" * 5000}}}}
    serve(route("GET /x", roles=["admin"]), route("GET /inner", internal=True), documents={"shop": document})
    page, merged = gateway("GET /api/docs"), gateway("GET /api/docs/openapi.json")
    assert (page.headers["content-type"], merged.headers["content-type"]) == ("text/html; charset=utf-8", "application/json")
    assert b"https://" not in page.body
    assert list(merged.json["paths"]) == ["/x"]
    assert merged.json["paths"]["/x"]["get"]["summary"] == document["paths"]["/x"]["get"]["summary"]


def test_the_access_log_has_the_trace_id_and_no_token(gateway, serve):
    serve(route("GET /logged/{x}", auth="jwt"))
    token = bearer()
    trace = gateway('GET /logged/"%25?access_token=hush', token).json["headers"]["traceparent"].split("-")[1]
    log = until(lambda: (text := (gateway.folder / "access.log").read_text()).endswith("\n") and trace in text and text)
    (line,) = (json.loads(each) for each in log.splitlines() if trace in each)
    assert (line["trace_id"], line["route"], line["status"], line["service"]) == (trace, "GET /logged/{x}", 200, "shop")
    assert "hush" not in log
    assert token["authorization"][-20:] not in log


def test_http2_at_the_edge(gateway, serve):
    serve(route("GET /x"))
    with httpx2.Client(http1=False, http2=True, trust_env=False) as client:
        answer = client.get(f"http://127.0.0.1:{gateway.port}/x")
    assert (answer.status_code, answer.http_version) == (200, "HTTP/2")


def test_websockets_pass_their_guard_and_no_other_route(gateway, serve):
    async def talk(request):
        stream = web.WebSocketResponse()
        await stream.prepare(request)
        await stream.send_str((await stream.receive_str()).upper())
        await stream.close()
        return stream

    async def call(path, headers=None):
        async with aiohttp.ClientSession() as session:
            try:
                async with session.ws_connect(f"http://127.0.0.1:{gateway.port}{path}", headers=headers) as stream:
                    await stream.send_str("hi")
                    return await stream.receive_str()
            except aiohttp.WSServerHandshakeError as error:
                return error.status

    async def start():
        runner = web.ServerRunner(web.Server(talk))
        await runner.setup()
        await web.TCPSite(runner, "127.0.0.1", server.port).start()
        return runner

    server = SimpleNamespace(port=free_port())
    runner = gateway.wait(start())
    try:
        serve(route("GET /feed", websocket=True, roles=["admin"], limit="3/h"), route("GET /plain"), backends=server)
        token = bearer("admin")
        calls = [
            ("/feed",),
            ("/feed", bearer()),
            ("/plain",),
            ("/feed", token),
            (f"/feed?access_token={token['authorization'][7:]}",),
        ]
        assert [gateway.wait(call(*each)) for each in calls] == [401, 403, 403, "HI", "HI"]
        assert_problem(gateway("GET /feed", token), 426)
    finally:
        gateway.wait(runner.cleanup())


def test_no_route_that_passes_the_checks_is_rejected_by_envoy(gateway, serve):
    chance = random.Random(2)
    pieces = [*"ab/// .*+?()[]{}^$|\\%\"'#:;=~é\0\n😀", "{x}", "{y}", "{z:path}", "%REQ(x)%", "x" * 240, "é" * 240]

    def text():
        return "".join(chance.choices(pieces, k=chance.randrange(1, 5)))

    rules = [{}, {"limit": "999999999/1d"}, {"limit": "1/86400s"}, {"cache": "1ms"}, {"timeout": "1d"}, {"auth": "jwt"}]
    routes = [route(f"GET /{n}{text()}", f"s{n % 150}", roles=[text()], **chance.choice(rules)) for n in range(600)]
    routes += [route(f"GET /all/{text()}", "all", internal=True) for _ in range(100)] + [route("GET /all/{a:path}", "all")]
    table = serve(*routes, route("GET /good"))
    assert min(len(table.accepted), len(table.refused)) > 100
    assert gateway("GET /good").status == 200


def test_a_gateway_whose_listener_is_rejected_never_becomes_ready(echo):
    with Gateway() as gateway:
        for _ in range(2):
            with pytest.raises(ConfigError, match="did not load listeners"):
                gateway.serve([route("GET /x")], echo, jwt=JWT | {"jwks": '{"keys": [{"kty": "RSA"}]}'})
        assert send(gateway.status_port, "GET /ready").status == 503
        gateway.serve([route("GET /x", limit="1/h")], echo)
        gateway("GET /x")
        gateway.serve([route("GET /x", limit="1/h"), route("GET /y")], echo)
        assert (send(gateway.status_port, "GET /ready").status, gateway("GET /x").status) == (200, 429)


def test_100_changes_under_load_lose_no_request(echo):
    with Gateway() as gateway, Echo("b") as other:
        gateway.serve([route("POST /steady")], echo)
        with load(gateway.port, "POST /steady") as results:
            for number in range(100):  # the endpoint moves and a route changes; now and then the route moves to a new service
                gateway.serve([route("POST /steady", f"s{number // 5}"), route(f"GET /n{number}")], [echo, other][number % 2])
        assert set(results) == {200}
        assert other.seen
