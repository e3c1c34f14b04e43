"""From the bytes of a request to the bytes of its answer."""

from __future__ import annotations

import asyncio
import datetime as dt
import enum
import json
import logging
import random
import sys
from dataclasses import dataclass, field, replace
from decimal import Decimal
from typing import Annotated, Any, Literal
from uuid import UUID

import msgspec
import pytest
from msgspec import Meta, Struct

from sloth.micro import JSON, MSGPACK, Body, Fault, Header, Query, Service, current, delete, get, optional, post, put
from sloth.micro.app import App
from sloth.micro.context import outgoing_headers, remaining_seconds
from sloth.micro.json_log_formatter import JsonFormatter
from sloth.micro.router import Router
from tests.micro.asgi import ask, call

PACKED = "application/msgpack"


class Colour(enum.Enum):
    RED = "red"


@dataclass
class Line:
    item: str
    count: Annotated[int, Meta(gt=0)] = 1
    price: Decimal = Decimal(0)


class Order(Struct, forbid_unknown_fields=True):
    lines: list[Line]
    notes: dict[str, Any] = {}
    at: dt.datetime | None = None


class Shop(Service):
    max_body_bytes = 20_000
    pass_headers = ("X-Tenant",)

    @get("/users/{id}")
    async def one(self, id: int) -> dict[str, int]:
        return {"id": id}

    @get("/users/me")
    async def me(self) -> str:
        return "me"

    @delete("/users/{name}")
    async def remove(self, name: str) -> None:
        pass

    @get("/files/{folder}/{name}")
    async def file(self, name: str, folder: str) -> list[str]:
        return [folder, name]

    @get("/search")
    async def search(
        self,
        tags: list[int],
        text: Annotated[str, Query("q")] = "",
        exact: bool = False,
        near: float = 0,
        day: dt.date | None = None,
        span: dt.timedelta | None = None,
        key: UUID | None = None,
        colour: Colour = Colour.RED,
        order: Literal["up", "down"] = "up",
        page_size: Annotated[int | None, Header()] = None,
    ) -> list[Any]:
        return [tags, text, exact, near, day, span, key, colour, order, page_size]

    @post("/orders", status=201)
    async def place(self, order: Order, dry: bool = False) -> Order:
        return order

    @put("/note")
    async def note(self, text: Annotated[str, Body()]) -> str:
        current().status = 202
        current().set_header("X-Note", text)
        return text

    @get("/broken/{how}")
    async def broken(self, how: str) -> int:
        if how == "group":
            async with asyncio.TaskGroup() as group:
                group.create_task(self.broken("fault"))
        if how == "answer":
            return object()
        raise {"fault": Fault(409, "sold out", code="sold-out"), "timeout": TimeoutError("hunter2")}.get(how, KeyError("hunter2"))

    @get("/passed", timeout="1h")
    async def passed(self) -> dict[str, str]:
        return outgoing_headers()

    @get("/never")
    async def never(self) -> int:
        return await asyncio.Future()


@pytest.mark.parametrize("codec", [JSON, MSGPACK], ids=["json", "msgpack"])
@pytest.mark.parametrize(
    ("name", "arguments", "expected"),
    [
        ("file", {"folder": "a/b ?#%2F", "name": "{folder} é"}, ["a/b ?#%2F", "{folder} é"]),
        ("search", {"tags": []}, [[], "", False, 0, None, None, None, "red", "up", None]),
        (
            "search",
            {"tags": [1, 2], "text": "a&b=+", "exact": True, "near": 1.5, "day": dt.date(2026, 1, 2), "page_size": 5},
            [[1, 2], "a&b=+", True, 1.5, "2026-01-02", None, None, "red", "up", 5],
        ),
        ("place", {"order": Order([Line("tea", 2, Decimal("1.10"))])}, Order([Line("tea", 2, Decimal("1.10"))])),
    ],
)
def test_the_server_reads_what_a_client_writes(codec, name, arguments, expected):
    action = next(action for action in Shop.actions() if action.name == name)
    request = action.to_request((), arguments, codec)
    answer = call(Shop(), action.method, request.target, request.body, **request.headers)
    assert (answer.status, answer.headers["content-type"]) == (action.status, codec.media_type)
    assert codec.decode(answer.body, action.returns) == expected


@pytest.mark.parametrize("name", ["", ".", ".."])
def test_a_value_that_would_change_the_path_is_not_sent(name):
    with pytest.raises(Fault, match=r"name: .* cannot be part of a path"):
        Shop.actions()[2].to_request((name,), {}, JSON)


@pytest.mark.parametrize(
    ("accept", "chosen"),
    [
        ("*/*", "json"),
        ("text/html,application/xml;q=0.9,*/*;q=0.8", "json"),
        ("application/json;q=0.5, Application/MsgPack", "msgpack"),
        ("application/json;q=0, */*", "msgpack"),
        ("application/*, application/x-msgpack", "msgpack"),
        ("application/msgpack; q=0.2, application/json; charset=utf-8; q=0.3", "json"),
        ("text/html", "problem+json"),
        ("*/*;q=0", "problem+json"),
    ],
)
def test_the_codec_is_negotiated(accept, chosen):
    answer = call(Shop(), "GET", "/users/1", accept=accept)
    assert (answer.headers["content-type"], answer.status) == (f"application/{chosen}", 406 if "problem" in chosen else 200)


def test_a_service_may_bring_its_own_codec():
    class Text:
        media_type, binary = "text/plain", False
        encode = staticmethod(str.encode)
        decode = staticmethod(lambda data, kind: data.decode())

    class Plain(Shop):
        service_codecs = (JSON, Text())

    assert call(Plain(), "PUT", "/note", b"hi", content_type="text/plain", accept="text/*").body == b"hi"


def test_a_literal_wins_and_a_wrong_method_is_told_the_right_ones():
    assert call(Shop(), "GET", "/users/me").json == "me"
    gone = call(Shop(), "DELETE", "/users/me")
    assert (gone.status, gone.body, "content-length" in gone.headers) == (204, b"", False)
    wrong = call(Shop(), "POST", "/users/me")
    assert (wrong.fault, wrong.headers["allow"]) == ((405, ""), "DELETE, GET, HEAD")
    assert [call(Shop(), "GET", path).status for path in ("/users/", "/users", "/users/1/", "*")] == [404] * 4


def test_head_is_get_without_the_body():
    assert call(Shop(), "HEAD", "/users/1")[:3] == (200, call(Shop(), "GET", "/users/1").headers, b"")


def test_finding_a_route_takes_as_many_steps_among_2000_as_among_10():
    def count_steps(routes):
        model, steps = Shop.actions()[0], []
        router = Router(replace(model, path=f"/things{n}/{{id}}") for n in range(routes))

        def trace(*_):
            steps.append(1)
            return trace

        before = sys.gettrace()
        sys.settrace(trace)
        try:
            router.find("GET", b"/things%d/7" % (routes - 1))
        finally:
            sys.settrace(before)
        return len(steps)

    assert count_steps(2000) == count_steps(10) > 0


@pytest.mark.parametrize(
    ("request_", "headers", "expected"),
    [
        (("GET", "/users/x"), {}, (422, "id")),
        (("GET", "/files/a/%ff"), {}, (400, "name")),
        (("GET", "/search?q=%c3"), {}, (400, "q")),
        (("GET", "/search?q=a&q=b"), {}, (422, "q")),
        (("GET", "/search?tags=1&tags=x"), {}, (422, "tags[1]")),
        (("GET", "/search?near=nan"), {}, (422, "near")),
        (("GET", "/search?order=left"), {}, (422, "order")),
        (("GET", "/search?" + "a=1&" * 2000), {}, (400, "query")),
        (("GET", "/search"), {"page_size": "many"}, (422, "page-size")),
        (("GET", "/search"), {"x_sloth_timeout_ms": "soon"}, (400, "x-sloth-timeout-ms")),
        (("GET", f"/users/{2**70}"), {"accept": PACKED}, (406, "accept")),
        (("POST", "/orders"), {}, (422, "order")),
        (("POST", "/orders", b"{}"), {}, (422, "lines")),
        (("POST", "/orders", b'{"lines": [{}]}'), {}, (422, "lines[0].item")),
        (("POST", "/orders", b'{"lines": [{"item": "a", "count": 0}]}'), {}, (422, "lines[0].count")),
        (("POST", "/orders", b'{"lines": [], "colour": 1}'), {}, (422, "colour")),
        (("POST", "/orders", b'{"lines": ['), {}, (400, "order")),
        (("POST", "/orders", b'{"lines": [{"item": "\xff"}]}'), {}, (400, "order")),
        (("POST", "/orders", b'{"notes": {"a": ' + b"[" * 19_000), {}, (400, "order")),
        (("POST", "/orders", b"lines=1"), {"content_type": "application/x-www-form-urlencoded"}, (415, "content-type")),
    ],
    ids=lambda value: str(value)[:40],
)
def test_bad_input_is_told_with_its_field(request_, headers, expected):
    assert call(Shop(), *request_, **headers).fault == expected


def test_a_body_with_a_byte_order_mark_is_read():
    assert call(Shop(), "POST", "/orders", b'\xef\xbb\xbf{"lines": []}\r\n').status == 201


def test_no_damage_to_a_request_gives_a_500():
    chance = random.Random(26)
    order = {
        "lines": [{"item": "tea", "count": 2, "price": "1.5"}],
        "notes": {"a": [1, {"b": None}]},
        "at": "2026-01-01T00:00:00Z",
    }
    bodies = {"application/json": json.dumps(order).encode(), PACKED: msgspec.msgpack.encode(order)}
    query = b"/search?tags=1&q=a&exact=true&near=1.5&day=2026-01-02&span=PT1S&key=%s&colour=red" % (b"1" * 32)
    pieces = [b"%", b"%00", b"%ff", b"%ed%a0%80", b"\xff", b"\\ud800", b"9" * 5000, b"e999", b"-", b"[" * 2000, b"\x91" * 2000]
    pieces += [
        b"&tags=",
        b"&q=",
        b"null",
        b'"',
        b"/",
        b"\xdd\xff\xff\xff\xff",
        b"\x81\x80\x01",
        b"\xd4\x01\x01",
        b"\xd7\xff",
        b"9" * 25,
    ]

    def damage(data):
        for _ in range(chance.randint(1, 2)):
            at = chance.randrange(len(data) + 1)
            data = (
                data[:at] + chance.choice([chance.choice(pieces), chance.randbytes(1), b""]) + data[at + chance.randint(0, 3) :]
            )
        return data

    async def fuzz():
        app, seen = App(Shop()), set()
        for _ in range(2000):
            kind, accept = chance.choice(list(bodies)), chance.choice(list(bodies))
            header = {
                chance.choice(["accept", "content_length", "x_sloth_timeout_ms", "page_size"]): damage(b"9000").decode("latin-1")
            }
            for request, headers in [
                (("POST", "/orders", damage(bodies[kind])), {"content_type": kind, "accept": accept}),
                (("GET", damage(chance.choice([query, query, b"/users/17", b"/files/a/b"]))), {"accept": accept}),
                (("POST", "/orders", bodies["application/json"]), header),
            ]:
                answer = await ask(app, *request, **headers)
                assert answer.status < 500 or (answer.status == 504 and "x_sloth_timeout_ms" in headers), (request, headers)
                assert answer.status < 300 or answer.fault[1] or answer.status in (404, 405, 504), (request, headers)
                seen.add(answer.status)
        return seen

    assert asyncio.run(fuzz()) >= {200, 201, 400, 404, 406, 413, 422}


def test_a_body_past_the_limit_is_not_read_to_its_end():
    parts = [b" " * 10_000] * 100
    declared, chunked = call(Shop(), "POST", "/orders", parts, content_length="1000000"), call(Shop(), "POST", "/orders", parts)
    assert (declared.fault, declared.unread) == ((413, "order"), 100)
    assert (chunked.fault, chunked.unread) == ((413, "order"), 97)
    assert call(Shop(), "POST", "/orders", [b'{"lines":', b"[]}".ljust(20_000 - 9)]).status == 201


@pytest.mark.parametrize("how", ["fault", "group"])
def test_a_fault_reaches_the_caller(how):
    answer = call(Shop(), "GET", f"/broken/{how}")
    assert answer.json == {"title": "Conflict", "status": 409, "code": "sold-out", "detail": "sold out"}
    assert str(Fault.decode(answer.status, answer.body)) == "409 sold-out: sold out"


@pytest.mark.parametrize("how", ["bug", "timeout", "answer"])
def test_any_other_exception_reaches_only_the_log(how, caplog):
    answer = call(Shop(), "GET", f"/broken/{how}")
    assert (answer.fault, answer.json["detail"]) == ((500, ""), "the service failed; its log says why")
    assert "GET /broken/{how} failed" in caplog.text
    assert "Traceback" in caplog.text


def test_a_fault_fits_into_a_close_frame():
    code, reason = Fault(422, "é\n" * 500, field="ü" * 500).to_close()
    assert len(reason.encode()) <= 123
    assert (Fault.from_close(code, reason).status, Fault.from_close(code, reason).code) == (422, "invalid")


def test_a_handler_sets_status_and_headers_and_text_stays_text():
    answer = call(Shop(), "PUT", "/note", b'"a\\r\\nset-cookie: \\u00e9"')
    assert (answer.status, answer.headers["x-note"]) == (202, "a%0D%0Aset-cookie: %C3%A9")


def test_a_log_record_is_one_line_with_the_trace():
    lines = []

    class Loud(Service):
        @get("/{text}")
        async def say(self, text: str) -> None:
            lines.append(JsonFormatter("loud").format(logging.makeLogRecord({"msg": text, "order": 7})))

    call(Loud(), "GET", "/a%0A%1B%22%E2%80%A8", traceparent=f"00-{'a' * 32}-{'b' * 16}-01", authorization="Bearer hunter2")
    assert lines[0].isprintable()
    assert "hunter2" not in lines[0]
    assert json.loads(lines[0]).items() >= {"message": 'a\n\x1b"\u2028', "trace_id": "a" * 32, "order": 7}.items()


def test_the_token_the_chosen_headers_and_the_shorter_deadline_are_passed_on():
    passed = call(Shop(), "GET", "/passed", authorization="Bearer t", x_tenant="a", cookie="c", x_sloth_timeout_ms="600000").json
    assert 0 < int(passed.pop("x-sloth-timeout-ms")) <= 600_000
    assert passed == {"authorization": "Bearer t", "x-tenant": "a"}
    assert 600_000 < int(call(Shop(), "GET", "/passed", x_sloth_timeout_ms="9" * 30).json["x-sloth-timeout-ms"]) <= 3_600_000
    assert (remaining_seconds(), outgoing_headers()) == (None, {})


@pytest.mark.parametrize("milliseconds", ["0", "5"])
def test_a_handler_is_cancelled_at_its_deadline(milliseconds):
    answer = call(Shop(), "GET", "/never", x_sloth_timeout_ms=milliseconds)
    assert (answer.status, answer.json["code"]) == (504, "deadline-exceeded")


class Jobs(Service):
    @post("/jobs", timeout="1h")
    async def start(self) -> None:
        async def later():
            return remaining_seconds()

        self.job = asyncio.create_task(later())

    @get("/jobs")
    async def wait(self) -> None:
        self.job.cancel()
        await self.job


def test_a_task_that_outlives_its_request_has_no_deadline():
    async def check():
        assert (await ask(App(jobs := Jobs()), "POST", "/jobs")).status == 204
        assert await jobs.job is None

    asyncio.run(check())


def test_awaiting_a_cancelled_task_is_a_failure_like_any_other():
    async def check():
        await ask(app := App(Jobs()), "POST", "/jobs")
        assert (await ask(app, "GET", "/jobs")).fault == (500, "")

    asyncio.run(check())


class Home(Service):
    @get("/home")
    async def home(self, broken: bool) -> list[int]:
        current().set_header("cache-control", "max-age=60")
        both = asyncio.Barrier(2)  # passes only if the parts run side by side

        async def part():
            await both.wait()
            return 1

        calls = [part(), optional("fine", part(), default=0)]
        if broken:
            calls += [optional("b", Shop().broken("fault"), default=0), optional("a", Shop().never(), default=0, timeout=0.01)]
        return await asyncio.gather(*calls)


def test_a_partial_answer_names_what_it_lacks_and_is_not_cached():
    whole, partial = call(Home(), "GET", "/home?broken=false"), call(Home(), "GET", "/home?broken=true")
    assert (whole.json, whole.headers.get("x-partial"), whole.headers["cache-control"]) == ([1, 1], None, "max-age=60")
    assert (partial.json, partial.headers["x-partial"], partial.headers["cache-control"]) == ([1, 1, 0, 0], "a, b", "no-store")


def test_an_optional_part_ends_before_the_request_does():
    class Nested(Service):
        @get("/", timeout="1h")
        async def left(self) -> float:
            async def read():
                return remaining_seconds()

            return await optional("part", read(), default=0)

    assert 0 < call(Nested(), "GET", "/").json <= 3600 * 0.9


def test_guards_and_middleware_run_in_order_for_their_method_alone():
    def step(name):
        async def guard(context):
            steps.append(name)

        return guard

    async def double(context, call_next):
        context.arguments["n"] *= 2
        return await call_next()

    async def add_one(context, call_next):
        context.arguments["n"] += 1
        return -await call_next()

    class Numbers(Service):
        service_guards = (step("service"),)

        @get("/a/{n}", use=[double, add_one], guards=[step("route")])
        async def a(self, n: int) -> int:
            return n

        @get("/b/{n}")
        async def b(self, n: int) -> int:
            return n

    steps = []
    assert [call(Numbers(), "GET", path).json for path in ("/a/5", "/b/5")] == [-11, 5]
    assert steps == ["service", "route", "service"]


def test_a_subclass_inherits_overrides_and_removes_routes():
    @dataclass
    class OutletShop(Shop):
        words: list[str] = field(default_factory=lambda: ["outlet"])
        remove = None

        async def me(self):
            return self.words[0]

    assert {route.service for route in OutletShop.routes()} == {"outlet-shop"}
    assert [call(OutletShop(), "GET", path).json for path in ("/users/me", "/users/1")] == ["outlet", {"id": 1}]
    assert (call(OutletShop(), "DELETE", "/users/a").status, call(Shop(), "DELETE", "/users/a").status) == (405, 204)
