"""A restore below Longhorn's replicas."""

import time
from dataclasses import replace

import pytest

from sloth.operations.backup import check_longhorn_restore_risks as guard
from tests.longhorn import FUTURE, Longhorn

COVERS = ("sloth/operations/backup/check_longhorn_restore_risks.py",)

pytestmark = pytest.mark.needs("openssl")


def test_an_outdated_replica_stops_a_restore_unless_the_loss_is_allowed(world, shop, data, envelope):
    longhorn = Longhorn.on_fake(shop.storage.client, ["cp-1", "work-1"])
    longhorn.add_volume("db", ["cp-1", "work-1"])
    shop.clock = int(time.time())
    data("backup create")
    longhorn.change_replica("db-work-1", failedAt=FUTURE, lastFailedAt=FUTURE)
    world.state.save(replace(world.state.load(), addons={"longhorn": "v1.12.1"}))
    before = world.state.load()
    _, document = envelope("backup", "restore", "--yes")
    assert [error["code"] for error in document["errors"]] == ["backup/longhorn-replicas"]
    assert world.state.load() == before
    code, document = envelope("backup", "restore", "--allow-data-loss")
    assert code == 0 and "its outdated replica on work-1" in str(document["warnings"])


def test_replicas_that_cannot_be_listed_stop_it_too(world, shop, data, envelope, monkeypatch):
    data("backup create")
    world.state.save(replace(world.state.load(), addons={"longhorn": "v1.12.1"}))
    monkeypatch.setattr(guard, "_fetch_replica_risks", lambda *_: None)
    _, document = envelope("backup", "restore", "--yes")
    assert [error["code"] for error in document["errors"]] == ["backup/longhorn-replicas"]
    assert envelope("backup", "restore", "--allow-data-loss")[0] == 0
