"""The rules that downloads, Vault and identity providers share. Servers and proxies are on the loopback."""

import gzip
import logging
import socket
import subprocess
import sys
import threading
from base64 import b64encode
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from sloth.artifacts.http_download import Http
from sloth.net.http_client import InsecureUrl, ProtocolError, Rules, StatusError, open_url, read_url

COVERS = ("sloth/net",)

ANYWHERE = Rules(plain_http=True, redirects=2)
COMPRESSED = gzip.compress(b"an archive")
MIRROR = "192.0.2.7"  # `network` leads it to the loopback


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.seen.append(dict(self.headers))
        target = self.path.partition("?to=")[2]
        self.send_response(307 if target else 200)
        self.send_header("Location", target)
        if self.path.endswith(".gz"):
            self.send_header("Content-Encoding", "gzip")
        self.end_headers()
        self.wfile.write(COMPRESSED if self.path.endswith(".gz") else self.server.name.encode())

    def do_PUT(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.do_GET()

    do_POST = do_PUT

    def log_message(self, *_): ...


@pytest.fixture
def serve():
    with ExitStack() as stack:

        def start(name):
            server = stack.enter_context(HTTPServer(("127.0.0.1", 0), Handler))
            server.name, server.seen, server.url = name, [], f"http://127.0.0.1:{server.server_port}"
            threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
            stack.callback(server.shutdown)
            return server

        yield start


@pytest.fixture(autouse=True)
def network(monkeypatch):
    """Every connection goes to the loopback, whatever its address."""
    connect = socket.create_connection
    monkeypatch.setattr(socket, "create_connection", lambda address, timeout, **_: connect(("127.0.0.1", address[1]), timeout))
    for name in ("no_proxy", "NO_PROXY", "http_proxy", "HTTP_PROXY"):
        monkeypatch.delenv(name, raising=False)


@pytest.mark.parametrize(
    ("no_proxy", "reached"),
    [("192.0.2.0/24", b"server"), ("example.org, 192.0.2.7", b"server"), ("198.51.100.0/24", b"proxy"), ("", b"proxy")],
)
def test_download_honours_networks_in_no_proxy(no_proxy, reached, serve, monkeypatch):
    monkeypatch.setenv("http_proxy", serve("proxy").url)
    monkeypatch.setenv("NO_PROXY", no_proxy)
    assert Http(schemes=frozenset({"http"})).read(f"http://{MIRROR}:{serve('server').server_port}/") == reached


def test_loopback_is_never_proxied(serve, monkeypatch):
    monkeypatch.setenv("http_proxy", serve("proxy").url)
    assert read_url(serve("server").url, Rules(), limit=99) == b"server"


@pytest.mark.parametrize(
    ("login", "sent"),
    [("ops:x7Kq2mZp", b"ops:x7Kq2mZp"), (":tk_8Hs3", b":tk_8Hs3"), ("tk_8Hs3", b"tk_8Hs3:"), ("a@b:c%2F:%ff", b"a@b:c/:\xff")],
)
def test_a_login_in_a_url_is_sent_to_its_own_host_only(serve, login, sent):
    own, other = serve("own"), serve("other")
    url = own.url.replace("//", f"//{login}@")
    assert read_url(f"{url}/?to=/?to={other.url}", ANYWHERE, limit=99) == b"other"
    assert [seen["Authorization"] for seen in own.seen] == [f"Basic {b64encode(sent).decode()}"] * 2
    assert "Authorization" not in other.seen[0]


@pytest.mark.parametrize("host", ["127.0.0.1", MIRROR])
def test_a_login_in_a_url_is_in_no_error(serve, host):
    with pytest.raises(InsecureUrl) as caught:
        read_url(f"http://ops:x7Kq2mZp@{host}:{serve('own').server_port}/?to=http://{MIRROR}", Rules(redirects=1), limit=99)
    assert "x7Kq2mZp" not in str(vars(caught.value))


def test_redirect_to_other_host_drops_credentials(serve, monkeypatch):
    proxy, server = serve("proxy"), serve("server")
    monkeypatch.setenv("http_proxy", proxy.url.replace("//", "//user:password@"))
    assert read_url(f"http://{MIRROR}/?to={server.url}", ANYWHERE, {"Authorization": "Bearer x"}, limit=99) == b"server"
    assert {"Authorization", "Proxy-Authorization"} <= proxy.seen[0].keys()
    assert not {"Authorization", "Proxy-Authorization"} & server.seen[0].keys()


def test_redirects_are_counted(serve):
    url = serve("server").url
    assert read_url(f"{url}/?to={url}", Rules(redirects=1), limit=99) == b"server"
    with pytest.raises(StatusError) as caught:
        read_url(f"{url}/?to={url}/?to={url}", Rules(redirects=1), limit=99)
    assert caught.value.status == 307


@pytest.mark.parametrize("url", [f"http://{MIRROR}/", f"ftp://{MIRROR}/"])
def test_insecure_url_is_refused_also_after_redirect(url, serve):
    for asked in (url, f"{serve('server').url}/?to={url}"):
        with pytest.raises(InsecureUrl):
            read_url(asked, Rules(redirects=1), limit=99)


def test_answer_over_limit_is_refused(serve):
    url = serve("server").url
    assert read_url(url, Rules(), limit=6) == b"server"
    with pytest.raises(ValueError, match="larger than 5 bytes"):
        read_url(url, Rules(), limit=5)


def test_a_download_is_never_decompressed(serve):
    server = serve("server")
    assert Http(schemes=frozenset({"http"})).read(f"{server.url}/file.tar.gz") == COMPRESSED
    assert server.seen[0]["Accept-Encoding"] == "identity"


@pytest.mark.parametrize("method", ["POST", "PUT"])
def test_a_body_does_not_follow_a_redirect(serve, method):
    own, other = serve("own"), serve("other")
    with pytest.raises(StatusError, match="HTTP 307"), open_url(f"{own.url}/?to={other.url}", ANYWHERE, {}, b"secret", method):
        pass
    assert other.seen == []


def test_an_invalid_token_is_in_no_error(serve):
    with pytest.raises(ProtocolError) as caught:
        read_url(serve("server").url, Rules(), {"Authorization": "Bearer x7Kq2mZp\n"}, limit=99)
    assert "x7Kq2mZp" not in str(caught.value)


def test_a_signed_url_is_not_logged(serve, caplog):
    caplog.set_level(logging.DEBUG)
    assert read_url(f"{serve('server').url}/?signature=x7Kq2mZp", Rules(), limit=99) == b"server"
    assert "x7Kq2mZp" not in caplog.text


def test_the_library_is_not_loaded_before_a_request():
    code = "import sys, sloth.artifacts.http_download, sloth.kube.request_oidc_tokens; assert 'httpx2' not in sys.modules"
    subprocess.run([sys.executable, "-c", code], check=True)


@pytest.mark.parametrize(("scheme", "expected"), [("http", TimeoutError), ("https", ConnectionError)])
def test_a_tunnel_that_never_opens_is_no_slow_server(scheme, expected):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        url = f"http://{address}/" if scheme == "http" else f"https://{MIRROR}/"
        with pytest.raises(expected, match="timed out"):
            read_url(url, Rules(timeout=0.1, https_proxy=address), limit=99)


@pytest.mark.parametrize("password", ["123#a/b?c@d", "123%23a%2Fb%3Fc%40d"])
def test_a_proxys_password_need_not_be_escaped(password, serve, monkeypatch):
    proxy = serve("proxy")
    monkeypatch.setenv("http_proxy", proxy.url.replace("http://", f"tcp://user:{password}@"))
    assert read_url(f"http://{MIRROR}/", ANYWHERE, limit=99) == b"proxy"
    assert proxy.seen[0]["Proxy-Authorization"] == "Basic " + b64encode(b"user:123#a/b?c@d").decode()


def test_a_malformed_header_is_not_quoted(serve, monkeypatch):
    send = Handler.send_header
    monkeypatch.setattr(Handler, "send_header", lambda handler, *_: send(handler, "Set Cookie", "session=4711"))
    with pytest.raises(ProtocolError, match="illegal header line") as caught:
        read_url(serve("server").url, Rules(), limit=99)
    assert "4711" not in str(caught.value)
