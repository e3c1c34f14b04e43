"""`up` makes an encrypted copy of a service's StorageClass the default, unless the user has chosen a default."""

import pytest

from sloth.contracts.managed_service_plugin_base import Managed
from sloth.managed.encrypt_default_storage_class import ENCRYPTED

DEFAULT = "storageclass.kubernetes.io/is-default-class"


@pytest.fixture
def add_class(client, monkeypatch):
    def add(name):
        metadata = {"name": name, "annotations": {DEFAULT: "true"}}
        client.create({"metadata": metadata, "provisioner": "disks.test", "allowVolumeExpansion": True}, kind="storageclasses")

    monkeypatch.setattr(Managed, "unencrypted_class", ("plain", {"encrypted": "true"}))
    yield add
    for item in client.list("storageclasses"):
        client.delete("storageclasses", item["metadata"]["name"])


def list_defaults(client):
    return [
        item["metadata"]["name"] for item in client.list("storageclasses") if item["metadata"]["annotations"][DEFAULT] == "true"
    ]


def test_new_volumes_are_encrypted_and_the_old_class_stays(shop, client, add_class):
    add_class("plain")
    shop.text("up --yes")
    copy = client.get("storageclasses", ENCRYPTED)
    assert (copy["provisioner"], copy["allowVolumeExpansion"], copy["parameters"]) == ("disks.test", True, {"encrypted": "true"})
    assert (list_defaults(client), "parameters" in client.get("storageclasses", "plain")) == ([ENCRYPTED], False)
    shop.text("plan --exit-code")


def test_the_users_default_stays(shop, client, add_class):
    add_class("plain")
    add_class("own")
    shop.text("up --yes")
    assert list_defaults(client) == ["own", "plain"]
