"""What must work before an addon counts as ready."""

import pytest

from sloth.addon_manager.run_readiness_probes import run_probe
from sloth.kube import ApiError, Client

WEBHOOK = 'failed calling webhook "a.b"'
ITEM = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "probe", "namespace": "default"}}


def test_an_object_that_the_server_accepts_is_not_kept(client):
    assert run_probe({"dryRun": ITEM}, client) == ""
    assert client.look_up([(client.resource("configmaps"), "default", "probe")]) == [None]


def test_an_object_that_exists_has_passed(client):
    client.create(ITEM)
    try:
        assert run_probe({"dryRun": ITEM}, client) == ""
    finally:
        client.delete("configmaps", "probe", "default")


def test_what_a_webhook_says_is_told(client, monkeypatch):
    def refused(*_words, **_settings):
        raise ApiError(
            "kube/server", "the API server failed", detail='failed calling webhook "a.b"', hint="sloth status", status=500
        )

    monkeypatch.setattr(Client, "create", refused)
    assert WEBHOOK in run_probe({"dryRun": ITEM}, client)


@pytest.mark.parametrize("address", ["kube-system/nothing:80/healthz", "nowhere/nothing:http/"])
def test_a_service_that_does_not_answer(client, address):
    assert run_probe({"get": address}, client)
