"""Hetzner's own client judges the requests with which sloth keeps an address, and the fake API's answers."""

from __future__ import annotations

import json
import os
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from sloth import registry
from sloth.model.cloud_plugin_types import PublicAddress
from sloth.pulumi.cloud_api_client import PluginApi
from tests.clouds import strict
from tests.clouds.fakes import hcloud_addresses, rest

LABELS = {"sloth.dev/cluster": "shop", "sloth.dev/id": "kept-0123456789abcdef"}
RULES = registry.provider("hcloud").address_rules()


class Reader(PluginApi):
    def get_json(self, url, headers):
        return json.loads(self.send("GET", url, headers).body)


@pytest.fixture(scope="session")
def program(tmp_path_factory):
    path = tmp_path_factory.mktemp("go") / "hcloud_go"
    source = Path(__file__).with_name("hcloud_go")
    subprocess.run(["go", "build", "-o", path, "."], cwd=source, env={**os.environ, "GOFLAGS": "-buildvcs=false"}, check=True)
    return path


@pytest.fixture
def fake(monkeypatch):
    monkeypatch.setenv("HCLOUD_TOKEN", "hcloud-token-k2Jx81q")
    made = strict.made("hcloud", strict.plan_of("hcloud", "single"))
    with rest.serve(made):
        yield made
    made.assert_strangers_unchanged()


@pytest.fixture
def address(fake):
    [ip] = hcloud_addresses.list_ips(fake)
    return PublicAddress(token=ip.token, id=ip.id, ip=ip["ipAddress"], is_attached=True)


@pytest.fixture
def go(program, fake):
    def call(*words, **options):
        done = subprocess.run([program, fake.url, *words], input=json.dumps(options), capture_output=True, text=True, check=False)
        if done.returncode:
            raise LookupError(done.stderr)
        return json.loads(done.stdout)

    return call


def test_sloth_sends_what_the_client_sends(fake, go, address):
    RULES.save(Reader(), address, "shop-work-1-address", LABELS)
    answer = go("update", address.id, Name="shop-work-1-address", Labels=LABELS, AutoDelete=False)
    ours, theirs = fake.api.requests
    assert ours == theirs
    assert (answer["IP"], answer["Labels"], answer["AutoDelete"]) == (address.ip, LABELS, False)
    assert (str(answer["AssigneeID"]), answer["Location"]["Name"]) == (fake.all("Server")[0].id, "fsn1")


def test_sloth_reads_the_price_that_the_client_reads(go):
    pricing = go("pricing")
    [prices] = [kind["Pricings"] for kind in pricing["PrimaryIPs"] if kind["Type"] == "ipv4"]
    [price] = [each["Monthly"]["Net"] for each in prices if each["Location"] == "hel1"]
    assert RULES.price(Reader(), "hel1") == (float(price), pricing["Currency"])


@pytest.mark.parametrize(("ident", "labels", "code"), [("7", LABELS, "not_found"), ("", {"sloth:id": "x"}, "invalid_input")])
def test_both_see_the_refusals(go, address, ident, labels, code):
    address = replace(address, id=ident or address.id)
    with pytest.raises(LookupError, match=rf"\({code}\)"):
        go("update", address.id, Labels=labels)
    with pytest.raises(LookupError, match=code):
        RULES.save(Reader(), address, "shop-work-1-address", labels)
