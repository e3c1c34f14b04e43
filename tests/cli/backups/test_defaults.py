"""`backup.to` alone makes backups, and deletes old ones."""

import pytest

from sloth.backup.remove_systemd_timer import OWN, UNITS
from sloth.backup.retention import DAY
from sloth.backup.storage import open_location
from sloth.object_store.parse_state_url import parse_url
from tests.unit.state.aws_server import BUCKET
from tests.unit.state.conftest import aws, aws_process  # noqa: F401  fixtures

COVERS = (
    "sloth/backup/prune.sh",
    "sloth/backup/send_folder.sh",
    "sloth/backup/send_s3.sh",
    "sloth/config/default_backup_schedule.py",
    "sloth/phases/backup/schedule.py",
)

pytestmark = pytest.mark.needs("openssl", "jq")
TIMER = f"{UNITS}/sloth-backup.timer"
KEY = {"accessKey": {"env": "AWS_ACCESS_KEY_ID"}, "secretKey": {"env": "AWS_SECRET_ACCESS_KEY"}}
START = "start the first backup"


@pytest.fixture
def default_schedule():
    """Leave the schedule out of the spec."""


@pytest.fixture
def starts(world, monkeypatch):
    """The nodes on which the first backup was started."""
    nodes = []
    monkeypatch.setattr(world, "_tick", lambda what: what.endswith(START) and nodes.append(what.partition(":")[0]))
    return nodes


def fire(shop):
    done = shop.fire_timer()
    assert done.ok, done.err
    return done.out.splitlines()[-1]


def list_names(data):
    return [row["name"] for row in data("backup list")["backups"]]


def test_location_alone_installs_the_timer_and_starts_one_backup(shop, world, sloth, data, starts):
    shop.configure(schedule="never")
    data("up")
    shop.configure()
    assert START in sloth("plan", "--verbose").stdout and not starts
    data("up")
    assert "00,06,12,18:00" in world.host("cp-1").text(TIMER)
    assert data("up")["changed"] == [] and starts == ["cp-1"]
    shop.configure(schedule="never")
    data("up")
    assert not world.host("cp-1").has(TIMER) and not world.host("cp-1").has(f"{OWN}/prune") and starts == ["cp-1"]


def test_cluster_that_is_created_again_does_not_bury_the_backup_that_it_may_restore(shop, data, starts):
    name = data("backup create")["name"]
    data("down --yes")
    data("up")
    assert not starts and list_names(data) == [name]


@pytest.mark.parametrize("kind", ["directory", "bucket"])
def test_timer_deletes_its_own_old_backups_and_only_prune_deletes_earlier_ones(shop, data, kind, request):
    location = {}
    if kind == "bucket":
        location = {"to": f"s3://{BUCKET}/our+shop/a?endpoint={request.getfixturevalue('aws').url}", **KEY}
    shop.configure(keep={}, **location)
    data("up")
    earlier = fire(shop)
    shop.configure(keep={"last": 1}, **location)
    data("up")
    first = fire(shop)
    manual = data("backup create")["name"]
    assert list_names(data) == [manual, first, earlier]
    fire(shop)
    last = fire(shop)
    assert list_names(data) == [last, manual, earlier]
    place = open_location(parse_url(location.get("to", f"file://{shop.place}")))
    assert not [file for file in place.names() if file.startswith(first)]
    assert "vanished" not in str(data("status", None))
    assert data("backup prune --yes --allow-data-loss")["deleted"] == [earlier, manual]


def test_list_of_pruned_backups_counts_only_with_its_signature(shop, data):
    shop.configure(keep={})
    data("up")
    fire(shop)
    lost = fire(shop)
    data("status", None)
    (shop.place / f"{lost}.json").unlink()
    (shop.place / "shop.pruned-1").write_text(f"{lost}\nAAAA\n")
    assert "vanished" in str(data("status", None))


def test_key_that_may_only_add_files_still_makes_backups(shop, data, aws):  # noqa: F811
    shop.configure(to=f"s3://{BUCKET}/shop?endpoint={aws.url}", keep={"last": 1}, **KEY)
    data("up")
    first = fire(shop)
    aws.faults.append(lambda method, _path: "refused" if method == "DELETE" else None)
    done = shop.fire_timer()
    assert done.ok and "old backups stay" in done.err
    assert list_names(data) == [done.out.splitlines()[-1], first]


def test_timer_finishes_a_deletion_that_failed_after_the_manifest(shop, data, aws):  # noqa: F811
    shop.configure(to=f"s3://{BUCKET}/shop?endpoint={aws.url}", keep={"last": 1}, **KEY)
    data("up")
    first = fire(shop)
    aws.faults.append(lambda method, path: "refused" if method == "DELETE" and path.endswith(".cms") else None)
    fire(shop)
    assert [file for file in aws.objects() if first in file] == [f"shop/{first}.tar.gz.cms"]
    aws.faults.clear()
    last = fire(shop)
    assert list_names(data) == [last] and not [file for file in aws.objects() if first in file]


def test_timer_deletes_the_wal_that_no_recovery_needs(shop, data):
    now = shop.clock
    shop.clock -= 10 * DAY
    name = fire(shop)
    log = shop.place / f"{name}.volume-wal-a-b"
    log.mkdir()
    ages = {1: 11, 2: 9, 3: 8}  # in days; the first batch is older than the schedule
    batches = [log / f"{segment:024X}-{segment:024X}-{now - days * DAY}-a-b.tar.gz.cms" for segment, days in ages.items()]
    for batch in batches:
        batch.touch()
    copy = f'{{volume: "pv", size: 1, file: "{name}.json", log: "{log.name}", log_after: "{2:024X}", log_since: {now - 9 * DAY}}}'
    line = shop.folder / "line"
    assert shop.shell("cp-1", f"head -n 1 {shop.place}/{name}.json | jq '.volumes = [{copy}]' >{line}").ok
    assert shop.shell("cp-1", f"sh {OWN}/prune note scheduled {line}").ok
    shop.clock = now
    fire(shop)
    assert sorted(log.iterdir()) == [batches[0], batches[2]]


@pytest.mark.parametrize("to", ["gs://bucket/shop", "azblob://container/shop?storage_account=a", "s3://bucket/shop?region=eu"])
def test_location_that_nodes_cannot_write_to_is_refused_unless_backups_are_manual(shop, sloth, to):
    shop.configure(to=to)
    done = sloth("validate")
    assert done.exit_code and "config/backup-location" in done.output and "schedule: never" in done.output
    shop.configure(to=to, schedule="never")
    assert "config/backup-location" not in sloth("validate").output


def test_stored_spec_with_such_a_location_still_opens_and_restores(shop, world, sloth, data, aws):  # noqa: F811
    to = f"s3://{BUCKET}/shop?endpoint={aws.url}"
    shop.configure(to=to, schedule="never")
    data("up")
    shop.configure(to=to)
    done = sloth("up")
    assert done.exit_code == 0 and "no scheduled backup is stored there" in " ".join(done.output.split())
    name = data("backup create")["name"]
    data("down --yes")
    assert data("backup restore --yes")["from"] == name
