"""`sloth kube proxy` passes requests on with the user's credentials, and refuses what kubectl refuses."""

import http.client
import json
import re
import threading
import time

import pytest

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.verbs.proxy import Filter, serve
from sloth.errors import UsageError
from sloth.model.common_command_options import Options
from tests.kube.test_contract import config


@pytest.fixture
def port(run, tmp_path, capsys):
    """A proxy with the default filter."""
    stop = threading.Event()
    thread = threading.Thread(target=serve, args=(KubeTarget(Options(state_dir=tmp_path)), 0, "127.0.0.1", Filter(), stop))
    thread.start()
    said = ""
    while not (found := re.search(r"Starting to serve on 127.0.0.1:(\d+)", said)):
        time.sleep(0.02)
        said += capsys.readouterr().out
    yield int(found[1])
    stop.set()
    thread.join()


def ask(port, method, path, body=None, **headers):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    connection.request(method, path, body, headers)
    answer = connection.getresponse()
    found = answer.status, answer.read()
    connection.close()
    return found


def test_requests_are_passed_on(port, client, space):
    path = f"/api/v1/namespaces/{space}/configmaps"
    status, body = ask(port, "POST", path, json.dumps(config("a", x="1")), **{"Content-Type": "application/json"})
    assert (status, json.loads(body)["data"]) == (201, {"x": "1"})
    assert client.get("cm", "a", space)["data"] == {"x": "1"}
    assert json.loads(ask(port, "GET", f"{path}?fieldSelector=metadata.name%3Da")[1])["items"][0]["metadata"]["name"] == "a"
    status, body = ask(port, "GET", f"{path}/none")
    assert (status, json.loads(body)["reason"]) == (404, "NotFound")
    assert ask(port, "DELETE", f"{path}/a")[0] == 200


def test_watches_come_as_they_happen(port, client, space):
    client.create(config("a"), space)
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    connection.request("GET", f"/api/v1/namespaces/{space}/configmaps?watch=true&fieldSelector=metadata.name%3Da")
    answer = connection.getresponse()
    assert json.loads(answer.readline())["object"]["metadata"]["name"] == "a"
    client.patch("cm", "a", {"data": {"n": "2"}}, space)
    assert json.loads(answer.readline())["object"]["data"] == {"n": "2"}
    connection.close()


@pytest.mark.parametrize(
    ("method", "path", "host"),
    [
        ("GET", "/api/v1/namespaces", "attacker.example"),
        ("POST", "/api/v1/namespaces/x/pods/y/exec?command=sh", "localhost"),
        ("GET", "/api/v1/namespaces/x/pods/y/%65xec", "localhost"),
        ("GET", "/api/v1/../v1/namespaces", "localhost"),
    ],
)
def test_what_the_filter_refuses(port, method, path, host):
    assert ask(port, method, path, Host=host) == (403, b"Forbidden\n")


def test_host_names_and_methods():
    assert Filter().accepts("GET", "localhost:8001", "/api")
    assert Filter().accepts("GET", "[::1]:8001", "/api")
    assert not Filter(not_methods="POST,PUT").accepts("PUT", "localhost", "/api")
    assert not Filter(paths="^/version$").accepts("GET", "localhost", "/api")


@pytest.mark.parametrize(
    ("words", "code"), [(("--address", "0.0.0.0"), "kube/bind-all"), (("--reject-paths", "("), "kube/target")]
)
def test_wrong_words(run, words, code):
    found, out, err = run("proxy", *words)
    assert (found, out) == (2, "") and code in err


def test_a_port_that_is_taken(run, port):
    code, _, err = run("proxy", "--port", str(port))
    assert code == 2 and "kube/port-taken" in err
    with pytest.raises(UsageError):
        Filter(hosts="[")
