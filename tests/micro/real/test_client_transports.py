"""Typed clients against services on the real granian."""

import asyncio
import gc
import os
import ssl
import subprocess
from contextlib import ExitStack, suppress
from functools import partial

import pytest
import uvloop
from aiohttp import web
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.events import StreamEnded

from sloth.errors import ConfigError
from sloth.micro import Fault
from sloth.micro.client.http2 import _GracefulH2Connection
from tests.micro.call_contract import CallContract, collect, fault_of
from tests.micro.callees import Notes
from tests.micro.peers import serve
from tests.micro.waiting import in_loop, until
from tests.ports import free_port

NOTES = "tests.micro.callees:Notes"
both_versions = pytest.mark.parametrize("http2", [False, True], ids=["http1", "http2"])


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with serve(tmp_path_factory.mktemp("notes"), NOTES) as peer:
        yield peer


class TestHttp1(CallContract):
    @pytest.fixture
    def connect(self, server):
        return partial(Notes.client, server.url)


class TestHttp2(CallContract):
    @pytest.fixture
    def connect(self, server):
        return partial(Notes.client, server.url, http2=True)


@in_loop
async def test_http2_calls_share_one_connection(server):
    """No answer is sent before all have arrived, so they really are in flight together."""
    notes = Notes.client(server.url, http2=True)
    (connection,) = set(await asyncio.gather(*(notes.meet(80) for _ in range(80))))
    assert connection.startswith("2 ")
    assert await asyncio.gather(*(notes.echo(str(each)) for each in range(500))) == [[str(each), ""] for each in range(500)]


@both_versions
def test_one_client_serves_one_loop_after_the_other_and_leaks_nothing(server, http2, monkeypatch):
    notes = Notes.client(http2=http2)
    monkeypatch.setenv("SLOTH_REGISTRY", f"static:notes={server.url},notes={server.url}/")
    uvloop.run(notes.echo("warm"))
    gc.collect()
    before = os.listdir("/proc/self/fd")
    for run in (asyncio.run, uvloop.run, asyncio.run):
        assert run(notes.echo("a")) == ["a", ""]
    assert len(os.listdir("/proc/self/fd")) <= len(before)


@in_loop
async def test_page_of_a_proxy_is_a_fault():
    async def answer(request):
        return web.Response(status=502, text="<h1>Bad Gateway</h1>", content_type="text/html")

    runner, port = web.ServerRunner(web.Server(answer)), free_port()
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", port).start()
        notes = Notes.client(url := f"http://127.0.0.1:{port}")
        assert (await fault_of(Notes.client(url, http2=True, retries=0).echo("a"))).status == 503  # it has HTTP/1.1 only
        for call in (notes.echo("a"), collect(notes.count(1))):
            assert str(await fault_of(call)) == "502 bad-gateway: Bad Gateway"
    finally:
        await runner.cleanup()


@both_versions
@in_loop
async def test_post_avoids_a_connection_that_was_closed_unnoticed(tmp_path, http2):
    with serve(tmp_path, NOTES) as peer:
        notes = Notes.client(peer.url, http2=http2)
        await notes.replica()
        peer.kill()  # all this blocks the loop, which so never hears of it
        peer.start()
        assert await notes.replica() == peer.process.pid


@both_versions
@in_loop
async def test_rolling_update_loses_no_post(tmp_path, http2):
    """The hardest case: a fixed list, so no registry says that a replica leaves."""
    with ExitStack() as stack:
        peers = [stack.enter_context(serve(tmp_path, NOTES)) for _ in range(2)]
        notes, seen, done = Notes.client([peer.url for peer in peers], http2=http2), set(), asyncio.Event()

        async def call():
            while not done.is_set():
                seen.add(await notes.replica())
                await asyncio.sleep(0.01)

        async with asyncio.TaskGroup() as callers:
            for _ in range(6):
                callers.create_task(call())
            await until(lambda: len(seen) == 2)
            for peer in peers:
                peer.process.terminate()
                await asyncio.to_thread(peer.process.wait)
                await asyncio.to_thread(peer.start)
                await until(lambda peer=peer: peer.process.pid in seen)
            done.set()
    assert len(seen) == 4


def test_h2_still_lets_streams_go_on_after_goaway():
    """`_GracefulH2Connection` overrides a private method, so a new version of h2 may break it."""
    client, server = _GracefulH2Connection(H2Configuration(client_side=True)), H2Connection(H2Configuration(client_side=False))
    client.initiate_connection()
    client.send_headers(1, [(":method", "GET"), (":scheme", "http"), (":authority", "a"), (":path", "/")], end_stream=True)
    server.initiate_connection()
    server.receive_data(client.data_to_send())
    client.receive_data(server.data_to_send())
    server.send_headers(1, [(":status", "200")], end_stream=True)
    answer = server.data_to_send()
    server.close_connection()
    goaway, *_, end = client.receive_data(server.data_to_send() + answer)
    assert (goaway.last_stream_id, type(end)) == (1, StreamEnded)


@both_versions
@in_loop
async def test_call_in_flight_outlasts_the_shutdown(tmp_path, http2):
    with serve(tmp_path, NOTES, "--drain", "0") as peer:
        notes = Notes.client(peer.url, http2=http2)
        call = asyncio.create_task(notes.wait_for_file(str(tmp_path / "go")))
        await until(notes.count_streams)
        peer.process.terminate()

        async def is_closed():
            with suppress(Fault):
                return not await notes.echo("a")
            return True

        await until(is_closed)
        (tmp_path / "go").touch()
        assert await call == peer.process.pid
        assert await asyncio.to_thread(peer.process.wait) == 0
        assert "cut off" not in peer.log.read_text()


@in_loop
async def test_killed_replica_fails_its_stream_and_no_later_call(tmp_path, server):
    with serve(tmp_path, NOTES) as peer:
        notes = Notes.client([peer.url, server.url])
        assert len({await notes.replica() for _ in range(4)}) == 2
        stream = Notes.client(peer.url).count(10**9)
        await anext(stream)
        peer.kill()
        assert {await notes.replica() for _ in range(10)} == {server.process.pid}
        assert (await fault_of(collect(stream))).status == 503


def issue(folder, name, *options):
    key, certificate = folder / f"{name}.key", folder / f"{name}.crt"
    command = [
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:P-256",
        "-nodes",
        "-subj",
        f"/CN={name}",
    ]
    subprocess.run([*command, "-keyout", key, "-out", certificate, *options], check=True, capture_output=True)
    return str(certificate), str(key)


@pytest.fixture(scope="module")
def guarded(tmp_path_factory):
    """The URL of a service that wants client certificates, and the environment of its callers."""
    folder = tmp_path_factory.mktemp("tls")
    ca, ca_key = issue(folder, "ca", "-addext", "keyUsage=keyCertSign")
    signed = ["-CA", ca, "-CAkey", ca_key, "-addext", "basicConstraints=CA:FALSE", "-addext", "subjectAltName=IP:127.0.0.1"]
    own, theirs = (
        dict(zip(("SLOTH_TLS_CERT", "SLOTH_TLS_KEY", "SLOTH_TLS_CA"), (*issue(folder, name, *signed), ca), strict=True))
        for name in ("notes", "shop")
    )
    with serve(folder, NOTES, **own) as peer:
        yield f"https://127.0.0.1:{peer.port}", theirs


@both_versions
@in_loop
async def test_client_shows_its_certificate(guarded, http2, monkeypatch):
    url, env = guarded
    for name, value in env.items():
        monkeypatch.setenv(name, value)
    notes = Notes.client(url, http2=http2)
    assert await notes.certified() and await notes.certified()
    assert len(await collect(notes.count(2))) == 2


@both_versions
@in_loop
async def test_both_sides_must_be_trusted(guarded, http2):
    url, env = guarded
    anonymous, distrustful = ssl.create_default_context(cafile=env["SLOTH_TLS_CA"]), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    distrustful.load_cert_chain(env["SLOTH_TLS_CERT"], env["SLOTH_TLS_KEY"])
    with pytest.raises(Fault, match="503"):
        await Notes.client(url, http2=http2, tls=anonymous).certified()
    with pytest.raises(Fault, match="certificate verify failed"):
        await Notes.client(url, http2=http2, tls=distrustful).certified()


@in_loop
async def test_missing_certificate_is_named(monkeypatch, tmp_path):
    monkeypatch.setenv("SLOTH_TLS_CERT", str(tmp_path / "missing"))
    with pytest.raises(ConfigError, match="SLOTH_TLS_CERT"):
        await Notes.client(f"https://127.0.0.1:{free_port()}").certified()
