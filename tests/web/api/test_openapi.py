"""What holds for every route of the schema."""

import re
from pathlib import Path

import httpx2
import pytest

from sloth.web.route_dependencies import DEFAULT_LIMIT, MAX_LIMIT
from tests.web.reference import list_operations, name_model, write_reference
from tests.web.site import manage, serve

COVERS = ("docs/reference/api.md",)

PAGE = Path(__file__).resolve().parents[3] / "docs/reference/api.md"


@pytest.fixture(scope="module")
def nobody(tmp_path_factory):
    with serve(manage(tmp_path_factory.mktemp("data"))) as site, httpx2.Client(base_url=site.url, trust_env=False) as http:
        yield http


@pytest.fixture(scope="module")
def api(nobody):
    return nobody.get("/api/openapi.json", timeout=120).json()


def is_list(api, operation):
    answer = operation["responses"].get("200", {}).get("content", {}).get("application/json", {}).get("schema", {})
    model = api["components"]["schemas"][name_model(answer)] if "$ref" in answer else answer
    return model.get("type") == "array" or "items" in model.get("properties", ())


def test_reference_is_current(api, golden):
    golden(PAGE, write_reference(api))


def test_every_list_has_a_bounded_limit_and_continues(api):
    lists = {path: operation for method, path, operation in list_operations(api) if method == "GET" and is_list(api, operation)}
    assert "/api/clusters/{cluster}/kinds" in lists
    for path, operation in lists.items():
        parameters = {each["name"]: each["schema"] for each in operation.get("parameters", ())}
        assert {"limit", "continue"} <= parameters.keys(), path
        assert parameters["limit"]["default"] <= DEFAULT_LIMIT and parameters["limit"]["maximum"] <= MAX_LIMIT, path
        answer = operation["responses"]["200"]["content"]["application/json"]["schema"]
        assert "continue" in api["components"]["schemas"][name_model(answer)]["properties"], path


def test_everything_is_described(api):
    texts = {f"{method} {path}": each.get("tags") and each.get("description") for method, path, each in list_operations(api)}
    texts |= {path: each.get("description") for path, each in api["x-websockets"].items()} | api["x-feeds"]
    assert [name for name, text in texts.items() if not text] == []


def test_schema_says_which_routes_need_a_log_in(api, nobody):
    for method, path, operation in list_operations(api):
        if operation.get("security", api["security"]):
            assert nobody.request(method, re.sub(r"{\w+}", "x", path)).status_code == 401, f"{method} {path}"
