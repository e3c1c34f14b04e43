"""Two computers at different addresses take turns with `auto` in `spec.access`."""

import base64
import gzip
import json
import shutil

import pytest

from sloth.runtime.pulumi import read_pulumi_state
from sloth.runtime.state_sync.replica_format import unpack_replica
from tests.clouds.nodes.shop import HERE
from tests.clouds.runs.bed import NAME

THERE = "203.0.113.9/32"
TOKEN = "colleagues-token-k2Jx81q"


@pytest.fixture
def colleague(small_shop):
    """The environment of a second computer, which has the same state."""
    small_shop.write(count=1, access={})
    small_shop.run("up --yes")
    home = shutil.copytree(small_shop.bed.folder / "data", small_shop.bed.folder / "colleague")
    return {"SLOTH_DATA_DIR": str(home), "TEST_ADDRESS": THERE, "HCLOUD_TOKEN": TOKEN}


def list_resources(home):
    stack = json.loads(read_pulumi_state(NAME, home, "")["hcloud.json"])
    return {resource["urn"]: resource.get("id") for resource in stack["checkpoint"]["latest"]["resources"]}


def test_up_admits_its_address_and_catches_up_before_it_applies_anything(small_shop, colleague):
    shop, folder = small_shop, small_shop.bed.folder
    shop.run("nodes replace work-1 --yes", **colleague)
    assert {"+work-2", "-work-2"} <= {change.split()[0] for change in shop.changes}
    assert list_resources(folder / "data") != list_resources(folder / "colleague")
    (file,) = folder.glob("disks/control-1-*/state-copy/state")
    packed = file.read_text().splitlines()[-1]
    copy = unpack_replica(packed, "control-1")
    assert copy.stacks
    assert TOKEN.encode() not in gzip.decompress(base64.b64decode(packed)) + b"".join(copy.stacks.values())

    shop.fake.calls.clear()
    assert "another computer may have" in " ".join(shop.run("status", code=None).text.split())
    assert (shop.bed.calls(), shop.sources["22"]) == ([], [THERE])

    assert "caught up" in shop.run("up --yes").text
    assert (set(shop.bed.calls()), shop.sources) == ({"firewall"}, {"22": HERE, "6443": HERE})
    assert list_resources(folder / "data") == list_resources(folder / "colleague")


def test_up_of_a_computer_that_is_not_behind_takes_its_place_back(small_shop):
    shop = small_shop
    shop.write(count=1, access={})
    shop.run("up --yes")
    (firewall,) = shop.fake.all("Firewall")
    shop.fake.update(firewall.token, firewall.id, json.loads(json.dumps(firewall.inputs).replace(HERE[0], THERE)))
    assert shop.sources["22"] == [THERE]
    text = shop.run("up --yes").text
    assert "making sure that the firewall allows" in text and "caught up" not in text
    assert (shop.sources["22"], shop.changes) == (HERE, [])


def test_with_listed_addresses_up_applies_the_firewall_and_tries_again_before_it_adds_a_node(small_shop):
    shop = small_shop
    shop.write(count=2, access={"ssh": [THERE], "api": [THERE]})
    shop.run("up --yes", TEST_ADDRESS=THERE)
    assert (shop.sources["22"], sorted(shop.workers)) == ([THERE], ["work-1", "work-2"])
