"""`status` counts the copy of a claim that a restore would choose."""

from sloth.model.local_volume_types import CONTINUES, UNDONE
from tests.unit.backup import test_protection

COVERS = ("sloth/operations/backup/namespace/restore_pvcs.py",)

shop = test_protection.shop


def test_restored_claim_has_the_copy_that_a_restore_would_choose(shop):
    old, new = shop.store(9, volume="former"), shop.store(0, volume="former")
    assert shop.find_codes() == {"claim-missing"}, "only its name is the same"
    shop.annotations[CONTINUES] = "former"
    assert shop.find_codes() == set()
    shop.annotations[UNDONE] = f"{old}..{new}"
    assert shop.find_codes() == {"claim-stale"}
