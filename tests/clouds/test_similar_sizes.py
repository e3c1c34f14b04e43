"""A refused size names another at the clouds whose lists are too long to search, through their real SDKs."""

from types import SimpleNamespace

import pytest

from sloth import registry
from sloth.clouds.capacity_refusals import Choice, with_refused_choices
from sloth.clouds.choose_node_image import Images
from sloth.clouds.choose_size_location_image import catalogue_request
from sloth.clouds.match_pool_to_catalogue import ADVICE
from sloth.model.cloud_plugin_types import PriceList, Size
from sloth.model.saved_cluster_state import Record
from sloth.pulumi import node_placement
from tests.clouds.fakes import aws, gcp
from tests.clouds.graph import asked
from tests.clouds.test_architectures import spec_of


@pytest.mark.parametrize(
    ("name", "prices", "advised"),
    [
        ("aws", {}, "m6a.large (2 CPUs, 8 GiB, price unknown, in eu-central-1a)"),
        (
            "aws",
            {"m5.large": 1, "m6a.large": 80, "m6i.large": 70},
            "m6i.large (2 CPUs, 8 GiB, 70.00 USD a month in eu-central-1a)",
        ),
        ("gcp", {}, "n2-standard-2 (2 CPUs, 8 GiB, price unknown, in europe-west3-a)"),
        ("azure", {"Standard_D2as_v5": 75}, "Standard_D2as_v5 (2 CPUs, 75.00 USD a month in westeurope)"),
        ("azure", {}, ""),  # only its price list tells what a region has
    ],
)
def test_only_a_size_that_the_cloud_lists_there_is_advised(monkeypatch, name, prices, advised):
    def find_prices(wanted):
        sizes = {size: Size(name=size, usual_price=prices[size]) for size in wanted.sizes if size in prices}
        return PriceList(sizes=sizes, currency="USD")

    for size in ("m6a.large", "m6i.large"):
        monkeypatch.setitem(aws.TYPES, size, aws.TYPES["m7i.large"])
    monkeypatch.setitem(gcp.TYPES, "n2-standard-2", gcp.TYPES["e2-standard-2"])
    cloud = registry.provider(name)
    monkeypatch.setattr(node_placement, "query_cloud", lambda engine, question: asked(cloud, question))
    spec = spec_of(cloud, cloud.example["size"])
    placements = node_placement.place_nodes(
        ["p0-1"],
        {},
        {},
        images=Images(cloud, spec, {}),
        catalogue=asked(cloud, lambda: cloud.catalogue(spec, catalogue_request(cloud, spec))),
        record=with_refused_choices(
            Record(cluster="shop"), name, [Choice("p0", cloud.example["size"], cloud.example["location"])]
        ),
        engine=SimpleNamespace(cloud=name, find_prices=find_prices),
    )
    assert placements["p0-1"].get(ADVICE, "").partition(" to ")[2] == advised
