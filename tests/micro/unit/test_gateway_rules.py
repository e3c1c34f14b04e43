"""The gateway's pure parts: checks, claims, sources, documents, the cache's bound and the export."""

import json

import pytest

from sloth.errors import ConfigError
from sloth.micro.gateway.cache import ResponseCache
from sloth.micro.gateway.export_as_gateway_api import export_objects
from sloth.micro.gateway.jwt_keys_and_signing import create_key, public_jwks
from sloth.micro.gateway.merged_openapi_docs import merge_openapi
from sloth.micro.gateway.resolve_route_conflicts import MAX_ROUTES, Claimant, decide_claims
from sloth.micro.gateway.service_discovery import build_route_table, find_endpoints
from sloth.micro.gateway.settings import DEV_ISSUER, read_settings
from sloth.micro.route_types_and_checks import (
    GATEWAY_ANNOTATION,
    OPENAPI_ANNOTATION,
    ROUTES_ANNOTATION,
    Rules,
    check_route,
    routes_from_openapi,
)
from tests.micro.envoy import JWT, KEY, route

SETTINGS = read_settings({"jwt": JWT, "middleware": {"hide": {"remove_fields": ["a"]}}})


def decide(*routes, settings=SETTINGS):
    return decide_claims([Claimant(name="shop", routes=routes)], settings)


@pytest.mark.parametrize(
    ("line", "rules", "reason"),
    [
        ("GET users", {}, "must start with /"),
        ("GET /a/../b", {}, "segment"),
        ("GET /a/{id", {}, "malformed parameter"),
        ("GET /{a}/{a}", {}, "twice"),
        ("GET /{a:path}/b", {}, "last segment"),
        ("GET /-/ready", {}, "reserved"),
        ("TRACE /a", {}, "not one of the methods"),
        ("GET /a", {"limit": "0/s"}, "limit:"),
        ("GET /a", {"timeout": "30"}, "timeout:"),
        ("GET /a", {"roles": [""]}, "roles:"),
        ("POST /a", {"cache": "1s"}, "only responses to GET"),
    ],
)
def test_a_bad_route_is_told_why(line, rules, reason):
    (found,) = check_route(route(line, **rules))
    assert reason in found


def test_the_innermost_rule_of_a_document_counts_and_a_typo_refuses_its_operation():
    item = {"x-sloth": {"limit": "1/s"}, "get": {"x-sloth": {"roles": ["b"]}}, "put": {"x-sloth": {"role": ["a"]}}, "summary": ""}
    (accepted,), (refused,) = routes_from_openapi(
        "s", {"openapi": "3.1.0", "x-sloth": {"roles": ["a"]}, "paths": {"/x": item}}, "f"
    )
    assert accepted.rules == Rules(roles=("b",), limit="1/s")
    assert (refused.route.method, refused.route.source, "`role`" in refused.reason) == ("PUT", "f", True)


@pytest.mark.parametrize(
    "table",
    [
        {"jwt": JWT | {"issuer": DEV_ISSUER}},
        {"jwt": JWT | {"jwks": public_jwks(create_key(DEV_ISSUER))}},
        {"jwt": JWT | {"jwks": f'{{"keys": [{KEY}]}}'}},
        {"jwt": JWT | {"jwks": "http://login.example/keys"}},
        {"cors": {"origins": ["*"], "credentials": True}},
        {"middleware": {"a": {"request_headers": {"x": "a\r\nb: c"}}}},
        {"middleware": {"a": {"remove_request_headers": ["Host"]}}},
        {"prefixes": {"team": ["team"]}},
        {"max_body": "big"},
        {"maxbody": "1MB"},
    ],
)
def test_unsafe_or_wrong_settings_are_refused(table):
    with pytest.raises(ConfigError) as raised:
        read_settings(table)
    assert raised.value.code == "gateway/bad-settings"


@pytest.mark.parametrize(
    ("namespace", "path", "served"),
    [
        ("edge", "/login", True),
        ("team", "/team", True),
        ("team", "/team/{id}", True),
        ("team", "/teams", False),
        ("team", "/team{x}", False),
        ("team", "/{x}", False),
        ("shop", "/cart/x", True),
        ("shop", "/shop", False),
        ("edge", "/healthz", False),
    ],
)
def test_a_namespace_claims_only_its_prefixes(namespace, path, served):
    claimant = Claimant(name="s", namespace=namespace, routes=(route(f"GET {path}"),))
    table = decide_claims([claimant], read_settings({"prefixes": {"shop": ["/cart/"]}}), "edge")
    assert (len(table.accepted), len(table.refused)) == (served, not served)


@pytest.mark.parametrize(
    ("older", "newer", "clash"),
    [
        ("GET /u/{id}", "GET /u/{name}", True),
        ("GET /u/{id}", "GET /u/me", True),
        ("GET /u/me", "HEAD /{a}/{b}", True),
        ("GET /f/{rest:path}", "GET /f/a/b", True),
        ("GET /f/a/b", "GET /f/{rest:path}", True),
        ("GET /f/{n}.json", "GET /f/a{n}", True),
        ("GET /f/{n}.json", "GET /f/{n}.xml", False),
        ("GET /u/{id}", "GET /u/", False),
        ("GET /u/{id}", "GET /u/{id}/orders", False),
        ("GET /u/{id}", "PUT /u/{id}", False),
    ],
)
def test_of_two_overlapping_claims_the_older_wins(older, newer, clash):
    claimants = [
        Claimant(name="a", created="2026", routes=(route(newer),)),
        Claimant(name="z", created="2025", routes=(route(older),)),
    ]
    refused = decide_claims(claimants, SETTINGS).refused
    assert [(each.route.service, older in each.reason) for each in refused] == [("a", True)] * clash


def test_a_route_that_the_gateway_cannot_protect_is_refused():
    routes = [route("GET /a", roles=["x"]), route("GET /b", auth="mtls"), route("GET /c", middleware=["typo"])]
    table = decide(*routes, settings=read_settings({}))
    assert (table.accepted, len(table.refused)) == ([], 3)
    assert "more than" in decide(*(route(f"GET /{n}") for n in range(MAX_ROUTES + 1))).refused[0].reason


@pytest.mark.parametrize("rules", [{"roles": ["admin"]}, {"auth": "jwt"}, {"internal": True}])
def test_an_open_route_is_no_way_to_a_guarded_one_of_the_same_shape(rules):
    """As `/u/{id:int}` and `/u/{name}` stand in the documents of FastAPI and Django Ninja."""
    table = decide(route("GET /{a}/{b}"), route("GET /u/{id}"), route("GET /u/{name}", **rules))
    assert [(each.route.path, len(each.hidden)) for each in table.accepted] == [("/{a}/{b}", 1)]
    assert [each.route.path for each in decide(route("GET /u/{id}"), route("GET /u/{name}")).accepted] == ["/u/{id}"]


def test_a_service_cannot_multiply_the_table_by_its_internal_routes():
    public = [route(f"GET /{{a}}/x{n}") for n in range(60)]
    table = decide(*public, *(route(f"GET /y{n}/{{b}}", internal=True) for n in range(60)))
    assert (table.accepted, "overlap" in table.refused[0].reason) == ([], True)


def test_bad_annotations_cost_only_their_own_routes():
    good, typo = {"method": "GET", "path": "/u/{id}"}, {"method": "GET", "path": "/u/admin", "rules": {"role": ["a"]}}
    notes = [{ROUTES_ANNOTATION: text} for text in (json.dumps([good, typo]), "", "{}", "[1]", "[" * 9999)]
    notes += [
        {OPENAPI_ANNOTATION: "@elsewhere"},
        {OPENAPI_ANNOTATION: "/spec"},
        {ROUTES_ANNOTATION: "", GATEWAY_ANNOTATION: "other"},
    ]
    services = [{"metadata": {"name": f"s{n}", "namespace": "edge", "annotations": each}} for n, each in enumerate(notes)]
    table = build_route_table(services, SETTINGS, "edge", {"edge/s6": {"openapi": "3", "paths": []}})
    assert [(each.route.path, [it.path for it in each.hidden]) for each in table.accepted] == [("/u/{id}", ["/u/admin"])]
    assert [each.route.service for each in table.refused] == [f"edge/s{n}" for n in range(7)]
    assert all(each.route.source.startswith("annotation") for each in table.refused)


def test_terminating_pods_get_requests_only_if_no_other_is_ready():
    service = {"spec": {"ports": [{"name": "metrics"}, {"name": "http"}]}}
    pods = {"10.0.0.1": {"ready": False, "serving": True}, "10.0.0.2": {"ready": False}, "name.example": {}, "10.0.0.3": {}}
    endpoints = [{"addresses": [address], "conditions": conditions} for address, conditions in pods.items()]
    ports = [{"name": "metrics", "port": 1}, {"name": "http", "port": 2}]
    assert find_endpoints(service, [{"ports": ports, "endpoints": endpoints}]) == [("10.0.0.3", 2)]
    assert find_endpoints(service, [{"ports": ports, "endpoints": endpoints[:3]}, {"ports": None}]) == [("10.0.0.1", 2)]


def test_a_name_that_looks_like_an_address_is_no_endpoint():
    """Kubernetes refuses loopback and link-local addresses only in slices of addresses."""
    named = {"addressType": "FQDN", "ports": [{"port": 80}], "endpoints": [{"addresses": ["192.0.2.1"]}]}
    assert find_endpoints({"spec": {"type": "ExternalName"}}, [named]) == []


def test_schemas_of_the_same_name_are_kept_apart_and_unused_ones_left_out():
    def claimant(name, kind):
        schemas = {"Page": {"items": {"$ref": "#/components/schemas/Item"}}, "Item": {"type": kind}, "Secret": {}}
        operation = {"operationId": "list", "responses": {"200": {"$ref": "#/components/schemas/Page"}}}
        document = {"paths": {f"/{name}": {"get": operation}}, "components": {"schemas": schemas}}
        return Claimant(name=name, routes=(route(f"GET /{name}"),), openapi=document)

    broken = Claimant(name="d", routes=(route("GET /d"),), openapi={"paths": {"/d": 1}})
    merged = merge_openapi(
        decide_claims([claimant("a", "string"), claimant("b", "integer"), claimant("c", "string"), broken], SETTINGS)
    )
    assert sorted(merged["components"]["schemas"]) == ["Item", "Page", "b.Item", "b.Page"]
    assert merged["components"]["schemas"]["b.Page"] == {"items": {"$ref": "#/components/schemas/b.Item"}}
    assert merged["paths"]["/b"]["get"]["responses"]["200"] == {"$ref": "#/components/schemas/b.Page"}
    assert [each["get"].get("operationId") for each in merged["paths"].values()] == ["list", "b.list", "c.list", None]


def test_the_cache_is_bounded_and_its_answers_expire():
    now = [0]
    cache = ResponseCache(25_000, lambda: now[0])
    for ticket in "abc":
        cache.store(ticket, b"x" * 10_000, 30)
        cache.lookup("a")
    now[0] = 29
    assert [cache.lookup(ticket) for ticket in "abc"] == [(b"x" * 10_000, 29), None, (b"x" * 10_000, 29)]
    now[0] = 30
    assert cache.lookup("a") is None


def test_the_export_keeps_guards_and_warns_of_the_rest():
    objects, warnings = export_objects(
        decide(route("GET /u/{id}", roles=["admin"], cache="1s"), route("GET bad")), SETTINGS, "shop"
    )
    by_kind = {each["kind"]: each for each in objects}
    policy = by_kind["SecurityPolicy"]["spec"]
    assert policy["targetRefs"][0]["name"] == by_kind["HTTPRoute"]["metadata"]["name"]
    assert policy["authorization"]["rules"][0]["principal"]["jwt"]["claims"][0]["values"] == ["admin"]
    assert ("left out" in warnings[1], "no response cache" in warnings[2]) == (True, True)


@pytest.mark.parametrize("claim", ["https://app.example/roles", "scp"])
def test_the_export_warns_of_roles_that_envoy_gateway_reads_differently(claim):
    settings = read_settings({"jwt": JWT | {"roles_claim": claim}})
    assert claim in export_objects(decide(route("GET /a", roles=["admin"])), settings, "shop")[1][-1]


@pytest.mark.parametrize(
    "routes",
    [
        [route("GET /a", middleware=["hide"])],
        [route("GET /a", limit="5/10s")],
        [route("GET /{a}/{b}"), route("GET /admin/{b}", roles=["admin"])],
        [route("GET /{a}/{b}"), route("GET /inner/{b}", internal=True)],
    ],
)
def test_the_export_refuses_to_lose_a_protection(routes):
    with pytest.raises(ConfigError) as raised:
        export_objects(decide(*routes), SETTINGS, "shop")
    assert (raised.value.code, routes[0].path in raised.value.detail) == ("gateway/cannot-export", True)
