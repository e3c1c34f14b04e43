"""A stream that gathers events never pauses while events wait to be read."""

import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPResponse

import pytest

from sloth.kube.http_sync import Stream
from sloth.kube.tls import create_trust_context
from tests.kube.trust.loopback import authority, server_context

EVENT = b"x" * 249
CHUNK = b"0f9\r\n" + EVENT + b"\r\n"  # 256 bytes, so that the reader's buffer also ends where a chunk does
EVENTS = 64


@pytest.fixture(params=["plain", "tls"])
def ends(request, tmp_path):
    client, server = socket.socketpair()
    server.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 2**17)
    if request.param == "tls":
        with ThreadPoolExecutor() as pool:
            accepted = pool.submit(server_context(tmp_path, "kubernetes").wrap_socket, server, server_side=True)
            client = create_trust_context(authority()).wrap_socket(client, server_hostname="kubernetes")
            server = accepted.result()
    with client, server:
        yield client, server


@pytest.mark.parametrize("per_write", [1, EVENTS])  # an API server that keeps up sends each event in a TLS record of its own
def test_backlog_is_read_to_its_end_before_a_pause(ends, per_write):
    client, server = ends
    server.sendall(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
    response = HTTPResponse(client)
    response.begin()
    for _ in range(EVENTS // per_write):
        server.sendall(CHUNK * per_write)
    received, paused_at = bytearray(), []

    def pause(_seconds):
        paused_at.append(len(received) // len(EVENT))
        server.sendall(b"0\r\n\r\n")

    with closing(Stream(client, response)) as stream:
        stream.gather(3600, pause)
        for piece in stream:
            received += piece
    assert paused_at == [EVENTS]
