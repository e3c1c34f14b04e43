"""An addon's own custom resources may have finalizers, as Flux's do, which only its controller removes."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from sloth.addon_manager import removal
from sloth.addon_manager.desired_installation_types import Installation
from sloth.addon_manager.installer import compare_addons
from sloth.addon_manager.render_manifest_templates import with_addon_labels
from tests.kube.addons.test_bundled import definition

SOURCE = "example.com/v1/Source"
OBJECTS = [
    definition("example.com", "v1", "Source", namespaced=True),
    {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "controller", "namespace": "default"}},
    {"apiVersion": "example.com/v1", "kind": "Source", "metadata": {"name": "own", "namespace": "default"}},
]


@pytest.fixture
def client(fake_client):
    wanted = Installation(name="sync", objects=lambda _: [with_addon_labels(each, "sync") for each in OBJECTS])
    fake_client.manifests.apply(compare_addons([wanted], fake_client, print)["sync"].proposal)
    finalize(fake_client, ["example.com/clean"])
    return fake_client


def finalize(client, names):
    item = client.get(SOURCE, "own", "default")
    client.replace({**item, "metadata": {**item["metadata"], "finalizers": names}})


def has_controller(client):
    return "controller" in {each["metadata"]["name"] for each in client.list("serviceaccounts", "default")}


def test_the_controller_stays_until_it_has_removed_its_finalizer(client):
    said = []
    with ThreadPoolExecutor() as pool:
        removing = pool.submit(removal.remove, "sync", [], client, said.append)
        client.wait(SOURCE, "own", "default", until=lambda item: "deletionTimestamp" in item["metadata"])
        with pytest.raises(TimeoutError):
            removing.result(0.2)
        assert has_controller(client)
        finalize(client, [])
        removing.result()
    assert (has_controller(client), said) == (False, ["sync: Source default/own is deleted with all that it stores"])


def test_a_broken_controller_does_not_stop_the_removal(client, monkeypatch):
    monkeypatch.setattr(removal, "_FINALIZED", 0.1)
    said = []
    removal.remove("sync", [], client, said.append)
    assert not has_controller(client)
    assert said[1].startswith("Source own stays until its finalizers are removed")
