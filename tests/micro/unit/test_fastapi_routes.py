"""What FastAPI does and its OpenAPI document does not say."""

import sys
from types import SimpleNamespace

import pytest
from fastapi import APIRouter, FastAPI

from sloth.errors import ConfigError
from sloth.micro.describe import describe_service

ADMIN = {"x-sloth": {"roles": ["admin"]}}


@pytest.fixture
def find_paths(monkeypatch):
    def find(*declared):
        app, router = FastAPI(), APIRouter(prefix="/v1")
        for number, (path, extra) in enumerate(declared):
            router.add_api_route(path, lambda: None, openapi_extra=extra, name=f"n{number}")
        app.include_router(router)
        monkeypatch.setitem(sys.modules, "pets", SimpleNamespace(app=app))
        return [route.path.removeprefix("/v1") for route in describe_service("pets:app")["routes"] if not route.implied]

    return find


def test_a_parameter_for_the_rest_of_the_path_stays_one(find_paths):
    assert find_paths(("/files/{id:int}/{name:path}", None)) == ["/files/{id}/{name:path}"]


@pytest.mark.parametrize(
    ("guarded", "later"),
    [
        ("/users/{id}", "/users/me"),
        ("/{team}/secrets", "/public/{name}"),
        ("/files/{name:path}", "/files/{a}/{b}"),
        ("/users/{id:int}", "/users/{id}"),
        ("/users/{id:int}", "/{kind}/{name}"),
    ],
)
def test_a_request_must_not_get_the_rules_of_one_route_and_the_handler_of_another(find_paths, guarded, later):
    with pytest.raises(ConfigError) as raised:
        find_paths((guarded, ADMIN), (later, None))
    assert guarded in raised.value.detail and later in raised.value.detail


@pytest.mark.parametrize(
    "declared",
    [
        [("/users/me", None), ("/users/{id}", ADMIN)],
        [("/users/{id}", ADMIN), ("/users/me", ADMIN)],
        [("/users/{id:int}", ADMIN), ("/users/me", None)],
        [("/users/{id}", ADMIN), ("/users/{id}/name", None), ("/{rest:path}", None)],
        [("/files/{name}.json", ADMIN), ("/files/{name}", None)],
        [("/public/{name}", ADMIN), ("/{team}/secrets", None)],
    ],
)
def test_routes_on_which_both_agree_are_served(find_paths, declared):
    assert len(find_paths(*declared)) == len(declared)


@pytest.mark.parametrize("key", ["x_sloth", "X-Sloth", "sloth", "x-slot", "x-solth", "x-sloth-roles", "roles"])
def test_misspelt_rules_stop_the_start(find_paths, key):
    with pytest.raises(ConfigError) as raised:
        find_paths(("/users", {key: {"roles": ["admin"]}}))
    assert f"GET /v1/users: {key!r} has no effect" in raised.value.detail
    assert find_paths(("/users", {"x-slot": 3, "x-kong": {"timeout": 1}})) == ["/users"]


@pytest.mark.parametrize("hidden_by", ["route", "router", "mount"])
@pytest.mark.parametrize("extra", [ADMIN, {"x-sloth": {"internal": True}}, {"x_sloth": {"roles": ["admin"]}}])
def test_rules_outside_the_document_stop_the_start_if_another_route_leads_there(monkeypatch, hidden_by, extra):
    app, inner = FastAPI(), FastAPI() if hidden_by == "mount" else APIRouter()
    inner.add_api_route("/export", lambda: None, openapi_extra=extra, include_in_schema=hidden_by != "route")
    if hidden_by == "mount":
        app.mount("/users", inner)
    else:
        app.include_router(inner, prefix="/users", include_in_schema=hidden_by != "router")
    monkeypatch.setitem(sys.modules, "pets", SimpleNamespace(app=app))
    app.add_api_route("/users/export/", lambda: None)
    assert [route.path for route in describe_service("pets:app")["routes"]] == ["/users/export/"]
    app.add_api_route("/users/{name}", lambda name: name)
    app.openapi_schema = None
    with pytest.raises(ConfigError) as raised:
        describe_service("pets:app")
    assert "GET /users/export: " in raised.value.detail
