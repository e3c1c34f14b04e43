"""Connections of the sync front: kept ones used again, dead ones not; what counts as sent; when a proxy is asked instead."""

import contextlib
import gzip
import socket
import threading

import pytest

from sloth.cli.kube.command import run
from sloth.kube.connection import Connection
from sloth.kube.http_sync import Connections, Stream
from sloth.kube.select_http_proxy import find_proxy_url
from sloth.kube.wire import Answer, Broken, Request

OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"
LAST = OK.replace(b"Content-Length", b"Connection: close\r\nContent-Length")  # else the next request races with the close


class Server:
    """Answers by a script: for each connection a list of answers, after which it is closed."""

    def __init__(self, *connections):
        self.script, self.seen, self.accepted = list(connections), [], 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.closed = threading.Semaphore(0)
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self):
        for answers in self.script:
            with contextlib.suppress(OSError):
                sock, _ = self.listener.accept()
                self.accepted += 1
                with sock:
                    for answer in answers:
                        self.seen.append(sock.recv(65536))
                        if answer is None:
                            sock.recv(1)  # until the other side goes
                        elif isinstance(answer, list):  # piece by piece
                            for piece in answer:
                                sock.sendall(piece)
                        else:
                            sock.sendall(answer)
            self.closed.release()

    def connection(self, **more):
        return Connection(f"http://127.0.0.1:{self.port}/prefix", **more)


GET = Request("GET", "/api/v1/pods", (("limit", "5"),), {"Accept": "application/json"})


@contextlib.contextmanager
def direct(server, **more):
    made = Connections(server.connection(**more), None)
    try:
        yield made
    finally:
        made.close()
        server.listener.close()


def test_one_connection_serves_many_requests():
    server = Server([OK] * 3)
    with direct(server) as made:
        assert [made.send(GET) for _ in range(3)] == [Answer(200, b"{}", {"content-length": "2"})] * 3
    assert server.accepted == 1
    assert server.seen[0].startswith(b"GET /prefix/api/v1/pods?limit=5 HTTP/1.1\r\nHost: 127.0.0.1:")
    assert b"\r\nAccept: application/json\r\n" in server.seen[0]
    assert b"accept-encoding" not in server.seen[0].lower()


def test_a_connection_that_the_server_closed_meanwhile_is_not_used_again():
    server = Server([OK], [OK])
    with direct(server) as made:
        made.send(GET)
        assert server.closed.acquire(timeout=30)
        assert made.send(GET).status == 200
    assert server.accepted == 2


def test_an_answer_that_says_so_ends_its_connection():
    server = Server([LAST, b""], [OK])
    with direct(server) as made:
        assert made.send(GET).status == made.send(GET).status == 200
    assert server.accepted == 2


def test_what_may_have_been_seen_is_told_from_what_cannot():
    server = Server([b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf"])
    with direct(server) as made:
        cut = made.send(GET)
        assert (type(cut), cut.sent) == (Broken, True)
        assert "in the middle" in cut.why
        assert server.closed.acquire(timeout=30)
    nobody = made.send(GET)
    assert (type(nobody), nobody.sent) == (Broken, False)
    unfit = made.send(Request("GET", "/", headers={"X": "a\r\nb"}))
    assert (type(unfit), unfit.sent) == (Broken, False)


def test_a_stream_comes_as_it_comes_and_ends_when_the_client_is_closed():
    server = Server([b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\none\r\n", None])
    with direct(server) as made:
        stream = made.open(GET, 30)
        assert isinstance(stream, Stream)
        pieces = iter(stream)
        assert next(pieces) == b"one"
        assert stream.idle()
        threading.Thread(target=made.close).start()
        with pytest.raises(ConnectionError, match="in the middle"):
            next(pieces)
        stream.close()


def test_a_refused_stream_is_an_answer():
    server = Server(
        [b"HTTP/1.1 403 Forbidden\r\nContent-Length: 2\r\n\r\n{}"] * 1, [b"HTTP/1.1 403 F\r\nContent-Length: 0\r\n\r\n"]
    )
    with direct(server) as made:
        assert made.open(GET, 30).status == 403
        assert made.upgrade(GET).status == 403


def test_silence_ends_a_stream():
    server = Server([b"HTTP/1.1 200 OK\r\n\r\n", None])
    with direct(server) as made:
        stream = made.open(GET, 0.05)
        with pytest.raises(TimeoutError):
            next(iter(stream))
        stream.close()


BODY = b'{"kind":"Status"}\n' * 40


def chunked(body, size, trailer=b""):
    """A body in chunks of this size, with an extension and a trailer, as RFC 9112, 7.1 allows."""
    parts = [body[at : at + size] for at in range(0, len(body), size)]
    return b"".join(b"%x;why=not\r\n%s\r\n" % (len(part), part) for part in parts) + b"0\r\n" + trailer + b"\r\n"


def answer(*lines, body=b""):
    return "\r\n".join(["HTTP/1.1 200 OK", *lines, "", ""]).encode() + body


PACKED = gzip.compress(BODY)
# As a streaming list of 1.37: k8s.io/apiserver, pkg/endpoints/handlers/watch.go, perFlushGzipWriter.
MEMBERS = gzip.compress(BODY[:18]) + gzip.compress(BODY[18:])
ANSWERS = {
    "length": answer(f"Content-Length: {len(BODY)}", body=BODY),
    "chunks": answer("Transfer-Encoding: chunked", body=chunked(BODY, 7)),
    "trailer": answer("transfer-encoding:chunked", body=chunked(BODY, 100, b"Grpc-Status: 0\r\n")),
    "after others": b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </x>\r\n\r\n"
    + answer(f"Content-Length: {len(BODY)}", body=BODY),
    "gzip": answer(f"Content-Length: {len(PACKED)}", "Content-Encoding: gzip", body=PACKED),
    "gzip in chunks": answer("Transfer-Encoding: chunked", "Content-Encoding: gzip", body=chunked(PACKED, 5)),
    "gzip members": answer("Transfer-Encoding: chunked", "Content-Encoding: gzip", body=chunked(MEMBERS, 100)),
}


def in_bytes(data):
    return [data[at : at + 1] for at in range(len(data))]


@pytest.mark.parametrize("name", ANSWERS)
def test_an_answer_is_the_same_however_it_comes(name):
    whole = ANSWERS[name]
    server = Server([whole, in_bytes(whole)], [whole], [in_bytes(whole)])
    with direct(server) as made:
        assert [made.send(GET).body for _ in range(2)] == [BODY] * 2
        for _ in range(2):
            assert server.closed.acquire(timeout=30)
            stream = made.open(GET, 30)
            assert b"".join(stream) == BODY
            stream.close()
    assert server.accepted == 3  # the first two answers came on one connection


@pytest.mark.parametrize("name", ANSWERS)
def test_an_answer_that_is_cut_off_is_told(name):
    begin = ANSWERS[name].index(b"\r\n\r\n", ANSWERS[name].index(b" 200 ")) + 4
    end = ANSWERS[name].rfind(b"\r\n0\r\n") + 2 if b"hunked" in ANSWERS[name] else len(ANSWERS[name]) - 1
    cuts = [begin, begin + 20, end]
    server = Server(*([ANSWERS[name][:cut]] for cut in cuts for _ in range(2)))
    with direct(server) as made:
        for _ in cuts:
            found = made.send(GET)
            assert (type(found), found.sent) == (Broken, True)
            stream = made.open(GET, 30)
            with pytest.raises(ConnectionError, match="in the middle"):
                list(stream)
            stream.close()


def test_a_body_without_length_lasts_until_the_connection_ends():
    server = Server([answer(body=BODY)], [answer("Connection: close", body=BODY)])
    with direct(server) as made:
        assert [made.send(GET).body for _ in range(2)] == [BODY] * 2


def test_some_answers_have_no_body_whatever_they_say():
    server = Server([b"HTTP/1.1 304 x\r\nContent-Length: 5\r\n\r\n", b"HTTP/1.1 204 x\r\nContent-Length: 5\r\n\r\n"])
    with direct(server) as made:
        assert [made.send(GET) for _ in range(2)] == [
            Answer(304, b"", {"content-length": "5"}), Answer(204, b"", {"content-length": "5"}),
        ]  # fmt: skip


@pytest.mark.parametrize("early", [b"", b"\x82\x01"])
def test_what_comes_behind_an_upgrade_is_kept(early):
    server = Server([b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n\r\n" + early, None])
    with direct(server) as made:
        upgraded = made.upgrade(GET)
        assert (upgraded.status, upgraded.early, upgraded.headers) == (101, early, {"upgrade": "websocket"})
        upgraded.sock.sendall(b"!")
        upgraded.close()
        assert server.closed.acquire(timeout=30)
        assert server.seen[1] == b"!"
        assert upgraded.sock.fileno() == -1


def test_names_of_headers_are_in_lower_case_and_values_of_one_name_together():
    server = Server([answer("Warning:  one ", "warning: two", "Content-Length: 0")])
    with direct(server) as made:
        assert made.send(GET).headers == {"warning": "one, two", "content-length": "0"}


@pytest.mark.parametrize(
    "text",
    [
        b"SSH-2.0-OpenSSH\r\n\r\n",
        b"HTTP/2 200 OK\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: 4\r\n\r\nnope",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + b"0" * 70_000,
        b"HTTP/1.1 200 OK\r\nLong: " + b"x" * 70_000,
        b"HTTP/1.1 200 OK\r\n" + b"More: x\r\n" * 200,
    ],
)
def test_what_is_not_an_answer_is_told(text):
    server = Server([text])
    with direct(server) as made:
        found = made.send(GET)
        assert (type(found), found.sent, bool(found.why)) == (Broken, True, True)


def test_a_change_says_how_long_it_is_and_names_may_have_any_letters():
    server = Server([LAST], [LAST], [LAST])
    with direct(server) as made:
        made.send(Request("POST", "/api", headers={"Impersonate-User": "jürgen"}))
        made.send(Request("PATCH", "/api", body=b"{}"))
        made.send(GET)
    assert "\r\nImpersonate-User: jürgen\r\nContent-Length: 0\r\n\r\n".encode() in server.seen[0]
    assert b"\r\nContent-Length: 2\r\n" in server.seen[1]
    assert b"Content-Length" not in server.seen[2]


@pytest.mark.parametrize("header", [("X", "a\r\nHost: other"), ("X", "a\0"), ("X Y", "a"), ("", "a")])
def test_a_header_is_never_more_than_one(header):
    server = Server()
    with direct(server) as made:
        found = made.send(Request("GET", "/", headers=dict([header])))
    assert (type(found), found.sent) == (Broken, False)
    assert server.accepted == 0


@pytest.mark.parametrize(
    ("server", "env", "asked"),
    [
        ("https://10.0.0.1:6443", {}, False),
        ("https://10.0.0.1:6443", {"HTTPS_PROXY": "http://proxy"}, True),
        ("https://10.0.0.1:6443", {"https_proxy": "http://proxy", "no_proxy": "10.0.0.1,other"}, False),
        ("https://10.0.0.1:6443", {"all_proxy": "http://proxy", "NO_PROXY": "*"}, False),
        ("https://api.example.org", {"HTTPS_PROXY": "http://proxy", "NO_PROXY": ".example.org"}, False),
        ("https://api.example.org", {"HTTPS_PROXY": "http://proxy", "NO_PROXY": "ample.org"}, True),
        ("https://10.0.0.1:6443", {"HTTP_PROXY": "http://proxy"}, False),
        ("http://10.0.0.1:8080", {"HTTP_PROXY": "http://proxy"}, True),
        # golang.org/x/net/http/httpproxy: FromEnvironment, useProxy
        ("https://127.0.0.1:6443", {"HTTPS_PROXY": "http://proxy"}, False),
        ("https://localhost:6443", {"HTTPS_PROXY": "http://proxy"}, False),
        ("https://[::1]:6443", {"HTTPS_PROXY": "http://proxy"}, False),
        ("https://10.1.2.3:6443", {"HTTPS_PROXY": "http://proxy", "NO_PROXY": "192.168.0.0/16, 10.0.0.0/8"}, False),
        ("https://10.1.2.3:6443", {"HTTPS_PROXY": "http://proxy", "NO_PROXY": "10.1.2.3:6443"}, False),
        ("https://10.1.2.3:6443", {"HTTPS_PROXY": "http://proxy", "NO_PROXY": "10.1.2.3:443"}, True),
        ("https://[fd00::5]:6443", {"HTTPS_PROXY": "http://proxy", "NO_PROXY": "fd00::/8"}, False),
        ("https://[fd00::5]:6443", {"HTTPS_PROXY": "http://proxy", "NO_PROXY": "[fd00::5]:6443"}, False),
        ("https://API.Example.org", {"HTTPS_PROXY": "http://proxy", "NO_PROXY": "*.example.org"}, False),
    ],
)
def test_a_proxy_is_asked_where_there_is_one(server, env, asked):
    assert bool(find_proxy_url(Connection(server), env)) is asked
    assert find_proxy_url(Connection(server, proxy="http://named"), {}) == "http://named"


class Pieces(Stream):
    """A stream whose next pieces come after these seconds, by a clock of the test's own."""

    def __init__(self, *pauses):
        self.now, self.pauses, self.waited, self.more = 0.0, pauses, [], False

    def _pieces(self):
        for number, pause in enumerate(self.pauses):
            self.now += pause
            yield b"%d" % number

    def idle(self):
        return not self.more

    def wait(self, seconds):
        self.waited.append(round(self.now, 3))
        self.now += seconds


@pytest.mark.parametrize(
    ("pauses", "more", "seconds", "waited"),
    [
        ([5, 0.01, 0, 0, 9, 9], False, 0.02, [5.01, 5.03, 5.05]),  # seldom: at once; then what comes soon gathers
        ([0, 0, 0], True, 0.02, []),  # it waits already
        ([0, 0, 0], False, 0.0, []),
    ],
)
def test_what_comes_in_quick_succession_gathers(monkeypatch, pauses, more, seconds, waited):
    stream = Pieces(*pauses)
    stream.more = more
    monkeypatch.setattr("sloth.kube.http_sync.time.monotonic", lambda: stream.now)
    stream.gather(seconds, stream.wait)
    assert len(list(stream)) == len(pauses)
    assert stream.waited == waited


def test_a_proxy_on_the_command_line_gets_the_request(fake, capsys):
    proxy = Server([answer("Content-Length: 10", body=b"from proxy")])
    with proxy.listener:
        assert run(["--proxy-url", f"http://127.0.0.1:{proxy.port}", "get", "--raw", "/version", "--server", fake.url]) == 0
    assert "from proxy" in capsys.readouterr().out
