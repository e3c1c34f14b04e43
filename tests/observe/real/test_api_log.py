"""`sloth audit show --api` on the files that a real API server writes, rotates and packs."""

import json
import shutil
import socket
from contextlib import closing
from dataclasses import replace

import pytest

from sloth.fleet.acting_user import Actor
from sloth.kube import ApiError, Client
from sloth.kube.audit.reading import entries
from sloth.kube.connection import Impersonation
from sloth.model.common_command_options import Options
from sloth.model.secret import Secret
from sloth.runtime.kube_transport_for_phases import KubeTransport
from tests.e2e.cluster import eventually
from tests.observe.nodes import keep_logs


@pytest.fixture
def show(cluster, server, envelope, monkeypatch):
    """`show(COUNT, OPTIONS…)`: the events, once there are so many. The server logs a request after it has answered."""
    keep_logs(monkeypatch, {"cp-1": server.log})

    def run(count, *words):
        found = []

        def read():
            found[:] = envelope("audit", "show", "--api", *words)[1]["data"]["events"]
            assert len(found) == count, found

        eventually(read, timeout=20)
        return found

    return run


def config_map(name, **data):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data}


def test_login_and_its_requests_are_found_in_rotated_files(show, server, admin, envelope, tmp_path):
    made = envelope("kubeconfig", "--user", "R&D <eve>")[1]["data"]
    (tmp_path / "login").write_text(made["kubeconfig"])
    server.kubectl(tmp_path / "login", "get", "--raw", "/api/v1/namespaces/default/secrets/db")
    for number in range(8):
        admin.create(config_map(f"large-{number}", text="a-value-" * 25_000))

    def packed():
        assert len(list(server.log.parent.glob("*.gz"))) >= 2

    eventually(packed)
    [refused] = show(1, "--user", "R&D <eve>", "--since", "1d", "--kind", "secrets", "--failed")
    assert (refused["verb"], refused["name"], refused["code"], refused["credential"]) == ("get", "db", 403, made["credential"])
    request = envelope("audit", "show", "--user", "R&D <eve>")[1]["data"]["calls"][0]["login"]["request"]
    kind = "certificatesigningrequests.certificates.k8s.io"
    history = envelope("audit", "show", "--api", "--kind", kind, "--name", request)[1]["data"]["events"]
    assert [(each["verb"], each["subresource"]) for each in history if each["verb"] != "get"][:2] == [
        ("create", ""),
        ("patch", "approval"),
    ]
    large = show(3, "--kind", "configmaps", "-n", "default", "--last", "3")
    assert [each["name"] for each in large] == ["large-5", "large-6", "large-7"]
    assert "a-value-" not in json.dumps(large)


def test_impersonation_is_shown_and_names_stay_text(show, server, admin, sloth):
    with Client(replace(server.connection, acting_as=Impersonation("fay", ("shop",)))) as client, pytest.raises(ApiError):
        client.get("secrets", "a\x1b[2J\nb", "default")
    admin.create(config_map("decoy", text='"user":{"username":"fay"', user="fay"))
    [event] = show(1, "--user", "fay", "--kind", "secrets")
    assert (event["user"], event["as"]["user"], event["name"]) == ("admin", "fay", "a\x1b[2J\nb")
    show(0, "--user", "fay", "--kind", "configmaps")
    _, row = sloth("audit", "show", "--api", "--user", "fay", "--kind", "secrets").stdout.splitlines()
    assert "admin as fay" in row
    assert "default/a␛[2J␊b" in row


def test_two_homes_with_one_credential_are_told_apart(show, cluster, envelope, tmp_path, monkeypatch):
    homes = {"ana": cluster.options.state_dir, "Zoë B": shutil.copytree(cluster.options.state_dir, tmp_path / "other-home")}
    for number, (user, home) in enumerate(homes.items()):
        monkeypatch.setenv("LOGNAME", user)
        assert envelope("tenants", "create", f"team-{number}", "--state-dir", str(home))[0] == 0
    for number, (user, home) in enumerate(homes.items()):
        author = f"{user}@{socket.gethostname()}"
        events = envelope("audit", "show", "--api", "--kind", "namespaces", "--name", f"team-{number}")[1]["data"]["events"]
        assert {event["author"] for event in events} == {author}
        calls = envelope("audit", "show", "--user", user, "--state-dir", str(home))[1]["data"]["calls"]
        assert calls[-1]["name"] == f"tenants create team-{number}" and {call["by"] for call in calls} == {author}
        assert "resourcequotas" in {call["kind"] for call in calls} and not any(call["dry_run"] for call in calls)


def test_member_of_the_web_ui_is_the_author_of_their_requests(show, server):
    with Client(Actor(name="李 (ops)").adapt(server.connection)) as client:
        client.create(config_map("from-member"))
    assert show(1, "--name", "from-member")[0]["author"] == "李 (ops)"


@pytest.mark.parametrize("is_writable", [True, False])
def test_writes_of_a_run_are_logged_and_need_no_log(server, tmp_path, is_writable):
    if not is_writable:
        (tmp_path / "audit").write_text("")
    transport = KubeTransport(logs_for=Options(state_dir=tmp_path))
    with closing(transport.open(Secret(server.kubeconfig()), ())) as session:
        session.client.create(config_map("only-tried"), dry_run=True)
        session.client.create(config_map(f"written-{int(is_writable)}"))
    if is_writable:
        assert [(call["name"], call["cluster"]) for call in entries(tmp_path / "audit")] == [("written-1", "demo")]
