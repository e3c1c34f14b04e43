"""What a failing callee does to the service that calls it: breaker, retries, and the answer to the public."""

import pytest

from sloth.micro import Breaker, Fault, Service, get
from sloth.micro.app import App
from sloth.micro.client.transport_protocol import Response
from sloth.micro.testing import serving
from tests.micro.asgi import ask, call
from tests.micro.call_contract import fault_of
from tests.micro.unit.test_client import BUSY, OK, Script, Stock, quick  # noqa: F401
from tests.micro.waiting import in_loop


class Front(Service):
    def __init__(self, stock):
        self.stock = stock

    @get("/plain")
    async def plain(self) -> int:
        return await self.stock.read()

    @get("/reworded")
    async def reworded(self) -> int:
        try:
            return await Front.client().plain()
        except Fault:
            raise Fault(503, "try later") from None


@in_loop
async def test_errors_that_input_can_cause_leave_the_circuit_closed():
    stock = Script(a=[*[Response(500, {})] * 9, OK]).client()
    assert {(await fault_of(stock.read())).status for _ in range(9)} == {500}
    assert await stock.read() == 1


@in_loop
async def test_a_hang_counts_though_the_request_has_less_time_than_the_client():
    app = App(Front(Script(a=[None]).client(breaker=Breaker(failures=2, seconds=3600, patience=0.01))))
    codes = [(await ask(app, "GET", "/plain", x_sloth_timeout_ms="200")).json["code"] for _ in range(6)]
    assert (codes[0], codes[-1]) == ("deadline-exceeded", "circuit-open")


@in_loop
async def test_only_the_client_next_to_a_failure_retries():
    script = Script(a=[BUSY])
    async with serving(Front(script.client(breaker=None))):
        assert (await fault_of(Front.client().reworded())).status == 503
    assert len(script.calls) == 3


@pytest.mark.parametrize(
    ("refusal", "options", "status"),
    [
        (Fault(401, "why"), {}, 502),
        (Fault(401, "why", field="authorization"), {"token": "own"}, 502),
        (Fault(403, "why"), {"headers": {"x-key": "own"}}, 502),
        (Fault(401, "why", field="authorization"), {}, 401),
        (Fault(403, "why"), {}, 403),
        (Fault(404, "why"), {"token": "own"}, 404),
    ],
)
def test_a_refusal_reaches_the_public_only_if_it_is_about_the_caller(refusal, options, status):
    script = Script(a=[Response(refusal.status, {}, refusal.encode())])
    answer = call(Front(Stock.client(registry="static:stock=http://a", transport=script, **options)), "GET", "/plain")
    assert (answer.status, answer.json["detail"] == "why") == (status, status != 502)
