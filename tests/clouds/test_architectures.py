"""Arm machine types get the arm64 variant of the pool's image, through each cloud's real SDK."""

from dataclasses import replace

import pytest

from sloth import registry
from sloth.clouds.choose_size_location_image import catalogue_request, choose_placements
from sloth.model.spec import ClusterSpec, PoolSpec
from tests.clouds import fakes, specs
from tests.clouds.graph import asked, graph

ARM = {
    "hcloud": ("cax11", "310557660"),
    "aws": ("t4g.medium", "ami-0debian13arm"),
    "azure": ("Standard_D2ps_v5", "Debian:debian-13:13-arm64:0.20260101.2001"),
    "gcp": ("c4a-standard-2", "projects/ubuntu-os-cloud/global/images/ubuntu-2404-noble-arm64-v20260101"),
}
PINNED = {name: fakes.find(name).image for name in ARM}  # for amd64


def spec_of(cloud, *sizes, **options):
    pools = [
        PoolSpec(name=f"p{n}", role="worker", provider=cloud.name, count=1, options={"size": x}) for n, x in enumerate(sizes)
    ]
    return ClusterSpec(name="shop", providers={cloud.name: {**cloud.example, **options}}, pools=tuple(pools))


def placed(cloud, **options):
    spec = spec_of(cloud, cloud.example["size"], ARM[cloud.name][0], **options)
    pinned = {cloud.default_image: PINNED[cloud.name]}
    offer = asked(cloud, lambda: cloud.catalogue(spec, catalogue_request(cloud, spec, pinned)))
    return choose_placements(cloud, spec, offer, ["p0-1", "p1-1"], {}, pinned=pinned)


@pytest.mark.parametrize("name", ARM)
def test_each_pool_gets_the_image_of_its_architecture_also_with_an_earlier_lock(name):
    cloud = registry.provider(name)
    placements, problems = placed(cloud)
    assert problems == []
    assert [(each["image"], each["image_name"].partition("@")[0], each.get("architecture")) for each in placements.values()] == [
        (PINNED[name], cloud.default_image, None),
        (ARM[name][1], f"{cloud.default_image}+arm64", "arm64"),
    ]


@pytest.mark.parametrize("image", ["ubuntu-24.04", "310554929"])
def test_an_image_that_is_only_for_amd64_is_refused(image):
    _, problems = placed(registry.provider("hcloud"), image=image)
    assert [(each.code, each.where) for each in problems] == [("cloud/architecture", "spec.pools[p1].size")]


@pytest.mark.parametrize(
    ("name", "arm", "amd"),
    [
        ("hcloud", "cax11", "cx33 ccx13"),
        ("aws", "a1.large t4g.medium c7gn.large im4gn.large g5g.xlarge", "m7i.large g4dn.xlarge m7i-flex.large g5.xlarge"),
        ("azure", "Standard_D2ps_v5 Standard_B2pls_v2", "Standard_D2s_v5 Standard_NP10s"),
        ("gcp", "t2a-standard-2 c4a-standard-2", "e2-standard-2 t2d-standard-2"),
    ],
)
def test_names_of_sizes_tell_the_architecture_without_credentials(name, arm, amd):
    cloud = registry.provider(name)
    for sizes, architecture in ((arm, "arm64"), (amd, "amd64")):
        spec = spec_of(cloud, *sizes.split())
        assert {cloud.architecture(spec, pool) for pool in spec.pools} == {architecture}


def test_axion_machines_get_hyperdisk():
    cloud = registry.provider("gcp")
    plan = specs.plan(cloud, "single")
    made = repr(graph(cloud, replace(plan, servers=(replace(plan.servers[0], size="c4a-standard-2"),))))
    assert "hyperdisk-balanced" in made and "pd-balanced" not in made
