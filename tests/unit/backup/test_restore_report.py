"""A restore is no success while a PVC that keeps its disk does not mount."""

from types import SimpleNamespace

import pytest

from sloth.model.local_volume_types import stand_in_for
from sloth.model.volume_data_location import VolumeView
from sloth.operations.backup.restore_volumes import RestoreVolumes, VolumeReport

COVERS = ("sloth/operations/backup/restore_volumes.py",)


@pytest.mark.parametrize("is_mounted", [True, False])
def test_only_a_pvc_that_does_not_mount_is_an_error(is_mounted):
    view = VolumeView(volume=stand_in_for("shop/files"), state="unknown", evidence="the disk was not found")
    check = SimpleNamespace(mounted=["shop/files"] * is_mounted, doubtful=[view] * (not is_mounted), emptied=[], lost=[])
    report = RestoreVolumes(None, None, None, 0)._add_mounted_claims(VolumeReport([], [], [], ""), check)
    expected = [] if is_mounted else [("volumes/not-mounted", "the disk was not found")]
    assert [(error.code, error.detail) for error in report.errors] == expected
    assert report.hint == ("" if is_mounted else "sloth explain volumes/not-mounted")
