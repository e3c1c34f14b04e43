"""A patient request outlasts an outage of the API server, but neither a real refusal nor Ctrl-C."""

import itertools
import json
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import ConnectError, Interrupted
from sloth.kube import Client, Connection, retry
from sloth.kube._sync import transport
from sloth.kube.retry import count_outage_seconds, retry_reads_briefly, retry_through_outages, suspend_outage_retries
from sloth.kube.wire import Answer, Broken, Request
from sloth.model.write_after_interrupt import allow_after_interrupt
from sloth.runtime.kube_transport_for_phases import CheckBeforeRequest

JOBS = Request("POST", "/apis/batch/v1/namespaces/shop/jobs")
REFUSED = Broken("connection refused", sent=False)


def render_error(status, message="etcdserver: leader changed"):
    return Answer(status, json.dumps({"kind": "Status", "code": status, "message": message}).encode())


FORBIDDEN = render_error(403, 'jobs.batch is forbidden: User "ci" cannot create resource "jobs"')


class Server:
    """Gives each result until a simulated time, and 200 afterwards."""

    def __init__(self):
        self.now, self.stop = 0.0, Stop()
        self.client = Client(Connection(server="http://127.0.0.1:1"), observers=[CheckBeforeRequest(self.stop.check)], rate=1e9)

    def sleep(self, seconds):
        self.now += seconds

    def ask(self, *periods, request=JOBS):
        def send(_):
            result = next((result for end, result in periods if self.now < end), Answer(200))
            if isinstance(result, Exception):
                raise result
            return result

        return self.client.transport.attempts(request, send).status


@pytest.fixture
def server(monkeypatch):
    made = Server()
    for module in (retry, transport):
        monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=lambda: made.now))
    monkeypatch.setattr(transport, "sleep", made.sleep)
    return made


@pytest.mark.parametrize(
    "result",
    [
        REFUSED,
        Broken("connection reset"),
        *map(render_error, (429, 500, 502, 503, 504)),
        render_error(403, 'jobs.batch "a" is forbidden: not yet ready to handle request'),
        ConnectError("connect/refused", "the node is rebooting", hint=""),
    ],
)
def test_outage_and_the_refusals_of_a_starting_server_are_outlasted(server, result):
    said = []
    with retry_through_outages(said.append, "shop"):
        assert server.ask((200, result), (205, render_error(401)), (210, FORBIDDEN)) == 200
        assert count_outage_seconds() == pytest.approx(server.now)
    assert len(said) == 1


@pytest.mark.parametrize(
    ("result", "request_"),
    [
        (render_error(422, "invalid"), JOBS),
        (render_error(403, 'jobs.batch "a" is forbidden: exceeded quota'), JOBS),
        (render_error(500, "failed to create typed patch object: field not declared in schema"), JOBS),
        (render_error(500, "failed calling webhook"), JOBS),
        (FORBIDDEN, Request("GET", "/api/v1/namespaces/kube-system/configmaps")),
        (render_error(500, "the node is gone"), Request("GET", "/api/v1/namespaces/shop/pods/a/log")),
    ],
)
def test_final_response_is_not_repeated(server, result, request_):
    with retry_through_outages(print, "shop"):
        assert (server.ask((999, result), request=request_), server.now) == (result.status, 0)


def test_revoked_credential_is_doubted_briefly_and_only_once(server):
    with retry_through_outages(print, "shop"):
        with suspend_outage_retries():
            assert (server.ask((999, FORBIDDEN)), server.now) == (403, 0)
        assert [server.ask((999, FORBIDDEN)) for _ in range(10)] == [403] * 10
    assert retry.REFUSAL_SECONDS <= server.now <= retry.REFUSAL_SECONDS + 2


@pytest.mark.parametrize(("namespace", "seconds"), [("shop", retry.OUTAGE_SECONDS), ("", 0)])
def test_lasting_outage_is_awaited_once_and_only_if_the_server_has_responded(server, namespace, seconds):
    with retry_through_outages(print, namespace):
        for _ in range(3):
            with pytest.raises(ConnectError):
                server.ask((9999, REFUSED))
    assert seconds <= server.now < seconds + 12


def test_outside_a_deploy_only_reads_are_repeated(server):
    with retry_reads_briefly():
        assert server.ask((1, render_error(500))) == 500
        assert server.ask((1, render_error(500)), request=Request("GET", JOBS.path)) == 200


def test_changed_host_key_is_final(server):
    with retry_through_outages(print, "shop"), pytest.raises(ConnectError):
        server.ask((1, ConnectError("connect/host-key-mismatch", "another host", hint="")))


@pytest.mark.parametrize(("is_going_back", "is_second"), list(itertools.product([False, True], repeat=2)))
def test_first_ctrl_c_ends_the_wait_of_a_deploy_and_the_second_ends_the_way_back(server, is_going_back, is_second):
    server.stop.request()
    server.stop.insisted = is_second
    ending = nullcontext() if is_going_back and not is_second else pytest.raises(Interrupted)
    with retry_through_outages(print, "shop"), allow_after_interrupt() if is_going_back else nullcontext(), ending:
        assert server.ask((100, REFUSED)) == 200


def test_clock_of_the_server_is_read_from_its_responses(server):
    server.ask((1, Answer(200, headers={"date": "Thu, 01 Jan 1970 02:00:00 GMT"})))
    server.sleep(5)
    assert server.client.transport.read_clock() == 7205
