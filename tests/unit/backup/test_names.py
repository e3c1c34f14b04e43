"""Names sort by time, say whose they are, and half a backup is none."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sloth.backup.names import (
    ARCHIVE,
    MANIFEST,
    VERIFIED,
    build_backup_name,
    list_complete_backups,
    parse_backup_time,
    parse_cluster_name,
)

CLUSTERS = st.from_regex(r"[a-z0-9]([-a-z0-9]{0,38}[a-z0-9])?", fullmatch=True)


@given(CLUSTERS, st.integers(0, 4_000_000_000))
def test_a_name_tells_cluster_and_time(cluster, taken):
    name = build_backup_name(cluster, taken)
    assert (parse_cluster_name(name), parse_backup_time(name)) == (cluster, taken)


@given(st.lists(st.integers(0, 4_000_000_000), unique=True))
def test_sorted_by_name_is_sorted_by_time(times):
    names = sorted(build_backup_name("shop", at) for at in times)
    assert [parse_backup_time(name) for name in names] == sorted(times)


@pytest.mark.parametrize(
    "name", ["", "shop", "shop-2026", "SHOP-20261125T172030Z", "shop-20261125T172030Z.json", "../x-20261125T172030Z"]
)
def test_other_names_are_none(name):
    assert parse_cluster_name(name) == ""
    with pytest.raises(ValueError, match="not the name of a backup"):
        parse_backup_time(name)


def test_only_complete_ones_of_this_cluster_the_newest_first():
    one, two, half, other = (
        build_backup_name(cluster, at) for cluster, at in (("shop", 1), ("shop", 2), ("shop", 3), ("shop-b", 4))
    )
    files = [
        one + ARCHIVE,
        one + MANIFEST,
        two + ARCHIVE,
        two + MANIFEST,
        two + VERIFIED,
        half + ARCHIVE,
        other + ARCHIVE,
        other + MANIFEST,
    ]
    lost = build_backup_name("shop", 5)
    assert list_complete_backups([*files, lost + MANIFEST, "notes.json"], "shop") == [two, one]
