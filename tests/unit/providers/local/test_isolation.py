"""The option `isolated` refuses what needs a network. tests/e2e/long/test_drill.py tries it on containers."""

import json
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.config.load import load
from sloth.errors import ConfigError, MachinesError
from tests.unit.providers.local.conftest import part, spec

CONTROL = {"name": "cp", "role": "control-plane"}


@pytest.mark.parametrize(
    ("options", "more"),
    [
        ({}, {"pools": [{**CONTROL, "count": 3}]}),
        ({"ports": [{"hostPort": 8080, "nodePort": 30080}]}, {}),
        ({"isolated": False, "entryCertificate": "/entry.pem"}, {}),
        ({}, {"mesh": {"links": [{"cluster": "other"}]}}),
    ],
)
def test_what_needs_a_network_is_refused(tmp_path, options, more):
    given = {"providers": {"local": {"isolated": True, **options}}, "pools": [CONTROL], **more}
    path = tmp_path / "sloth.yaml"
    path.write_text(json.dumps({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "demo"}, "spec": given}))
    with pytest.raises(ConfigError) as caught:
        load([path])
    assert caught.value.code == "local/isolated-option"


@pytest.mark.parametrize(
    ("networks", "printed"), [("sloth-demo", "isolated"), ("", "isolated"), ("none", ""), ("none", "interface eth1 leads out")]
)
def test_node_is_refused_unless_docker_and_the_node_agree(monkeypatch, networks, printed):
    isolation, container = part("isolation"), part("labels").Container
    monkeypatch.setattr(isolation, "ensure", lambda *_: ["172.16.0.5"] * 9)
    monkeypatch.setattr(isolation, "read_config", lambda *_: "")
    node = container(id="a", state="running", node="cp-1", networks=networks)
    entry = container(id="b", state="running", balancer="entry")
    with pytest.raises(MachinesError) as caught:
        isolation.open_entry(SimpleNamespace(call=lambda *_, **__: printed), spec(), node, [node, entry])
    assert caught.value.code == "local/not-isolated"


def test_open_entry_is_replaced_by_one_that_demands_the_certificate(monkeypatch, tmp_path):
    isolation, container = part("isolation"), part("labels").Container
    monkeypatch.setattr(isolation, "ensure", lambda *_: ["172.16.0.5"] * 9)
    monkeypatch.setattr(isolation, "read_config", lambda *_: "bind :6443")
    node, entry = container(id="a", state="running", networks="none"), container(id="b", state="running", balancer="entry")
    guarded = replace(spec(), providers={"local": {"isolated": True, "entryCertificate": str(tmp_path / "entry.pem")}})
    sent = {}

    def call(verb, *_, stdin=b"", **__):
        sent[verb] = stdin
        return "isolated"

    with pytest.raises(ConfigError, match="cannot read"):
        isolation.open_entry(SimpleNamespace(call=call), guarded, node, [node])
    assert not sent
    (tmp_path / "entry.pem").write_text("the key")
    isolation.open_entry(SimpleNamespace(call=call), guarded, node, [node, entry])
    assert "rm" in sent and b"verify required" in sent["cp"] and b"the key" in sent["cp"]
