"""Log-in at a real provider."""

import json
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from urllib.parse import unquote

import pytest

from sloth.model.secret import known_values
from sloth.web.login.identify_caller import Team
from sloth.web.login.oidc_client import Provider
from sloth.web.login.oidc_grant_types import Grant, GrantEnded
from tests.web.provider import start_provider
from tests.web.site import code_of, manage, serve
from tests.web.tab import Closed, Tab


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with start_provider(tmp_path_factory.mktemp("provider"), secret="secret-of-the-client") as running:
        yield running


@pytest.fixture
def start(kube, tmp_path):
    """Starts a server. Only its cluster `test` is said to trust the provider."""

    @contextmanager
    def start(provider, base_path="", **changes):
        team = Team(frozenset({"test", "other"}), Provider(provider.load_spec(**changes).access.oidc), frozenset({"test"}))
        with serve(
            manage(tmp_path / "data", test=kube.connection, other=kube.connection),
            team=team,
            port=provider.port,
            base_path=base_path,
        ) as site:
            yield site

    return start


def read_failure(http):
    assert http.get("/me").status_code == 401
    return json.loads(unquote(http.cookies["sloth-failure"]))


def read_grant(site):
    logins = site.server.logins
    ((sealed,),) = logins.store.query("SELECT sealed FROM grants")
    return Grant(**logins.keys.unseal(sealed))


def make_due(site):
    """Let the one grant's ID token expire. Only a server that has not loaded it yet sees that."""
    logins = site.server.logins
    expired = logins.keys.seal(vars(replace(read_grant(site), received=0, expires=1)))
    logins.store.change("UPDATE grants SET sealed = ?", expired)


def test_login_survives_a_restart_and_parallel_requests_refresh_once(start, provider, tmp_path):
    with start(provider) as site:
        http, callback = provider.visit(site, "alice")
        assert http.get(callback).headers["location"] == "/account"
        cookies, first = {site.server.cookie: http.cookies[site.server.cookie]}, read_grant(site)
        make_due(site)
    with start(provider) as site, ThreadPoolExecutor(8) as threads:
        clients = [site.connect(cookies=cookies) for _ in range(8)]
        assert {each["name"] for each in threads.map(lambda http: http.get("/me").json(), clients)} == {"oidc:alice@example.com"}
        second = read_grant(site)
        clients[0].get("/clusters/test/objects/pods")  # so that a client has sent it
        assert second.refresh_token != first.refresh_token
        assert site.server.logins.provider.refresh(second)  # a second use of the first would have ended it
    tokens = {first.id_token, first.refresh_token, second.id_token, second.refresh_token}
    assert not tokens & known_values()
    assert not any(token.encode() in (tmp_path / "data/ui/logins.db").read_bytes() for token in tokens)


def test_grant_ends_at_the_provider_with_its_last_session(start, provider):
    with start(provider) as site:
        http = provider.log_in(site, "alice")
        token = http.post("/tokens", json={"label": "ci"}).json()["token"]
        program, grant = site.connect(headers={"authorization": f"Bearer {token}"}), read_grant(site)
        http.delete("/session")
        assert program.get("/me").json()["name"] == "oidc:alice@example.com"
        program.delete("/session")
        assert site.server.logins.store.query("SELECT * FROM grants") == []
        with pytest.raises(GrantEnded):
            site.server.logins.provider.refresh(grant)


def test_only_a_users_last_grant_is_revoked_also_with_a_token(start, provider, monkeypatch):
    with start(provider) as site:
        revoked, logins = [], site.server.logins
        monkeypatch.setattr(logins.provider, "revoke", revoked.append)
        first, second = provider.log_in(site, "alice"), provider.log_in(site, "alice")
        token = second.post("/tokens", json={"label": "ci"}).json()
        first.delete("/session")
        second.delete("/session")
        assert revoked == []
        site.connect(headers={"authorization": f"Bearer {token['token']}"}).delete(f"/tokens/{token['id']}")
        assert len(revoked) == 1 and logins.store.query("SELECT * FROM grants") == []


def test_token_goes_only_to_clusters_that_trust_the_provider(start, provider):
    with start(provider) as site:
        http = provider.log_in(site, "alice")
        assert [each["name"] for each in http.get("/clusters").json()["items"]] == ["test"]
        assert code_of(http.get("/clusters/other/objects/pods")) == (404, "fleet/not-found")
        with Tab(http) as tab:
            tab.send({"id": 1, "open": "rows", "cluster": "other", "kind": "pods"})
            assert tab.receive()["end"]["code"] == "fleet/not-found"
        # This API server was never told of the provider.
        assert code_of(http.get("/clusters/test/objects/pods")) == (502, "web/token-rejected")


@pytest.mark.parametrize("fault", ["other browser", "state", "nonce", "verifier", "refusal", "replay"])
def test_callback_must_belong_to_the_attempt(start, provider, fault):
    with start(provider) as site:
        http, callback = provider.visit(site, "alice")
        name, keys = f"{site.server.cookie}-attempt", site.server.logins.keys
        attempt = keys.unseal(http.cookies[name])
        if fault == "replay":
            http.get(callback)
        elif fault == "refusal":
            callback = callback.copy_remove_param("code").copy_set_param("error", "access_denied")
        elif fault in attempt:
            attempt[fault] = "x" * 43
        other = site.connect(cookies={} if fault == "other browser" else {name: keys.seal(attempt)})
        assert other.get(callback).headers["location"] == "/"
        assert read_failure(other)["code"] == "web/oidc"


@pytest.mark.parametrize(
    "target", ["//other.example", "/\\other.example", "https://other.example", "/\t/x", "/api/oidc/start", "/../x", "/.%2E/x"]
)
def test_login_leads_only_to_own_pages(start, provider, target):
    with start(provider) as site:
        site.http.get("/oidc/start", params={"target": target})
        assert site.server.logins.keys.unseal(site.http.cookies[f"{site.server.cookie}-attempt"])["target"] == "/"


def test_login_under_a_sub_path_returns_there(start, provider):
    with start(provider, "/sloth") as site:
        started = site.http.get(f"{site.url}/sloth/api/oidc/start")
        assert f"redirect_uri={site.url}/sloth/api/oidc/callback" in unquote(started.headers["location"])
        assert "Path=/sloth" in started.headers["set-cookie"]
        assert site.http.get(f"{site.url}/sloth/api/oidc/callback").headers["location"] == "/sloth/"


def test_wrong_settings_are_named(start, provider):
    with start(provider, issuer=provider.fields["issuer"] + "/") as site:
        site.http.get("/oidc/start")
        assert "must be exactly that" in read_failure(site.http)["detail"]
    with start(provider) as site:
        assert "not verified" in read_failure(provider.log_in(site, "unverified"))["summary"]


def test_missing_claims_get_a_hint(start, tmp_path):
    with start_provider(tmp_path, strict=True) as provider:
        with start(provider) as site:
            failure = read_failure(provider.log_in(site, "alice"))
            assert failure["summary"] == "the ID token has no claim `email`" and "sub" in failure["detail"]
        with start(provider, usernameClaim="sub") as site:
            me = provider.log_in(site, "alice").get("/me").json()
            assert me["name"] == "oidc:alice" and "no claim `groups`" in me["notice"]


def test_socket_outlives_its_id_token_but_not_its_grant(start, tmp_path):
    with start_provider(tmp_path, seconds=2) as provider, start(provider) as site, Tab(provider.log_in(site, "alice")) as tab:
        first = read_grant(site)
        while read_grant(site).received < first.expires + 1:
            time.sleep(0.2)
        tab.send({"id": 1, "open": "unknown"})
        assert tab.receive()["id"] == 1
        with pytest.raises(GrantEnded):
            site.server.logins.provider.refresh(first)  # a token that is used twice ends the grant
        with pytest.raises(Closed, match="1008"):
            tab.receive()


def test_provider_that_is_down_logs_nobody_out(start, tmp_path):
    with start_provider(tmp_path) as provider, start(provider) as site:
        http = provider.log_in(site, "alice")
        make_due(site)
        provider.process.kill()
        provider.process.wait()
        assert code_of(http.get("/me")) == (502, "web/oidc")
        assert read_grant(site).name == "oidc:alice@example.com"
        assert http.delete("/session").status_code == 204
