"""What a FastAPI app needs behind the gateway."""

import asyncio

import pytest
from fastapi import BackgroundTasks, FastAPI, Request

from sloth.micro.context import remaining_seconds
from sloth.micro.probes_and_metrics_wrapper import Host
from tests.micro.asgi import ask, scope_of
from tests.micro.waiting import in_loop


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_links_have_the_scheme_of_the_gateway(scheme):
    guest = FastAPI()

    @guest.get("/link")
    async def link(request: Request):
        return str(request.url_for("link"))

    answer = asyncio.run(ask(Host("guest", guest, None), "GET", "/link", host="shop.example", x_forwarded_proto=scheme))
    assert answer.json == f"{scheme}://shop.example/link"


def test_a_background_task_has_no_deadline():
    guest, left = FastAPI(), []

    @guest.post("/jobs")
    async def start(tasks: BackgroundTasks):
        left.append(remaining_seconds())
        tasks.add_task(lambda: left.append(remaining_seconds()))

    asyncio.run(ask(Host("guest", guest, None), "POST", "/jobs", x_sloth_timeout_ms="600000"))
    assert [seconds is None for seconds in left] == [False, True]


@pytest.mark.parametrize(("stop_before", "bodies"), [(0, [b""]), (1, [b""]), (2, [b"a", b""]), (3, [b"a", b"z"])])
@in_loop
async def test_server_sent_events_end_once_whenever_the_service_stops(stop_before, bodies):
    sent = asyncio.Queue()
    messages = [
        {"type": "http.response.start", "status": 200, "headers": [(b"Content-Type", b"text/event-stream")]},
        {"type": "http.response.body", "body": b"a", "more_body": True},
        {"type": "http.response.body", "body": b"z"},
    ]

    async def guest(scope, receive, send):
        for message in messages[:stop_before]:
            await send(message)
        assert host.is_busy == (stop_before in (0, 3))
        await host.close_streams()
        for message in messages[stop_before:]:
            await send(message)

    host = Host("guest", guest, None)
    await host(scope_of("http", "/", {}) | {"method": "GET"}, None, sent.put)
    assert [sent.get_nowait().get("body") for _ in range(sent.qsize())] == [None, *bodies]
