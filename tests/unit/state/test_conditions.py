"""Buckets that ignore or refuse conditional writes."""

import pytest

from sloth.backup.check_bucket_delete_protection import EXPLAIN, enable_versioning, list_upload_key_risks
from sloth.backup.storage import open_location
from sloth.errors import StateError, UsageError
from sloth.model.spec import BackupSpec
from sloth.object_store.compare_and_swap_store import connect
from sloth.object_store.parse_state_url import parse_url
from sloth.state.bucket_lock import ObjectLock
from tests.unit.state.aws_server import BUCKET

COVERS = ("sloth/backup/check_bucket_delete_protection.py",)


@pytest.fixture
def url(aws):
    return f"s3://{BUCKET}/team?endpoint={aws.url}"


def lock_once(url):
    lock = ObjectLock(connect(parse_url(url)), "shop", "shop")
    lock.take("up")
    lock.give_back()


@pytest.mark.parametrize(("trait", "warnings"), [("has_conditions", 0), ("ceph", 0), ("ignores_conditions", 1)])
def test_a_bucket_is_asked_once_and_stays_usable(aws, url, caplog, trait, warnings):
    setattr(aws, trait, True)
    lock_once(url)
    lock_once(url)
    assert caplog.text.count("ignores conditional writes") == warnings
    assert list(aws.objects()) == ["team/shop/lock"]


@pytest.mark.parametrize(("trait", "value"), [("has_conditions", False), ("refuses_matches", True)])
def test_a_bucket_that_refuses_conditions_gets_no_state(aws, url, trait, value):
    setattr(aws, trait, value)
    with pytest.raises(StateError) as caught:
        lock_once(url)
    assert caught.value.code == "state/no-conditions"
    assert "versioning" not in caught.value.summary
    assert not aws.objects()


def test_versioning_is_named_as_the_cause_with_its_cure(aws, url):
    lock_once(url)
    enable_versioning(open_location(parse_url(url)), url.replace(BUCKET, "another"))
    aws.refuses_matches = True
    with pytest.raises(StateError, match="while versioning is on") as caught:
        lock_once(url)
    assert "Status=Suspended" in caught.value.detail


def test_versioning_is_neither_advised_nor_turned_on_beside_the_state(url):
    to = url.replace("team", "backups")
    place = open_location(parse_url(to))
    with pytest.raises(UsageError, match="also holds the state"):
        enable_versioning(place, url)
    assert not place.versioning.is_enabled()
    assert list_upload_key_risks(place, BackupSpec(to=to), url)[-1].endswith(f"no old versions: {EXPLAIN}")


def test_a_single_object_that_is_refused_is_named(aws, url):
    lock_once(url)
    aws.faults.append(lambda _, path: "no-match" if path.endswith("/lock") else None)
    with pytest.raises(StateError, match="refuses to write shop/lock"):
        lock_once(url)
