"""What a real API server records with sloth's own policy."""

import base64
import json

import pytest

from sloth.kube import ApiError, Client
from sloth.node_setup.file_templates import HOSTING
from tests.e2e.cluster import eventually
from tests.kube.real import RealKube
from tests.mirrored import find_newest
from tests.tools import missing

VALUE = base64.b64encode(b"the value of a Secret").decode()


@pytest.fixture
def client(tmp_path):
    if not (find_newest("kube-apiserver") and find_newest("etcd")):
        missing("the mirror has no kube-apiserver and etcd: sloth mirror create")
    (tmp_path / "policy.yaml").write_text(HOSTING.text("audit-policy.yaml"))
    server = RealKube(tmp_path, flags=(f"--audit-policy-file={tmp_path}/policy.yaml", f"--audit-log-path={tmp_path}/audit.log"))
    try:
        with Client(server.connection) as made:
            yield made
    finally:
        server.stop()


def test_refused_change_of_a_secret_is_recorded_without_its_value(client, tmp_path):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "data": {"password": VALUE}}
    with pytest.raises(ApiError):
        client.create({**secret, "stringData": {"port": 5432}}, "default")
    client.create(secret, "default")
    with pytest.raises(ApiError) as refusal:
        client.patch("secrets", "db", {"stringData": {"port": 5432}}, "default")
    assert "Invalid value: ***" in refusal.value.detail  # the server quotes the whole Secret there
    client.delete("secrets", "db", "default")

    def check():
        events = [json.loads(line) for line in (tmp_path / "audit.log").read_text().splitlines()]
        verbs = [each["verb"] for each in events if each.get("objectRef", {}).get("resource") == "secrets"]
        assert sorted(verbs) == ["create", "create", "delete", "patch"]

    eventually(check, timeout=20)
    assert VALUE not in (tmp_path / "audit.log").read_text()
