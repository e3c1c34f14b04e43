"""Typed clients without a server: in this process, and over a transport whose answers a test writes."""

import asyncio
from collections import Counter

import pytest
from prometheus_client import REGISTRY

from sloth.errors import ConfigError
from sloth.kube.retry import Policy
from sloth.micro import Breaker, Service, current, deadline, delete, get, post
from sloth.micro.client import call_with_retries, endpoint_pool
from sloth.micro.client.circuit_breaker import Circuit
from sloth.micro.client.transport_protocol import Response, TransportError
from sloth.micro.registries import Endpoint
from sloth.micro.registries.memory import MemoryRegistry
from sloth.micro.route_types_and_checks import READY_PATH
from sloth.micro.testing import acting_as, serving
from tests.micro.call_contract import TRACE, CallContract, fault_of, handling
from tests.micro.callees import Notes
from tests.micro.waiting import in_loop, until

A, B, C = "http://a", "http://b", "http://c"
OK, BUSY = Response(200, {}, b"1"), Response(503, {})
REFUSED, LOST = TransportError("refused", sent=False), TransportError("reset", sent=True)


class Stock(Service):
    @get("/stock")
    async def read(self) -> int: ...

    @get("/once", retries=0)
    async def read_once(self) -> int: ...

    @post("/stock")
    async def take(self) -> int: ...

    @delete("/stock")
    async def clear(self) -> int: ...


class Script:
    """A transport. Each endpoint gives its answers in turn, the last one for ever; None never answers."""

    def __init__(self, **answers):
        self.answers = {f"http://{name}": list(each) for name, each in answers.items()}
        self.calls, self.headers = [], {}

    def client(self, **options):
        return Stock.client(list(self.answers), transport=self, **options)

    async def send(self, endpoint, method, request):
        answers = self.answers[endpoint.url]
        answer = answers[0]
        if request.target != READY_PATH:
            self.calls.append(endpoint.url)
            self.headers = request.headers
            answers[:] = answers[1:] or answers
        if isinstance(answer, Exception):
            raise answer
        return answer or await asyncio.Event().wait()


@pytest.fixture(autouse=True)
def quick(monkeypatch):
    for name in ("SLOTH_REGISTRY", "SLOTH_BROKER"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(call_with_retries, "_BACKOFF", Policy(first=0.001))
    monkeypatch.setattr(endpoint_pool, "_BACKOFF", Policy(first=0.001, longest=0.01))
    monkeypatch.setattr(endpoint_pool, "CHECK_SECONDS", 0.01)


def read_metric(name, **labels):
    return REGISTRY.get_sample_value(f"sloth_client_{name}", labels) or 0


class TestInProcess(CallContract):
    @pytest.fixture
    def connect(self):
        return Notes.client


@in_loop
async def test_client_of_import_time_calls_the_instance_that_is_served():
    class Fake(Stock):
        async def read(self):
            return 5

    stock = Stock.client()
    async with serving(Fake()):
        assert await stock.read() == 5


@in_loop
async def test_roles_are_checked_in_process():
    with acting_as("bob"):
        assert (await fault_of(Notes.client().secret())).status == 403
    with acting_as("ann", roles=["admin"]):
        assert await Notes.client().secret() == "ann"


def test_wrong_options_are_refused_at_once():
    with pytest.raises(TypeError, match="retry"):
        Stock.client(retry=1)
    with pytest.raises(ValueError, match="timeout"):
        Stock.client(timeout=0)
    with pytest.raises(ValueError, match="x-a"):
        Stock.client(headers={"x-a": "1\r\nx-b: 2"})
    for url in ("stock:80", "http://ann:hunter2@stock", "http://ann:hunter2/x@stock", "http://stock:x", ""):
        with pytest.raises(ConfigError) as caught:
            Stock.client(url)
        assert caught.value.code == "micro/bad-endpoint" and "hunter2" not in str(caught.value.as_dict())


@pytest.mark.parametrize(
    ("method", "first", "attempts"),
    [
        ("read", REFUSED, 2),
        ("read", LOST, 2),
        ("read", BUSY, 2),
        ("read", Response(502, {}), 2),
        ("clear", LOST, 2),
        ("take", REFUSED, 2),
        ("take", LOST, 1),
        ("take", BUSY, 1),
        ("read", Response(500, {}), 1),
        ("read", Response(429, {}), 1),
        ("read", Response(504, {}), 1),
        ("read", Response(503, {"retry-after": "3600"}), 1),
        ("read_once", BUSY, 1),
    ],
)
@in_loop
async def test_retries_only_where_safe(method, first, attempts):
    script = Script(a=[first, OK])
    call = getattr(script.client(), method)()
    assert await (call if attempts == 2 else fault_of(call))
    assert len(script.calls) == attempts


@in_loop
async def test_retries_are_limited():
    script = Script(a=[BUSY])
    assert (await fault_of(script.client(retries=4).read())).status == 503
    assert len(script.calls) == 5


@in_loop
async def test_unreachable_endpoints_cost_no_retry():
    script = Script(a=[REFUSED], b=[REFUSED], c=[OK])
    assert [await script.client(retries=0).take() for _ in range(6)] == [1] * 6


@in_loop
async def test_address_is_in_the_traceback_but_not_in_the_answer():
    fault = await fault_of(Script(a=[REFUSED]).client().read())
    assert fault.__notes__ == [f"{A}: refused"] and A.encode() not in fault.encode()


@in_loop
async def test_nothing_is_sent_after_the_deadline():
    script = Script(a=[OK])
    with deadline(0):
        assert (await fault_of(script.client().read())).status == 504
    assert script.calls == []


@pytest.mark.parametrize(
    ("answer", "status", "code"),
    [
        (Response(502, {"content-type": "text/html"}, b"<h1>Bad Gateway</h1>"), 502, "bad-gateway"),
        (Response(404, {}, b"[\xff"), 404, "not-found"),
        (Response(200, {"content-type": "text/html"}, b"<h1>Sign in</h1>"), 502, "bad-answer"),
        (Response(200, {}, b'"seven"'), 502, "bad-answer"),
        (Response(200, {}, b""), 502, "bad-answer"),
        (Response(302, {"location": B}), 502, "bad-answer"),
    ],
)
@in_loop
async def test_foreign_answer_is_a_fault(answer, status, code):
    fault = await fault_of(Script(a=[answer]).client().read())
    assert (fault.status, fault.code) == (status, code)


@in_loop
async def test_partial_answer_makes_the_callers_answer_partial():
    with handling():
        await Script(a=[Response(200, {"x-partial": "orders, prices"}, b"1")]).client().read()
        assert current().missing == ("orders", "prices")


@pytest.mark.parametrize(
    ("setting", "url", "is_forwarded"),
    [(None, (), True), (None, A, False), (None, [A], False), (True, A, True), (False, (), False)],
)
@in_loop
async def test_token_goes_only_to_a_registered_service_unless_its_class_decides(setting, url, is_forwarded):
    called = type("Called", (Stock,), {} if setting is None else {"forward_token": setting})
    script = Script(a=[OK])
    with handling(authorization="Bearer ann", cookie="ann", baggage="user=ann", traceparent=TRACE):
        current().passed += ("cookie",)  # as `pass_headers` does
        await called.client(url, transport=script, registry=f"static:called={A}").read()
    personal = {name for name, value in script.headers.items() if "ann" in value}
    assert personal == ({"authorization", "cookie", "baggage"} if is_forwarded else set())
    assert script.headers["traceparent"] == TRACE


@in_loop
async def test_calls_are_spread_and_counted():
    script = Script(a=[OK], b=[OK], c=[OK])
    before = read_metric("calls_total", service="stock", action="read", status="200")
    for _ in range(30):
        await script.client().read()
    assert Counter(script.calls) == {A: 10, B: 10, C: 10}
    assert read_metric("calls_total", service="stock", action="read", status="200") == before + 30


@pytest.mark.parametrize("failure", [BUSY, REFUSED], ids=["not ready", "dead"])
@in_loop
async def test_health_check_ejects_and_returns(failure):
    script = Script(a=[OK], b=[OK])
    stock = script.client()
    await stock.read()

    async def find_used():
        script.calls.clear()
        for _ in range(4):
            await stock.take()
        return set(script.calls)

    script.answers[B] = [failure]
    await until(lambda: read_metric("endpoints", service="stock", state="ejected") == 1)
    assert await find_used() == {A}
    script.answers[B] = [OK]
    await until(lambda: read_metric("endpoints", service="stock", state="healthy") == 2)
    assert await find_used() == {A, B}


@in_loop
async def test_draining_endpoint_is_left_at_once():
    script = Script(a=[OK], b=[Response(200, {"x-sloth-draining": "1"}, b"1")])
    for _ in range(10):
        await script.client().take()
    assert script.calls.count(B) == 1


@in_loop
async def test_last_endpoints_stay_while_the_registry_is_down():
    class Fragile(MemoryRegistry):
        failures = 0

        async def watch(self, name):
            if not self.failures:
                yield [Endpoint(A)]
            self.failures += 1
            raise OSError("down")

    registry = Fragile()
    registry.endpoints["stock"] = []
    stock = Stock.client(registry=registry, transport=Script(a=[OK]))
    await stock.read()
    await until(lambda: registry.failures > 2)
    assert await stock.read() == 1


@in_loop
async def test_service_without_endpoints_is_unavailable():
    assert (await fault_of(Stock.client(registry="static:other=http://a").read())).code == "no-endpoint"


@in_loop
async def test_circuit_opens_for_one_method():
    script = Script(a=[*[Response(504, {})] * 3, OK])
    stock = script.client(breaker=Breaker(failures=3, seconds=3600))
    assert [(await fault_of(stock.read())).code for _ in range(5)] == ["deadline-exceeded"] * 3 + ["circuit-open"] * 2
    assert len(script.calls) == 3 and read_metric("circuit_open", service="stock", action="read") == 1
    assert await stock.take() == 1


@in_loop
async def test_callers_mistakes_and_impatience_leave_the_circuit_closed():
    script = Script(a=[Response(404, {}), None])
    stock = script.client(breaker=Breaker(failures=1, seconds=3600))
    assert (await fault_of(stock.read())).status == 404
    with deadline(0.05):
        assert (await fault_of(stock.read())).status == 504
    script.answers[A] = [OK]
    assert await stock.read() == 1


def test_half_open_circuit_admits_one_trial():
    now = 0
    circuit = Circuit(Breaker(failures=1, seconds=5), lambda: now)
    circuit.record(failed=True)
    assert not circuit.admit()
    now = 5
    assert [circuit.admit(), circuit.admit()] == [True, False]
    circuit.record(failed=True)
    now = 9
    assert not circuit.admit()
    now = 10
    assert circuit.admit()  # and is cancelled
    now = 15
    assert circuit.admit()
    circuit.record(failed=False)
    assert circuit.admit() and circuit.admit()
