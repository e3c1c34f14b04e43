"""Which kept addresses a server takes, and which addresses `down` releases."""

from __future__ import annotations

from dataclasses import replace
from itertools import product
from types import SimpleNamespace

import pytest

from sloth import registry
from sloth.cluster.change.control_plane_move import _explain_kept_address
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.model.cloud_plugin_types import CloudPlan, Found, PublicAddress, ServerPlan
from sloth.model.cloud_resource_ownership import Deletion, Owners
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.spec import AccessSpec, AddonSpec, AutoscaleSpec, ClusterSpec, OpenPort, PoolSpec
from sloth.pulumi.gather_ownership_evidence import Inventory
from sloth.pulumi.persistent_public_ips import KeptAddresses

COVERS = ("sloth/pulumi/persistent_public_ips.py", "sloth/model/persistent_public_ip_tags.py")
IP, OTHER_IP = "203.0.113.5", "203.0.113.6"
OURS, EARLIER = "kept-1111", "kept-2222"


def make_address(owner=OURS, *, is_attached=False, protection=""):
    address = PublicAddress(token="ip", id="5", ip=IP, is_attached=is_attached, location="fsn1")
    names = {"id": "5", "name": "shop-work-1-address", "node": "work-1"}
    return Found(kind="address", **names, cluster_id=owner, address=address, protection=protection)


def make_server(ip, *, is_adoptable=False):
    place = {"private": "10.110.0.2", "network": "1", "running": True, "region": "fsn1"}
    machine = registry.provider("hcloud").machine("work-1", "1", address=ip, **place)
    address = PublicAddress(token="ip", id="5", ip=ip, is_attached=True, location="fsn1") if is_adoptable else None
    return Found(kind="server", id="1", name="shop-work-1", node="work-1", cluster_id="1111", machine=machine, address=address)


def survey(*found, keeps=True, cloud="hcloud", joined=False, autoscale=None, **fields):
    plugin = registry.provider(cloud)
    options = {} if keeps is None else {"keepAddresses": keeps}
    pool = PoolSpec(name="work", role="worker", provider=cloud, count=1, options=options, autoscale=autoscale)
    record = Record(cluster="shop", cluster_id="1111").with_placements(cloud, {"work-1": {}}).with_node("work-1", joined=joined)
    inventory = Inventory(cloud=plugin, survey=lambda: found, record=lambda: record, stacks=list)
    events = []
    engine = SimpleNamespace(emit=events.append, events=events, before_change=lambda: None)
    spec = ClusterSpec(name="shop", pools=(pool,), **fields)
    return KeptAddresses(cloud=plugin, spec=spec, engine=engine, stop=Stop(), inventory=inventory, record=lambda: record)


def make_plans(**changes):
    server = ServerPlan(name="work-1", pool="work", role="worker", size="", location="fsn1", image="", user_data=Secret("boot"))
    return {0: CloudPlan(cluster="shop", cluster_id="1111", network="", options={}, servers=(replace(server, **changes),))}


SITE = {"addons": (AddonSpec(name="traefik"),), "access": AccessSpec(ports=(OpenPort(port=443),))}


@pytest.mark.parametrize(
    ("changes", "kept"),
    [
        ({}, [1, 2, 3]),
        ({"cloud": "gcp"}, [1, 2, 3]),
        ({"cloud": "aws"}, [1]),
        ({"cloud": "vultr"}, []),
        ({"autoscale": AutoscaleSpec(min=2, max=5)}, [1, 2]),
        ({"keeps": False}, []),
        ({"keeps": True, "cloud": "aws", "addons": ()}, [1, 2, 3]),
        ({"addons": ()}, []),
        ({"addons": (AddonSpec(name="traefik", values={"loadBalancer": True}),)}, []),
        ({"access": AccessSpec()}, []),
    ],
)
def test_by_default_only_nodes_to_which_visitors_come_keep_their_addresses(changes, kept):
    addresses = survey(**{"keeps": None, **SITE, **changes})
    assert [number for number in (1, 2, 3) if addresses._should_keep_address(f"work-{number}")] == kept


@pytest.mark.parametrize(
    ("found", "joined", "rows"),
    [((), False, ["a new address for work-1"]), ((make_server(IP),), False, []), ((), True, [])],
    ids=["new", "running", "omitted-by-the-survey"],
)
def test_the_default_changes_no_running_address_at_aws(found, joined, rows):
    addresses = survey(*found, keeps=None, cloud="aws", joined=joined, **SITE)
    assert [row.detail for row in addresses.preview(make_plans(), [], ())] == rows


def test_down_releases_only_own_unprotected_addresses_that_nobody_else_uses():
    for owner, holder, protection, keeps in product((OURS, EARLIER), ("", "node", "other"), ("", "unprotect"), (False, True)):
        address = make_address(owner, is_attached=bool(holder), protection=protection)
        addresses = survey(address, make_server(IP if holder == "node" else OTHER_IP))
        addresses.inventory.deletion = Deletion(keeps_addresses=keeps)
        may_go = owner == OURS and holder != "other" and not protection and not keeps
        assert addresses.list_releasable() == [address] * may_go
        listed = addresses.add_descriptions(Owners())
        assert (len(listed.released_addresses), len(listed.kept_addresses)) == (may_go, not may_go)
        assert address not in addresses.inventory.owners().deletable


@pytest.mark.parametrize(
    ("owner", "keeps", "server", "takes"),
    [
        (EARLIER, True, {}, True),
        (EARLIER, False, {}, False),
        (OURS, False, {}, True),
        (OURS, False, {"location": "hel1"}, False),
        (OURS, True, {"public": False}, False),
    ],
)
def test_new_server_takes_the_address_of_its_name(owner, keeps, server, takes):
    [planned] = survey(make_address(owner), keeps=keeps).assign(make_plans(**server))[0].servers
    assert bool(planned.address) is takes


def test_address_that_somebody_else_has_given_a_server_is_not_adopted():
    addresses = survey(make_server(OTHER_IP))
    assert addresses.keep(make_plans()) is False
    assert "sloth does not manage it" in addresses.engine.events[0].title


@pytest.mark.parametrize("cloud", ["hcloud", "gcp", "aws"])
@pytest.mark.parametrize("keeps", [True, False])
def test_address_of_a_leaving_node_is_reserved_or_its_loss_is_announced(cloud, keeps, monkeypatch):
    written = []
    monkeypatch.setattr(
        "sloth.pulumi.persistent_public_ips.write_addresses", lambda cloud, engine, stop, writes: written.extend(writes)
    )
    addresses = survey(make_server(IP, is_adoptable=cloud != "aws"), keeps=keeps, cloud=cloud)
    assert len(addresses.add_descriptions(Owners()).unkept_addresses) == keeps
    addresses.keep(make_plans(user_data=Secret("")), ["work-1"])  # as in the autoscaler, no goal names the node
    addresses.report(["work-1"])
    assert [write.address.ip for write in written] == [IP] * (keeps and cloud != "aws")
    assert any(f"{IP} is lost" in event.title for event in addresses.engine.events) is (keeps and cloud == "aws")


@pytest.mark.parametrize(
    ("cloud", "is_applied", "ordinal", "second"),
    [("hcloud", False, 1, "work-2"), ("aws", True, 2, "work-1"), ("aws", False, 1, ""), ("hcloud", True, 3, "")],
)
def test_refused_move_offers_a_second_move_only_if_the_address_comes_back(cloud, is_applied, ordinal, second):
    server = SimpleNamespace(name=f"work-{ordinal}", pool="work", provider=cloud, ordinal=ordinal)
    detail = _explain_kept_address(server, {"spec": {"pools": [{"name": "work", "keepAddresses": is_applied}]}}).detail
    assert ("get the address back" in detail) is bool(second)
    assert not second or f"`sloth nodes replace {second} --add-first`" in detail


def test_run_waits_until_aws_lists_the_server_with_its_address():
    address = make_address(is_attached=True)
    assert survey(address, make_server(OTHER_IP), cloud="aws").is_moving("work-1")
    assert not survey(address, make_server(IP), cloud="aws").is_moving("work-1")
