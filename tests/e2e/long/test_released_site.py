"""This checkout takes over a site of 0.3.0, with its database, schedule and maintenance. The tests build on each other."""

import json
from contextlib import contextmanager

import pytest

from tests.e2e.cluster import eventually
from tests.e2e.long.test_released_backup import list_backups_with_volume, list_versions
from tests.e2e.long.test_site_health import DOMAIN, serve_site
from tests.e2e.long.test_upgrade import NEW, OLD
from tests.realistic_lab.miniflux import Visitor

pytestmark = pytest.mark.timeout(7200)  # the first run builds the older Kubernetes
# Far from now, so that no run begins an update.
MAINTENANCE = {"window": "0 0 29 2 *", "updates": ["os"]}


def write_spec(server, version, **fields):
    server.write_spec(has_backup=True, kubernetes={"version": version}, maintenance=MAINTENANCE, **fields)


def back_up(lab):
    """Run the schedule, and return the new backup's name."""
    lab.inside("server", "systemctl is-active sloth-backup.timer")
    before = list_backups_with_volume(lab)
    names = []

    def run():
        """The timer's run gives way to a base backup, which the database's log may need at any time."""
        lab.run_scheduled_backup()
        names.extend(list_backups_with_volume(lab) - before)
        assert names

    eventually(run, 300, every=10)
    return max(names)


@contextmanager
def serve_released_site(bed, commit, release, **fields):
    """Yield a server that an earlier release has created with the older Kubernetes. `fields` are added to the spec."""
    bed.sloth("mirror", "create", "--version", OLD)
    with serve_site(releases=2) as made:
        write_spec(made, OLD, **fields)
        with made.laptop.line.lift_download_limit():
            made.laptop.type(f"sloth mirror create --version {OLD} && rm -f sloth.lock")
        # Up to 0.4.0, the kubelet settings that the lab takes from local nodes name this file.
        made.lab.inside("server", "install -Dm644 /etc/resolv.conf /etc/sloth-node/resolv.conf")
        released = made.laptop.install_release(commit)
        assert f"sloth {release}" in made.laptop.type(f"{released} --version")
        made.type(f"{released} up --yes")
        yield made


@pytest.fixture(scope="module")
def server(bed):
    with serve_released_site(bed, "a13c5b60", "0.3.0") as made:
        yield made


@pytest.fixture(scope="module")
def visitor(server):
    made = Visitor(DOMAIN, server.lab.hosts.addresses["server"], server.site.authority)
    eventually(made.check_health, 180, every=2)
    for _ in range(3):
        made.write_row()
    return made


@pytest.fixture(scope="module", autouse=True)
def old_backup(server, visitor):
    """Return its name, and its rows."""
    server.maintain(1)
    return back_up(server.lab), list(visitor.written)


def assert_all_works(server, visitor):
    eventually(visitor.check_health, 600, every=2)
    assert visitor.read_rows() == visitor.written
    visitor.write_row()
    server.type("sloth plan --exit-code")
    back_up(server.lab)
    server.lab.inside("server", "systemctl is-active sloth-maintain.timer")
    server.maintain(2)
    assert server.lab.inside("server", "journalctl -u sloth-maintain | grep -A 40 Traceback || true") == ""
    findings = json.loads(server.type("sloth status --output json 2>/dev/null || true"))["data"]["findings"]
    assert [each for each in findings if each["severity"] not in ("healthy", "warning")] == []


def test_up_keeps_all(server, visitor):
    visitor.write_row()
    server.type("sloth up --yes")
    assert list_versions(server.lab) == [OLD]
    assert_all_works(server, visitor)


def test_old_backup_brings_back_its_rows(server, visitor, old_backup):
    name, visitor.written = old_backup
    server.type(f"sloth backup restore {name} --yes")
    eventually(visitor.check_health, 300, every=2)
    server.type("sloth up --yes")
    server.type(f"sloth volumes restore news/news-db --backup {name} --yes")
    assert_all_works(server, visitor)


def test_upgrade_keeps_all(server, visitor):
    write_spec(server, NEW)
    server.type("sloth upgrade apply --yes")
    assert list_versions(server.lab) == [NEW]
    assert_all_works(server, visitor)
