"""The password of Velero's repositories is private, survives the loss of the cluster, and stays while it is in use."""

import base64

import pytest

from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.installer import Installer
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.artifacts.mirror_layout import Variant
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.spec import AddonSpec, ClusterSpec
from tests.kube.addons.shop import refusal

COVERS = ("sloth/addon_manager/velero_password.py", "addons/velero")
SECRET = "velero-repo-credentials"


@pytest.fixture
def install(fake_client, monkeypatch):
    def run(secret_key, password="", *, state="state", lose_data=False):
        given = {"secretKey": secret_key, "password": password}
        for name, value in given.items():
            monkeypatch.setenv(f"VELERO_{name}", value)
        values = {"schedule": "", **{name: {"env": f"VELERO_{name}"} for name, value in given.items() if value}}
        spec = ClusterSpec(name="shop", addons=(AddonSpec(name="velero", values=values),))
        (addon,) = (each for each in chosen(spec, "v1.35.0") if each.name == "velero")
        images = [
            Variant(need=need, origin="upstream").artifact(sha256="", size=0) for need in addon.needs() if need.kind == "image"
        ]
        said = []
        wanted = addon.build_installation(Delivery(artifacts=tuple(images)), state, ExternalAddons(None))
        Installer(None, consent=Consent(confirm=print, lose_data=lose_data)).start([wanted], fake_client, said.append)
        said = [text for text in said if "cloud-credentials" not in text]
        return base64.b64decode(fake_client.get("secrets", SECRET, "velero")["data"]["repository-password"]).decode(), said

    return run


def add_repository(client):
    names = {"kind": "BackupRepository", "plural": "backuprepositories"}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}]
    spec = {"group": "velero.io", "scope": "Namespaced", "names": names, "versions": versions}
    client.create({"metadata": {"name": "backuprepositories.velero.io"}, "spec": spec}, kind="customresourcedefinitions")
    client.create({"apiVersion": "velero.io/v1", "kind": "BackupRepository", "metadata": {"name": "shop"}}, "velero")


def test_a_new_cluster_with_the_same_bucket_key_gets_the_same_password(install, fake_client):
    password, _ = install("bucket-key")
    labels = [item["metadata"]["labels"] for item in fake_client.list("secrets", "velero")]
    assert [each["velero.io/exclude-from-backup"] for each in labels] == ["true", "true"]
    assert install("another-key")[0] not in (password, "static-passw0rd")
    fake_client.delete("secrets", SECRET, "velero")
    assert install("bucket-key ", state="of a new cluster") == (password, [])


def test_a_password_in_use_outlives_a_new_bucket_key(install, fake_client):
    password, _ = install("bucket-key")
    add_repository(fake_client)
    kept, (warning,) = install("another-key")
    assert (kept, "values.password" in warning, password in warning) == (password, True, False)
    assert install("another-key", password) == (password, [])
    assert install("another-key", f"{password} ")[0].strip() == password
    assert "password of the existing backups" in refusal(install, "another-key", "mistyped")
    assert install("another-key", "replaced", lose_data=True)[0] == "replaced"


def test_the_password_that_velero_has_created_stays(install, fake_client):
    fake_client.create({"metadata": {"name": "velero"}}, kind="namespaces")
    secret = {"metadata": {"name": SECRET}, "data": {"repository-password": base64.b64encode(b"static-passw0rd").decode()}}
    fake_client.create(secret, "velero", kind="secrets")
    add_repository(fake_client)
    assert install("bucket-key") == ("static-passw0rd", [])
