"""The list of clusters, their state, and stored connections."""

import socket
from dataclasses import replace

import pytest

from sloth.fleet import ClusterManager
from sloth.kube import Connection
from sloth.kube.audit.non_api_changes import append_entry, describe_change
from sloth.kube.audit.reading import entries
from sloth.kube.connection import ExecPlugin
from sloth.model.common_command_options import Options
from sloth.testing.kube import TOKEN
from tests.unit.fleet.world import add_node, save_record, write_kubeconfig
from tests.web.site import code_of, manage, serve

COVERS = ("sloth/kube/audit/non_api_changes.py",)

INVALID = 400, "fleet/invalid-connection"


@pytest.fixture
def machine(tmp_path, monkeypatch):
    """A server that looks for records, stored connections and contexts."""
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
    with serve(ClusterManager(Options(state_dir=tmp_path / "data"), sources=("record", "stored", "context"))) as running:
        yield running


def list_names(site):
    return [each["name"] for each in site.http.get("/clusters").json()["items"]]


def test_state_of_a_record_has_price_and_backup(machine, kube):
    places = {name: {"price": 4.55, "currency": "EUR"} for name in ("cp-1", "work-1")} | {"work-2": {"size": "cx33"}}
    facts = {"providers": {"hcloud": {"placements": places}}, "backup": {"last": {"name": "b", "taken": 86400}}}
    save_record(machine.server.clusters.options, "shop", kube.url, **facts)
    add_node(kube, "cp-1")
    state = machine.http.get("/clusters/shop").json()
    assert (state["healthy"], state["nodes"]) == (True, [{"name": "cp-1", "ready": True, "cordoned": False}])
    assert state["record"] == {"monthly_price": {"EUR": 9.1}, "unpriced": 1, "last_backup": "1970-01-02T00:00:00Z"}
    assert code_of(machine.http.delete("/clusters/shop")) == (400, "fleet/not-stored")


def test_silent_cluster_need_not_be_waited_for(site):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        site.server.clusters.register("silent", Connection(server=f"http://127.0.0.1:{silent.getsockname()[1]}"))
        assert site.http.get("/clusters/silent", params={"wait": 0}).json()["healthy"] is None
    state = site.http.get("/clusters/silent").json()
    assert state["healthy"] is False
    assert state["problem"]["hint"]


def test_broken_kubeconfig_is_reported_beside_the_list(machine, tmp_path):
    (tmp_path / "kubeconfig").write_text("contexts: [")
    assert [each["code"] for each in machine.http.get("/clusters").json()["problems"]] == ["kube/config-broken"]


@pytest.mark.parametrize("way", ["address", "kubeconfig"])
def test_connection_is_added_used_and_forgotten(machine, kube, way):
    pasted = "\ufeff" + write_kubeconfig({"any": kube.url}) + "\r\n"
    body = {"name": "lab.eu", **({"server": kube.url, "token": f"{TOKEN}\n"} if way == "address" else {"kubeconfig": pasted})}
    added = machine.http.post("/clusters", json=body)
    assert (added.status_code, list_names(machine)) == (201, ["lab.eu"])
    address = f"/clusters/{added.json()['id']}"
    assert machine.http.get(address).json()["healthy"]
    assert code_of(machine.http.post("/clusters", json=body)) == (400, "kube/cluster-taken")
    assert machine.http.delete(address).status_code == 204
    assert code_of(machine.http.get(address)) == (404, "fleet/not-found")
    logged = entries(machine.server.folder.parent / "audit")
    assert [(each["verb"], each["name"]) for each in logged] == [("create", "lab.eu"), ("delete", "lab.eu")]


def test_rejected_token_is_stored_only_without_the_check(machine, kube):
    body = {"name": "lab", "server": kube.url, "token": "not-the-right-token"}
    refused = machine.http.post("/clusters", json=body)
    assert (code_of(refused), list_names(machine)) == ((422, "web/connection-failed"), [])
    assert body["token"] not in refused.text
    assert machine.http.post("/clusters", json={**body, "check": False}).status_code == 201


def test_pasted_kubeconfig_runs_and_reads_nothing(machine, kube, tmp_path):
    (tmp_path / "token").write_text(TOKEN)
    plugin = {"apiVersion": "client.authentication.k8s.io/v1beta1", "command": "touch", "args": [str(tmp_path / "ran")]}
    for user in ({"exec": plugin}, {"tokenFile": str(tmp_path / "token")}, {"client-key": str(tmp_path / "token")}):
        body = {"name": "lab", "kubeconfig": write_kubeconfig({"any": kube.url}, user)}
        assert code_of(machine.http.post("/clusters", json=body)) == INVALID
    assert not (tmp_path / "ran").exists()
    assert not kube.requests


def test_malformed_connections_are_refused(machine, kube):
    fine = {"server": kube.url, "token": TOKEN}
    for fields, refusal in (
        ({**fine, "server": "ftp://127.0.0.1"}, INVALID),
        ({**fine, "server": "https://127.0.0.1:99999"}, INVALID),
        ({**fine, "token": "Bearer abc"}, INVALID),
        ({**fine, "ca": "no certificate"}, INVALID),
        ({"kubeconfig": "{}"}, INVALID),
        ({"kubeconfig": "contexts: [{name: a, context: {cluster: [b]}}]"}, INVALID),
        ({"kubeconfig": "[" * 100_000}, INVALID),
        ({**fine, "kubeconfig": "{}"}, (422, "web/invalid-request")),
        ({**fine, "name": "../lab"}, (422, "web/invalid-request")),
    ):
        assert code_of(machine.http.post("/clusters", json={"name": "lab", "check": False, **fields})) == refusal
    assert list_names(machine) == []


def test_server_without_a_store_says_so(site, kube):
    assert site.http.get("/clusters").json()["may_add"] is False
    assert code_of(site.http.post("/clusters", json={"name": "a", "server": kube.url, "token": TOKEN})) == (
        400,
        "fleet/not-stored",
    )
    assert code_of(site.http.delete("/clusters/test")) == (400, "fleet/not-stored")


def test_time_line_has_no_entries_of_a_namesake(kube, tmp_path):
    with serve(manage(tmp_path, test=replace(kube.connection, name="shop"))) as site:
        for name, server in (("own", kube.url), ("foreign", "https://other.example")):
            entry = {**describe_change("create", "", name, cluster="shop", server=server), "kind": "configmaps"}
            append_entry(tmp_path / "audit", {"event": "call", **entry})
        assert [each["subject"] for each in site.http.get("/clusters/test/timeline").json()["items"]] == ["own"]


def test_only_the_owner_learns_why_the_servers_credentials_fail(kube, tmp_path, caplog):
    plugin = ExecPlugin("sh", ("-c", "echo /home/owner/key >&2; exit 1"))
    for team in (None, True):
        with serve(manage(tmp_path, test=Connection(server=kube.url, plugin=plugin)), team=team) as site:
            answer = (site.log_in("alice") if team else site.http).get("/clusters/test/objects/pods")
        assert code_of(answer) == (502, "web/server-failed" if team else "kube/exec-plugin")
        assert "/home/owner/key" in (caplog.text if team else answer.text)
    assert "/home/owner" not in answer.text
