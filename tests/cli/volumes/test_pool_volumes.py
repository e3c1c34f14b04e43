"""A claim on a pool's volume outlasts a machine that was deleted at the cloud."""

import shutil

import pytest

COVERS = ("sloth/phases/volumes/list_pool_disk_data.py", "sloth/cluster/lost_volumes.py", "sloth/model/lost_node_hints.py")


@pytest.fixture(autouse=True)
def vanished(world, storage):
    storage.local("orders", "work-2")
    (storage.folder / "orders/rows").write_text("1")
    volumes = [{"name": "data", "size": "20Gi", "mount": str(storage.folder)}]
    record = world.state.load()
    world.state.save(record.with_placements(record.leases[0].provider, {"work-2": {"volumes": volumes}}))
    world.machines.delete(["work-2"])


@pytest.mark.parametrize("command", ["nodes remove work-2", "up --replace work-2"])
def test_its_node_goes_only_with_the_flag(envelope, command):
    _, document = envelope(*command.split(), "--yes")
    assert [error["code"] for error in document["errors"]] == ["volumes/would-be-lost"]


@pytest.mark.parametrize("command", ["plan", "up", "recover --yes"])
def test_a_new_machine_loses_nothing(sloth, command):
    done = sloth(*command.split())
    assert done.exit_code == 0, done.output
    assert "default/orders" not in done.output


def test_it_is_not_listed_as_lost(sloth, envelope):
    _, document = envelope("volumes", "list")
    assert [(row["state"], row["lost"]) for row in document["data"]["volumes"]] == [("unknown", False)]
    text = sloth("volumes", "list").output
    assert "`sloth up`" in text
    assert "volumes reset" not in text + sloth("health").output


def test_it_is_reset_only_with_the_flag(envelope):
    _, document = envelope("volumes", "reset", "default/orders")
    assert [error["code"] for error in document["errors"]] == ["volumes/would-be-lost"]


def test_it_is_lost_if_the_new_machine_lacks_its_folder(storage, sloth):
    shutil.rmtree(storage.folder / "orders")
    assert "data is lost: PVC default/orders" in sloth("up").stdout
