"""Two versions of a service behind the real Envoy."""

import json
from itertools import product

import pytest
from msgspec.structs import replace

from sloth.micro.gateway.group_pods_by_routes import (
    build_pod_annotations,
    build_service_annotations,
    group_pods_by_version,
    has_per_pod_routes,
)
from sloth.micro.gateway.jwt_keys_and_signing import create_key, public_jwks
from sloth.micro.gateway.routes_as_service_annotations import build_route_annotations
from sloth.micro.gateway.service_discovery import build_route_table
from sloth.micro.gateway.settings import read_settings
from sloth.micro.route_types_and_checks import JWT_ANNOTATION, PREFIX_ANNOTATION, PROJECT_LABEL
from sloth.operations.micro.deployment.order_changes_into_stages import _can_update_service_late
from tests.micro.envoy import JWT, Echo, Gateway, bearer, route, send

OPEN, GUARDED = build_route_annotations([route("GET /a/{id}")]), build_route_annotations([route("GET /a/{id}", roles=["admin"])])
INTERNAL = build_route_annotations([route("GET /a/{id}"), route("GET /a/me", internal=True)])
RENAMED = build_route_annotations([route("GET /b")])
DECLARATIONS = [
    OPEN,
    GUARDED,
    INTERNAL,
    RENAMED,
    GUARDED | {JWT_ANNOTATION: json.dumps(JWT | {"jwks": public_jwks(create_key())})},
    build_route_annotations([replace(route("* /"), owns=True), route("GET /a/me", auth="jwt")]),
]
REQUESTS = list(product(("/a/1", "/a/me", "/b"), (False, True)))


def create_service(notes, name="shop"):
    selector = {PROJECT_LABEL: "shop", "app.kubernetes.io/name": "shop"}
    return {"metadata": {"name": name, "namespace": "own", "annotations": notes}, "spec": {"selector": selector}}


@pytest.fixture(scope="module")
def gateway():
    with Gateway() as made, Echo("new") as new, Echo("old") as old:
        made.endpoints = {f"own/shop@{each.name}": [("127.0.0.1", each.port)] for each in (new, old)}
        yield made


def list_reached(gateway, repeats, **versions):
    """Return the requests that reach each version."""
    settings, token = read_settings({"jwt": JWT}), bearer("admin")
    table = build_route_table([create_service(OPEN)], settings, "own", {}, {"own/shop": versions})
    assert table.refused == []
    gateway.publish(table, settings, gateway.endpoints)
    reached = {name: set() for name in versions}
    for path, has_token in REQUESTS * repeats:
        answer = gateway(f"GET {path}", token if has_token else {})
        if answer.status == 200:
            reached[answer.json["name"]].add((path, has_token))
    return reached


def test_no_pod_gets_a_request_that_it_would_not_get_alone(gateway):
    alone = [(each, list_reached(gateway, 1, new=each)["new"]) for each in DECLARATIONS]
    for (new, for_new), (old, for_old) in product(alone, repeat=2):
        reached = list_reached(gateway, 4, new=new, old=old)
        assert reached["new"] <= for_new and reached["old"] <= for_old, (new, old)


def test_a_route_goes_to_all_versions_that_declare_it_and_metrics_keep_their_name(gateway):
    moved = replace(route("GET /a/{id}"), source="shop.py:9")
    reached = list_reached(gateway, 30, new=build_route_annotations([moved, route("GET /b")]), old=OPEN)
    assert reached == {"new": set(REQUESTS), "old": set(REQUESTS[:4])}
    metrics = send(gateway.status_port, "GET /metrics").body
    assert b'"own_shop"' in metrics and b"own_shop_" not in metrics


def test_what_people_annotate_stays_in_force():
    pod, prefix = {"metadata": {"name": "a", "annotations": build_pod_annotations(OPEN)}}, {PREFIX_ANNOTATION: "/x"}
    for notes, wanted in (
        (build_service_annotations(RENAMED) | prefix, OPEN | prefix),
        (build_service_annotations(RENAMED | prefix), OPEN),
    ):
        assert [each.declaration for each in group_pods_by_version(create_service(notes), [pod]).values()] == [wanted]
    assert not has_per_pod_routes(create_service(GUARDED, name="by-hand"))


@pytest.mark.parametrize(
    ("old", "new", "waits"), [(OPEN, RENAMED, 1), (GUARDED, OPEN, 1), (OPEN, GUARDED, 0), (OPEN, INTERNAL, 0)]
)
def test_an_older_gateway_learns_only_of_new_guards_before_the_pods_are_ready(old, new, waits):
    assert _can_update_service_late(create_service(old), create_service(new)) == waits
