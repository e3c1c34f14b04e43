import socketserver
import threading
from contextlib import contextmanager

import pytest

from sloth.artifacts.detect_release_server_outage import can_connect, detect_outage
from sloth.errors import MachinesError
from tests.unit.artifacts.web import reply, running


@pytest.fixture
def gone():
    with running() as server:
        return server.url


@pytest.mark.parametrize("status", [200, 401, 404, 429])
def test_one_answer_is_enough(web, gone, http, status):
    web.routes["/"] = lambda handler: reply(handler, status)
    assert detect_outage([gone, f"{web.url}/"], http) == []
    assert web.seen[0][0] == "HEAD"


@contextmanager
def answering(answer):
    """A server that answers whatever comes with these bytes, and hangs up. Yields its address."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            self.request.recv(1 << 16)
            self.request.sendall(answer)

    with socketserver.TCPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.02,))
        thread.start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()
            thread.join()


def verdict(urls, http):
    """Return `build`, `download`, or the code of the error."""
    try:
        return "build" if detect_outage(urls, http) else "download"
    except MachinesError as error:
        return error.code


def test_outage_names_the_server_with_its_problem(gone, http):
    (problem,) = detect_outage([gone], http)
    assert problem.startswith(f"{gone.removeprefix('http://')}: ") and "refused" in problem
    assert not can_connect(gone, http)


@pytest.mark.parametrize("status", [403, 500, 502, 503, 511])
def test_a_server_that_refuses_is_no_reason_to_build(web, gone, http, status):
    web.routes["/"] = lambda handler: reply(handler, status)
    assert verdict([gone, f"{web.url}/"], http) == "artifacts/servers-refuse"
    assert can_connect(f"{web.url}/", http)


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        *((status, "build") for status in (403, 502, 503, 504)),
        *((status, "artifacts/servers-refuse") for status in (302, 429, 500, 511)),
        (407, "artifacts/proxy-login"),
    ],
)
def test_a_proxy_that_opens_no_tunnel(http, monkeypatch, status, expected):
    with answering(f"HTTP/1.1 {status} No\r\n\r\n".encode()) as proxy:
        monkeypatch.setenv("https_proxy", f"http://{proxy}")
        assert verdict(["https://releases.example/"], http) == expected


@pytest.mark.parametrize(
    ("answer", "expected"), [(b"", "build"), (b"HTTP/1.1 302 Found\r\nLocation: /login\r\n\r\n", "artifacts/servers-refuse")]
)
def test_a_firewall_hangs_up_in_the_handshake_and_a_login_page_answers_it(http, answer, expected):
    with answering(answer) as address:
        assert verdict([f"https://{address}/"], http) == expected


def test_one_untrusted_certificate_is_reported_unless_another_server_works(secure_web, web, gone, http):
    assert verdict([gone, secure_web.url], http) == "artifacts/untrusted-certificate"
    assert verdict([web.url, secure_web.url], http) == "download"


def test_slow_server_is_no_outage(web, http):
    over = threading.Event()
    web.routes["/"] = lambda handler: over.wait(30)
    try:
        assert detect_outage([f"{web.url}/"], http, timeout=0.3) == []
    finally:
        over.set()
