"""A restore is advised only where it brings something back."""

from dataclasses import replace

import pytest

from sloth.model.local_volume_types import VolumeCopy
from sloth.model.volume_data_location import BackupCopy, Disk, Sources, suggest_recovery_command

COVERS = ("sloth/model/volume_data_location.py",)

COPY = VolumeCopy(volume="pv", claim="shop/orders", node="work-1", path="/data/pv", file="", size=1, sha256="", taken=0)


@pytest.mark.parametrize(
    ("empty", "hint", "ending"),
    [
        ([True], "", "b0 has an empty copy"),
        ([True, True, False], "sloth volumes restore shop/orders --backup b2", "sloth volumes restore shop/orders --backup b2"),
        ([False, True], "sloth volumes restore shop/orders", "b0 contains its data"),
    ],
)
def test_an_empty_copy_is_no_advice_for_an_empty_folder(empty, hint, ending):
    backups = [BackupCopy(f"b{age}", replace(COPY, empty=is_empty)) for age, is_empty in enumerate(empty)]
    view = Sources(machines=[COPY.node], disks={COPY.node: Disk(empty=[COPY.path])}, backups=backups).view(COPY.as_volume())
    assert suggest_recovery_command([view]) == hint and view.details.endswith(ending)
