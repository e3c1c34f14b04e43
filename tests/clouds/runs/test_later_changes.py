"""What happens at a cloud in the life of a cluster, through whole commands."""

from __future__ import annotations

from sloth.artifacts.lock_file import read_lock
from tests.clouds.adapter.test_obstacles import add_database
from tests.clouds.fakes import hcloud
from tests.clouds.runs.test_ownership import SPEC

WORKER = "    - {name: work, role: worker, provider: hcloud, count: 1, size: cx23, location: fsn1}\n"


def test_a_withdrawn_image_gives_way_to_its_successor_and_replaces_no_server(shop, monkeypatch):
    def pins():
        return read_lock(shop.folder / "sloth.lock").images["hcloud"]

    shop.write(SPEC)
    shop.run("up")
    fake = shop.fakes["hcloud"]
    fake.faults.retired.add(fake.image)
    monkeypatch.setitem(hcloud.IMAGES, "777", ("debian-13", "x86"))
    monkeypatch.setitem(fake.catalogues, "image", fake.catalogues["image"] | {"777"})
    shop.write(SPEC + WORKER)
    assert f"{fake.image} is withdrawn" in shop.run("plan", code=None).text
    assert pins() == {"debian-13": fake.image}
    assert f"{fake.image} is withdrawn" in shop.run("up").text
    assert pins() == {"debian-13": "777"}
    assert {item.name: item["image"] for item in fake.all("Server")} == {"control-1": fake.image, "work-1": "777"}
    assert shop.calls("Update", "Delete") == []


def test_down_finds_the_network_at_a_cloud_that_has_no_pool_any_more(shop):
    shop.write(SPEC)
    shop.run("up")
    fake = shop.fakes["hcloud"]
    database = add_database(fake, inside=True)
    shop.run("down", "--yes")
    fake.forget([database])
    shop.write(SPEC.replace("hcloud", "aws").replace("cx23", "m7i.large").replace("fsn1", "eu-central-1a"))
    shop.run("up")
    assert "have left at hcloud" in shop.run("down", "--dry-run", HCLOUD_TOKEN="").text
    deleted = shop.run("down", "--yes", "-o", "json").answer["data"]["deleted"]
    assert any("-network (hcloud" in line for line in deleted)
    assert fake.items == {}
