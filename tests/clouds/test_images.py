"""Default images and the pins of sloth.lock, through each cloud's real SDK."""

import json
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from sloth.clouds.choose_size_location_image import catalogue_request, choose_placements
from sloth.config.load import load
from tests.clouds import fakes
from tests.clouds.graph import asked
from tests.clouds.plugins import CLOUDS

every_cloud = pytest.mark.parametrize("name", CLOUDS)


def place(name, *, retired=(), pinned=None, **options):
    """Return the placement of one new node, or its only problem."""
    cloud = CLOUDS[name]
    fake = fakes.find(name)()
    fake.faults.retired = set(retired)
    options |= {key: cloud.example[key] for key in ("size", "location")}
    pool = {"name": "work", "role": "control-plane", "provider": name, "count": 1}
    given = {"pools": [pool], "providers": {name: options}, "access": {"ssh": ["auto"], "api": ["auto"]}}
    with TemporaryDirectory() as folder:  # loading fills in defaults
        file = Path(folder, "sloth.yaml")
        file.write_text(
            json.dumps({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": given})
        )
        spec = load([file]).spec
    offer = asked(cloud, lambda: cloud.catalogue(spec, catalogue_request(cloud, spec, pinned)), fake)
    placements, problems = choose_placements(cloud, spec, offer, ["work-1"], {}, pinned=pinned)
    (result,) = [*placements.values(), *problems]
    return result


def second_choice(name):
    return place(name, image=CLOUDS[name].fallback_images[0])


@every_cloud
def test_the_default_is_the_first_image_on_offer(name):
    first = place(name)
    assert first["image_name"].startswith("ubuntu-24.04" if name == "gcp" else "debian-13")
    assert place(name, retired=[first["image"]]) == second_choice(name)


@every_cloud
def test_an_image_that_the_spec_names_has_no_fallback(name):
    assert place(name, retired=[place(name)["image"]], image=CLOUDS[name].default_image).code == "cloud/unknown-image"


@every_cloud
def test_a_cluster_grows_with_the_image_of_its_old_lock_until_that_is_retired(name):
    old = second_choice(name)
    pinned = {CLOUDS[name].fallback_images[0]: old["image"]}
    assert place(name, pinned=pinned) == old
    assert place(name, pinned=pinned, retired=[old["image"]]) == place(name)


@every_cloud
def test_a_pin_counts_while_its_id_exists_and_then_the_name_gives_the_image(name):
    newest = place(name)
    older = second_choice(name)["image"]
    given = {"pinned": {newest["image_name"]: older}, "image": CLOUDS[name].default_image}
    assert place(name, **given)["image"] == older
    assert place(name, **given, retired=[older]) == newest
    assert place(name, image=older, pinned={older: older}, retired=[older]) != newest


@pytest.mark.parametrize("key", ["debian-13", "debian-13@us-east-1"])
def test_the_pin_of_another_region_is_not_used(key):
    found = place("aws", pinned={key: "ami-0elsewhere"})
    assert (found["image_name"], found["image"]) == ("debian-13@eu-central-1", "ami-0debian13")
