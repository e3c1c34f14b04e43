"""What holds for every request."""

import httpx2
import pytest
from wsproto.extensions import PerMessageDeflate

from sloth.web import route_dependencies
from sloth.web.failures import MAX_BODY_BYTES
from sloth.web.security_middleware import LARGEST_ANONYMOUS_BODY
from tests.web.site import code_of, manage, serve
from tests.web.tab import Closed, Refused, Tab


def test_nobody_gets_no_data(site):
    with httpx2.Client(base_url=site.http.base_url, trust_env=False) as nobody:
        assert code_of(nobody.get("/clusters")) == (401, "web/not-logged-in")
        with pytest.raises(Refused, match="401"):
            Tab(nobody)


def test_ticket_works_once(site):
    ticket = {"ticket": site.server.logins.issue_ticket()}
    assert [site.http.post("/session", json=ticket).status_code for _ in range(2)] == [204, 401]


def test_foreign_host_is_refused(site):
    assert code_of(site.http.get("/clusters", headers={"host": "rebound.example"})) == (403, "web/foreign-host")


@pytest.mark.parametrize("origin", ["http://other.example", "null", "http://127.0.0.1:1"])
def test_foreign_origin_is_refused(site, origin):
    assert code_of(site.http.get("/clusters", headers={"origin": origin})) == (403, "web/foreign-origin")
    with pytest.raises(Refused, match="403"):
        Tab(site.http, headers=[("origin", origin)])


@pytest.mark.parametrize("chunked", [False, True])
def test_large_body_is_refused(site, chunked):
    body = b" " * (MAX_BODY_BYTES + 1)
    response = site.http.post("/session", content=iter([body]) if chunked else body, headers={"content-type": "application/json"})
    assert code_of(response) == (413, "web/too-large")


def test_invalid_request_does_not_repeat_its_values(site):
    response = site.http.post("/session", json={"ticket": ["hunter2-hunter2"]})
    assert code_of(response) == (422, "web/invalid-request") and "hunter2" not in response.text


@pytest.mark.parametrize(
    ("fields", "summary"),
    [
        ({"name": "a", "workers": 100}, "`workers` must be at most 99"),
        ({"name": "a", "workers": 1.5}, "`workers` must be a whole number"),
        ({"name": "a", "control": 2}, "`control` must be 1, 3 or 5"),
        ({"name": "a", "addons": ["a b"]}, "`addons` is not valid"),
        ({"name": "a" * 64}, "`name` is too long: the maximum length is 63"),
        ({}, "`name` is missing"),
        ([], "the request is not valid"),
    ],
)
def test_invalid_value_is_explained_in_words(site, fields, summary):
    (error,) = site.http.post("/specs/draft", json=fields).json()["errors"]
    assert (error["summary"], error["detail"]) == (summary, "")


@pytest.mark.parametrize("text", ["metadata:\n\tname: a", "a: b\n%"])
def test_typed_spec_gets_no_command_for_a_file(site, text):
    (error,) = site.http.post("/specs/validate", json={"text": text}).json()["errors"]
    assert error["where"].startswith("sloth.yaml:2:") and "sloth" not in error["hint"]


def test_requests_are_rate_limited(tmp_path):
    with serve(manage(tmp_path), request_rate="2/hour") as site:
        responses = [site.http.get("/clusters") for _ in range(3)]
    assert [each.status_code for each in responses] == [200, 200, 429]
    assert int(responses[2].headers["retry-after"]) > 0


def test_list_continues_after_its_limit(kube, tmp_path):
    with serve(manage(tmp_path, a=kube.connection, b=kube.connection)) as site:
        first = site.http.get("/clusters", params={"limit": 1}).json()
        rest = site.http.get("/clusters", params={"continue": first["continue"]}).json()
    assert [each["name"] for each in first["items"] + rest["items"]] == ["a", "b"] and rest["continue"] == ""


@pytest.mark.parametrize("path", ["/session", "/specs/draft"])
def test_large_body_of_nobody_is_not_parsed(site, path):
    invalid = {"content": b"[" + b" " * LARGEST_ANONYMOUS_BODY, "headers": {"content-type": "application/json"}}
    assert code_of(site.connect().post(path, **invalid)) == (401, "web/not-logged-in")
    assert code_of(site.http.post(path, **invalid)) == (422, "web/invalid-request")


def test_sockets_are_limited_for_each_user(tmp_path, monkeypatch):
    monkeypatch.setattr(route_dependencies, "MAX_SOCKETS", 1)
    with serve(manage(tmp_path), team=True) as site:
        alice = site.log_in("alice")
        with Tab(alice) as tab, Tab(site.log_in("bob")):
            with pytest.raises(Refused, match="429"):
                Tab(alice)
            assert alice.get("/me").is_success
            tab.send("not valid")
            with pytest.raises(Closed):
                tab.receive()
        alice.get("/me")
        with Tab(alice):
            pass


def test_socket_takes_no_large_or_compressed_message(site):
    with Tab(site.http, extensions=[deflate := PerMessageDeflate()]) as tab:
        assert not deflate.enabled()
        tab.send(b" " * ((1 << 20) + 1))
        with pytest.raises(Closed, match="1009"):
            tab.receive()
