"""`sloth ui` as a process: what it prints, opens and leaves behind."""

import hashlib
import json
import os
import signal
import socket
import ssl
import stat
import sys
import time
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit

import httpx2
import pytest
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.cli.open_secret_url_in_browser import find_browser_command
from sloth.web.login.server_tls_certificate import ensure_self_signed
from tests.web.process import launch
from tests.web.site import code_of

COVERS = (
    "sloth/cli/web_ui_command.py",
    "sloth/cli/ui_accounts.py",
    "sloth/cli/check_ui_libraries.py",
    "sloth/cli/ui_account_commands.py",
    "sloth/cli/ui_start.py",
    "sloth/cli/open_secret_url_in_browser.py",
)

PASSWORD = "correct horse battery"


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch, kube):
    """A machine whose kubeconfig has the contexts `shared` and `private`."""
    config = {
        "clusters": [{"name": "c", "cluster": {"server": kube.connection.server}}],
        "contexts": [{"name": name, "context": {"cluster": "c"}} for name in ("shared", "private")],
    }
    (tmp_path / "kubeconfig").write_text(json.dumps(config))
    (tmp_path / "tmp").mkdir()
    for name, value in {"KUBECONFIG": "kubeconfig", "SLOTH_DATA_DIR": "data", "TMPDIR": "tmp", "HOME": "."}.items():
        monkeypatch.setenv(name, str(tmp_path / value))
    for name in ("BROWSER", "DISPLAY", "WAYLAND_DISPLAY"):
        monkeypatch.delenv(name, raising=False)
    return tmp_path


def run(*words, stdin=None):
    """The JSON of `sloth ui WORDS`, which must end by itself."""
    return json.loads(CliRunner().invoke(app, ["ui", *words, "-o", "json"], input=stdin).stdout)


@contextmanager
def enter(address):
    origin, ticket = "/".join(address.split("/")[:3]), address.partition("#ticket=")[2]
    with httpx2.Client(base_url=f"{origin}/api", trust_env=False, timeout=120) as http:
        http.post("/session", json={"ticket": ticket}).raise_for_status()
        yield http


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_signal_ends_the_demo_with_its_streams_and_leaves_nothing(home, number):
    with launch("--demo", "--port", "0") as (process, started), enter(started["address"]) as http:
        assert "/clusters/demo#" in started["address"]  # the only cluster
        with http.stream("GET", "/clusters/demo/watch/nodes") as events:
            process.send_signal(number)
            events.read()
        assert process.communicate() == ("", "") and process.returncode == 0  # the demo's process shares stderr
    assert list((home / "tmp").iterdir()) == []


def test_browser_gets_a_private_file_and_a_second_start_only_an_address(home, monkeypatch):
    (browser := home / "browser").write_text(f'#!/bin/sh\necho "$@" > {home}/new; mv {home}/new {home}/opened\n')
    browser.chmod(0o755)
    monkeypatch.setenv("BROWSER", f"lynx{os.pathsep}{browser} %s")
    with launch("--port", "0") as (process, started):
        while not (home / "opened").exists():
            assert process.poll() is None
            time.sleep(0.05)
        page = Path((home / "opened").read_text().strip().removeprefix("file://"))
        assert stat.S_IMODE(page.parent.stat().st_mode) == 0o700
        second = run("--no-browser")["data"]
        assert second["reused"] and urlsplit(second["address"]).port == urlsplit(started["address"]).port
        for address in (page.read_text().split('href="')[1].split('"')[0], started["address"], second["address"]):
            with enter(address) as http:
                assert http.get("/me").json()["owner"]
        token = run("tokens", "create", "curl")["data"]["token"]
        assert httpx2.get(f"{http.base_url}me", headers={"authorization": f"Bearer {token}"}, trust_env=False).is_success
    assert not page.exists() and not list(home.glob("data/ui/running-*"))


@pytest.mark.skipif(sys.platform == "darwin", reason="`open` needs no display")
def test_text_browser_is_never_started(home, monkeypatch):
    for name in ("w3m", "xdg-open"):
        (home / name).touch(0o755)
    monkeypatch.setenv("PATH", str(home))
    monkeypatch.setenv("BROWSER", "w3m")
    assert find_browser_command() == []
    monkeypatch.setenv("DISPLAY", ":0")
    assert find_browser_command() == ["xdg-open"]


def test_team_logs_in_over_tls_with_a_certificate_that_is_kept(home):
    with launch("--listen", "127.0.0.1:0", "--share", "shared") as (process, started):
        assert run("users", "add", "alice", "--group", "ops", stdin=f"\ufeff{PASSWORD}\r\n")["data"]["actsAs"] == "sloth:alice"
        certificate, port = home / "data/ui/tls.crt", urlsplit(started["address"]).port
        digest = hashlib.sha256(ssl.PEM_cert_to_DER_cert(certificate.read_text())).digest()
        assert started["fingerprint"] == digest.hex(":").upper()
        trust = ssl.create_default_context(cafile=certificate)
        with httpx2.Client(base_url=f"{started['address']}/api", verify=trust, trust_env=False, timeout=120) as http:
            assert code_of(http.get("/clusters")) == (401, "web/not-logged-in")
            cookie = http.post("/session", json={"name": "alice", "password": PASSWORD}).headers["set-cookie"]
            assert cookie.startswith("__Host-") and "Secure" in cookie
            assert [each["name"] for each in http.get("/clusters").json()["items"]] == ["shared"]
            own = f"{socket.gethostname().lower()}:{port}"
            assert http.get("/session", headers={"host": own, "origin": f"https://{own}"}).is_success
            assert code_of(http.get("/session", headers={"host": own, "origin": f"http://{own}"}))[1] == "web/foreign-origin"
            assert code_of(http.get("/session", headers={"host": "other.example"}))[1] == "web/foreign-host"
            run("users", "remove", "alice")
            assert http.get("/clusters").status_code == 401
            process.terminate()  # while a connection is idle
            assert process.communicate() == ("", "warning: nobody can log in yet: sloth ui users add NAME\n")
    before = certificate.read_bytes()
    assert ensure_self_signed(home / "data/ui", ["127.0.0.1", "new.example"])[0].read_bytes() == before
    assert ensure_self_signed(home / "data/ui", ["new.example"])[0].read_bytes() != before


def test_given_certificate_names_the_server(home):
    certificate, key = map(str, ensure_self_signed(home / "given", ["sloth.example", "127.0.0.1"]))
    with launch("--listen", "127.0.0.1:0", "-c", "shared", "--tls-cert", certificate, "--tls-key", key) as (_, started):
        address, trust = urlsplit(started["address"]), ssl.create_default_context(cafile=certificate)
        assert (address.hostname, started["fingerprint"], started["clusters"]) == ("sloth.example", "", ["shared"])
        url = f"https://127.0.0.1:{address.port}/api/session"
        assert httpx2.get(url, headers={"host": address.netloc}, verify=trust, trust_env=False, timeout=120).is_success


@pytest.mark.parametrize(
    ("words", "code"),
    [
        ("--demo --listen 127.0.0.1:0", "web/options"),
        ("--demo --cluster shared", "web/options"),
        ("--share shared", "web/options"),
        ("--listen 127.0.0.1:0 --no-tls", "web/options"),
        ("--listen 127.0.0.1:0 --no-tls --url http://sloth.example", "web/listen"),
        ("--listen 127.0.0.1:0 --no-tls --url https://sloth.example/api/sloth", "web/listen"),
        ("--listen 127.0.0.1:0 --no-tls --url https://sloth.example/a/../b", "web/listen"),
        ("--listen 127.0.0.1:0 --no-tls --url https://sloth.example/<b>", "web/listen"),
        ("--listen 127.0.0.1:99999", "web/listen"),
        ("--listen 127.0.0.1:0", "web/nothing-shared"),
        ("--listen 127.0.0.1:0 --share other", "fleet/not-found"),
        ("--listen 127.0.0.1:0 --share shared --tls-cert missing.pem", "web/certificate"),
        ("--cluster other", "fleet/not-found"),
        ("users add alice", "web/password"),
        ("users passwd nobody", "web/user-not-found"),
        ("users list --cluster shared", "web/options"),
        ("tokens create ci --expires 400d", "web/token"),
        ("tokens create ci --user nobody", "web/user-not-found"),
        ("tokens revoke 0123", "web/token-not-found"),
    ],
)
def test_wrong_command_is_refused(words, code):
    assert run(*words.split(), stdin="short")["errors"][0]["code"] == code


def test_users_and_tokens_are_managed_without_a_server():
    run("users", "add", "alice", stdin=PASSWORD)
    assert run("users", "add", "alice", stdin=PASSWORD)["errors"][0]["code"] == "web/user-exists"
    run("users", "set-groups", "alice", "--group", "ops")
    assert "sloth:ops" in CliRunner().invoke(app, ["ui", "users", "list"]).stdout
    own, hers = (run("tokens", "create", "[ci]", *more)["data"] for more in ((), ("--user", "alice")))
    assert "[ci]" in CliRunner().invoke(app, ["ui", "tokens", "list"]).stdout
    assert [each["id"] for each in run("tokens", "list")["data"]] == [own["id"], hers["id"]]
    assert run("users", "passwd", "alice", stdin=PASSWORD * 2)["ok"] and run("tokens", "revoke", own["id"])["ok"]
    assert run("tokens", "list")["data"] == []


def test_read_only_never_joins_a_server_that_may_write(home):
    with launch("--no-browser"), launch("--no-browser", "--read-only") as (_, second):
        assert not second["reused"]
        assert 'class="read-only"' in httpx2.get(second["address"], trust_env=False, timeout=120).text
