"""This checkout takes over a site of 0.5.0, with its pipeline, WAL archive and maintenance. The tests build on each other."""

import time
from datetime import UTC, datetime

import pytest

from sloth.ssh.keys import generate_key_pair
from tests.e2e.cluster import eventually
from tests.e2e.long.test_released_backup import list_backups_with_volume, list_versions
from tests.e2e.long.test_released_site import (
    assert_all_works,
    back_up,
    old_backup,  # noqa: F401
    serve_released_site,
    visitor,  # noqa: F401
    write_spec,
)
from tests.e2e.long.test_upgrade import NEW, OLD
from tests.realistic_lab import miniflux
from tests.realistic_lab.orders import Orders

# ruff: noqa: F811  the tests name the imported fixtures
pytestmark = pytest.mark.timeout(7200)  # the first run builds the older Kubernetes
RELEASE = "f8e909c1"
PIPELINE_KEY = generate_key_pair("pipeline")
# The operator and the pipeline have different keys at the same path below their homes.
ACCESS = {
    "providers": {"ssh": {"user": "root", "key": {"file": "~/id"}}},
    "host": {"authorizedKeys": [PIPELINE_KEY.public.strip()]},
}


@pytest.fixture(scope="module")
def server(bed):
    with serve_released_site(bed, RELEASE, "0.5.0", **ACCESS) as made:
        made.laptop.write("pipeline-key", PIPELINE_KEY.private.reveal())
        yield made


@pytest.fixture(scope="module", autouse=True)
def old_target(server, visitor, old_backup):
    """Return a recovery target in the WAL that the release has archived after its backup."""
    time.sleep(2)  # a backup records its end in whole seconds, and a target must not be earlier
    return create_target(server, visitor)


def create_target(server, visitor):
    """Write a row, and return the time and all rows. Further rows follow until the WAL archive reaches past that time."""
    visitor.write_row()
    target, rows = datetime.now(UTC), list(visitor.written)

    def check_archive():
        visitor.write_row()
        assert max(Orders(server.lab).list_batch_times(), default=0) > target.timestamp()

    eventually(check_archive, 600, every=5)
    return target.isoformat(), rows


def read_image(server):
    return server.kubectl("get", "deployment/news", "-o", "jsonpath={.spec.template.spec.containers[0].image}")


def deploy_from_pipeline(server, command, tag):
    """Deploy a new tag from an empty home that has the repository and the SSH key, but no state and no secret files."""
    image = f"{miniflux.REPOSITORY}:{tag}"
    server.lab.inside("server", f"ctr -n k8s.io images tag {miniflux.REPOSITORY}:{miniflux.NEW} {image}")
    prepare = f"mkdir {tag} && cp sloth.yaml sloth.lock {tag} && cp -p pipeline-key {tag}/id && cd {tag}"
    server.laptop.type(f"{prepare} && HOME=$PWD {command} app deploy news {image}")
    assert read_image(server) == image


def assert_rows(visitor):
    def check():
        assert visitor.read_rows() == visitor.written

    eventually(check, 120, every=2)


def test_release_deploys_with_the_pipelines_key(server, visitor):
    deploy_from_pipeline(server, f"sloth-{RELEASE}", "build-1")
    assert_rows(visitor)


def test_a_backup_before_the_first_up_leaves_the_released_timers_working(server, visitor):
    before = list_backups_with_volume(server.lab)
    server.type("sloth backup create")
    assert list_backups_with_volume(server.lab) - before
    back_up(server.lab)
    server.maintain(2)
    assert server.lab.inside("server", "journalctl -u sloth-maintain | grep -E 'state/|Traceback' || true") == ""
    server.type(f"sloth-{RELEASE} plan")


def test_up_keeps_the_rows_and_the_deployed_image(server, visitor):
    image = read_image(server)
    server.type("sloth up --yes")
    assert (read_image(server), list_versions(server.lab)) == (image, [OLD])
    assert_all_works(server, visitor)


def test_release_refuses_the_cluster_after_the_first_up(server):
    """The pipeline's home has its own state, from before `up`."""
    release = f"sloth-{RELEASE}"
    for line in (f"{release} up --yes", f"{release} backup prune --yes", f"cd build-1 && HOME=$PWD {release} up --yes"):
        assert "was written by a newer sloth" in server.laptop.type(line, 16)


def test_old_pipelines_key_still_deploys(server, visitor):
    deploy_from_pipeline(server, "sloth", "build-2")
    assert_rows(visitor)
    server.type("sloth plan --exit-code")


def test_old_backup_is_restored_to_times_before_and_after_the_takeover(server, visitor, old_backup, old_target):
    """The second restore replays the WAL batches of both releases."""
    name, _ = old_backup
    new_target = create_target(server, visitor)
    for target, rows in (old_target, new_target):
        server.type(f"sloth volumes restore news/news-db --backup {name} --at {target} --yes")
        visitor.written = list(rows)
        assert_rows(visitor)
    assert_all_works(server, visitor)


def test_upgrade_keeps_the_rows_the_image_and_wal_archiving(server, visitor):
    image = read_image(server)
    write_spec(server, NEW, **ACCESS)
    server.type("sloth upgrade apply --yes")
    assert (read_image(server), list_versions(server.lab)) == (image, [NEW])
    assert_all_works(server, visitor)
    create_target(server, visitor)
