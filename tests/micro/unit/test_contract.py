"""What a class says about itself: its mistakes, its routes and its OpenAPI document."""

import textwrap

import msgspec
import pytest
import schemathesis

from sloth.errors import ConfigError
from sloth.micro.describe import describe_service
from sloth.micro.openapi import create_openapi
from sloth.micro.route_types_and_checks import routes_from_openapi
from sloth.micro.service import to_service_name
from tests.micro.samples import Sample
from tests.micro.unit.test_requests import Shop

HEAD = """\
from __future__ import annotations
from collections.abc import AsyncIterator
from typing import Annotated
from sloth.micro import *
class Plain: ...
class Users(Service):
"""


@pytest.fixture
def mistakes(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    module = f"users_{tmp_path.name}"

    def find(body, name="Users"):
        (tmp_path / f"{module}.py").write_text(HEAD + textwrap.indent(body, "    "))
        with pytest.raises(ConfigError) as caught:
            describe_service(f"{module}:{name}")
        return caught.value.detail.replace(module, "users").splitlines()

    return find


@pytest.mark.parametrize(
    ("decorator", "method", "said"),
    [
        ('@get("/u/{id}")', "async def one(self) -> int: ...", "the path has {id}, but no parameter"),
        ('@get("/u")', "async def one(self, id) -> int: ...", "`id` has no type annotation"),
        ('@get("/u")', "async def one(self): ...", "the response has no type annotation"),
        ('@get("/u")', "def one(self) -> int: yield 1", "needs @stream"),
        ('@get("/u")', "async def one(self) -> Nothing: ...", "'Nothing' is not defined"),
        ('@get("/u")', "async def one(self) -> list[Plain]: ...", "the type of the response cannot be sent"),
        ('@get("/u")', "async def one(self, by: dict[str, int]) -> int: ...", "`by` is in the query"),
        ('@get("/u")', "async def one(self, *ids: int) -> int: ...", "`ids` must be a parameter with a name"),
        ('@get("/u")', "async def one(self) -> AsyncIterator[int]: yield 1", "needs @stream"),
        ('@get("/u")', "async def client(self) -> int: ...", "the name belongs to Service"),
        ('@get("/u")', "async def one() -> int: ...", "its first parameter must be `self`"),
        ('@get("/u")', "async def one(self, a: Annotated[int, Body()]) -> int: ...", "GET has none"),
        ('@get("/u", limit="ten/s")', "async def one(self) -> int: ...", "limit: 'ten/s' is not a rate"),
        ('@get("/u", timeout=5)', "async def one(self) -> int: ...", "`timeout`"),
        ('@get("/u", roles="admin")', "async def one(self) -> int: ...", "`roles`"),
        ('@get("/u", roles=[])', "async def one(self) -> int: ...", "roles=[] would let everybody in"),
        ('@get("/u", role=["admin"])', "async def one(self) -> int: ...", "unknown field `role`"),
        ('@get("/u", guards=print)', "async def one(self) -> int: ...", "guards= takes a list of async functions"),
        ('@get("/u", status=404)', "async def one(self) -> int: ...", "raise Fault"),
        ('@post("/u", cache="1s")', "async def one(self) -> int: ...", "only responses to GET"),
        ('@get("u")', "async def one(self) -> int: ...", "must start with /"),
        ('@get("/-/live")', "async def one(self) -> int: ...", "reserved"),
        ('@get("/{id}.json")', "async def one(self, id: int) -> int: ...", "a whole segment"),
        ("@get", "async def one(self) -> int: ...", "needs a path"),
        ('@post("/u")', "async def one(self, a: list[int], b: list[int]) -> int: ...", "`a` and `b` are both the body"),
        ('@stream("/u")', "async def one(self) -> AsyncIterator[int]: ...", "that yields"),
    ],
)
def test_a_mistake_is_told_with_file_and_line(mistakes, decorator, method, said):
    [line] = mistakes(f"{decorator}\n{method}\n")
    assert line.startswith("users.py:7: Users.")
    assert said in line


def test_all_mistakes_are_told_at_once(mistakes):
    body = '@get("/u/{id}")\nasync def one(self, id: int) -> int: ...\n'
    body += '@get("/u/{key}", limit="x")\ndef two(self, key) -> int: ...\n@on(int)\nasync def three(self, event): ...\n'
    lines = mistakes(body)
    assert [line.partition(": ")[0] for line in lines] == ["users.py:9"] * 3 + ["users.py:11"]
    assert lines[2].endswith("GET /u/{key} is also the route of one (users.py:7)")


def test_a_second_method_of_the_same_name_does_not_hide_a_route(mistakes):
    body = '@get("/a")\nasync def one(self) -> int: ...\n@get("/b")\nasync def one(self) -> int: ...\n'
    assert mistakes(body) == ["users.py:9: Users.one: replaces the method of the same name in line 7, and its route"]


@pytest.mark.parametrize(
    ("body", "name", "said"),
    [
        ("x = 1 / 0", "Users", "users.py:7: ZeroDivisionError"),
        ("def x(:", "Users", "users.py:7: SyntaxError"),
        ("pass", "Nobody", "users:Nobody: AttributeError"),
        ("pass", "Plain", "users:Plain: is neither"),
        ("pass", "get", "users:get: has no OpenAPI document"),
        ("class Bücher(Service): ...", "Users.Bücher", "users.py:7: 'bücher' is not a DNS label"),
        ("def __init__(self, database): ...", "Users", "users.py:6: Users() is created without arguments"),
    ],
)
def test_a_target_that_cannot_be_served_says_why(mistakes, body, name, said):
    assert mistakes(body, name)[0].startswith(said)


def test_names_are_words_with_hyphens():
    assert [to_service_name(name) for name in ("Users", "HTTPProxy", "S3Files", "my_app")] == [
        "users",
        "http-proxy",
        "s3-files",
        "my-app",
    ]


@pytest.mark.parametrize("service", [Shop, Sample])
def test_the_document_is_valid_openapi_and_gives_the_same_routes(service):
    document = create_openapi(service)
    schemathesis.openapi.from_dict(document).validate()
    routes, refusals = routes_from_openapi(service.service_name(), document)
    assert not refusals
    assert set(routes) == {msgspec.structs.replace(route, source="") for route in service.routes()}


def test_the_document_says_how_arguments_travel():
    document = create_openapi(Shop)
    search = {it["name"]: it for it in document["paths"]["/search"]["get"]["parameters"]}
    assert (search["page-size"]["in"], search["q"]["required"], search["order"]["schema"]["default"]) == ("header", False, "up")
    place = document["paths"]["/orders"]["post"]
    assert place["requestBody"]["content"]["application/msgpack"]["schema"] == {"$ref": "#/components/schemas/Order"}
    assert list(place["responses"]) == ["201", "default"]
    assert create_openapi(Sample)["paths"]["/secret"]["get"]["security"] == [{"bearer": []}]


@pytest.mark.parametrize("name", ["app", "application"])
def test_a_guest_is_described_by_its_document(name):
    described = describe_service(f"tests.micro.guest:{name}")
    assert described["name"] == "guest"
    paths = ["/items/{id}", "/items/{id}/"] if name == "app" else ["/items/{id}"]  # FastAPI redirects the second to the first
    assert [(route.path, route.rules.roles) for route in described["routes"]] == [(path, ("admin",)) for path in paths]
