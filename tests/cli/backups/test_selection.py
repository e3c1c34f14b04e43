"""Backups include every PVC that the spec does not exclude, or are partial."""

import re

import pytest

from tests.cli.backups.test_labelled_claims import add_claim

COVERS = (
    "sloth/phases/list_pvcs_for_backup.py",
    "sloth/backup/select_volumes.jq",
    "sloth/health/backups.py",
    "sloth/operations/backup/action_create.py",
)

pytestmark = pytest.mark.needs("openssl", "socat", "jq")


def add_block_device(shop, name):
    shop.storage.volume(name, {"volumeMode": "Block", "csi": {"driver": "disks"}})


def test_backup_has_every_claim_unless_it_is_left_out(shop, data):
    add_claim(shop, "uploads", "files")
    shop.claim("of-a-chart")

    def list_copied(flags=""):
        made = data(f"backup create {flags}")
        assert made["state"] == "whole"
        return sorted(copy["claim"] for copy in made["volumes"])

    assert list_copied() == list_copied("--volumes") == ["default/of-a-chart", "default/uploads"]
    assert list_copied("--no-volumes") == []
    shop.configure(volumes={"exclude": ["default/of-*"]})
    assert list_copied() == ["default/uploads"]


def test_claim_that_cannot_be_copied_makes_manual_and_scheduled_backups_partial(shop, sloth, data):
    shop.claim("of-a-chart")
    add_block_device(shop, "raw")
    made = data("backup create", 14)
    assert (made["state"], made["missing_volumes"], len(made["volumes"])) == ("partial", ["default/raw"], 1)
    shop.configure(schedule="0 3 * * *")
    data("backup schedule")
    shop.start_worker()
    assert "is stored, but partial" in shop.fire_timer().err
    newest = data("backup list", None)["backups"][0]
    assert newest["name"] != made["name"] and newest["volumes"] == ["default/of-a-chart"]
    assert newest["reasons"] == ["default/raw was not copied: it is a block device"]
    assert {"backup-not-whole", "backup-claim-uncopied"} <= {row["code"] for row in data("status", None)["findings"]}
    shop.configure(volumes={"exclude": ["default/raw"]})
    assert data("backup create")["state"] == "whole"


def test_partial_backup_stops_counting_when_the_last_volume_is_gone(shop, data):
    add_block_device(shop, "raw")
    data("backup create", 14)
    shop.storage.client.delete("pv", "pv-raw")
    assert data("backup create")["state"] == "whole"
    assert "backup-not-whole" not in str(data("status", None))


def test_backup_is_partial_if_the_volumes_cannot_be_listed(shop, world, data):
    world.host("cp-1").handlers.insert(0, (re.compile("toy kubectl get persistentvolumes .*"), lambda *_: "failed"))
    shop.add_program("toy", "exit 1")
    assert data("backup create", 14)["missing_volumes"] == ["*"]


def test_plan_names_the_claims_that_the_schedule_adds_or_cannot_copy(shop, sloth):
    shop.claim("uploads")
    shop.claim("of-a-chart")
    add_block_device(shop, "raw")
    shop.configure(schedule="0 3 * * *", volumes={"include": ["default/uploads"]})
    assert sloth("up", "--yes").exit_code == 0
    assert "will also include" not in sloth("plan").output
    shop.configure(schedule="0 3 * * *")
    said = " ".join(sloth("plan").output.split())
    assert "scheduled backups will also include default/of-a-chart (" in said and "default/uploads" not in said
    assert "backups will be partial, because they cannot include PVC default/raw" in said
