"""Price lists at their configured endpoints, and what sloth makes of them."""

import threading
from dataclasses import replace

import pytest

from sloth import registry
from sloth.clouds.bill_items_and_substitute_size import make_bill_item
from sloth.clouds.choose_size_location_image import choose_placements
from sloth.engine.outdated_plan import list_plan_differences
from sloth.model.cloud_plugin_types import PriceList, Size, Wanted
from sloth.model.cost_estimate import Bill, BillItem
from sloth.model.spec import ClusterSpec
from sloth.runtime import fetch_cloud_prices
from tests.clouds import fakes
from tests.clouds.fakes import rest
from tests.unit.clouds.toy import TOY, catalogue, pool, spec

COVERS = (
    "sloth/cluster/cost_estimate.py",
    "sloth/model/cost_estimate.py",
    "sloth/model/money.py",
    "sloth/runtime/fetch_cloud_prices.py",
)


@pytest.fixture(autouse=True)
def tokens(monkeypatch):
    for variable in ("HCLOUD_TOKEN", "DIGITALOCEAN_TOKEN"):
        monkeypatch.setenv(variable, "token-k2Jx81qPz")


def find(cloud, size="cx33", location="fsn1", **more):
    wanted = Wanted(sizes=(size,), locations=(location,), images=())
    return fetch_cloud_prices.find_prices(registry.provider(cloud), ClusterSpec(name="shop"), wanted, **more)


@pytest.mark.parametrize(
    ("cloud", "size", "location", "price"),
    [
        ("hcloud", "cx33", "fsn1", 8),
        ("digitalocean", "s-2vcpu-4gb", "fra1", 14),
        ("linode", "g6-standard-2", "nl-ams", 14),
        ("linode", "g6-standard-2", "de-fra-2", 12),
        ("vultr", "vc2-2c-4gb", "fra", 15),
    ],
)
def test_a_sold_out_size_has_its_price_and_the_list_is_read_once(cloud, size, location, price):
    fake = fakes.find(cloud)()
    fake.faults.full = {size}
    with rest.serve(fake):
        assert find(cloud, size, location).find(size, location) == price
    assert find(cloud, size, location).find(size, location) == price


def test_googles_list_gets_the_engines_token(monkeypatch):
    def download(url, headers):
        assert headers == {"Authorization": "Bearer of-the-engine"}
        rate = {"pricingExpression": {"tieredRates": [{"unitPrice": {"nanos": 10_000_000}}]}}
        sku = {"serviceRegions": ["europe-west3"], "pricingInfo": [rate]}
        return {"skus": [{**sku, "description": f"E2 Instance {part} running in Frankfurt"} for part in ("Core", "Ram")]}

    monkeypatch.setattr(fetch_cloud_prices, "_download_json", download)
    machine = ("e2-standard-2", "europe-west3-a")
    assert find("gcp", *machine, log_in=lambda: "of-the-engine").quote(*machine) == {"price": 73, "currency": "USD"}


@pytest.mark.parametrize("cloud", ["hcloud", "digitalocean", "linode", "vultr", "aws", "azure"])
@pytest.mark.parametrize("answer", [None, [], "<html>"])
def test_an_odd_answer_is_an_unknown_price(monkeypatch, cloud, answer):
    monkeypatch.setattr(fetch_cloud_prices, "_download_json", lambda *_: answer)
    prices = find(cloud)
    assert "unexpected response" in prices.failure and prices.quote("cx33", "fsn1") == {}


def test_a_silent_list_is_waited_for_once(monkeypatch):
    end = threading.Event()
    monkeypatch.setattr(fetch_cloud_prices, "_download_json", lambda *_: end.wait())
    monkeypatch.setattr(type(registry.provider("azure")), "price_wait", 0.01)
    first = find("azure")
    end.set()
    assert "no response" in first.failure and find("azure", "another") == first


@pytest.mark.parametrize(
    ("variable", "value", "reason"),
    [("HCLOUD_ENDPOINT", "http://api.example", "not https"), ("PULUMI_DEBUG_PROVIDERS", "hcloud:1", "attached plugin")],
)
def test_the_token_goes_to_no_doubtful_address(monkeypatch, variable, value, reason):
    asked = []
    monkeypatch.setattr(fetch_cloud_prices, "_download_json", lambda url, headers: asked.append(url))
    monkeypatch.setenv(variable, value)
    assert reason in find("hcloud").failure and not asked


@pytest.mark.parametrize("price", [0, -1, float("nan"), float("inf")])
def test_what_is_no_amount_is_unknown(price):
    assert PriceList(sizes={"small": Size(name="small", usual_price=price)}).quote("small", "north") == {}


@pytest.mark.parametrize(("size", "advised"), [("gone", "fits (4 CPUs, 8 GiB, 9.00 EUR"), ("retired", "weak (2 CPUs")])
def test_the_cheapest_sufficient_size_of_the_architecture_is_advised(size, advised):
    fits = Size(name="fits", cpus=4, memory=8192, usual_price=9)
    sizes = [
        fits,
        replace(fits, name="gone", locations=frozenset({"none"})),
        replace(fits, name="dear", usual_price=10),
        replace(fits, name="arm", architecture="arm64", usual_price=1),
        replace(fits, name="far", locations=frozenset({"south"}), usual_price=1),
        replace(fits, name="tiny", memory=512, usual_price=1),
        replace(fits, name="weak", cpus=2, usual_price=2),
    ]
    offer = replace(catalogue(), sizes={each.name: each for each in sizes})
    _, (problem,) = choose_placements(TOY, spec(pool("work"), size=size, location="north"), offer, ["work-1"], {})
    assert advised in problem.hint


def test_a_spot_machine_does_not_get_the_list_price():
    placements, _ = choose_placements(
        TOY, spec(pool("work", spot=True), size="small", location="north"), catalogue(), ["work-1"], {}
    )
    assert "price" not in placements["work-1"]


def test_a_total_says_what_it_lacks():
    unknown = BillItem(name="work", provider="toy", count=2)
    known = replace(unknown, price=4.5, currency="EUR")
    text = str(Bill(before=[unknown], after=[known, replace(unknown, spot=True)]))
    assert text == "Machines alone: 9.00 EUR a month + 2 machines of unknown spot price (now price unknown)."


@pytest.mark.parametrize(
    ("placement", "price"),
    [({"size": "small", "price": 5, "first_price": 4}, 3), ({"size": "big", "price": 20}, 20), ({"size": "big"}, None), ({}, 3)],
)
def test_a_pools_price_is_that_of_its_first_size(placement, price):
    priced = spec(replace(pool("work"), price="3 EUR"), size=["small", "big"])
    assert make_bill_item(priced, "toy", "work-1", {"pool": "work", **placement}).price == price


@pytest.mark.parametrize("price", [{}, {"price": 28.0, "currency": "USD"}])
@pytest.mark.parametrize(("size", "is_outdated"), [("s-2vcpu-4gb", False), ("s-4vcpu-8gb", True)])
def test_another_machine_outdates_a_plan_and_another_price_does_not(price, size, is_outdated):
    def plan(**fields):
        row = {"node": "w-1", "name": "w-1", "action": "create", "kind": "server", "provider": "digitalocean", "cause": []}
        return {"machines": [{**row, **fields}], "steps": [], "leases": [], "volumes": []}

    saved = plan(detail="s-2vcpu-4gb in fra1, debian-13", price=24.0, currency="USD")
    assert bool(list_plan_differences(saved, plan(detail=f"{size} in fra1, debian-13", **price))) == is_outdated
