import threading

import pytest

from sloth.artifacts.probe import outage
from tests.unit.artifacts.web import reply, running


@pytest.fixture
def gone():
    with running() as server:
        return server.url


@pytest.mark.parametrize("status", [200, 401, 404, 429])
def test_one_answer_is_enough(web, gone, http, status):
    web.routes["/"] = lambda handler: reply(handler, status)
    assert outage([gone, f"{web.url}/"], http) == []
    assert web.seen[0][0] == "HEAD"


@pytest.mark.parametrize("status", [403, 502])
def test_outage_names_each_server_with_its_problem(web, gone, http, status):
    web.routes["/"] = lambda handler: reply(handler, status)
    problems = dict(line.split(": ", 1) for line in outage([gone, f"{web.url}/"], http))
    assert problems[web.url.removeprefix("http://")] == f"HTTP status {status}"
    assert "refused" in problems[gone.removeprefix("http://")]


def test_slow_server_is_no_outage(web, http):
    over = threading.Event()
    web.routes["/"] = lambda handler: over.wait(30)
    try:
        assert outage([f"{web.url}/"], http, timeout=0.3) == []
    finally:
        over.set()
