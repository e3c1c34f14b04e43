"""Entries about tenants, followed in a small cluster."""

import pytest

from sloth.kube import Client

COVERS = ("sloth/operations/tenants",)


@pytest.fixture
def there(greeted, monkeypatch):
    monkeypatch.setattr("sloth.runtime.connect_kubernetes_client.connection", lambda options: greeted.server.connection)
    monkeypatch.setattr("sloth.runtime.list_and_connect_clusters.Fleet.resolve", lambda *_: greeted.server.connection)
    return greeted


def test_a_namespace_that_is_no_tenant(there):
    with Client(there.server.connection) as client:
        client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}})
    there.fails("sloth tenants create shop", "tenants/taken")
    there.follow("tenants/taken", NAME="shop")
    there.works("sloth tenants create shop --yes")


def test_a_tenant_and_a_template_that_are_not_there(there):
    there.fails("sloth tenants show shop", "tenants/unknown")
    there.follow("tenants/unknown")
    there.fails("sloth tenants storage fast", "tenants/template")
    there.follow("tenants/template")
