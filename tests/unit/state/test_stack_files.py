"""An import keeps the newer state of a stack, however the engine has compressed it."""

import gzip
import json

import pytest

from sloth.pulumi.copy_stack_state import read_stacks, write_stacks
from sloth.pulumi.remove_stale_locks import DirectoryStorage

COVERS = ("sloth/pulumi/copy_stack_state.py",)


def stack(name, year):
    plain = json.dumps({"checkpoint": {"latest": {"manifest": {"time": f"{year}-01-01T00:00:00.123456789Z"}}}}).encode()
    return {name: gzip.compress(plain) if name.endswith(".gz") else plain}


@pytest.mark.parametrize("old_name", ["a.json", "a.json.gz"])
@pytest.mark.parametrize("new_name", ["a.json", "a.json.gz"])
def test_only_the_newer_state_stays(old_name, new_name, tmp_path):
    old, new = stack(old_name, 2025), stack(new_name, 2026)
    for stacks in (old, new, old):
        write_stacks(DirectoryStorage(tmp_path), "shop", stacks)
    assert read_stacks(DirectoryStorage(tmp_path), "shop") == new


def test_state_whose_time_cannot_be_read_is_copied_and_never_replaced(tmp_path):
    packed = {"a.json.zst": b"\x28\xb5\x2f\xfd"}
    for stacks in (packed, stack("a.json", 2026)):
        write_stacks(DirectoryStorage(tmp_path), "shop", stacks)
    assert read_stacks(DirectoryStorage(tmp_path), "shop") == packed
