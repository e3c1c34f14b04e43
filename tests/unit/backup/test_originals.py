"""Whatever a node writes, the genuine backups stay readable in a bucket with versions, and outlast unattended pruning."""

from dataclasses import replace
from unittest.mock import Mock

import boto3
import pytest

from sloth.backup.catalogue import catalogue, choose_backup, find_backup, open_backup_location, prepare_node_uploads
from sloth.backup.check_bucket_delete_protection import enable_versioning
from sloth.backup.names import ARCHIVE, MANIFEST, build_volume_filename
from sloth.backup.state_entries import with_installed_schedule
from sloth.errors import SlothError
from sloth.operations.backup.drill.read_only_location import ReadOnlyLocation
from tests.unit.backup import test_protection
from tests.unit.backup.test_protection import DAY
from tests.unit.state.aws_server import BUCKET

COVERS = ("sloth/operations/backup/drill/read_only_location.py", "sloth/object_store/versioning.py")

shop = test_protection.shop


@pytest.fixture
def address(aws):
    return f"s3://{BUCKET}/deep/shop?endpoint={aws.url}"


@pytest.fixture
def unversioned(shop, address):
    access, secret = {"env": "AWS_ACCESS_KEY_ID"}, {"env": "AWS_SECRET_ACCESS_KEY"}
    shop.backup = replace(shop.backup, to=address, node_access_key=access, node_secret_key=secret)
    shop.record = with_installed_schedule(shop.record, shop.backup.schedule, address)
    shop.place = open_backup_location(shop.options, shop.spec)
    shop.write = shop.place.write
    return shop


@pytest.fixture
def versioned(unversioned):
    enable_versioning(unversioned.place)
    return unversioned


def choose_newest(shop):
    return choose_backup(open_backup_location(shop.options, shop.spec), "shop", shop.record, "")


def read_files(shop, name):
    """Read a backup as a new run of a drill does."""
    place = ReadOnlyLocation(open_backup_location(shop.options, shop.spec))
    assert choose_backup(place, "shop", shop.record, name).name == name
    assert {row.state for row in catalogue(place, "shop", shop.record)} == {"whole"}
    return {file: b"".join(place.pieces(file)) for file in (name + MANIFEST, name + ARCHIVE, build_volume_filename(name, 1))}


@pytest.mark.parametrize("witness", ["this machine", "the inventory", "nobody", "a lying node"])
def test_overwritten_backup_is_read_as_it_was_and_reported_until_it_is_copied_back(versioned, witness):
    name = versioned.store(0, is_sent=False)
    originals = read_files(versioned, name)
    if witness == "the inventory":
        versioned.note()
    if witness != "this machine":
        versioned.change_machine()
    versioned.store(0, revision=2, is_sent=witness == "a lying node")
    versioned.write(name + ARCHIVE, b"short")
    versioned.write(build_volume_filename(name, 1), b"x" * 500)
    for _ in range(2):
        assert "replaced" in versioned.find_codes()
        assert read_files(versioned, name) == originals
    versioned.facts["backup.sent"] = ""
    for file, content in originals.items():
        versioned.write(file, content)
    assert versioned.find_codes() == {"only-here"}


def test_backup_from_before_versioning_is_protected_too(unversioned):
    name = unversioned.store(0)
    originals = read_files(unversioned, name)
    enable_versioning(unversioned.place)
    for file in originals:
        unversioned.write(file, b"")
    assert read_files(unversioned, name) == originals


def test_pin_counts_more_than_an_older_version(versioned):
    name = versioned.store(0, revision=2, is_sent=False)
    versioned.store(0)
    versioned.place.may_have_versions = False
    catalogue(versioned.place, "shop", versioned.record)
    assert choose_backup(open_backup_location(versioned.options, versioned.spec), "shop", versioned.record, name).revision == 1


def test_replaced_backup_stays_and_displaces_none(versioned):
    versioned.apply(last=1)
    names = [versioned.store(days) for days in (3, 2, 1, 0)]
    for name in (names[0], names[3]):
        versioned.write(name + ARCHIVE, b"noise")
    with pytest.raises(SlothError, match="was replaced"):
        versioned.prune()
    assert versioned.prune_by_hand().data["deleted"] == [names[1]]
    assert read_files(versioned, names[0])[names[0] + ARCHIVE] == bytes(500)


@pytest.mark.parametrize("is_inherited", [False, True])
def test_refused_list_of_versions_warns_and_its_pin_yields_to_the_original(versioned, aws, monkeypatch, is_inherited):
    versioned.options = replace(versioned.options, user=Mock())
    for days, revision in ((1, 1), (0, 1), (0, 2)):
        versioned.store(days, revision=revision)
    monkeypatch.setattr(aws, "versions_status", "403 Forbidden")
    assert choose_newest(versioned).revision == 2
    [warning] = versioned.options.user.warn.call_args_list
    assert "HTTP 403" in warning.args[0]
    if is_inherited:
        versioned.note()
        versioned.change_machine()
    aws.versions_status = ""
    assert [choose_newest(versioned).revision for _ in range(2)] == [1, 1]


def test_outage_of_the_versions_stops_the_run_and_pins_nothing(versioned, aws, monkeypatch):
    versioned.store(0)
    versioned.store(0, revision=2)
    monkeypatch.setattr(aws, "versions_status", "503 Slow Down")
    with pytest.raises(SlothError, match="HTTP 503"):
        choose_newest(versioned)
    aws.versions_status = ""
    assert choose_newest(versioned).revision == 1


def test_store_without_versions_is_read_without_a_warning(unversioned, aws, monkeypatch):
    unversioned.options = replace(unversioned.options, user=Mock())
    monkeypatch.setattr(aws, "versions_status", "501 Not Implemented")
    assert unversioned.store(0) == choose_newest(unversioned).name
    unversioned.options.user.warn.assert_not_called()


def test_open_bucket_is_announced_until_versioning_is_on(unversioned):
    def list_risks():
        return prepare_node_uploads(unversioned.options, unversioned.spec, unversioned.record, rehearse=False).list_risks()

    for _ in range(2):
        assert list_risks()[0].endswith(": sloth backup schedule --enable-versioning")
    enable_versioning(unversioned.place)
    assert list_risks() == []


def test_refusal_of_the_store_is_an_error_and_a_risk(unversioned, aws):
    aws.faults.append(lambda *_: "refused")
    with pytest.raises(SlothError, match="HTTP 403"):
        enable_versioning(unversioned.place)
    assert (
        "HTTP 403"
        in prepare_node_uploads(unversioned.options, unversioned.spec, unversioned.record, rehearse=True).list_risks()[0]
    )


def test_folder_has_no_versioning(shop):
    with pytest.raises(SlothError, match="no S3 bucket"):
        enable_versioning(shop.place)


@pytest.mark.parametrize("keep", [{"last": 3}, {"daily": 3}, {"last": 2, "daily": 3, "weekly": 2}])
def test_flood_of_false_backups_displaces_no_scheduled_one(shop, keep):
    shop.record = with_installed_schedule(shop.record, "@daily", shop.place.address)
    shop.now = shop.now // DAY * DAY - DAY / 2
    shop.apply(**keep)
    genuine = {shop.store(days) for days in range(10)}
    kept = set(shop.prune_by_hand(dry_run=True).data["kept"])
    for days in range(10):
        for shift in (0.1, -0.1, -0.2, -0.3):
            shop.store(days + shift)
    assert genuine <= set(shop.prune_by_hand(dry_run=True).data["deleted"])
    assert genuine & set(shop.prune_by_hand(dry_run=True, spare=True).data["kept"]) == kept
    assert genuine & set(shop.prune().data["kept"]) == kept


def test_name_with_an_impossible_date_is_no_backup(shop):
    name = shop.store(0)
    shop.write("shop-99999999T999999Z" + MANIFEST, b"noise")
    assert shop.find_codes() == set()
    assert read_files(shop, name)


@pytest.mark.parametrize("suffix", [MANIFEST, ARCHIVE])
def test_file_in_an_archive_tier_is_unknown_until_it_is_restored(unversioned, aws, suffix):
    unversioned.store(1)
    name = unversioned.store(0)
    client, where = boto3.client("s3", endpoint_url=aws.url), {"Bucket": BUCKET, "Key": f"deep/shop/{name}{suffix}"}
    client.put_object(**where, Body=unversioned.place.read(name + suffix), StorageClass="GLACIER")
    with pytest.raises(SlothError, match=f"{name}{suffix}: it is in an archive tier") as refusal:
        choose_newest(unversioned)
    assert f"--key {where['Key']} " in refusal.value.hint
    client.restore_object(**where, RestoreRequest={"Days": 3})
    assert choose_newest(unversioned).name == name


def test_difference_gets_the_original_of_an_overwritten_base(versioned):
    base = versioned.store(1)
    name = versioned.store(0, base=base)
    versioned.write(build_volume_filename(base, 1), b"short")
    place = open_backup_location(versioned.options, versioned.spec)
    row = find_backup(place, "shop", versioned.record, name)
    assert (row.state, row.is_replaced, b"".join(place.pieces(build_volume_filename(base, 1)))) == ("whole", True, bytes(500))
