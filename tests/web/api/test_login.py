"""Local users, sessions and tokens."""

import stat
import time

import pytest
from joserfc import jwt
from joserfc.jwk import OctKey

from sloth.errors import UsageError
from sloth.kube.audit.auditor import person
from sloth.kube.audit.reading import entries
from sloth.model.secret import known_values
from sloth.web.caller_and_session_types import Session
from sloth.web.login import user_session_database, users
from sloth.web.login.identify_caller import Logins, Team
from sloth.web.login.users import User
from tests.web.site import code_of, manage, serve
from tests.web.tab import Closed, Tab

PASSWORD = "correct horse battery"
ALICE = {"name": "alice", "password": PASSWORD}
NOBODY = (401, "web/not-logged-in")


@pytest.fixture
def team(kube, tmp_path):
    with serve(manage(tmp_path, test=kube.connection, private=kube.connection), team=Team(frozenset({"test"}))) as running:
        yield running


def create_token(site, http, **fields):
    made = http.post("/tokens", json={"label": "ci", **fields}).raise_for_status().json()
    return made, site.connect(headers={"authorization": f"Bearer {made['token']}"})


def test_password_logs_in_under_the_prefix(team):
    team.server.logins.users.add(User("alice", ("ops",)), PASSWORD)
    assert team.http.get("/session").json() == {"team": True, "password": True, "provider": ""}
    cookie = team.http.post("/session", json={**ALICE, "name": " Alice"}).headers["set-cookie"]
    assert "HttpOnly" in cookie and "SameSite=strict" in cookie
    me = team.http.get("/me").json()
    assert (me["name"], me["owner"]) == ("sloth:alice", False)


def test_unknown_name_costs_a_hash_and_looks_like_a_wrong_password(team, monkeypatch):
    team.server.logins.users.add(User("alice"), PASSWORD)
    checked, verify = [], users.PasswordHasher.verify
    monkeypatch.setattr(users.PasswordHasher, "verify", lambda *given: checked.append(given[1]) or verify(*given))
    answers = [team.http.post("/session", json={"name": name, "password": "wrong"}) for name in ("alice", "bob", "\0")]
    assert code_of(answers[0]) == (401, "web/wrong-password") and len({each.text for each in answers}) == 1
    assert len(checked) == 3 and len({each.rsplit("$", 2)[0] for each in checked}) == 1  # the same parameters


def test_attempts_are_limited_for_each_name(team, monkeypatch):
    monkeypatch.setattr(users.Users, "verify", lambda *_: None)
    statuses = [team.http.post("/session", json=ALICE).status_code for _ in range(11)]
    assert statuses == [401] * 10 + [429]
    assert team.http.post("/session", json={**ALICE, "name": "bob"}).status_code == 401


def test_a_stranger_cannot_lock_out_a_known_browser(team, monkeypatch):
    monkeypatch.setattr(users.Users, "verify", lambda _, name, password: User(name) if password == PASSWORD else None)
    known, of_bob = team.log_in("alice"), team.log_in("bob")
    assert known.post("/session", json=ALICE).is_success
    assert of_bob.post("/session", json={**ALICE, "name": "bob"}).is_success
    wrong = {**ALICE, "password": "wrong"}
    for _ in range(10):
        team.http.post("/session", json=wrong)
    assert of_bob.post("/session", json=ALICE).status_code == 429
    assert known.post("/session", json=ALICE).is_success
    assert team.http.post("/session", json=ALICE).status_code == 429
    assert [known.post("/session", json=wrong).status_code for _ in range(11)] == [401] * 10 + [429]


@pytest.mark.parametrize("user", [User("system:admin"), User("a", ("system:masters",)), User(""), User("a\n")])
def test_name_cannot_leave_the_prefix(tmp_path, user):
    with pytest.raises(UsageError, match="cannot be the name"):
        Logins(tmp_path).users.add(user, PASSWORD)


def test_team_mode_has_no_owner(team):
    logins = team.server.logins
    assert team.http.post("/session", json={"ticket": logins.issue_ticket()}).status_code == 401
    token = logins.tokens.create(Session("", "token", 0), "of the owner", 60).token
    assert code_of(team.http.get("/me", headers={"authorization": f"Bearer {token}"})) == NOBODY


def test_member_has_only_shared_clusters(team):
    alice = team.log_in("alice")
    assert [each["name"] for each in alice.get("/clusters").json()["items"]] == ["test"]
    assert code_of(alice.get("/clusters/private/objects/pods")) == (404, "fleet/not-found")


@pytest.mark.parametrize("is_team", [True, False])
def test_only_a_team_session_survives_a_restart(tmp_path, is_team):
    with serve(manage(tmp_path), team=is_team or None) as first:
        http = first.log_in("alice") if is_team else first.http
        cookie, token = http.cookies[first.server.cookie], create_token(first, http)[0]["token"]
    with serve(manage(tmp_path), team=is_team or None) as second:
        assert second.connect(cookies={second.server.cookie: cookie}).get("/me").is_success == is_team
        assert second.connect(headers={"authorization": f"bearer {token}"}).get("/me").is_success
    for file in (tmp_path / "ui/logins.db", tmp_path / "ui/keys.sealed"):
        assert stat.S_IMODE(file.stat().st_mode) == 0o600
        assert cookie.encode() not in file.read_bytes() and token.encode() not in file.read_bytes()
    assert not {cookie, token} & known_values()


@pytest.mark.parametrize("end", ["log-out", "removal", "password", "groups"])
def test_open_socket_ends_with_the_login(team, end):
    alice, bob, accounts = team.log_in("alice", "ops"), team.log_in("bob"), team.server.logins.users
    cookies = dict(alice.cookies)
    with Tab(alice) as tab, Tab(bob) as other:
        {
            "log-out": lambda: alice.delete("/session").raise_for_status(),
            "removal": lambda: accounts.remove("alice"),
            "password": lambda: accounts.set_password("alice", PASSWORD),
            "groups": lambda: accounts.set_groups("alice", []),
        }[end]()
        with pytest.raises(Closed, match="1008"):
            tab.receive()
        other.send({"id": 1, "open": "unknown"})
        assert other.receive()["id"] == 1
    assert team.connect(cookies=cookies).get("/me").is_success == (end == "groups")


def test_event_stream_ends_with_its_token(site):
    made, program = create_token(site, site.http)
    with program.stream("GET", "/clusters/test/watch/pods") as events:
        site.http.delete(f"/tokens/{made['id']}")
        assert b"SYNCED" in events.read()


def test_token_acts_as_its_user_until_it_is_revoked(team):
    alice, bob = team.log_in("alice"), team.log_in("bob")
    made, program = create_token(team, alice)
    assert program.get("/me").json()["name"] == "sloth:alice"
    assert [each["id"] for each in alice.get("/tokens").json()["items"]] == [made["id"]]
    assert made["token"] not in alice.get("/tokens").text and bob.get("/tokens").json()["items"] == []
    assert code_of(bob.delete(f"/tokens/{made['id']}")) == (404, "web/token-not-found")
    assert alice.delete(f"/tokens/{made['id']}").status_code == 204
    assert code_of(program.get("/me")) == NOBODY


def test_token_logs_itself_out_and_cannot_prolong_itself(site):
    _, program = create_token(site, site.http)
    assert code_of(program.post("/tokens", json={"label": "more"})) == code_of(program.post("/tickets")) == (403, "web/forbidden")
    assert program.delete("/session").status_code == 204
    assert code_of(program.get("/me")) == NOBODY and site.http.get("/me").is_success


def test_token_expires(site):
    _, program = create_token(site, site.http, seconds=1)
    time.sleep(1)
    assert code_of(program.get("/me")) == NOBODY


def test_token_needs_this_servers_signature(site):
    made, _ = create_token(site, site.http)
    foreign = jwt.encode({"alg": "HS256"}, {"jti": made["id"]}, OctKey.generate_key(256))
    unsigned = f"eyJhbGciOiJub25lIn0.{made['token'].split('.')[1]}."
    for token in (foreign, unsigned, made["id"], "a.b.c", "W10.W10.W10", "MQ.MQ.MQ", "..", "x" * 9000):
        assert code_of(site.connect().get("/me", headers={"authorization": f"Bearer {token}"})) == NOBODY


def test_owner_gets_an_address_for_another_browser(site):
    ticket = site.http.post("/tickets").json()["address"].partition("#ticket=")[2]
    other = site.connect()
    other.post("/session", json={"ticket": ticket})
    assert other.get("/me").json()["owner"]


def test_probe_needs_neither_login_nor_a_known_host(team):
    assert team.http.get("/healthz", headers={"host": "10.1.2.3:8443"}).json() == {"ok": True}


def test_users_and_tokens_are_audited_without_their_secrets(team, tmp_path):
    accounts = team.server.logins.users
    accounts.add(User("alice"), PASSWORD)
    alice = team.log_in("alice")
    (first, _), (second, program) = create_token(team, alice), create_token(team, alice)
    alice.delete(f"/tokens/{first['id']}")
    program.delete("/session")
    accounts.set_groups("alice", ["ops"])
    accounts.set_password("alice", PASSWORD)
    accounts.remove("alice")
    logged = list(entries(tmp_path / "audit"))
    tokens = [(verb, each["id"], "sloth:alice") for verb in ("create", "delete") for each in (first, second)]
    created, *later = [(verb, "alice", person()) for verb in ("create", "patch", "patch", "delete")]
    assert [(each["verb"], each["name"], each["by"]) for each in logged] == [created, *tokens, *later]
    assert all(each["result"]["ok"] for each in logged)
    assert not any(secret in str(logged) for secret in (PASSWORD, "argon2", first["token"]))


def test_oldest_browser_of_a_user_gives_way(team, monkeypatch):
    monkeypatch.setattr(user_session_database, "MAX_BROWSER_SESSIONS", 2)
    browsers = [team.log_in(name) for name in ("bob", "alice", "alice", "alice")]
    assert [each.get("/me").status_code for each in browsers] == [200, 401, 200, 200]
