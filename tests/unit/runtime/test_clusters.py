"""A server lists clusters and opens audited clients without the command line."""

import json

import pytest

from sloth.errors import UsageError
from sloth.kube.audit.reading import entries
from sloth.kube.connection import Impersonation
from sloth.model.common_command_options import Options
from sloth.runtime.list_and_connect_clusters import Fleet, Selection
from sloth.testing.kube import FakeKube
from tests.kube.world import kubeconfig

COVERS = ("sloth/runtime/list_and_connect_clusters.py",)


@pytest.fixture
def server(tmp_path, monkeypatch):
    with FakeKube() as made:
        (tmp_path / "kubeconfig").write_text(json.dumps(kubeconfig(made)))
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
        yield made


@pytest.fixture
def options(tmp_path):
    return Options(state_dir=tmp_path / "data")


def test_contexts_are_listed_until_a_cluster_is_stored(server, options):
    [context] = Fleet(options).list_names()
    assert Fleet(options).select(context) == Selection(context=context)
    Fleet(options).vault.put("office", server.connection)
    fleet = Fleet(options)
    assert fleet.list_names() == ["office"]
    assert fleet.select("office") == Selection(cluster="office")
    assert not fleet.is_managed(fleet.select("office"))


def test_changes_of_a_stored_cluster_are_audited(server, options):
    Fleet(options).vault.put("office", server.connection)
    fleet = Fleet(options)
    with fleet.open_client(fleet.select("office")) as client:
        client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "notes"}})
    assert ("office", "notes") in {(each.get("cluster"), each.get("name")) for each in entries(options.state_dir / "audit")}


def test_selection_sets_user_and_namespace(server, options):
    selection = Selection(acting_as=Impersonation("ada"), namespace="shop")
    connection = Fleet(options).resolve(selection)
    assert (connection.server, connection.acting_as.user, connection.namespace) == (server.url, "ada", "shop")


def test_unknown_cluster_does_not_fall_back_to_kubeconfig(server, options):
    with pytest.raises(UsageError, match="cluster shop not found"):
        Fleet(options).resolve(Selection(cluster="shop"))
